/** What `truba status` shows of the queues. */
import { limits } from "../../base/limits.ts";
import type { WorkStatus } from "../../protocol/overview.ts";
import type { ServerContext } from "../server-context.ts";
import { searchQueues } from "./queue-search.ts";
import { runningTasksOf } from "./queue-status.ts";

export async function workStatus(context: ServerContext): Promise<WorkStatus> {
  const count = limits.workShownMaxCount;
  const [worst, troubled, running] = await Promise.all([
    searchQueues(context, { sort: "trouble", count }),
    searchQueues(context, { only: "troubled", count: 1 }),
    runningTasksOf(context, { count }),
  ]);
  const queues = worst.queues.filter(
    ({ waiting, health }) => waiting > 0 || health?.run !== undefined || health?.retrying !== 0,
  );
  return { troubledCount: troubled.total, queues, running };
}
