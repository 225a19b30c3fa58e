/** The drawn shape of a run's documents: names, links, writes, and faults of the links. */
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { pick } from "../../draws.ts";

export interface DocumentShape {
  /** The first is `default`, which plain peers share. */
  readonly names: readonly string[];
  readonly writers: number;
  /** The maximum pause between a response and the next write. */
  readonly thinkMaxMs: number;
  /** Writers stop after this many writes, which bounds the checkers' work. */
  readonly writesMaxCount: number;
  /** Each node dials all others, the nodes before it, or the next node. */
  readonly topology: "both ways" | "one way" | "ring";
  readonly plain: PlainShape | undefined;
  /** Mean time between two cuts of a connection, ms; 0 = none. */
  readonly cutEveryMs: number;
  /**
   * Mean time in ms between evictions of a possibly live node; 0 disables them. With evictions,
   * only patches that cannot fail are written.
   */
  readonly evictEveryMs: number;
  /** The share of writes that wait for their final verdict. */
  readonly finalShare: number;
  /** The polling interval of `DocumentWatch`. */
  readonly watchEveryMs: number;
}

/** A peer that implements only the plain protocol of the exercise. */
export interface PlainShape {
  /** It dials nodes, is dialed, or both. */
  readonly dials: boolean;
  readonly listens: boolean;
  /** It counts its transactions from 0. */
  readonly zeroBased: boolean;
  readonly everyMs: number;
}

/**
 * Returns `undefined` for a run without documents, unless they are `wanted`. Uses a separate
 * generator, so that the seed's other draws stay the same.
 */
export function drawDocuments(
  random: Random,
  hosts: number,
  wanted = false,
): DocumentShape | undefined {
  if (!chance(random, hosts === 1 ? 0.2 : 0.4) && !wanted) return undefined;
  const evicts = hosts > 2 && chance(random, 0.15);
  return {
    names: ["default", "notes", "other"].slice(0, pick(random, [1, 1, 2, 3])),
    writers: pick(random, [1, 2, 4, 4]),
    thinkMaxMs: pick(random, [20, 100, 500]),
    writesMaxCount: pick(random, [50, 150, 300]),
    // In a large cluster, dialing both ways costs more than it reveals.
    topology: pick(random, [hosts > 4 ? "one way" : "both ways", "one way", "ring"] as const),
    plain: chance(random, 0.3) ? drawPlain(random) : undefined,
    cutEveryMs: chance(random, 0.6) ? pick(random, [300, 1_500, 5_000]) : 0,
    evictEveryMs: evicts ? pick(random, [3_000, 10_000]) : 0,
    finalShare: pick(random, [0, 0.2, 0.5]),
    watchEveryMs: pick(random, [200, 1_000, 3_000]),
  };
}

function drawPlain(random: Random): PlainShape {
  const way = randomBelow(random, 3);
  return {
    dials: way !== 0,
    listens: way !== 1,
    zeroBased: chance(random, 0.5),
    everyMs: pick(random, [30, 200, 1_000]),
  };
}
