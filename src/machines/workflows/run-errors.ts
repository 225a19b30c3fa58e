/**
 * Errors of operations on runs. Their texts are stored under request ids and affect the digest, so
 * they must depend only on the state and must never be reworded.
 */
import { limits } from "../../base/limits.ts";
import { noWorkflowText } from "../../protocol/matched-texts.ts";
import { runText } from "../../protocol/workflow-names.ts";
import type { RunState } from "../../protocol/results/workflow-results.ts";
import { type ErrorOutcome, errorOutcome } from "../outcome.ts";

export interface RunName {
  readonly workflow: string;
  readonly id: string;
}

export function noWorkflow(workflow: string): ErrorOutcome {
  const text = noWorkflowText(JSON.stringify(workflow), "add CREATE");
  return errorOutcome("NOWORKFLOW", text);
}

export function noRun(name: RunName): ErrorOutcome {
  return errorOutcome("NORUN", `there is no ${runText(name)}`);
}

export function otherInput(name: RunName): ErrorOutcome {
  const text = `${runText(name)} exists with another input; use another id, or remove that run`;
  return errorOutcome("EXISTS", text);
}

export function notSignallable(name: RunName, state: RunState): ErrorOutcome {
  return errorOutcome("RUNSTATE", `${runText(name)} is ${state}, and accepts no more signals`);
}

export function notFailed(name: RunName, state: RunState): ErrorOutcome {
  const text = `${runText(name)} is ${state}; only a failed or blocked run can be retried`;
  return errorOutcome("RUNSTATE", text);
}

export function notRetryable(name: RunName): ErrorOutcome {
  const text = `${runText(name)} cannot be retried: its code caught the error and made further calls; cancel or remove it`;
  return errorOutcome("RUNSTATE", text);
}

export function questionReused(requestId: string): ErrorOutcome {
  return errorOutcome("REQUESTREUSED", `request id ${requestId} was used with another question`);
}

export function tooManySignals(name: RunName, count: number, bytes: number): ErrorOutcome {
  const text = `${runText(name)} would have ${count} unused signals of ${bytes} bytes; the limits are ${limits.runSignalsMaxCount} and ${limits.runSignalsMaxBytes}`;
  return errorOutcome("TOOMANY", text);
}
