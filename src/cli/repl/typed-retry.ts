/** `workflow retry` and `workflow dryrun` at the REPL's terminal. */
import { responseIn } from "../../client/resp/resp-responses.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { DryRun } from "../../protocol/retry-preview.ts";
import type { CommandSender } from "./command-sender.ts";
import { type Operator, declinedText, reviewRetry } from "./retry-review.ts";
import { type TypedRequest, dryRunOf, runOf } from "./typed-line.ts";

/** Sends the retry after its review. Rejects with NoReplyError. */
export async function sendReviewed(
  sender: CommandSender,
  retry: TypedRequest,
  operator: Operator,
  signal: AbortSignal,
): Promise<RespReply> {
  const load = async (): Promise<DryRun> => {
    const reply = await sender.call(dryRunOf(retry), signal);
    if (reply instanceof RespError) throw new Error("the dry run was refused", { cause: reply });
    return responseIn(reply) as DryRun;
  };
  const { consistency } = sender;
  // A stale replica could hide calls that the retry would repeat.
  sender.consistency = "linearizable";
  try {
    if (!(await reviewRetry(operator, runOf(retry), load)))
      return new RespError(`ERR ${declinedText}`);
  } catch (error) {
    const { cause } = error as Error;
    if (!(cause instanceof RespError)) throw error;
    // Under the user's own request id the retry may have been applied, and has a stored outcome.
    if (retry.takesRequestId || cause.code !== "RUNSTATE") return cause;
  } finally {
    sender.consistency = consistency;
  }
  return sender.call(retry, signal);
}
