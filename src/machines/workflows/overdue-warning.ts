/** Explains why a run that has been due for a while makes no progress. */
import { limits } from "../../base/limits.ts";
import { labelOfCall } from "../../protocol/workflow-history.ts";
import { newerWorkerAdvice } from "../../protocol/workflow-names.ts";
import { isFinished } from "../../protocol/verbs/workflow-verbs.ts";
import { CallGraph } from "./retry/call-graph.ts";
import { eventsOf } from "./run-calls.ts";
import type { RunRow } from "./run-row.ts";
import { type RunTables, hasFeature, sessionOf } from "./run-tables.ts";

const freeWorkerAdvice =
  "a free worker; start another worker, or cancel the runs whose steps hang with a grace";

/** A partition does not know which workers wait at other nodes, so the delay must show it. */
export function overdueWarnings(tables: RunTables, run: RunRow, nowMs: number): string[] {
  if (isFinished(run)) return [];
  const { state, dueAtMs } = sessionOf(tables, run);
  if (state !== "stored" || dueAtMs > nowMs - limits.newerWorkerWarningMs) return [];
  const stop = hasFeature(tables, "boundedCancel") ? pendingStop(tables, run, nowMs) : undefined;
  return [
    ...(run.extension.needsRules3 ? [`the run waits for ${newerWorkerAdvice}`] : []),
    ...(stop === undefined ? [] : [`${stop} waits for ${freeWorkerAdvice}`]),
  ];
}

function pendingStop(tables: RunTables, run: RunRow, nowMs: number): string | undefined {
  if (run.cancelRequested) return run.hasTimedOut ? "the timeout" : "the cancel";
  const scope = new CallGraph(eventsOf(tables, run, true) ?? []).calls.find(
    ({ type, latest, isDropped }) =>
      type === "scope" &&
      !isDropped &&
      (latest?.event === "begun"
        ? (latest.untilMs ?? Infinity) <= nowMs
        : latest?.event === "timeout"),
  );
  return scope && `the timeout of scope "${labelOfCall(scope)}"`;
}
