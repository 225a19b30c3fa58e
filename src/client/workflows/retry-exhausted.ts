/** The library's way to `protocol/exhausted-runs.ts`. */
import { TrubaError } from "../../base/errors.ts";
import {
  findExhausted,
  isRunRefusal,
  retryRuns,
  type RunRequests,
} from "../../protocol/exhausted-runs.ts";
import type { RetriedRuns } from "../../protocol/results/workflow-results.ts";
import type { Caller, CallLimits } from "../caller.ts";

/** Without `workflow`, it covers all workflows. */
export async function retryExhausted(
  caller: Caller,
  limited: CallLimits,
  workflow?: string,
): Promise<RetriedRuns> {
  const requests: RunRequests = {
    send: (verb, request) => caller.call(verb, request, limited),
    refusalIn: (error) =>
      error instanceof TrubaError && isRunRefusal(error.code) ? error.message : undefined,
  };
  return retryRuns(requests, await findExhausted(requests, workflow));
}
