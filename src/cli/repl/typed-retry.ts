/** `workflow retry` in the REPL. */
import { responseIn } from "../../client/resp/resp-responses.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { DryRun } from "../../protocol/retry-preview.ts";
import type { CommandSender } from "./command-sender.ts";
import { type Operator, declinedText, reviewRetry } from "./retry-review.ts";
import { type TypedRequest, dryRunOf, runOf } from "./typed-line.ts";

/** Sends the retry after its review, and at a terminal with the plan that was shown. Rejects with NoReplyError. */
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
  let sent = retry;
  const { consistency } = sender;
  // A stale replica could hide calls that the retry would repeat.
  sender.consistency = "linearizable";
  try {
    const shown = await reviewRetry(operator, runOf(retry), load);
    if (shown === undefined) return new RespError(`ERR ${declinedText}`);
    // Keywords are strings and typed values are bytes, so a name cannot be mistaken for PLAN.
    if (operator.ask !== undefined && shown.plan !== undefined && !retry.words.includes("PLAN"))
      sent = { ...retry, words: retry.words.toSpliced(3, 0, "PLAN", shown.plan) };
  } catch (error) {
    const { cause } = error as Error;
    if (!(cause instanceof RespError)) throw error;
    // Under the user's own request id the retry may have been applied, and has a stored outcome.
    const mayBeStored = !retry.takesRequestId && cause.code === "RUNSTATE";
    if (operator.ask !== undefined && !mayBeStored) return cause;
  } finally {
    sender.consistency = consistency;
  }
  return sender.call(sent, signal);
}
