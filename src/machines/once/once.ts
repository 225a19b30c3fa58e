/**
 * Exactly-once execution (P3): an operation with a known request id gets its original response and
 * is not applied again. This check runs before any other machine sees the operation.
 *
 *     an id from Truba's library   kept until the client has the response   client-outcomes.ts
 *     any other id                 kept for ten minutes                     stored-outcomes.ts
 *     an id in a format 1 batch    kept by the rules of version 0.3.0       released-outcomes.ts
 *
 * An ordered id (request-id.ts) names earlier writes of its client. Until they are applied, its
 * operation is refused with OUTOFORDER (P11). This one check covers every way in which a write can
 * get lost or refused before the log, on whichever node. If the program has given its own id, the
 * write is remembered under both: its own detects a repeat, and later writes name the library's.
 *
 * A program's id belongs to the target of its operation (request-target.ts), so another target may
 * use it too. Below feature level 6 it belonged to the partition. Such a row does not name its
 * target, so it answers for all targets until it expires.
 *
 * No id expires early. The leader measures the ten minutes and logs an operation that removes the
 * expired ids (partition/request-id-expiry.ts), so jumps in log time have no effect. When the
 * memory for ids is full, requests with new ids wait before they enter the log
 * (partition/request-id-budget.ts). Outcomes therefore depend only on the log.
 */
import { hash } from "node:crypto";
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import type { State } from "../../state/state.ts";
import type { Moment } from "../machine.ts";
import type { OperationReader } from "../operation.ts";
import { type ErrorOutcome, type Outcome, errorOutcome } from "../outcome.ts";
import { type TableSlots, inAllPartitions } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { decodeStoredOutcome, encodeStoredOutcome, notStored } from "./answer-codec.ts";
import { ClientOutcomes } from "./client-outcomes.ts";
import { type StoredKey, type StoredOutcome, StoredOutcomes } from "./stored-outcomes.ts";
import { withoutChecksum } from "../../protocol/request-id-spelling.ts";
import { operationChecksum } from "./operation-checksum.ts";
import type { ReleasedOutcomes } from "./released-outcomes.ts";
import { RequestIdReader } from "./request-id.ts";
import { targetOf, targetOfAll } from "./request-target.ts";

const outOfOrder = errorOutcome(
  "OUTOFORDER",
  "an earlier write of this client has not been applied; nothing was done",
);

export class Once {
  readonly #kept: StoredOutcomes;
  readonly #clients: ClientOutcomes;
  readonly #released: ReleasedOutcomes;
  /** Holds the most recently parsed request id. */
  readonly #id = new RequestIdReader();
  /** Holds the program's own id, if `#id` ends with one. */
  readonly #given = new RequestIdReader();
  /** The key for the outcome of the program's id that {@link recall} has last looked up. */
  #key: StoredKey = this.#given;
  readonly #level: () => number;

  constructor(state: State, released: ReleasedOutcomes, level: () => number) {
    this.#level = level;
    this.#kept = new StoredOutcomes(state);
    this.#clients = new ClientOutcomes(state);
    this.#released = released;
  }

  /** Rebuilds derived state after a checkpoint was loaded. */
  *loaded(): Steps {
    yield* this.#kept.loaded();
    yield* this.#clients.loaded();
  }

