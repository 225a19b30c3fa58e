/**
 * WATCH, MULTI and EXEC for one connection. WATCH saves record versions, and the group starts by
 * checking them. Conflicts are thus detected in the log, whichever node the other writer used.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { checkWriteId } from "../../machines/once/request-id.ts";
import { type ErrorOutcome, errorOutcome, outcomeOf } from "../../machines/outcome.ts";
import { RecordOperation } from "../../machines/records/record-request.ts";
import { tagOfRecordKey } from "../../slots/tags.ts";
import { type Call, bytesOf } from "./call.ts";
import type { Command, ManyCommand } from "./command.ts";
import { queryRecords } from "../record-query.ts";
import { unconfirmedWrite } from "./reply-deadline.ts";
import type { RespClient, TransactionControl } from "./resp-client.ts";
import { type Queueable, Transaction, type Watch } from "./transaction.ts";

/** The approximate memory used by one watch. */
const watchBytes = 1_024;

export class Transactions implements TransactionControl {
  readonly #client: RespClient;
  /** Watches by key, decoded as latin1. */
  readonly #watches = new Map<string, Watch>();
  /** The error of a failed WATCH. The group that relies on it must not run. */
  #watchFailure: ErrorOutcome | undefined;
  #open: Transaction | undefined;

  constructor(client: RespClient) {
    this.#client = client;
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
    this.#client.answerExclusively(async () => {
      try {
        await this.#noteVersions(call);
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
    this.#open = new Transaction(this.#client, [...this.#watches.values()]);
    this.#open.failure ??= this.#watchFailure;
    this.#client.answer((reply) => reply.ok());
  }

  /** Throws TrubaError, as do the other methods that take a call; see {@link reject}. */
  queue(command: Command, call: Call): void {
    if (!isQueueable(command)) throw notInAtomic(command);
    this.#open?.queue(command, call);
    this.#client.answer((reply) => reply.simple("QUEUED"));
  }

  queueRequestId(call: Call): void {
    if (this.#open === undefined)
      return this.#misplaced(
        "REQUEST must follow a write's arguments, or be sent as a command inside MULTI",
      );
    if (this.requestId !== undefined)
      throw new TrubaError("ERR", "a group can have only one request id");
    checkWriteId(bytesOf(call, 1));
    this.#open.queueRequestId(call);
    this.#client.answer((reply) => reply.simple("QUEUED"));
  }

  /** Rejects a request. Inside MULTI, this also makes EXEC fail. */
  reject(failed: ErrorOutcome): void {
    if (this.#open !== undefined) this.#open.failure ??= failed;
    this.#client.refuse(failed);
  }

  discard(): void {
    if (!this.isOpen) return this.#misplaced("DISCARD without MULTI");
    this.forget();
    this.#client.answer((reply) => reply.ok());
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
      this.#client.refuse(errorOutcome("EXECABORT", text));
    } else if (transaction.count > 0) this.#submit(transaction, true);
    else this.#client.answer(() => transaction.render({ kind: "group", outcomes: [] }, true));
  }

  /** Runs a single command as an atomic group. */
  executeOne(command: ManyCommand, call: Call, requestId: Buffer | undefined): void {
    const transaction = new Transaction(this.#client);
    transaction.queue(command, call);
    transaction.requestId = requestId;
    this.#submit(transaction, false);
  }

  #submit(transaction: Transaction, asArray: boolean): void {
    if (this.#client.maybeRefuseWrite(transaction.requestId === undefined)) return;
    const slot = transaction.place();
    if (!this.#client.mayWrite(slot))
      return this.#client.holdWrite(() => this.#submit(transaction, asArray), slot);
    const { queue, order } = this.#client;
    order.write(slot, queue.length);
    const tag = queue.expect((outcome) => transaction.render(outcome, asArray), unconfirmedWrite);
    const { requests } = this.#client.context.node;
    requests.submitOperations(slot, transaction, queue, tag, transaction.requestId);
  }

  /** Rejects with a TrubaError. */
  async #noteVersions(call: Call): Promise<void> {
    const { node } = this.#client.context;
    const keys = new Map<
      string,
      { key: Buffer; record: RecordOperation; tag: string | undefined }
    >();
    for (let i = 1; i < call.count; i++) {
      const bytes = Buffer.from(bytesOf(call, i));
      const record = new RecordOperation().at(bytes);
      const name = bytes.toString("latin1");
      if (!this.#watches.has(name))
        keys.set(name, { key: bytes, record, tag: tagOfRecordKey(bytes.toString()) });
      if (this.#watches.size + keys.size > limits.groupMaxOperations)
        throw new TrubaError("TOOLARGE", `more than ${limits.groupMaxOperations} keys are watched`);
    }
    const found = await queryRecords(node, {
      keys: [...keys.values()].map(({ key, record }) => ({ key, slot: record.slot })),
      withValues: false,
      isLocal: false,
    });
    for (const [i, [name, { record, tag }]] of [...keys].entries())
      this.#watches.set(name, { check: record.check(must(found[i]).version), tag });
  }

  /** Rejects a misplaced command. As in Redis, this does not abort an open group. */
  #misplaced(text: string): void {
    this.#client.refuse(errorOutcome("ERR", text));
  }
}

/** A plain command runs while EXEC's reply is written, so it must be fast and read no state. */
function isQueueable(command: Command): command is Queueable {
  const { kind, flags } = command;
  if (kind === "control" || kind === "log" || flags.includes("no_multi")) return false;
  return (
    kind !== "plain" ||
    (flags.includes("fast") && !flags.includes("readonly") && command.keys[0] === 0)
  );
}

function notInAtomic({ name, group }: Command): TrubaError {
  const why =
    group === "documents"
      ? ": documents are not partitioned and cannot be part of an atomic group"
      : "";
  return new TrubaError("ERR", `${name} is not allowed inside MULTI${why}`);
}
