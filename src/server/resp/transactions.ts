/**
 * WATCH, MULTI and EXEC of one connection. WATCH notes the versions of records, and the group
 * begins with a check of each. So the log decides a conflict, whichever node the other writer used.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { operationCodes } from "../../machines/operation.ts";
import { type ErrorOutcome, errorOutcome, outcomeOf } from "../../machines/outcome.ts";
import { encodeRecordCheck } from "../../machines/records/record-encoding.ts";
import type { RecordKeyParser } from "../../machines/records/record-key.ts";
import { recordKey } from "../../machines/records/record-request.ts";
import { tagOfRecordKey } from "../../placement/tags.ts";
import { type Call, CopiedCall } from "../call.ts";
import type { Command, ManyCommand } from "../command.ts";
import type { ConnectionFlow } from "../connection-flow.ts";
import { checkRequestId } from "../request-id.ts";
import type { RequestOrder } from "../request-order.ts";
import type { CommandSession, TransactionControl } from "./session.ts";
import { type Queueable, Transaction, type Watch } from "./transaction.ts";

/** Memory of one watch, about. */
const watchBytes = 1_024;

export class Transactions implements TransactionControl {
  readonly #session: CommandSession;
  readonly #flow: ConnectionFlow;
  readonly #order: RequestOrder;
  /** By key, a character for each byte. */
  readonly #watches = new Map<string, Watch>();
  /** A WATCH was refused: the group that relies on it must not run. */
  #watchFailure: ErrorOutcome | undefined;
  #open: Transaction | undefined;

  constructor(session: CommandSession, flow: ConnectionFlow, order: RequestOrder) {
    this.#session = session;
    this.#flow = flow;
    this.#order = order;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  get requestId(): Buffer | undefined {
    return this.#open?.requestId;
  }

  get heldBytes(): number {
    return (this.#open?.bytes ?? 0) + this.#watches.size * watchBytes;
  }

  watch(call: Call): void {
    if (this.isOpen) return this.#misplaced("WATCH inside MULTI is not allowed");
    const copy = new CopiedCall(call);
    this.#session.answerAlone(async () => {
      try {
        await this.#noteVersions(copy);
      } catch (error) {
        this.#watchFailure ??= outcomeOf(error);
        throw error;
      }
      return (reply) => reply.ok();
    });
  }

  unwatch(): void {
    this.#watches.clear();
    this.#watchFailure = undefined;
  }

  begin(): void {
    if (this.isOpen) return this.#misplaced("MULTI calls can not be nested");
    this.#open = new Transaction(this.#session, [...this.#watches.values()]);
    this.#open.failure ??= this.#watchFailure;
    this.#session.answer((reply) => reply.ok());
  }

  queue(command: Command, call: Call): void {
    this.#answerQueued(
      isQueueable(command) ? this.#open?.queue(command, call) : notInGroup(command),
    );
  }

  queueRequestId(call: Call): void {
    if (this.#open === undefined)
      return this.#misplaced(
        "REQUEST stands behind a write, or as a command of its own inside MULTI",
      );
    const failed =
      this.requestId === undefined
        ? checkRequestId(call.buffer.subarray(call.start(1), call.end(1)))
        : errorOutcome("ERR", "a group has one request id");
    if (failed === undefined) this.#open.queueRequestId(call);
    this.#answerQueued(failed);
  }

  /** Refuses a request; inside MULTI, EXEC will refuse too. */
  reject(failed: ErrorOutcome): void {
    if (this.#open !== undefined) this.#open.failure ??= failed;
    this.#session.refuse(failed);
  }

  discard(): void {
    if (!this.isOpen) return this.#misplaced("DISCARD without MULTI");
    this.forget();
    this.#session.answer((reply) => reply.ok());
  }

  forget(): void {
    this.#open = undefined;
    this.unwatch();
  }

  execute(): void {
    const transaction = this.#open;
    if (transaction === undefined) return this.#misplaced("EXEC without MULTI");
    this.forget();
    const { failure } = transaction;
    if (failure !== undefined) {
      // Most clients show only this error, not the one that came while queueing.
      const text = `Transaction discarded because of previous errors. The first: ${failure.code} ${failure.text}`;
      this.#session.refuse(errorOutcome("EXECABORT", text));
    } else if (transaction.count > 0) this.#submit(transaction, true);
    else this.#session.answer(() => transaction.render({ kind: "group", outcomes: [] }, true));
  }

  /** Does one command as a group of its own. */
  executeOne(command: ManyCommand, call: Call, requestId: Buffer | undefined): void {
    const transaction = new Transaction(this.#session);
    const failed = transaction.queue(command, call);
    transaction.requestId = requestId;
    if (failed === undefined) this.#submit(transaction, false);
    else this.#session.refuse(failed);
  }

  #submit(transaction: Transaction, asArray: boolean): void {
    const ready = (): boolean => !this.#order.holds("all") && this.#flow.admits();
    if (!ready()) return this.#flow.hold({ ready, take: () => this.#submit(transaction, asArray) });
    const { queue } = this.#flow;
    const slot = transaction.place();
    this.#order.write(slot, queue.length);
    const tag = queue.expect((outcome) => transaction.render(outcome, asArray));
    const partition = this.#session.context.node.partitionOf(slot);
    partition.submitGroup(transaction, queue, tag, transaction.requestId);
  }

  /** Rejects with a TrubaError. */
  async #noteVersions(call: Call): Promise<void> {
    const { node } = this.#session.context;
    const keys = new Map<string, { key: RecordKeyParser; tag: string | undefined }>();
    for (let i = 1; i < call.count; i++) {
      const bytes = Buffer.from(call.buffer.subarray(call.start(i), call.end(i)));
      const key = recordKey(bytes);
      const name = bytes.toString("latin1");
      if (!this.#watches.has(name)) keys.set(name, { key, tag: tagOfRecordKey(bytes.toString()) });
      if (this.#watches.size + keys.size > limits.groupMaxOperations)
        throw new TrubaError("TOOLARGE", `more than ${limits.groupMaxOperations} keys are watched`);
    }
    await Promise.all([...keys.values()].map(async ({ key }) => node.requests.barrier(key.slot)));
    for (const [name, { key, tag }] of keys) {
      const { records } = node.partitionOf(key.slot).stack;
      const { version } = records.view(records.find(key.buffer, 0, key.bytes));
      this.#watches.set(name, {
        code: operationCodes.recordCheck,
        slot: key.slot,
        tag,
        encode: (writer) => encodeRecordCheck(writer, key, version),
      });
    }
  }

  #answerQueued(failed: ErrorOutcome | undefined): void {
    if (failed === undefined) this.#session.answer((reply) => reply.simple("QUEUED"));
    else this.reject(failed);
  }

  /** As in Redis, this does not break an open group. */
  #misplaced(text: string): void {
    this.#session.refuse(errorOutcome("ERR", text));
  }
}

/** A plain command runs when the group is answered, so it must be quick and read no state. */
function isQueueable(command: Command): command is Queueable {
  const { kind, flags } = command;
  if (kind === "control" || kind === "log" || flags.includes("no_multi")) return false;
  return (
    kind !== "plain" ||
    (flags.includes("fast") && !flags.includes("readonly") && command.keys[0] === 0)
  );
}

function notInGroup({ name, group }: Command): ErrorOutcome {
  const why =
    group === "documents"
      ? ": documents are on no partition and take no part in atomic groups"
      : "";
  return errorOutcome("ERR", `${name} is not allowed inside MULTI${why}`);
}
