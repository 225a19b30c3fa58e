/** Finds the calls that keep a cancelled run from ending, in it and in its descendants. */
import { limits } from "../../base/limits.ts";
import { labelOfCall } from "../../protocol/workflow-history.ts";
import type { AwaitedCall } from "../../protocol/results/workflow-results.ts";
import { isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import { openTasks } from "./run-calls.ts";
import type { RunRow } from "./run-row.ts";
import { type RunTables, findRun, nameOf, sessionOf } from "./run-tables.ts";
import type { RunTurns } from "./run-turns.ts";
import type { HistoryReads } from "./shown/history-reads.ts";

/** A child is named itself if none of its calls is, as when it has no worker. */
export function callsAwaitedByCancel(
  tables: RunTables,
  turns: RunTurns,
  histories: HistoryReads,
  root: RunRow,
): AwaitedCall[] {
  const found: AwaitedCall[] = [];
  let visitsCount = 0;
  const visit = (run: RunRow): void => {
    const of = nameOf(tables, run);
    const isHeld = sessionOf(tables, run).state === "active";
    for (const { type, name } of (isHeld && turns.runningSteps(run.number)) || [])
      found.push({ ...of, type, name });
    for (const call of histories.delegatedCalls(run)) {
      const count = found.length;
      if (count >= limits.runningStepsMaxCount) return;
      const child = call.child && findRun(tables, call.child);
      const isOpen = child?.parent === run.number && isOpenRun(child.state);
      if (isOpen && ++visitsCount <= limits.cancelSearchMaxCount) visit(child);
      if (found.length === count && (isOpen || openTasks([call]).length > 0))
        found.push({ ...of, type: isOpen ? "child" : "task", name: labelOfCall(call) });
    }
  };
  visit(root);
  return found.slice(0, limits.runningStepsMaxCount);
}
