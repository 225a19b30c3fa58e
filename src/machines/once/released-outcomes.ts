/**
 * Remembered outcomes for batches of format 1, written by version 0.3.0 and earlier. These rules
 * must never change, so that such batches give the same digests. Later batches only look up old ids
 * here, until the table is empty after ten minutes (once.ts).
 *
 *     key of a row     the request id
 *     body of a row    f64 time of the id in ms, f64 number of the operation,
 *                      u32 checksum of the operation, outcome
 *
 * An id's time is that of its version 7 UUID (RFC 9562 §5.7), or else the batch's log time.
 * Outcomes are forgotten in that order, in steps of {@link bucketMs}, which raises the *horizon*.
 * An unknown version 7 id at or below the horizon is refused, because it may have run. Forgetting
 * depends on the log alone, so all replicas agree.
 */
import { assert, must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { isUuidV7, parseUuid, uuidBytes, uuidTextBytes, uuidV7Ms } from "../../base/uuid.ts";
import { rowHeaderBytes } from "../../state/row.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { Moment } from "../machine.ts";
import type { OperationReader } from "../operation.ts";
import { decodeOutcome, encodeOutcome } from "../outcome-codec.ts";
import { type ErrorOutcome, type Outcome, errorOutcome } from "../outcome.ts";
import { type TableSlots, inAllPartitions } from "../row-slots.ts";
import { operationChecksum } from "./operation-checksum.ts";
import { spellingsOf } from "./request-id.ts";

const tableId = 2;
const bodyHeaderBytes = 20;
/** Ids are forgotten in steps of this much id time. */
const bucketMs = 100;
/** Old rows that one operation forgets: few enough to be quick, and it adds at most one. */
const forgetMaxRows = 16;
/** Rows that one operation forgets to make room: enough for the largest row, a group's outcome. */
const makeRoomMaxRows = 256;
/** Forgetting may be this late, so that one `due` operation forgets several buckets. */
const forgetLateMs = 1_000;
/** A row's index slots and its place in a bucket. */
const rowOverheadBytes = 32;
/** Above this, version 0.3.0 forgot early: 64 MiB, split evenly over a node's partitions. */
export const releasedOutcomesMaxBytes = 67_108_864;

/** Rows of one step of id time, by operation number; those before `head` are forgotten. */
interface Bucket {
  readonly addresses: number[];
  head: number;
}

export class ReleasedOutcomes {
  readonly #table: Table;
  readonly #maxBytes: number;
  #horizon = -1;
  #bytes = 0;
  readonly #buckets = new Map<number, Bucket>();
  /** Starts of the buckets, rising. */
  #starts: number[] = [];
  readonly #scratch = Buffer.alloc(uuidBytes);
  /** Time of the id that was asked for last. */
  #recalledTime: number | undefined;

  constructor(state: State, maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      if (before !== 0) this.#leave(before);
      if (after !== 0) this.#enter(after);
    };
  }

  /** Rebuilds the buckets after a checkpoint was loaded. */
  loaded(): void {
    const addresses: number[] = [];
    this.#table.each((address) => addresses.push(address));
    addresses.sort((a, b) => this.#number(a) - this.#number(b));
    for (const address of addresses) this.#enter(address);
  }

  rowSlots(): TableSlots[] {
    return [inAllPartitions(this.#table)];
  }

  get count(): number {
    return this.#table.count;
  }

  /** Unknown version 7 ids up to this time (ms) are refused; -1 = none. Part of a checkpoint. */
  get horizon(): number {
    return this.#horizon;
  }

  restoreHorizon(horizon: number): void {
    this.#horizon = horizon;
  }

  /** Whether it is remembered here, in this spelling. */
  has(requestId: string): boolean {
    return this.#find(requestId) !== 0;
  }

  /** The outcome for an operation of a later format, if its id is stored here in any spelling. */
  known(operation: OperationReader): Outcome | undefined {
    const { buffer, requestIdStart, requestIdBytes } = operation;
    const id = buffer.toString("latin1", requestIdStart, requestIdStart + requestIdBytes);
    for (const spelled of [id, ...spellingsOf(id)]) {
      const known = this.#find(spelled);
      if (known === 0) continue;
      const outcome = this.#stored(known, operation);
      return outcome.kind === "count" ? { ...outcome, number: this.#number(known) } : outcome;
    }
    return undefined;
  }

  /** The outcome that replaces applying the operation; `undefined` if it must be applied. */
  recall(operation: OperationReader, moment: Moment): Outcome | undefined {
    const { buffer, requestIdStart, requestIdBytes } = operation;
    const known = this.#table.find(buffer, requestIdStart, requestIdBytes);
    if (known !== 0) return this.#stored(known, operation);
    const time = this.#idTime(operation);
    this.#recalledTime = time;
    if (time === undefined) return undefined;
    if (time > moment.timestamp + limits.requestAheadMaxMs) return ahead(time, moment.timestamp);
    if (time <= this.#horizon) return tooOld(time, this.#horizon);
    return undefined;
  }

  /** Stores an outcome right after {@link recall} found none. Errors of `recall` are not kept. */
  remember(operation: OperationReader, moment: Moment, outcome: Outcome): void {
    const { buffer, requestIdStart, requestIdBytes } = operation;
    const stored = encodeOutcome(outcome);
    const address = this.#table.prepare(
      buffer,
      requestIdStart,
      requestIdBytes,
      bodyHeaderBytes + stored.length,
    );
    const target = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    target.writeDoubleLE(this.#recalledTime ?? moment.timestamp, body);
    target.writeDoubleLE(moment.number, body + 8);
    target.writeUInt32LE(operationChecksum(operation), body + 16);
    stored.copy(target, body + bodyHeaderBytes);
    this.#table.put(address);
    this.#forget(moment.timestamp - limits.onceWindowMs, forgetMaxRows);
  }

  nextDue(): number {
    const oldest = this.#starts[0];
    return oldest === undefined ? Infinity : oldest + bucketMs + limits.onceWindowMs + forgetLateMs;
  }

  handleDue(moment: Moment, maxRows: number): number {
    return this.#forget(moment.timestamp - limits.onceWindowMs, maxRows);
  }

  #find(requestId: string): number {
    return this.#table.find(Buffer.from(requestId, "latin1"), 0, requestId.length);
  }

  #stored(address: number, operation: OperationReader): Outcome {
    const buffer = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    if (buffer.readUInt32LE(body + 16) !== operationChecksum(operation)) {
      const id = operation.buffer.toString("latin1", operation.requestIdStart, operation.bodyStart);
      return errorOutcome("REQUESTREUSED", `request id ${id} was used with another operation`);
    }
    return decodeOutcome(
      Buffer.from(buffer.subarray(body + bodyHeaderBytes, this.#table.bodyEnd(address))),
    );
  }

  /** Time in a version 7 id, `undefined` for any other id. */
  #idTime(operation: OperationReader): number | undefined {
    if (operation.requestIdBytes !== uuidTextBytes) return undefined;
    if (!parseUuid(operation.buffer, operation.requestIdStart, this.#scratch, 0)) return undefined;
    return isUuidV7(this.#scratch) ? uuidV7Ms(this.#scratch) : undefined;
  }

  /** Forgets up to `maxRows` rows of buckets that ended before `before`; more if room is short. */
  #forget(before: number, maxRows: number): number {
    let rows = 0;
    for (;;) {
      const start = this.#starts[0];
      if (start === undefined) break;
      const full = this.#bytes > this.#maxBytes;
      if (rows >= (full ? Math.max(maxRows, makeRoomMaxRows) : maxRows)) break;
      if (start + bucketMs > before && !full) break;
      this.#horizon = Math.max(this.#horizon, start + bucketMs - 1);
      const bucket = must(this.#buckets.get(start));
      this.#table.removeAt(must(bucket.addresses[bucket.head]));
      rows++;
    }
    return rows;
  }

  #enter(address: number): void {
    this.#bytes += this.#cost(address);
    const start = this.#bucketStart(address);
    let bucket = this.#buckets.get(start);
    if (bucket === undefined) {
      bucket = { addresses: [], head: 0 };
      this.#buckets.set(start, bucket);
      let at = this.#starts.length;
      while (at > 0 && must(this.#starts[at - 1]) > start) at--;
      this.#starts.splice(at, 0, start);
    }
    bucket.addresses.push(address);
  }

  /** Rows leave in order: only forgetting removes them. */
  #leave(address: number): void {
    this.#bytes -= this.#cost(address);
    const start = this.#bucketStart(address);
    const bucket = must(this.#buckets.get(start));
    assert(bucket.addresses[bucket.head] === address, "an outcome is forgotten out of order");
    bucket.head++;
    if (bucket.head < bucket.addresses.length) return;
    this.#buckets.delete(start);
    assert(this.#starts.shift() === start, "a bucket is forgotten out of order");
  }

  #bucketStart(address: number): number {
    const time = this.#table.slab.buffer(address).readDoubleLE(this.#table.bodyStart(address));
    return Math.floor(time / bucketMs) * bucketMs;
  }

  #number(address: number): number {
    return this.#table.slab.buffer(address).readDoubleLE(this.#table.bodyStart(address) + 8);
  }

  #cost(address: number): number {
    const words = this.#table.slab.words(address);
    return (
      (words[this.#table.slab.offset(address) >> 2] as number) + rowHeaderBytes + rowOverheadBytes
    );
  }
}

function ahead(time: number, now: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTAHEAD",
    `the request id's time is ${time - now} ms ahead of the server; the limit is ${limits.requestAheadMaxMs} ms`,
  );
}

function tooOld(time: number, horizon: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTTOOOLD",
    `the request id's time ${time} is not above the horizon ${horizon}; the request was not run now`,
  );
}
