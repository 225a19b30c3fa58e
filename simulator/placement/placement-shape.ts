/** What a seed of the placement mode draws, and the parts that its operator and clients share. */
import type { Random } from "../../src/base/random.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import { drawKinds } from "../cluster/workloads/session-shape.ts";
import { type DrawnLimits, drawLimits } from "../cluster/small-limits.ts";
import { pick } from "../draws.ts";
import type { MemberWorld } from "../members/member-world.ts";
import type { Outages } from "../members/outages.ts";

export const nodesMinCount = 4;
export const nodesMaxCount = 9;
export const segmentBytes = 65_536;
/** Longer than any run. */
export const foreverMs = 3_600_000;

export interface PlacementShape {
  /** The initial node count. */
  readonly nodes: number;
  readonly partitions: number;
  readonly factor: number;
  /** 0: only the operator's steps disturb the cluster. */
  readonly faultEveryMs: number;
  /**
   * The maximum one-way latency. On a slow network more writes are in flight when a route changes.
   */
  readonly latencyMaxMs: number;
  readonly rebuildAfterMs: number;
  readonly rebalanceAfterMs: number;
  /** The session kinds of the general workload. */
  readonly kinds: readonly KindSettings[];
  readonly limits: DrawnLimits;
}

export function drawShape(random: Random): PlacementShape {
  const factor = pick(random, [1, 1, 2, 2, 3, 3, 3, 3, 3, 5]);
  return {
    nodes: pick(random, factor === 5 ? [5, 6, 6, 7] : [4, 4, 4, 4, 5, 5, 5, 6, 6, 7, 8, 9]),
    partitions: pick(random, factor === 1 ? [2, 4, 6] : [1, 2, 2, 3, 3, 4]),
    factor,
    faultEveryMs: pick(random, [0, 1_000, 3_000]),
    latencyMaxMs: pick(random, [2, 2, 12]),
    rebuildAfterMs: pick(random, [2_500, 4_000]),
    rebalanceAfterMs: pick(random, [300, 1_500]),
    kinds: drawKinds(random),
    limits: drawLimits(random),
  };
}

/** The events that show what the runs have covered. */
export function newCounts() {
  return {
    joins: 0,
    removals: 0,
    wipes: 0,
    lostNodes: 0,
    placementChanges: 0,
    /** Replicas that a running node gave up. */
    moves: 0,
    /** Replicas of a dead node that were replaced. */
    rebuilds: 0,
    /** From a local replica to forwarding, or back. */
    routeSwitches: 0,
    /** This count and the next cover only the pipelines' writes. */
    forwardedWrites: 0,
    unknownOutcomes: 0,
    lists: 0,
    scans: 0,
    /** Rounds in which work reached a waiter. */
    wakeUps: 0,
    leasesAcrossMoves: 0,
    leasesOfDeadGateways: 0,
    /** Successful reclaims after leaving a running node, and after its process has ended. */
    reclaims: 0,
    reclaimsAfterDeaths: 0,
  };
}

export interface Scene {
  readonly shape: PlacementShape;
  readonly world: MemberWorld;
  readonly outages: Outages;
  readonly counts: ReturnType<typeof newCounts>;
  /** By partition: a tag that places a name there. */
  readonly tags: readonly string[];
}

export function kindOf(name: string, number: number, silenceMs: number): KindSettings {
  return { name, number, silenceMs, delayMs: 0, spreadMs: 0, maxRepeats: 0, maxBytes: 1_000 };
}
