/**
 * The shape of a run's load on records. Runs differ in their kinds of operations, since one kind
 * may hide another's bugs.
 */
import { chance } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { share, pick } from "../../draws.ts";

/** Shares are from 0 to 1. */
export interface RecordShape {
  /** Keys of each partition. */
  readonly keys: number;
  /** 1 chooses keys uniformly; higher values favour the first ones. */
  readonly skew: number;
  /** The share of all requests that are local reads. */
  readonly localReads: number;
  /** The share of all requests that are reads after a barrier. */
  readonly barrierReads: number;
  /** The share of single logged operations that are reads. */
  readonly loggedReads: number;
  /** The share of logged operations that are groups. */
  readonly groups: number;
  readonly groupMaxCount: number;
  /** The share of writes that are deletes. */
  readonly deletes: number;
  readonly conditions: number;
  readonly expiries: number;
  readonly expiryMaxMs: number;
  readonly valueMaxBytes: number;
  /** The share of logged operations with a request id; then the share of non-UUIDv7 ids. */
  readonly ids: number;
  readonly otherIds: number;
  /** How often a client sends several requests at once. */
  readonly bursts: number;
  readonly burstMaxCount: number;
}

export function drawRecordShape(random: Random): RecordShape {
  return {
    keys: pick(random, [1, 3, 10, 10, 30, 100]),
    skew: pick(random, [1, 1, 2, 4]),
    localReads: share(random, 0.3),
    // Stale reads are rare, so some runs consist mostly of barrier reads.
    barrierReads: chance(random, 0.2) ? 0.9 : share(random, 0.5),
    loggedReads: share(random, 0.4),
    groups: share(random, 0.4),
    groupMaxCount: pick(random, [2, 5, 20]),
    deletes: share(random, 0.4),
    conditions: share(random, 0.6),
    expiries: share(random, 0.3),
    expiryMaxMs: pick(random, [500, 5_000]),
    valueMaxBytes: pick(random, [10, 500, 500, 20_000, 100_000]),
    ids: pick(random, [0, 0.3, 0.8, 1]),
    otherIds: share(random, 1),
    bursts: share(random, 0.5),
    burstMaxCount: pick(random, [2, 8, 32]),
  };
}
