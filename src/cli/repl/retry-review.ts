/** What the REPL and the shell do around a retry: show its dry run, ask, and show the choices after a refusal. */
import { isDeepStrictEqual } from "node:util";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import { RespError } from "../../protocol/resp/resp-reply.ts";
import { type ChoiceRequest, choicesOf } from "../../protocol/retry-choices.ts";
import {
  type DryRun,
  type NamedRun,
  adviceIn,
  needsConfirmation,
} from "../../protocol/retry-preview.ts";
import { type CommandSender, NoReplyError } from "./command-sender.ts";
import { choiceText, dryRunText } from "./retry-text.ts";

/** The person at a terminal. */
export interface Operator {
  print(text: string): void;
  /** Resolves with the typed line, which is empty after Ctrl-C or Ctrl-D. */
  ask(question: string): Promise<string>;
}

export const declinedText = "the retry was not confirmed; nothing was changed";

/** Shows the dry run, asks if it is dangerous, and returns whether to send the retry. */
export async function reviewRetry(
  operator: Operator,
  run: NamedRun | undefined,
  load: () => Promise<DryRun>,
): Promise<boolean> {
  for (let shown = await load(); ;) {
    operator.print(dryRunText(shown, run, true));
    if (!needsConfirmation(shown)) return true;
    const answer = await operator.ask("Retry despite the warnings above? [y/N] ");
    if (!/^y(es)?$/i.test(answer.trim())) return false;
    // A waiting run may have made more calls while the question was open.
    const current = await load();
    if (isDeepStrictEqual(current, shown)) return true;
    operator.print("The dry run has changed meanwhile:");
    shown = current;
  }
}

/** If a refusal leaves a choice to the operator: what each choice would do. It prefers none. */
export async function choicesAfter(
  sender: CommandSender,
  { code, text }: RespError,
): Promise<string | undefined> {
  const advice = code === "RUNSTATE" ? adviceIn(text) : undefined;
  if (advice?.isChoice !== true) return undefined;
  const { workflow, id } = advice.run;
  const previewOf = async (request: ChoiceRequest): Promise<DryRun | string> => {
    const reply = await sender.ask(["WORKFLOW.DRYRUN", workflow, id, ...wordsOf(request)]);
    return reply instanceof RespError ? reply.text : (responseIn(reply) as DryRun);
  };
  try {
    const reply = await sender.ask(["WORKFLOW.GET", workflow, id]);
    if (reply instanceof RespError) return undefined;
    const run = responseIn(reply) as ResponseOf<"workflow.get">;
    const choices = await choicesOf(run, advice, previewOf);
    return choices.map((choice) => choiceText(choice, advice.run)).join("\n");
  } catch (error) {
    // The refusal itself describes the choices too.
    if (error instanceof NoReplyError) return undefined;
    throw error;
  }
}

function wordsOf(request: ChoiceRequest): string[] {
  if ("only" in request) return ["ONLY", JSON.stringify(request.only)];
  return "from" in request ? ["FROM", request.from] : ["CANCEL"];
}
