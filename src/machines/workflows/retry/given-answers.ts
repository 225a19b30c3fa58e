/** A caller has acted on its answer, so no retry may repeat it, or a call on which it rests. */
import type { CallGraph, GraphCall } from "./call-graph.ts";

/** The question or answer that forbids repeating these calls, if there is one. */
export function answerAgainst(
  graph: CallGraph,
  repeated: readonly GraphCall[],
): GraphCall | undefined {
  const own = repeated.findLast((call) => questionOf(call) !== undefined);
  return own ?? repeated.map(dependentAnswers(graph)).findLast(Boolean);
}

/** Returns a function that finds an answer which may rest on the outcome of a call. */
export function dependentAnswers(graph: CallGraph): (call: GraphCall) => GraphCall | undefined {
  const answers = graph.calls.filter(({ type }) => type === "answer");
  if (answers.length === 0) return () => undefined;
  const questions = graph.calls.filter(({ type }) => type === "question");
  const takenAt = new Map(questions.map((call) => [questionOf(call), call.lastRank]));
  // The items of a map are independent of each other.
  const itemOf = (call: GraphCall): GraphCall | undefined =>
    graph.scopesOf(call).findLast(({ key }) => graph.maps.items.has(key));
  const byItem = new Map<GraphCall | undefined, GraphCall[]>();
  for (const answer of answers)
    if (byItem.get(itemOf(answer))?.push(answer) === undefined)
      byItem.set(itemOf(answer), [answer]);
  return (call) => {
    const { type, key, latest, lastRank, causeRank } = call;
    const hasOutcome = ["done", "error", "timeout"].includes(latest?.event ?? "");
    // A scope only passes on the outcomes of its calls.
    const isScope = type === "scope" && !graph.maps.isIndexed.has(key);
    if (!hasOutcome || isScope || lastRank === Infinity) return undefined;
    // An earlier failure is no part of an answer, unless its function may have made that call.
    const restsOnIt = (answer: GraphCall): boolean =>
      lastRank <= answer.causeRank &&
      (latest?.event !== "error" || causeRank >= (takenAt.get(questionOf(answer)) ?? 0));
    const item = itemOf(call);
    if (item === undefined) return answers.findLast(restsOnIt);
    return byItem.get(item)?.findLast(restsOnIt) ?? byItem.get(undefined)?.findLast(restsOnIt);
  };
}

function questionOf({ latest }: GraphCall): string | undefined {
  return latest?.event === "done" ? latest.question : undefined;
}
