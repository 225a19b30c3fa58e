/**
 * Exactly once (P3): an operation with a known request id gets its first answer and is not applied
 * again. This layer lies below every other machine.
 *
 *     an id of Truba's library    known until its client has the answer        client-answers.ts
 *     any other                   known for ten minutes                        kept-answers.ts
 *     an id of before             as version 0.3.0 promised                    released-outcomes.ts
 *
 * Nothing is forgotten early. The leader measures the ten minutes and logs an operation to forget
 * ids (partition/forgetting.ts), so jumps of log time do not count. When the room for ids is full,
 * new ids wait before the log (partition/request-id-room.ts). Outcomes depend on the log alone.
 */
import { limits } from "../../base/limits.ts";
import type { State } from "../../state/state.ts";
import type { Moment } from "../machine.ts";
import type { OperationReader } from "../operation.ts";
import { type ErrorOutcome, type Outcome, errorOutcome } from "../outcome.ts";
import { type TableSlots, inAllPartitions } from "../row-slots.ts";
import { decodeAnswer, encodeAnswer } from "./answer-codec.ts";
import { ClientAnswers } from "./client-answers.ts";
import { type KeptAnswer, KeptAnswers } from "./kept-answers.ts";
import { operationChecksum } from "./operation-checksum.ts";
import type { ReleasedOutcomes } from "./released-outcomes.ts";
import { RequestIdReader } from "./request-id.ts";

export class Once {
  readonly #kept: KeptAnswers;
  readonly #clients: ClientAnswers;
  readonly #released: ReleasedOutcomes;
  /** The id that was read last. */
  readonly #id = new RequestIdReader();

  constructor(state: State, released: ReleasedOutcomes) {
    this.#kept = new KeptAnswers(state);
    this.#clients = new ClientAnswers(state);
    this.#released = released;
  }

  /** Rebuilds derived state after a checkpoint was loaded. */
  loaded(): void {
    this.#kept.loaded();
    this.#clients.loaded();
  }

  /** An answer does not record the slot of its request. */
  rowSlots(): TableSlots[] {
    return [
      inAllPartitions(this.#kept.table),
      ...this.#clients.rowSlots(),
      ...this.#released.rowSlots(),
    ];
  }

  /** Rows: answers and clients. */
  get count(): number {
    return this.#kept.table.count + this.#clients.count;
  }

  /** Memory that request ids take, about. */
  get bytes(): number {
    return this.#kept.bytes + this.#clients.bytes;
  }

  /** Whether a request of this id, sent again, needs no new room. */
  knows(id: Buffer): boolean {
    const reader = this.#id;
    reader.read(id, 0, id.length);
    if (reader.counter > 0) return this.#clients.find(reader) !== undefined;
    return this.#kept.find(reader) !== 0;
  }

  /** The outcome that replaces applying the operation; `undefined` if it must be applied. */
  recall(operation: OperationReader, moment: Moment): Outcome | undefined {
    const id = this.#id;
    id.read(operation.buffer, operation.requestIdStart, operation.requestIdBytes);
    if (id.counter > 0) {
      const known = this.#clients.find(id);
      if (known === "below") return settled(id);
      return known === undefined ? undefined : answerOf(known, operation);
    }
    const address = this.#kept.find(id);
    if (address !== 0) return answerOf(this.#kept.at(address), operation);
    const before = this.#released.count === 0 ? undefined : this.#released.known(operation);
    if (before !== undefined || id.timeMs < 0) return before;
    const now = moment.timestamp;
    if (id.timeMs > now + limits.requestAheadMaxMs) return ahead(id.timeMs - now);
    if (id.timeMs <= Math.max(now - limits.onceWindowMs, this.#released.horizon))
      return tooOld(now - id.timeMs);
    return undefined;
  }

  /** Stores the outcome of operation `number`, which {@link recall} has just reported as new. */
  remember(operation: OperationReader, outcome: Outcome, number: number): void {
    const isLibrary = this.#id.counter > 0;
    if (!isLibrary && mayBeTriedAgain(outcome)) return;
    const kept = {
      checksum: operationChecksum(operation),
      number,
      answer: encodeAnswer(outcome, number),
    };
    if (isLibrary) this.#clients.keep(this.#id, kept);
    else this.#kept.keep(this.#id, kept);
  }

  /** Forgets the ids of operations up to a number, `maxRows` rows at most; returns how many. */
  forget(upTo: number, maxRows: number): number {
    const rows = this.#kept.forget(upTo, maxRows);
    return rows + this.#clients.forget(upTo, maxRows - rows);
  }
}

/**
 * A full queue took nothing, so the same request may succeed later. The library's requests are
 * exempt: it retries with a new id, and a duplicate of the refused request must stay refused.
 */
function mayBeTriedAgain(outcome: Outcome): boolean {
  return (outcome.kind === "error" || outcome.kind === "aborted") && outcome.code === "QUEUEFULL";
}

function answerOf({ checksum, number, answer }: KeptAnswer, operation: OperationReader): Outcome {
  if (checksum !== operationChecksum(operation)) {
    const id = operation.buffer.toString("latin1", operation.requestIdStart, operation.bodyStart);
    return errorOutcome("REQUESTREUSED", `request id ${id} was used with another operation`);
  }
  const outcome = decodeAnswer(answer, number);
  if (outcome === undefined)
    return errorOutcome(
      "REQUESTDONE",
      `the request was done before, as operation ${number} of its partition; its answer was too large to keep`,
    );
  return outcome.kind === "count" ? { ...outcome, number } : outcome;
}

function settled({ counter }: RequestIdReader): ErrorOutcome {
  return errorOutcome(
    "REQUESTTOOOLD",
    `request ${counter} of this client was settled before; it was not done now`,
  );
}

function ahead(ms: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTAHEAD",
    `the time in the request id is ${ms} ms ahead of the node's; the limit is ${limits.requestAheadMaxMs} ms. The clocks differ: set them right, or use ids without a time`,
    ms - limits.requestAheadMaxMs,
  );
}

function tooOld(ms: number): ErrorOutcome {
  return errorOutcome(
    "REQUESTTOOOLD",
    `the time in the request id is ${ms} ms behind the node's, and ids are known for ${limits.onceWindowMs} ms: the request is old, or the clocks differ. It was not done now`,
  );
}
