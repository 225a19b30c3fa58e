/**
 * `ctx.answer` in a replay. It is two calls with the function between them: a wait of the type
 * `question`, and an `answer` whose record is written together with the reply (`replies.ts`).
 */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { shown } from "../../../../base/shown-value.ts";
import { warnOfSurplus } from "../../../../base/surplus-arguments.ts";
import { functionGiven, optionsOf } from "../../../options.ts";
import type { WaitOptions } from "../../context.ts";
import type { WorkflowDefinition } from "../../definition.ts";
import type { Call, Scope } from "../calls/call-tree.ts";
import { type AnswerAsk, type Ask, checkedName, deadlineOf } from "../calls/asks.ts";

/** The result of a call of the type `question`. */
export interface TakenQuestion {
  readonly question: string;
  readonly name: string;
  readonly value: unknown;
}

type AnswerFunction = (value: unknown) => unknown;

/** The `ctx` whose method was called. */
interface Answerer {
  readonly definition: WorkflowDefinition;
  readonly scope: Scope;
  add(ask: Ask): Promise<unknown>;
}

export class Answers {
  /** The questions that the code has taken and whose answers have no record, by id. */
  readonly taken = new Map<string, { readonly name: string; readonly scope: Scope }>();
  /** The answers that wait for their records, by the ids of their questions. */
  readonly ready: Map<string, Call<AnswerAsk>> = new Map();

  /** Throws TrubaError BADVALUE for invalid arguments. */
  begin(ctx: Answerer, given: readonly unknown[]): Promise<string | undefined> {
    const [functions, options, ...surplus] =
      typeof given[0] === "string" ? [{ [given[0]]: given[1] }, ...given.slice(2)] : given;
    warnOfSurplus(
      "ctx.answer",
      surplus.filter((each) => each !== undefined),
    );
    const byName = functionsGiven(functions, ctx.definition);
    const wait = ctx.add(questionAsk([...byName.keys()], options as WaitOptions | undefined));
    const answered = this.#answer(ctx, wait, byName);
    // Avoid an unhandled rejection: the code may await the promise later, or never.
    answered.catch(() => {});
    return answered;
  }

  /** In a stopped scope the call is dropped like any other, since the function's work is undone. */
  made(call: Call<AnswerAsk>): void {
    if (!isStopped(call.scope)) this.ready.set(call.question, call);
  }

  recorded(question: string): void {
    this.taken.delete(question);
    this.ready.delete(question);
  }

  async #answer(
    ctx: Answerer,
    wait: Promise<unknown>,
    functions: ReadonlyMap<string, AnswerFunction>,
  ): Promise<string | undefined> {
    const taken = (await wait) as TakenQuestion | undefined;
    if (taken === undefined) return undefined;
    const { question, name } = taken;
    this.taken.set(question, { name, scope: ctx.scope });
    let outcome: AnswerAsk["outcome"];
    try {
      const value: unknown = await must(functions.get(name))(taken.value);
      outcome = { encoded: ctx.definition.question(name).answer.encodeResult(value) };
      // The worker reports an invalid value when it records the answer.
      outcome.encoded.catch(() => {});
    } catch (error) {
      outcome = { error };
    }
    await ctx.add({ type: "answer", name, question, outcome });
    return name;
  }
}

export function isStopped({ path }: Scope): boolean {
  return path.some(({ state, isAbandoned }) => state !== "open" && !isAbandoned);
}

function functionsGiven(
  given: unknown,
  definition: WorkflowDefinition,
): Map<string, AnswerFunction> {
  const entries = Array.isArray(given) ? [] : Object.entries(Object(given) as object);
  if (entries.length === 0) {
    const text = `the first argument of ctx.answer is ${shown(given)}; it must be the name of a question, or an object with a function for each name`;
    throw new TrubaError("BADVALUE", text);
  }
  for (const [name, work] of entries) {
    definition.question(checkedName("a question", name));
    functionGiven(work, `the function of answer "${name}"`);
  }
  return new Map(entries);
}

function questionAsk(names: readonly string[], options: WaitOptions | undefined): Ask {
  // A deploy may reorder the members of an object without meaning anything by it.
  const name = names.toSorted().join(",");
  const { timeout } = optionsOf(options, { timeout: true }, `answer "${name}"`);
  const deadline =
    timeout === undefined ? () => Infinity : deadlineOf(timeout, `timeout of answer "${name}"`);
  return { type: "question", name, deadline, signals: names, isList: true };
}
