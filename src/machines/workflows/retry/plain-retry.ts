/**
 * A retry without `from`. The worker that failed the run has chosen the failures to skip, so the node
 * only adds those that the code has not received. Every replica runs this while it applies the log,
 * so a change of its results needs a feature level.
 */
import { must } from "../../../base/assert.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import type { StoredRunError } from "../../../protocol/workflow-history.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import { notFailed } from "../run-errors.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, hasFeature, nameOf } from "../run-tables.ts";
import type { CallGraph, GraphCall } from "./call-graph.ts";
import { RunCallStates, isFailure } from "./call-states.ts";

/** A retry that cannot help is accepted, since only a replay shows whether the code has changed. */
export function refusalOfRetry(tables: RunTables, run: RunRow): ErrorOutcome | undefined {
  if (run.state === "blocked") return undefined;
  if (run.state !== "failed") return notFailed(nameOf(tables, run), run.state);
  return refusalByParent(tables, run) ?? refusalOfLostChild(tables, run);
}

/**
 * The recorded calls that a retry continues: those whose events the `failed` event skips, the
 * children and tasks whose failures the code has not received, and the calls between two attempts.
 */
export function continuedCalls(states: RunCallStates): GraphCall[] {
  const { graph } = states;
  return graph.calls.filter(
    (call) =>
      states.isSkipped(call) || states.isUnreceivedFailure(call) || isBetweenAttempts(graph, call),
  );
}

/**
 * The parent's code may make up for the failure of a child, or may have done so. So a failed child
 * goes on alone only if its parent has ended without awaiting it, or would continue it too.
 */
export function refusalByParent(tables: RunTables, run: RunRow): ErrorOutcome | undefined {
  for (let child = run; child.state === "failed" && !child.cancelRequested && child.parent !== 0;) {
    const parent = tables.runs.get(child.parent);
    const refusal = (reason: "isOpen" | "hasReacted") =>
      storedRefusal(
        "parentHasFailure",
        nameOf(tables, run),
        parent && nameOf(tables, parent),
        reason,
      );
    if (parent === undefined || isFinished(parent) || parent.restarts !== child.parentRestarts)
      return child.isHandled || child.expiresAtMs !== 0 ? refusal("hasReacted") : undefined;
    if (parent.state !== "failed") return refusal("isOpen");
    const states = RunCallStates.of(tables, parent);
    const { id } = child;
    if (!(states && continuedCalls(states).some((call) => call.child?.id === id)))
      return refusal("hasReacted");
    child = parent;
  }
  return undefined;
}

/**
 * Refuses a retry that would start a removed or cancelled child again, at any depth. The new child
 * would repeat the finished steps of the former one.
 */
export function refusalOfLostChild(tables: RunTables, failed: RunRow): ErrorOutcome | undefined {
  const { notes } = tables;
  const runs = new Map([[failed.number, failed]]);
  for (const run of runs.values()) {
    const { repeatsItems } = Object(JSON.parse(must(notes.outcome(run)))) as StoredRunError;
    if (repeatsItems === true && !notes.signals(run).some(isFailure)) continue;
    const states = statesToContinue(tables, run);
    if (states === undefined) continue;
    for (const call of continuedCalls(states)) {
      const child = states.childOf(call);
      if (states.hasLostChild(call)) {
        const { workflow, id } = nameOf(tables, failed);
        return storedRefusal("lostChild", workflow, id, must(call.child).id, child !== undefined);
      }
      if (child !== undefined && isContinuable(tables, child)) runs.set(child.number, child);
    }
  }
  return undefined;
}

/** Whether the retry of its parent continues this child. Workers up to 0.8.0 mark runs as final. */
export function isContinuable(tables: RunTables, { state, isFinal }: RunRow): boolean {
  return state === "failed" && (!isFinal || hasFeature(tables, "retriesByOrder"));
}

/** `undefined` also for a run that is being cancelled, whose retry only continues its undos. */
export function statesToContinue(tables: RunTables, run: RunRow): RunCallStates | undefined {
  const isExact = hasFeature(tables, "exactRetry") && !run.cancelRequested;
  return isExact ? RunCallStates.of(tables, run) : undefined;
}

/** A call that a stop has dropped counts only if the retry skips that stop. */
function isBetweenAttempts(graph: CallGraph, { latest, isDropped, lastRank }: GraphCall): boolean {
  return (
    latest?.event === "attempt" && (!isDropped || graph.plainSkips.has(graph.order[lastRank] ?? -1))
  );
}
