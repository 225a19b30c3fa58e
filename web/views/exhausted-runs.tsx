/** The button that retries all runs that `onExhausted: "fail"` has failed, as after an outage. */
import { findExhausted, retryRuns } from "../../src/protocol/exhausted-runs.ts";
import { runText } from "../../src/protocol/workflow-names.ts";
import { Action } from "../parts/action.tsx";
import { runRequests } from "../retry-requests.ts";
import { counted } from "../text.ts";

const skippedShownCount = 3;

/** Without `workflow`, it covers all workflows. */
export function RetryExhausted({ workflow }: { workflow?: string }) {
  return (
    <Action
      ask={{
        title: `Retry the exhausted runs of ${workflow ?? "all workflows"}?`,
        text: "Each run that has failed with EXHAUSTED continues the calls that had used up their attempts, with the same idempotency keys. Nothing that has succeeded runs again, and other failed runs stay as they are.",
        submit: "Retry them",
      }}
      run={() => retryAll(workflow)}
    >
      Retry exhausted runs
    </Action>
  );
}

/** Throws if a run was skipped, so that the report stays on the page. */
async function retryAll(workflow: string | undefined): Promise<string> {
  const runs = await findExhausted(runRequests, workflow);
  if (runs.length === 0) return 'No run has failed by onExhausted: "fail".';
  const { retried, skipped } = await retryRuns(runRequests, runs);
  const text = `Retried ${counted(retried.length, "run")}.`;
  if (skipped.length === 0) return text;
  const reasons = skipped
    .slice(0, skippedShownCount)
    .map((run) => `${runText(run)}: ${run.reason}`);
  throw new Error(
    `${text} Skipped ${counted(skipped.length, "run")}, such as ${reasons.join("; ")}.`,
  );
}
