/**
 * Decides which calls a retry repeats. Every replica runs this while it applies the log, so a change
 * of its results needs a feature level.
 *
 * `only` and `from` both *cut* the order of the events. Those before the cut are a history that the
 * run once had, so they replay. Each call with a later event is either repeated or kept. A kept call
 * gets its events back when the code makes a call of its name. If it was made before the cut, that
 * is certainly the same call. Otherwise its name must be its own.
 */
import { must } from "../../../base/assert.ts";
import { type CallGraph, type GraphCall, lowest } from "./call-graph.ts";
import { answerAgainst, dependentAnswers } from "./given-answers.ts";

/** What the node knows beyond the history: the pending signals, and the rows of children. */
export interface CallStates {
  /** Also counts the end of a child or task that the code has not received. */
  stateOf(call: GraphCall): "done" | "failed" | "open";
  /** Whether this is a child that a stop has cancelled. */
  isStopped(call: GraphCall): boolean;
}

export interface RetryPlan {
  readonly mode: "plain" | "only" | "from";
  readonly cut: number;
  readonly named: readonly GraphCall[];
  readonly repeated: readonly GraphCall[];
  readonly kept: readonly GraphCall[];
  /**
   * With `from`: a parallel `call` that may have acted, and is repeated only because its place after
   * `namesake` tells it from other calls. Such a request is refused.
   */
  readonly doubt?: { readonly call: GraphCall; readonly namesake: GraphCall };
}

/** Why there is no plan, and the call that shows it. */
export interface Obstacle {
  readonly obstacle:
    | "undone"
    | "undoFailed"
    | "sharedName"
    | "running"
    | "childInput"
    | "indexed"
    | "answered";
  readonly call: GraphCall;
}

/** Repeats the failures that the worker has marked, and those that the code has not received. */
export function planPlain(graph: CallGraph, states: CallStates): RetryPlan {
  const isMarked = (call: GraphCall): boolean =>
    graph.placesOf(call).every((place) => graph.marked.has(place) || isNote(graph, place));
  const repeated = graph.calls.filter(
    (call) => isMarked(call) || isUnreceivedFailure(call, states) || isBetweenAttempts(graph, call),
  );
  return { mode: "plain", cut: graph.order.length, named: [], repeated, kept: [] };
}

export function planOnly(
  graph: CallGraph,
  states: CallStates,
  given: ReadonlySet<GraphCall>,
): RetryPlan | Obstacle {
  const named = namedBy(graph, states, given);
  const reopened = new Set(named.flatMap((call) => [call, ...graph.scopesOf(call)]));
  // The failures that a plain retry would repeat must come back as kept ones.
  const marked = [...graph.marked].filter((place) => reachesCode(graph, place));
  const changes = (): number[] => [
    ...[...reopened].map(endRankOf),
    ...timeoutRanks(graph, [...reopened]),
    ...marked.map((place) => graph.rankOf(place)),
  ];
  graph.rankLast(changes());
  const cut = lowest([graph.order.length, ...changes()]);
  const isKept = (call: GraphCall): boolean =>
    !reopened.has(call) && hasKeepableEvents(graph, call);
  const affected = graph.calls.filter((call) => reopened.has(call) || isCut(call, cut));
  const plan = { mode: "only", cut, named, ...split(affected, isKept) } as const;
  return obstacleToOnly(graph, states, plan) ?? plan;
}

