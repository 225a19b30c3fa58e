/** Explains why a run that has been due for a while makes no progress. */
import { limits } from "../../base/limits.ts";
import { type HistoryEvent, labelOfCall } from "../../protocol/workflow-history.ts";
import { isFinished } from "../../protocol/verbs/workflow-fields.ts";
import { CallGraph } from "./retry/call-graph.ts";
import { eventsOf } from "./run-calls.ts";
import type { RunRow } from "./run-row.ts";
import { type RunTables, sessionOf } from "./run-tables.ts";
import type { HistoryReads } from "./shown/history-reads.ts";

const freeWorkerAdvice =
  "a free worker; start another worker, or cancel the runs whose steps hang with a grace";

/** A partition does not know which workers wait at other nodes, so the delay must show it. */
export function overdueWarnings(
  tables: RunTables,
  histories: HistoryReads,
  run: RunRow,
  nowMs: number,
): string[] {
  if (isFinished(run)) return [];
  const { state, dueAtMs } = sessionOf(tables, run);
  if (state !== "stored" || dueAtMs > nowMs - limits.overdueStopWarningMs) return [];
  const stop = pendingStop(tables, histories, run, nowMs);
  return stop === undefined ? [] : [`${stop} waits for ${freeWorkerAdvice}`];
}

function pendingStop(
  tables: RunTables,
  histories: HistoryReads,
  run: RunRow,
  nowMs: number,
): string | undefined {
  if (run.cancelRequested) return run.hasTimedOut ? "the timeout" : "the cancel";
  // The graph of a large map is costly, and most runs have no scope with a timeout.
  if (histories.withMaps(run)?.order.events.some(beginsTimedScope) === false) return undefined;
  const scope = histories
    .memo(run, "deadlines", () => deadlinesOf(tables, run))
    .find(({ atMs }) => atMs <= nowMs);
  return scope && `the timeout of scope "${scope.label}"`;
}

function beginsTimedScope(event: HistoryEvent): boolean {
  return event.event === "begun" && event.type === "scope" && event.untilMs !== undefined;
}

/** Of the open scopes. A timeout that is already recorded has the time 0. */
function deadlinesOf(tables: RunTables, run: RunRow): { label: string; atMs: number }[] {
  return new CallGraph(eventsOf(tables, run, true) ?? []).calls.flatMap((call) => {
    const { type, latest, isDropped } = call;
    if (type !== "scope" || isDropped) return [];
    const atMs =
      latest?.event === "begun" ? latest.untilMs : latest?.event === "timeout" ? 0 : undefined;
    return atMs === undefined ? [] : { label: labelOfCall(call), atMs };
  });
}
