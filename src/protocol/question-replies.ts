/**
 * What a turn says about the questions of its run, one line each: `STATE ID[ JSON]`. The values
 * are not nested in further JSON, so they keep their text and their limits.
 */

/** A state is stored as its index in this list. `question-rows.ts` has the transitions. */
export const questionStates = [
  "pending",
  "taken",
  "interrupted",
  "answered",
  "rejected",
  "withdrawn",
  "abandoned",
] as const;
export type QuestionState = (typeof questionStates)[number];

export const replyStates = ["interrupted", "answered", "rejected", "withdrawn"] as const;

export interface Reply {
  readonly state: (typeof replyStates)[number];
  readonly question: string;
  /** The answer or the error, as JSON on one line. */
  readonly data?: string | undefined;
}

export function replyLine({ state, question, data }: Reply): string {
  return `${state} ${question}${data === undefined ? "" : ` ${data}`}`;
}

/** Does not check the lines. */
export function repliesIn(lines: string): Reply[] {
  return lines.split("\n").map((line) => {
    const [state = "", question = ""] = line.split(" ", 2);
    const data = line.slice(state.length + question.length + 2) || undefined;
    return { state: state as Reply["state"], question, data };
  });
}

/** Whether a caller has reason to wait. */
export function isAwaited({ state }: { readonly state: QuestionState }): boolean {
  return state === "pending" || state === "taken";
}