export function planFrom(
  graph: CallGraph,
  states: CallStates,
  target: GraphCall,
): RetryPlan | Obstacle {
  const own = new Set(
    graph.calls.filter((call) => call === target || graph.scopesOf(call).includes(target)),
  );
  graph.rankLast([
    ...[...own].map((call) => graph.firstRankOf(call)),
    ...timeoutRanks(graph, graph.scopesOf(target)),
  ]);
  const cut = cutBefore(graph, target, own);
  if (typeof cut !== "number") return cut;
  const isInSibling = siblingItemsOf(graph, target);
  const isIndependent = (call: GraphCall): boolean =>
    call.causeRank < endRankOf(target) || isInSibling(call);
  const undone = graph.targets.filter((call) => isUndoneSince(graph, call, cut));
  const standing = undone.find(
    (call) =>
      !own.has(call) &&
      isIndependent(call) &&
      ["attempt", "error"].includes(graph.undoOf(call)?.latest?.event ?? ""),
  );
  if (standing !== undefined) return { obstacle: "undoFailed", call: standing };
  // A worker before version 0.7.0 may be the only one there is, and it cannot reuse events.
  const isExact = target.cause !== undefined;
  const affected = graph.calls.filter(
    (call) =>
      own.has(call) ||
      isCut(call, cut) ||
      (!call.isDropped && call.latest?.event === "begun" && states.isStopped(call)),
  );
  const doubtful = affected.filter(
    (call) =>
      !own.has(call) &&
      call.causeRank >= cut &&
      (hasEffect(call) ? graph.sharesName(call) : graph.maps.isIndexed.get(call.key)),
  );
  const doubtRank = lowest(doubtful.map(({ causeRank }) => causeRank));
  const limit = Math.min(endRankOf(target), doubtRank);
  const isParallel = (call: GraphCall): boolean =>
    !own.has(call) &&
    (call.causeRank === Infinity
      ? must(call.places[0]) < must(target.places.at(-1))
      : isExact && isIndependent(call));
  const isInDoubt = (call: GraphCall): boolean =>
    call.causeRank === Infinity ? graph.sharesName(call) : call.causeRank >= doubtRank;
  const undoneAt = firstRankByScope(undone);
  const followsUndone = (call: GraphCall): boolean =>
    ["", ...graph.scopesOf(call).map(({ key }) => key)].some(
      (scope) => undoneAt.has(scope) && must(undoneAt.get(scope)) <= call.causeRank,
    );
  const stands = (call: GraphCall): boolean =>
    isParallel(call) &&
    !(states.isStopped(call) || isUndoneSince(graph, call, cut) || followsUndone(call));
  const isInOtherItem = otherItemsThan(graph, target);
  const isKept = (call: GraphCall): boolean =>
    (hasEffect(call) || (call.type === "item" && call.lastRank < limit)) &&
    stands(call) &&
    !isInDoubt(call) &&
    hasKeepableEvents(graph, call) &&
    // A failed child has finished work, which a new run would do again.
    (states.stateOf(call) !== "failed" || call.type === "child" || isInOtherItem(call));
  const { repeated, kept } = split(affected, isKept);
  const call = repeated.find((each) => mayHaveActed(each) && isInDoubt(each) && stands(each));
  const namesake =
    call &&
    (graph.sharesName(call) ? call : doubtful.find(({ causeRank }) => causeRank === doubtRank));
  const isAffected = new Set(affected);
  // The failures that the worker has marked for a plain retry must come back as kept ones.
  const spared = graph.calls.filter(
    (each) =>
      each.places.some((place) => graph.marked.has(place)) &&
      !isAffected.has(each) &&
      isInOtherItem(each) &&
      hasKeepableEvents(graph, each),
  );
  const plan = {
    mode: "from",
    cut,
    named: [target],
    repeated,
    kept: [...kept, ...spared],
    ...(call && { doubt: { call, namesake: must(namesake) } }),
  } as const;
  const answered = answerAgainst(graph, plan.repeated);
  return answered === undefined ? plan : { obstacle: "answered", call: answered };
}

/** The places that a plan takes out of the order, and those of them that it keeps. */
export function placesOfPlan(
  graph: CallGraph,
  { cut, repeated, kept }: RetryPlan,
): { skips: number[]; keeps: number[] } {
  const skips = new Set([...graph.order.slice(cut), ...graph.kept]);
  // The earlier events of a call gave nothing to the code, except for a scope's timeout.
  for (const call of repeated)
    if (lowest(timeoutRanks(graph, [call])) >= cut) for (const at of call.places) skips.add(at);
  const keeps = new Set<number>();
  for (const call of kept) {
    const places = graph.placesOf(call).filter((place) => !isNote(graph, place));
    // A scope that has ended in time must not run into its old deadline.
    const losesStart = call.type === "scope" && graph.timeoutOf(call) === undefined;
    for (const place of places)
      if (losesStart && !reachesCode(graph, place)) skips.add(place);
      else if (skips.has(place) || graph.marked.has(place)) keeps.add(place);
  }
  return {
    skips: [...skips],
    keeps: [...graph.order, ...graph.kept].filter((at) => keeps.has(at)),
  };
}

export function isUnreceivedFailure(call: GraphCall, states: CallStates): boolean {
  return call.latest?.event === "begun" && !call.isDropped && states.stateOf(call) === "failed";
}

export function hasEffect({ type }: GraphCall): boolean {
  return type === "step" || type === "atomic" || type === "child" || type === "task";
}

/** A failed child may have finished steps, whatever its error is. */
export function mayHaveActed(call: GraphCall): boolean {
  const { type, latest } = call;
  if (latest?.event !== "error" || type === "child") return hasEffect(call);
  return (type === "step" || type === "task") && latest.error.name !== "FatalError";
}

/**
 * A scope stands for the failed calls in it, and a map for those that have failed its items. An item
 * that has undone work or answered a question since then must not hold back the others. Its calls
 * are named only if no others are left, so that the refusal gives the cause.
 */
