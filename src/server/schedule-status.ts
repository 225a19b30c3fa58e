/** The schedules that cannot fire, for status, INFO and metrics. Answered locally. */
import { limits } from "../base/limits.ts";
import type { FailingSchedule } from "../machines/schedules/schedule-table.ts";
import type { Node } from "../node/node.ts";

export function failingSchedulesCount({ partitions }: Node): number {
  return partitions.reduce((sum, { stack }) => sum + stack.schedules.table.failing.size, 0);
}

/** The first of them, by name. */
export function firstFailingSchedules({ partitions }: Node): readonly FailingSchedule[] {
  return partitions
    .flatMap(({ stack }) => [...stack.schedules.table.failing])
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, limits.schedulesShownMaxCount)
    .map(([, schedule]) => schedule);
}
