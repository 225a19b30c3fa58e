/**
 * The warning of a dry run whose retry repeats a failure that some code has reacted to. It only
 * describes a plan, and is never used while an operation is applied.
 */
import { runText } from "../../../protocol/workflow-names.ts";
import { listText } from "../../error-wording.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, nameOf } from "../run-tables.ts";
import { type GraphCall, lowest } from "./call-graph.ts";
import { RunCallStates } from "./call-states.ts";
import { listedCount } from "./retry-check.ts";
import { type RetryPlan, hasEffect } from "./retry-plan.ts";

const risk = "if one has made up for the failure, the work is done twice";

/** The warning about the run's own code. A plain retry is refused if that has reacted. */
export function reactionWarning(states: RunCallStates, plan: RetryPlan): string | undefined {
  const failed = plan.repeated.filter(
    (call) => call.type !== "undo" && call.latest?.event === "error" && call.lastRank < Infinity,
  );
  const later = callsAfter(states, failed, [...plan.kept, ...plan.repeated]);
  if (later.length === 0) return undefined;
  const work = failed.some(hasEffect) ? failed.filter(hasEffect) : failed;
  const kept = plan.mode === "only" ? ", and they do not run again, even with other values" : "";
  return `after the failure of ${callsText(states, work)}, the code has gone on with ${callsText(states, later)}; the retry does not undo those calls${kept}; ${risk}`;
}

/** The warning about the code of the ancestors that have received the failure of this child. */
export function parentWarning(tables: RunTables, failed: RunRow): string | undefined {
  let child = failed;
  for (let parent; child.state === "failed" && (parent = tables.runs.get(child.parent));) {
    const { id } = child;
    const subject = `after the failure of this child, ${runText(nameOf(tables, parent))} has gone on`;
    const states = RunCallStates.of(tables, parent);
    const call = states?.graph.calls.find((each) => each.child?.id === id);
    if (states === undefined || call === undefined)
      return `${subject} with calls that are no longer known; ${risk}`;
    if (call.latest?.event !== "error") return undefined;
    const later = callsAfter(states, [call], states.graph.calls);
    if (later.length > 0) return `${subject} with ${callsText(states, later)}; ${risk}`;
    child = parent;
  }
  return undefined;
}

/** Those among `calls` that the code has made after it received one of these failures. */
function callsAfter(
  states: RunCallStates,
  failed: readonly GraphCall[],
  calls: readonly GraphCall[],
): GraphCall[] {
  const { graph } = states;
  const itemOf = ({ key }: GraphCall) => graph.maps.itemAt(key);
  // Only the code of a call's own item, or that around its map, can react to its failure.
  const firstFailure = new Map<string | undefined, number>();
  for (const call of failed)
    for (const item of [undefined, ...[call, ...graph.scopesOf(call)].map(itemOf)])
      firstFailure.set(item, lowest([call.lastRank, firstFailure.get(item) ?? Infinity]));
  const repeated = new Set(failed);
  return calls.filter((call) => {
    const rank = firstFailure.get(itemOf(call));
    return hasEffect(call) && !repeated.has(call) && rank !== undefined && call.causeRank >= rank;
  });
}

function callsText({ graph }: RunCallStates, calls: readonly GraphCall[]): string {
  const names = calls.slice(0, listedCount).map((call) => graph.labelOf(call));
  return listText({ names, count: calls.length });
}
