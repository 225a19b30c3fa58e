/**
 * The stored sessions of a kind wait in *lanes*, each in due order. From feature level 3 on, a
 * workflow has two lanes for each version: one for new runs, and one for runs that resume. All
 * other sessions are in lane 0. From level 4 on, the runs that need rules 3 have lanes of their own.
 * Favoured sessions (`pacing.ts`) wait apart from the rest of their lane.
 */
import type { Moment } from "../machine.ts";
import type { SortedRows } from "../sorted-rows.ts";

export interface Lane {
  readonly kind: number;
  readonly isFavoured: boolean;
  /** The lowest version of a worker that may take these sessions. */
  readonly version: number;
  readonly isResumed: boolean;
  /** Only a worker that announces rules 3 may take these sessions. */
  readonly needsRules3: boolean;
  /** By due time, epoch and number. The number breaks ties within one epoch. */
  readonly order: SortedRows;
}

type LaneName = Pick<Lane, "version" | "isResumed" | "needsRules3">;

/** Above the lanes of `limits.workflowVersionMax`. */
const firstLaneOfRules3 = 2 ** 31;

/** One delivery in this many follows the due order alone, so that new runs cannot starve. */
const dueOrderEvery = 8;

export function laneNumber({ version, isResumed, needsRules3 }: LaneName): number {
  return (needsRules3 ? firstLaneOfRules3 : 0) + 2 * (version - 1) + Number(isResumed);
}

export function laneName(lane: number): LaneName {
  return {
    version: 1 + ((lane & ~firstLaneOfRules3) >>> 1),
    isResumed: lane % 2 === 1,
    needsRules3: lane >= firstLaneOfRules3,
  };
}

/** The lane of a take's next session, after `taken` others; `undefined` if no session is due. */
export function nextLane(
  lanes: readonly Lane[],
  moment: Moment,
  taken: number,
  dueAtMs: (lane: Lane) => number,
): Lane | undefined {
  const prefersResumed = (moment.seed + moment.number + taken) % dueOrderEvery !== 0;
  const precedes = (lane: Lane, other: Lane): boolean =>
    prefersResumed && lane.isResumed !== other.isResumed
      ? lane.isResumed
      : lane.order.isAheadOf(other.order);
  let next: Lane | undefined;
  for (const lane of lanes)
    if (dueAtMs(lane) <= moment.timestamp && (next === undefined || precedes(lane, next)))
      next = lane;
  return next;
}