  /** Responses do not record their request's slot, so a split copies them to every partition. */
  rowSlots(): TableSlots[] {
    return [
      inAllPartitions(this.#kept.table),
      ...this.#clients.rowSlots(),
      ...this.#released.rowSlots(),
    ];
  }

  /** The number of rows, both responses and clients. */
  get count(): number {
    return this.#kept.table.count + this.#clients.count;
  }

  /** The approximate memory used by request ids. */
  get bytes(): number {
    return this.#kept.bytes + this.#clients.bytes;
  }

  /**
   * Whether the id is already known, so that resending its request needs no extra memory. `encode`
   * returns the request's operation, or those of its group.
   */
  knows(id: Buffer, encode: () => Buffer): boolean {
    const reader = this.#id;
    reader.read(id, 0, id.length);
    if (reader.givenBytes > 0) reader.read(id, id.length - reader.givenBytes, reader.givenBytes);
    if (reader.counter > 0) return this.#clients.find(reader) !== undefined;
    if (this.#kept.find(reader) !== 0) return true;
    return this.#hasTargets && this.#kept.find(keyWithin(targetOfAll(encode()), reader)) !== 0;
  }

  get #hasTargets(): boolean {
    return supports(this.#level(), "requestTargets");
  }

  /** Returns the stored outcome or a rejection, or `undefined` if the operation must be applied. */
  recall(operation: OperationReader, moment: Moment): Outcome | undefined {
    const id = this.#id;
    id.read(operation.buffer, operation.requestIdStart, operation.requestIdBytes);
    if (id.counter === 0) return this.#stored(id, operation) ?? this.#untimely(id, moment);
    const known = this.#clients.find(id);
    if (known === "below") return belowFloor(id);
    if (known === undefined && !this.#clients.hasEarlier(id)) return outOfOrder;
    if (id.givenBytes === 0) return known && this.#answerOf(known, operation);
    operation.requestIdStart = operation.bodyStart - id.givenBytes;
    operation.requestIdBytes = id.givenBytes;
    this.#given.read(operation.buffer, operation.requestIdStart, operation.requestIdBytes);
    const stored = this.#stored(this.#given, operation);
    if (known !== undefined) return stored ?? this.#answerOf(known, operation);
    if (stored === undefined) return this.#untimely(this.#given, moment);
    // This repeats an earlier call. It changes nothing, but later writes may follow it.
    const checksum = id.checksum ?? operationChecksum(operation);
    this.#clients.keep(id, { checksum, number: moment.number + 1, answer: notStored });
    return stored;
  }

  /** The outcome that is stored for an id of the program. */
  #stored(id: RequestIdReader, operation: OperationReader): Outcome | undefined {
    this.#key = this.#hasTargets ? keyWithin(targetOf(operation), id) : id;
    const address = this.#kept.find(this.#key) || this.#kept.find(id);
    if (address !== 0) return this.#answerOf(this.#kept.at(address), operation);
    return this.#released.count === 0 ? undefined : this.#released.known(operation);
  }

  /** The first attempt may have come before the level that allows a checksum in the id. */
  #answerOf(stored: StoredOutcome, operation: OperationReader): Outcome {
    const { checksum } = stored;
    if (checksum === this.#id.checksum || checksum === operationChecksum(operation))
      return answerOf(stored);
    const id = operation.buffer.toString("latin1", operation.requestIdStart, operation.bodyStart);
    const text = `request id ${withoutChecksum(id)} was used with another operation`;
    return errorOutcome("REQUESTREUSED", text);
  }

  /** The rejection of a new id whose timestamp is too far from log time. */
  #untimely({ timeMs }: RequestIdReader, { timestamp: now }: Moment): Outcome | undefined {
    if (timeMs < 0) return undefined;
    if (timeMs > now + limits.requestAheadMaxMs) return ahead(timeMs - now);
    if (timeMs <= Math.max(now - limits.onceWindowMs, this.#released.horizon))
      return tooOld(now - timeMs);
    return undefined;
  }

  /** Stores the outcome of operation `number`, which {@link recall} has just reported as new. */
  remember(operation: OperationReader, outcome: Outcome, number: number): void {
    const isLibrary = this.#id.counter > 0;
    if (!isLibrary && isRetryable(outcome)) return;
    const kept = {
      checksum: this.#id.checksum ?? operationChecksum(operation),
      number,
      answer: encodeStoredOutcome(outcome, number, this.#level()),
    };
    if (isLibrary) this.#clients.keep(this.#id, kept);
    const isGiven = !isLibrary || this.#id.givenBytes > 0;
    if (isGiven && !isRetryable(outcome)) this.#kept.keep(this.#key, kept);
  }

  /** Whether {@link forget} would remove anything. */
  hasUpTo(upTo: number): boolean {
    return this.#kept.hasUpTo(upTo) || this.#clients.hasUpTo(upTo);
  }

  /** Removes up to `maxRows` rows of operations up to `upTo`, and returns their number. */
  forget(upTo: number, maxRows: number): number {
    const rows = this.#kept.forget(upTo, maxRows);
    return rows + this.#clients.forget(upTo, maxRows - rows);
  }
}

/** The first 128 bits of a SHA-256, so that no two ids or targets share a key by chance. */
function keyWithin(target: string, { key, keyBytes }: StoredKey): StoredKey {
  const text = `${key.toString("hex", 0, keyBytes)} ${target}`;
  return { key: hash("sha256", text, "buffer"), keyBytes: 16 };
}

/**
 * A push to a full queue changes nothing, so the same request may succeed later. This does not
 * apply to the library, which retries with a new id. A duplicate of its rejected request must also
 * be rejected.
 */
function isRetryable(outcome: Outcome): boolean {
  return (outcome.kind === "error" || outcome.kind === "aborted") && outcome.code === "QUEUEFULL";
}

function answerOf({ number, answer }: StoredOutcome): Outcome {
  const outcome = decodeStoredOutcome(answer, number);
  if (outcome === undefined)
    return errorOutcome(
      "REQUESTDONE",
      `the request was already applied as operation ${number} of its partition; its response was too large to store`,
    );
  return outcome.kind === "count" ? { ...outcome, number } : outcome;
}

function belowFloor({ counter }: RequestIdReader): ErrorOutcome {
  return errorOutcome(
    "REQUESTTOOOLD",
    `request ${counter} of this client was already completed or abandoned; this attempt was not applied`,
  );
}

function ahead(ms: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTAHEAD",
    `the time in the request id is ${ms} ms ahead of the node's clock; the limit is ${limits.requestAheadMaxMs} ms; synchronize the clocks, or use ids without a timestamp`,
    ms - limits.requestAheadMaxMs,
  );
}

function tooOld(ms: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTTOOOLD",
    `the time in the request id is ${ms} ms behind the node's clock, and ids are kept for only ${limits.onceWindowMs} ms; either the request is old or the clocks differ; this attempt was not applied`,
  );
}