function namedBy(graph: CallGraph, states: CallStates, given: ReadonlySet<GraphCall>): GraphCall[] {
  const answerOn = dependentAnswers(graph);
  const failed = graph.targets.filter((call) => {
    if (states.stateOf(call) !== "failed") return false;
    const path = [call, ...graph.scopesOf(call)];
    const end = path.findIndex((each) => given.has(each));
    const outerItem = graph.maps.itemOf(path[end]?.key ?? "");
    return (
      end > 0 &&
      path
        .slice(0, end)
        .every((each) => graph.maps.itemOf(each.key) === outerItem || hasFailedItem(graph, each))
    );
  });
  const itemOf = ({ key }: GraphCall) => graph.maps.itemAt(key);
  const unanswered = failed.filter((call) => answerOn(call) === undefined);
  const hasWork = [...given, ...unanswered].some(
    (call) => call.type !== "scope" || graph.timeoutOf(call) !== undefined,
  );
  const implied = hasWork
    ? unanswered
    : failed.filter((call) => answerOn(call) === undefined || itemOf(call) !== undefined);
  const undoRanks = new Map(
    graph.calls.filter(({ type }) => type === "undo").map((undo) => [itemOf(undo), undo.lastRank]),
  );
  const undone = new Set(
    implied.filter((call) => call.lastRank < (undoRanks.get(itemOf(call)) ?? -1)).map(itemOf),
  );
  undone.delete(undefined);
  const repeatable = implied.filter((call) => !undone.has(itemOf(call)));
  const named = new Set([...given, ...(repeatable.length > 0 ? repeatable : implied)]);
  return graph.targets.filter((call) => named.has(call));
}

/** Whether the item around a failed call has not got past that failure. */
function hasFailedItem(graph: CallGraph, { key, latest, lastRank }: GraphCall): boolean {
  const end = graph.byKey(graph.maps.itemOf(key))?.latest;
  if (end?.event === "done") return false;
  if (latest?.event === "begun" || lastRank === Infinity) return true;
  if (end === undefined) return graph.marked.has(must(graph.order[lastRank]));
  return lastRank > (graph.byKey(end.origin)?.causeRank ?? -1);
}

/**
 * The cut of `from`. It is at the call's first event if no call was made while it ran, and later
 * otherwise, so that the calls made meanwhile stay as they are.
 */
function cutBefore(
  graph: CallGraph,
  target: GraphCall,
  own: ReadonlySet<GraphCall>,
): number | Obstacle {
  // A step that a timeout has aborted is recorded after it, and could not run if that were kept.
  const latest = lowest([graph.order.length, ...timeoutRanks(graph, graph.scopesOf(target))]);
  const earliest = lowest([latest, ...[...own].map((call) => graph.firstRankOf(call))]);
  const causes = new Set(graph.calls.map(({ causeRank }) => causeRank));
  let cut = target.cause === undefined ? earliest : Math.min(latest, firstOutcomeOf(graph, own));
  while (cut > earliest && !causes.has(cut - 1)) cut--;
  // A call must not be kept while its undo is skipped.
  let refused: GraphCall | undefined;
  for (const call of graph.targets.filter(({ lastRank }) => lastRank < cut).sort(lastFirst)) {
    if (own.has(call) || !isUndoneSince(graph, call, cut)) continue;
    if (call.lastRank < earliest) refused = call;
    else cut = call.lastRank;
  }
  return refused === undefined ? cut : { obstacle: "undone", call: refused };
}

/** Going back within an item must not repeat the failed calls of the other items. */
function otherItemsThan(graph: CallGraph, target: GraphCall): (call: GraphCall) => boolean {
  const itemOf = ({ key }: GraphCall) => graph.maps.itemAt(key);
  if (itemOf(target) === undefined) return () => false;
  const around = new Set([undefined, ...[target, ...graph.scopesOf(target)].map(itemOf)]);
  return (call) => !around.has(itemOf(call));
}

/** The other items of the maps around the target. A failed one may make calls after its map has ended. */
function siblingItemsOf(graph: CallGraph, target: GraphCall): (call: GraphCall) => boolean {
  const around = new Set([target, ...graph.scopesOf(target)].map(({ key }) => key));
  const isSibling = ({ key }: GraphCall): boolean => {
    const map = graph.maps.mapOf(key);
    return map !== undefined && map !== target.key && around.has(map) && !around.has(key);
  };
  return (call) => graph.scopesOf(call).some(isSibling);
}

