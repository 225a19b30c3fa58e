/** The schedules of this node's replicas that cannot fire, for INFO and metrics. */
import type { FailingSchedule } from "../machines/schedules/schedule-table.ts";
import type { Node } from "../node/node.ts";
import { failingIn, firstSchedules } from "../node/routing/status-queries.ts";

export function failingSchedulesCount({ replicas }: Node): number {
  return replicas.reduce((sum, { stack }) => sum + stack.schedules.table.failing.size, 0);
}

/** The first few failing schedules, sorted by name. */
export function firstFailingSchedules({ replicas }: Node): readonly FailingSchedule[] {
  const all = replicas.flatMap((replica) => failingIn(replica).first);
  return firstSchedules(all).map(([, schedule]) => schedule);
}
