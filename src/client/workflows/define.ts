/** Defines a workflow in the partitions that are available. */
import { TrubaError } from "../../base/errors.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import type { Caller, CallLimits } from "../caller.ts";

/**
 * Resolves with the error NOQUORUM if a partition has no majority. All others then have the
 * definition. The request is idempotent, so it needs no id.
 */
export function defineWhereAvailable(
  caller: Caller,
  request: RequestOf<"workflow.define">,
  limited?: CallLimits,
): Promise<TrubaError | undefined> {
  return caller.retried(async (options) => {
    try {
      await caller.channel.call("workflow.define", request, options);
      return undefined;
    } catch (error) {
      if (error instanceof TrubaError && error.code === "NOQUORUM") return error;
      throw error;
    }
  }, limited);
}
