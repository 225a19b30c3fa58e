/**
 * The three ways on for a run whose code has gone on after a failure, each with its dry run. Names
 * cannot show what a `catch` meant, so the console and the shell show all three and prefer none.
 */
import { type DryRun, type RetryAdvice, choicesText } from "./retry-preview.ts";
import type { ResponseOf } from "./verbs/requests.ts";

type Run = Pick<ResponseOf<"workflow.get">, "steps" | "failedCalls">;

export type ChoiceRequest =
  | { readonly only: readonly string[] }
  | { readonly from: string }
  | { readonly cancel: true };

export interface Choice {
  readonly request: ChoiceRequest;
  /** The dry run, or the cause of its refusal. */
  readonly preview: DryRun | string;
}

/** `previewOf` returns the message of a refusal. */
export async function choicesOf(
  run: Run,
  advice: RetryAdvice,
  previewOf: (request: ChoiceRequest) => Promise<DryRun | string>,
): Promise<Choice[]> {
  const { failedCalls: only = [] } = run;
  const from = advice.from ?? firstFailure(run);
  const requests: ChoiceRequest[] = [
    ...(only.length > 0 ? [{ only }] : []),
    ...(from === undefined ? [] : [{ from }]),
    { cancel: true },
  ];
  const choices: Choice[] = [];
  for (const request of requests) {
    const preview = await previewOf(request);
    choices.push({ request, preview: typeof preview === "string" ? causeIn(preview) : preview });
  }
  return choices;
}

/** A refusal without its list of choices. */
export function causeIn(refusal: string): string {
  return refusal
    .replace(`; ${choicesText("only", "from", "cancel")}`, "")
    .replace(`; ${choicesText("from", "cancel")}`, "");
}

/** Going back to a whole map would repeat all its items, and a failed scope has undone its calls. */
function firstFailure({ steps = [], failedCalls: [name] = [] }: Run): string | undefined {
  const current = steps.filter(({ type, state }) => type !== "undo" && state !== "skipped");
  let step = current.find((each) => name === each.name || name === `${each.type}:${each.name}`);
  let target = step?.failedItems?.[0]?.name ?? name;
  for (const outer of current.toReversed())
    if (outer.type === "scope" && outer.name === step?.scope && outer.state !== "waiting") {
      step = outer;
      if (outer.state !== "done") target = outer.name;
    }
  return target;
}
