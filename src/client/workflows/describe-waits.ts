/** Says what the unfinished runs of a database wait for, when `clock.until` gives up. */
import { isFinished, type RunStep, runStates } from "../../protocol/verbs/workflow-fields.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import { isAwaited, obstacleTexts } from "../../protocol/nested-steps.ts";
import { runText } from "../../protocol/workflow-names.ts";
import type { Caller } from "../caller.ts";

/** How many runs of each workflow and state are described. */
const shownCount = 5;

export async function describeWaits(caller: Caller): Promise<string[]> {
  const lines: string[] = [];
  for (const { workflow, ...counts } of (await caller.call("workflow.definitions", {})).workflows)
    for (const state of runStates) {
      if (isFinished({ state }) || counts[state] === 0) continue;
      const { runs } = await caller.call("workflow.list", { workflow, state, count: shownCount });
      for (const { id } of runs)
        lines.push(
          `${runText({ workflow, id })} ${stateText(await caller.call("workflow.get", { workflow, id }))}`,
        );
      if (counts[state] > runs.length)
        lines.push(
          `and ${counts[state] - runs.length} more of workflow "${workflow}" are ${state}`,
        );
    }
  return lines;
}

function stateText(run: ResponseOf<"workflow.get">): string {
  const { state, error, waitsFor, runningSteps = [], steps = [] } = run;
  if (error !== undefined) return `is ${state}: ${error.message}`;
  if (waitsFor !== undefined) return `waits for ${obstacleTexts[waitsFor]}`;
  if (runningSteps.length > 0)
    return `is running ${runningSteps.map(({ type, name }) => `${type} "${name}"`).join(", ")}`;
  if (state === "running")
    return run.dueAtMs === undefined ? "is running a step" : "waits for a worker";
  const waits = steps.filter(isAwaited);
  return `waits for ${waits.map(waitText).join(", ") || "its delay"}`;
}

function waitText({ type, name, queue, openItems = [] }: RunStep): string {
  if (type === "map")
    return `map "${name}", at ${openItems.map((item) => `"${item.call ?? item.name}"`).join(", ")}`;
  const text = `${type === "waitFor" ? "signal" : type} "${name}"`;
  return queue === undefined ? text : `${text} in queue "${queue}"`;
}