/** The rank before which these calls have given nothing to the code, and have stopped nothing. */
function firstOutcomeOf(graph: CallGraph, own: ReadonlySet<GraphCall>): number {
  const calls = [...own];
  const keys = new Set(calls.map(({ key }) => key));
  const stop = graph.order.find((place) => {
    const event = graph.events[place];
    return event?.event === "stop" && keys.has(event.scope ?? "");
  });
  return lowest([
    graph.rankOf(stop ?? -1),
    ...timeoutRanks(graph, calls),
    ...calls.map((call) => (call.isDropped ? graph.firstRankOf(call) : endRankOf(call))),
  ]);
}

function obstacleToOnly(
  graph: CallGraph,
  states: CallStates,
  { cut, named, repeated }: RetryPlan,
): Obstacle | undefined {
  const finished = new Set(named.filter((call) => states.stateOf(call) === "done"));
  const firstChange = lowest([...finished].map(endRankOf));
  const found = {
    answered: answerAgainst(graph, repeated),
    running: named.find(
      (call) =>
        hasEffect(call) &&
        call.latest?.event === "begun" &&
        !call.isDropped &&
        states.stateOf(call) === "open",
    ),
    undone: graph.targets.find(
      (call) => isUndoneSince(graph, call, cut) || (states.isStopped(call) && call.lastRank >= cut),
    ),
    // A finished call that is named keeps neither its result nor its key. Sleeps are matched by
    // their durations, and a scope has nothing to keep but a timeout.
    sharedName: graph.targets.find(
      (call) =>
        call.causeRank >= cut &&
        graph.sharesName(call) &&
        !finished.has(call) &&
        call.type !== "sleep" &&
        (call.type !== "scope" || graph.timeoutOf(call) !== undefined),
    ),
    // The list may have changed, and an index would then stand for another item.
    indexed: graph.calls.find(
      (call) => call.causeRank >= cut && graph.maps.isIndexed.get(call.key),
    ),
    childInput: named.find(
      (call) =>
        call.type === "child" &&
        !finished.has(call) &&
        finished.size > 0 &&
        call.causeRank >= firstChange,
    ),
  };
  for (const [obstacle, call] of Object.entries(found))
    if (call !== undefined) return { obstacle: obstacle as keyof typeof found, call };
  return undefined;
}

/** An open scope counts too, since it gets a new deadline. */
function isCut({ type, latest, lastRank, isDropped }: GraphCall, cut: number): boolean {
  return lastRank >= cut || (type === "scope" && latest?.event === "begun" && !isDropped);
}

function isUndoneSince(graph: CallGraph, call: GraphCall, cut: number): boolean {
  return (graph.undoOf(call)?.lastRank ?? -1) >= cut;
}

/** Failed attempts are not kept, and neither is the deadline of an open scope. */
function hasKeepableEvents(graph: CallGraph, call: GraphCall): boolean {
  const { event } = graph.events[graph.placesOf(call).at(-1) ?? -1] ?? {};
  if (event === "begun") return call.type !== "scope";
  return event !== undefined && event !== "attempt" && event !== "started";
}

/** A dropped call goes on if the retry skips its stop. */
function isBetweenAttempts(graph: CallGraph, { latest, isDropped, lastRank }: GraphCall): boolean {
  return (
    latest?.event === "attempt" && (!isDropped || graph.marked.has(graph.order[lastRank] ?? -1))
  );
}

/** The rank at which the code received the call's outcome, or Infinity. */
function endRankOf({ latest, lastRank, isDropped }: GraphCall): number {
  const hasEnded = isDropped || ["done", "error", "timeout"].includes(latest?.event ?? "");
  return hasEnded ? lastRank : Infinity;
}

function timeoutRanks(graph: CallGraph, calls: readonly GraphCall[]): number[] {
  return calls
    .filter(({ type }) => type === "scope")
    .map((scope) => graph.rankOf(graph.timeoutOf(scope) ?? -1));
}

/** The run's own calls have the scope "". */
function firstRankByScope(calls: readonly GraphCall[]): Map<string, number> {
  return new Map(
    calls.toSorted(lastFirst).map(({ latest, lastRank }) => [latest?.scope ?? "", lastRank]),
  );
}

function lastFirst(a: GraphCall, b: GraphCall): number {
  return a.lastRank === b.lastRank ? 0 : b.lastRank - a.lastRank;
}

function reachesCode({ events }: CallGraph, place: number): boolean {
  return ["done", "error", "timeout", "stop"].includes(events[place]?.event ?? "");
}

function isNote({ events }: CallGraph, place: number): boolean {
  return events[place]?.event === "started";
}

function split(
  calls: readonly GraphCall[],
  isKept: (call: GraphCall) => boolean,
): Pick<RetryPlan, "kept" | "repeated"> {
  return { kept: calls.filter(isKept), repeated: calls.filter((call) => !isKept(call)) };
}
