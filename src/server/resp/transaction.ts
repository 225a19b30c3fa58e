/** The commands between MULTI and EXEC: validated on arrival, encoded as one group at EXEC. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Operation, AtomicOperations } from "../../machines/operation.ts";
import {
  type AbortedOutcome,
  type ErrorOutcome,
  type Outcome,
  errorOf,
  errorOutcome,
} from "../../machines/outcome.ts";
import { groupRefusalLine } from "../../protocol/resp/error-details.ts";
import { partitionOfSlot, slotOf } from "../../slots/slots.ts";
import { tagOfKey, tagOfRecordKey } from "../../slots/tags.ts";
import { type Call, CopiedCall, textOf } from "./call.ts";
import { type Command, type WriteContext, keysCount, runCommand } from "./command.ts";
import { recordAt } from "./commands/record-writes.ts";
import type { RespClient } from "./resp-client.ts";

export type Queueable = Exclude<Command, { kind: "control" | "log" }>;

/** A watched record: its version check, and a tag that maps to its slot. */
export interface Watch {
  readonly check: Operation;
  readonly tag: string | undefined;
}

interface Queued {
  /** `undefined` stands for the request id, which is queued like a command. */
  readonly command: Queueable | undefined;
  readonly call: CopiedCall;
  readonly operations: number;
}

const crossSlot = errorOutcome(
  "CROSSSLOT",
  "the keys of a group must be on one partition; give them the same {tag}, or use a database with one partition",
);

export class Transaction implements AtomicOperations {
  requestId: Buffer | undefined;
  /** The number of operations, including the checks of watched records. */
  count: number;
  /** The total size of the queued commands. */
  bytes = 0;
  /** The first error while queueing, which makes EXEC fail. */
  failure: ErrorOutcome | undefined;
  readonly #client: RespClient;
  readonly #watches: readonly Watch[];
  readonly #queued: Queued[] = [];
  #slot: number | undefined;
  /** A tag of one of its keys, for operations that name no key. */
  #tag: string | undefined;

  constructor(client: RespClient, watches: readonly Watch[] = []) {
    this.#client = client;
    this.#watches = watches;
    this.count = watches.length;
    for (const { check, tag } of watches) this.failure ??= this.#placeAt(check.slot, tag);
  }

  /** Checks a command and keeps a copy of it. Throws TrubaError. */
  queue(command: Queueable, call: Call): void {
    const operations = command.kind === "write" ? 1 : keysCount(command, call);
    const commands = this.#queued.length + (this.requestId === undefined ? 1 : 0);
    if (Math.max(this.count + operations, commands) > limits.groupMaxOperations) {
      const text = `the group has more than ${limits.groupMaxOperations} operations`;
      throw new TrubaError("TOOLARGE", text);
    }
    for (let i = 0; i < operations; i++) {
      const parsed = this.#parse(command, call, i, {});
      const tag = tagOf(command, call, i);
      if (tag === undefined && command.keys[0] === 0) continue;
      const failed = this.#placeAt(parsed.slot, tag);
      if (failed !== undefined) throw errorOf(failed);
    }
    const copy = new CopiedCall(call);
    this.bytes += copy.buffer.length;
    if (this.bytes > limits.multiMaxBytes)
      throw new TrubaError("TOOLARGE", `the group is more than ${limits.multiMaxBytes} bytes`);
    this.count += operations;
    this.#queued.push({ command, call: copy, operations });
  }

  queueRequestId(call: Call): void {
    const copy = new CopiedCall(call);
    this.#queued.push({ command: undefined, call: copy, operations: 0 });
    this.requestId = copy.buffer.subarray(copy.start(1), copy.end(1));
  }

  /** Returns a slot in the group's partition. If no command has a key, a new tag picks the slot. */
  place(): number {
    const requestId = this.requestId?.toString("latin1");
    this.#tag ??= this.#client.context.node.requests.newTag({ requestId });
    this.#slot ??= slotOf(Buffer.from(this.#tag, "utf8"));
    return this.#slot;
  }

  /** Call {@link place} first. */
  *operations(): Iterable<Operation> {
    for (const { check } of this.#watches) yield check;
    const context = { tag: must(this.#tag) };
    for (const { command, call, operations } of this.#queued) {
      for (let i = 0; i < operations; i++) yield this.#parse(must(command), call, i, context);
    }
  }

  /** Writes EXEC's reply or, if `asArray` is false, the reply of the group's only command. */
  render(outcome: Outcome, asArray: boolean): void {
    const client = this.#client;
    const { reply } = client;
    if (outcome.kind === "aborted") return this.#renderAborted(outcome);
    if (outcome.kind === "error") return this.#client.writeError(outcome);
    if (outcome.kind !== "group")
      throw new Error(`unexpected outcome for a group: ${outcome.kind}`);
    if (asArray) reply.array(this.#queued.length);
    let at = this.#watches.length;
    for (const { command, call, operations } of this.#queued) {
      const outcomes = outcome.outcomes.slice(at, at + operations);
      at += operations;
      if (command === undefined) reply.ok();
      else if (command.kind === "plain") runCommand(command, call, client);
      else if (command.kind === "write") command.render(must(outcomes[0]), reply, client);
      else if (command.kind === "many") command.render(outcomes, reply);
      else
        command.render(
          outcomes.filter((each) => each.kind === "value"),
          call,
          client,
        );
    }
  }

  /** Writes nil if a watched record changed, otherwise an error with the failed command's index. */
  #renderAborted({ index, code, text }: AbortedOutcome): void {
    const { reply } = this.#client;
    let end = this.#watches.length;
    if (index < end) return reply.nullArray();
    const commands = this.#queued.filter(({ command }) => command !== undefined);
    const failed = commands.findIndex(({ operations }) => (end += operations) > index);
    this.#client.writeError(
      errorOutcome("EXECABORT", groupRefusalLine({ code, index: failed, text })),
    );
  }

  #placeAt(slot: number, tag: string | undefined): ErrorOutcome | undefined {
    const { length } = this.#client.context.node.routes;
    this.#tag ??= tag;
    this.#slot ??= slot;
    return partitionOfSlot(slot, length) === partitionOfSlot(this.#slot, length)
      ? undefined
      : crossSlot;
  }

  /** Parses operation `index` of a command. The result is valid until the next parse. */
  #parse(command: Queueable, call: Call, index: number, context: WriteContext): Operation {
    const client = this.#client;
    if (command.kind === "write") return command.parse(call, client, context);
    const at = keyIndex(command, index);
    return command.kind === "many" ? command.parse(call, at, client) : recordAt(call, client, at);
  }
}

function keyIndex({ keys: [first, , step] }: Queueable, index: number): number {
  return first + index * step;
}

/** A tag of the slot of a command's operation `index`; `undefined` if it has none. */
function tagOf(command: Queueable, call: Call, index: number): string | undefined {
  if (command.kind === "write" && command.tagOf !== undefined) return command.tagOf(call);
  const key = textOf(call, keyIndex(command, index));
  return command.group === "records" ? tagOfRecordKey(key) : tagOfKey(key);
}
