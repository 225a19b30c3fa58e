/** Writes the operations of a scene to a new partition's log, one in each entry. */
import assert from "node:assert/strict";
import type { ErrorCode } from "../../../src/base/errors.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import {
  type Operation,
  OperationWriter,
  levelOfOperation,
  operationCodes,
} from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import type { MachineStack } from "../../../src/machines/stack.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { kindOf, operationOf, responseOf } from "../../../src/node/requests/request-operation.ts";
import { batchHeaderBytes, writeBatchHeader } from "../../../src/partition/batch.ts";
import { type WriterProgress, writeWriterRegistration } from "../../../src/partition/writers.ts";
import type {
  AnyRequest,
  RequestOf,
  ResponseOf,
  Verb,
} from "../../../src/protocol/verbs/requests.ts";
import { type Group, due, write } from "../../../test/machines/base-replica.ts";
import {
  LogReplica,
  type StoredEntry,
  outcomeAsJson,
  ownNode,
} from "../../../test/support/stored/stored-log.ts";

/** A scene ends before its first operation that needs a higher feature level than the log's. */
export type Scene = (log: SceneLog) => void;

export const small = Buffer.from("small é");
/** A row holds only a reference to it. */
export const large = Buffer.from("large ".padEnd(70, "0123456789"));
export const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
export const hourMs = 3_600_000;
/** Every log begins with this kind and with the queue `q`. */
export const job = {
  name: "job",
  number: 1,
  delayMs: 1_000,
  spreadMs: 500,
  maxRepeats: 3,
  maxBytes: 1_000,
  silenceMs: 60_000,
};

class LevelTooLow extends Error {}

export class SceneLog {
  readonly level: number;
  readonly entries: StoredEntry[] = [];
  /** The operation codes, tables and fields of requests that the log has used. */
  readonly covered = new Set<string>();
  readonly replica = new LogReplica();
  nowMs = Date.UTC(2027, 0, 1);
  /** The sender of the next requests. */
  owner: Owner = { node: ownNode, incarnation: 11, connection: 1 };
  #sequence = 0;

  constructor(level: number) {
    this.level = level;
    this.register(ownNode);
    this.apply(levelOperation(level));
    this.apply(thresholdOperation(64));
    this.apply(kindsOperation([job], ownNode));
    this.call("queue.create", { queue: "q" });
  }

  get stack(): MachineStack {
    return this.replica.machines.stack;
  }

  play(scene: Scene): void {
    try {
      scene(this);
    } catch (error) {
      if (!(error instanceof LevelTooLow)) throw error;
    }
    // A deadline that is wrong in an index shows only when it passes.
    for (const ms of [1_000, 60_000, hourMs, 1_000 * hourMs]) this.pass(ms);
  }

  /** For a feature whose operation does not state its level. */
  needLevel(level: number): void {
    if (level > this.level) throw new LevelTooLow();
  }

  /** Begins a writer of this node. */
  register(node: number): WriterProgress {
    const encode = (writer: OperationWriter) => writeWriterRegistration(writer, node, 100 + node);
    this.#append({ code: operationCodes.begin, slot: 0, encode }, { writer: 0, sequence: 0 });
    return { node, number: this.entries.length, sequence: 0 };
  }

  apply(given: Omit<Operation, "slot"> | Group, requestId?: string): Outcome {
    const operation = Object.assign(given, { slot: 0 });
    for (const each of "group" in operation ? operation.group : [operation])
      this.needLevel(levelOfOperation(each));
    return this.#append(operation, { writer: 1, sequence: ++this.#sequence }, requestId);
  }

  /** Applies it twice with one request id, so that its outcome is stored and read again. */
  once(operation: Operation | Group): Outcome {
    const requestId = `request-${this.#sequence}`;
    const outcome = this.apply(operation, requestId);
    this.apply(operation, requestId);
    return outcome;
  }

  operation<V extends Verb>(verb: V, request: RequestOf<V>): Operation {
    for (const field of Object.keys(request)) this.covered.add(`${verb} ${field}`);
    return operationOf({ verb, request } as AnyRequest, {
      owner: this.owner,
      tag: "t",
    });
  }

  /** Throws TrubaError if the request is refused. */
  call<V extends Verb>(verb: V, request: RequestOf<V>): ResponseOf<V> {
    const operation = this.operation(verb, request);
    const outcome = kindOf(verb) === "take" ? this.apply(operation) : this.once(operation);
    return responseOf(verb, outcome, 1) as ResponseOf<V>;
  }

  refuse<V extends Verb>(code: ErrorCode, verb: V, request: RequestOf<V>): void {
    this.needLevel(levelOfOperation(this.operation(verb, request)));
    assert.throws(() => this.call(verb, request), { code });
  }

  /** Advances the time, and handles the deadlines by both clocks. */
  pass(ms: number): void {
    this.nowMs += ms;
    this.apply(due);
    if (this.stack.nextWallClockDue() <= this.nowMs)
      this.apply({ code: operationCodes.dueByWall, encode: (writer) => writer.f64(this.nowMs) });
  }

  #append(
    operation: Operation | Group,
    by: { writer: number; sequence: number },
    requestId?: string,
  ): Outcome {
    const writer = new OperationWriter();
    writer.reserve(batchHeaderBytes);
    write(writer, operation, requestId);
    const batch = writer.take();
    writeBatchHeader(batch, { ...by, timestamp: ++this.nowMs, seed: by.sequence, sending: 0 }, 1);
    const { outcome, digest } = this.replica.apply(batch);
    this.entries.push({ batch: batch.toString("base64"), outcome: outcomeAsJson(outcome), digest });
    this.covered.add(`code ${"group" in operation ? operationCodes.group : operation.code}`);
    for (const { table } of this.stack.rowSlots())
      if (table.count > 0) this.covered.add(`table ${table.id}`);
    return outcome;
  }
}
