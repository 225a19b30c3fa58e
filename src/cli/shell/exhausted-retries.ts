/** `truba workflow retry --exhausted`. These retries repeat nothing that has succeeded, so it never asks. */
import { responseIn } from "../../client/resp/resp-responses.ts";
import {
  type RunRequests,
  findExhausted,
  isRunRefusal,
  retryRuns,
} from "../../protocol/exhausted-runs.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { cellText, counted, jsonLine, print } from "../output.ts";
import type { CommandSender } from "../repl/command-sender.ts";
import { Refusal, VerbRequests } from "./requests.ts";
import type { RetryFlags } from "./retries.ts";
import { verbNamed } from "./shell-verbs.ts";

/** Throws CommandFailure. A skipped run only sets exit code 1. */
export async function retryExhausted(
  sender: CommandSender,
  workflow: string | undefined,
  { dryRun = false, json = false }: RetryFlags,
): Promise<void> {
  const requests: RunRequests = {
    async send(verb, request) {
      const words = Object.entries(request).map(([name, value]) => [name, String(value)] as const);
      const sent = new VerbRequests(sender, verbNamed(verb), Object.fromEntries(words));
      const { reply } = await sent.answer(false);
      return responseIn(reply) as ResponseOf<typeof verb>;
    },
    refusalIn: (error) =>
      error instanceof Refusal && isRunRefusal(error.reply.code) ? error.message : undefined,
  };
  const runs = await findExhausted(requests, workflow);
  if (dryRun) {
    const lines = runs.map((run) => `${cellText(`${runText(run)}: ${run.error?.message}`)}\n`);
    return print(json ? jsonLine({ runs }) : lines.join("") || "No run is exhausted.\n");
  }
  // The sender has one command in flight at a time.
  const { retried, skipped } = await retryRuns(requests, runs, 1);
  for (const run of skipped)
    process.stderr.write(`truba: ${cellText(`skipped ${runText(run)}: ${run.reason}`)}\n`);
  if (skipped.length > 0) process.exitCode = 1;
  const text = `Retried ${cellText(retried.length)} of ${counted(runs.length, "exhausted run")}.\n`;
  return print(json ? jsonLine({ retried, skipped }) : text);
}
