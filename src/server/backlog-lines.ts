/** INFO lines for overdue or failed work. Names come last because they may contain commas. */
import { targetText } from "../machines/schedules/schedule-row.ts";
import type { ClusterStatus } from "./cluster-status.ts";

export type InfoLine = readonly [name: string, value: string | number];

export function backlogLines(
  backlog: Pick<
    ClusterStatus,
    "kinds" | "workflows" | "failingSchedulesCount" | "failingSchedules"
  >,
): readonly InfoLine[] {
  const kinds = backlog.kinds.filter(({ due }) => due > 0);
  const workflows = backlog.workflows.filter((runs) => runs.failed + runs.blocked + runs.due > 0);
  return [
    ...kinds.map(({ kind, due, overdueMs }, i): InfoLine => [
      `truba_due${i}`,
      `sessions=${due},overdue_ms=${overdueMs},kind=${kind}`,
    ]),
    ...workflows.map(({ workflow, failed, blocked, due, overdueMs }, i): InfoLine => [
      `truba_runs${i}`,
      `failed=${failed},blocked=${blocked},due=${due},overdue_ms=${overdueMs},workflow=${workflow}`,
    ]),
    ["truba_schedules_failing", backlog.failingSchedulesCount],
    ...backlog.failingSchedules.map((failing, i): InfoLine => [
      `truba_failing_schedule${i}`,
      `error=${failing.error},schedule=${failing.schedule} of ${targetText(failing)}`,
    ]),
  ];
}
