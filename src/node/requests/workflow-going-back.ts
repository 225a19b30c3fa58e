/** Takes a run back: a read plans the cut, and one write appends it if the run is unchanged. */
import { TrubaError } from "../../base/errors.ts";
import { type Outcome, outcomeOf } from "../../machines/outcome.ts";
import { supports } from "../../machines/rule-levels.ts";
import { cutOperation } from "../../machines/workflows/retry/cut.ts";
import type { Operation } from "../../machines/operation.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import type { PartitionRoute } from "../routing/route.ts";

/** Never rejects. `request` must be checked. */
export async function goBack(
  request: RequestOf<"workflow.retry">,
  route: PartitionRoute,
  requestId: Buffer | undefined,
): Promise<Outcome> {
  const submit = (operation: Operation) =>
    new Promise<Outcome>((resolve) => {
      route.submit(operation, { settle: (_tag, outcome) => resolve(outcome) }, 0, requestId);
    });
  try {
    return await submit(cutOperation(request, await route.query("runs.cut", request)));
  } catch (error) {
    // Below its level no such request has an outcome, and a refused one must not finish the upgrade.
    const mayHaveOutcome = requestId !== undefined && supports(route.level, "retriesByOrder");
    if (!mayHaveOutcome || !(error instanceof TrubaError) || error.retryable)
      return outcomeOf(error);
    // The first attempt of this request may have changed the run, and so caused the refusal (P3).
    const stored = await submit(cutOperation(request));
    const isNew = stored.kind === "error" && ["RUNSTATE", "NORUN"].includes(stored.code);
    return isNew ? outcomeOf(error) : stored;
  }
}
