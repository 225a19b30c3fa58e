/** Lists what a retry would do to the calls of a run and of its children. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import type { RequestOf, ResponseOf } from "../../../protocol/verbs/requests.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import { labelOfCall } from "../../../protocol/workflow-history.ts";
import type { RetriedCall } from "../../../protocol/results/workflow-results.ts";
import { reworded } from "../../error-wording.ts";
import { errorOf } from "../../outcome.ts";
import { type GraphCall, lowest } from "./call-graph.ts";
import { RunCallStates, callsToUndo } from "./call-states.ts";
import { parentWarning, reactionWarning } from "./reaction-warning.ts";
import { refusalOfPlainRetry } from "./retry-check.ts";
import { namingRetryOf } from "./retry-operation.ts";
import { type RetryPlan, hasEffect, isUnreceivedFailure, planPlain } from "./retry-plan.ts";
import { checkedRewind } from "./rewind.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, nameOf } from "../run-tables.ts";

/** One run in the list. Its calls follow `plan`, or a new child replaces it, or either may happen. */
interface Visit {
  readonly states: RunCallStates;
  readonly plan: RetryPlan | undefined;
  readonly replaced: "repeat" | "repeatIfChanged" | undefined;
  /** The outermost map that has led to the run. */
  readonly map?: string | undefined;
}

type Fate = Pick<RetriedCall, "effect" | "key" | "losesUndo">;

/** Throws the TrubaError with which the retry would be refused. */
export function dryRun(
  tables: RunTables,
  run: RunRow,
  request: RequestOf<"workflow.dryrun">,
  nowMs: number,
): ResponseOf<"workflow.dryrun"> {
  if (request.cancel === true) return dryRunOfCancel(tables, run, request);
  const retry = namingRetryOf(request);
  const checked = retry
    ? checkedRewind(tables, run, retry, nowMs)
    : refusalOfPlainRetry(tables, run, request.force === true);
  if (checked !== undefined && "kind" in checked) throw errorOf(reworded(checked));
  const states =
    checked?.states ?? (run.state === "failed" ? RunCallStates.of(tables, run) : undefined);
  const calls: RetriedCall[] = [];
  let omitted = 0;
  const visits: Visit[] = states
    ? [{ states, plan: checked?.plan ?? planPlain(states.graph, states), replaced: undefined }]
    : [];
  for (let visit; (visit = visits.shift());) {
    const of = nameOf(tables, visit.states.run);
    for (const [call, fate] of fatesOf(visit)) {
      const state = visit.states.stateOf(call);
      const map = visit.map ?? mapAround(visit.states, call);
      if (calls.length === limits.dryRunCallsMaxCount) omitted++;
      else
        calls.push({
          ...of,
          type: call.type,
          name: labelOfCall(call),
          state,
          ...fate,
          ...present({ map }),
        });
      const child = fate.effect === "keepOrSetAside" ? undefined : visit.states.childOf(call);
      const inner = child && RunCallStates.of(tables, child);
      if (inner !== undefined) visits.push({ ...visitOfChild(inner, fate), map });
    }
  }
  const isLate = run.deadlineAtMs !== 0 && run.deadlineAtMs <= nowMs && !run.cancelRequested;
  const warning = isLate
    ? "the run is past its timeout, so a retry cancels it and undoes its steps"
    : ((states && checked?.plan && reactionWarning(states, checked.plan)) ??
      (run.cancelRequested ? undefined : parentWarning(tables, run)));
  return { calls, omitted, ...present({ warning }) };
}

function dryRunOfCancel(
  tables: RunTables,
  run: RunRow,
  { only, from, force }: RequestOf<"workflow.dryrun">,
): ResponseOf<"workflow.dryrun"> {
  if ((only ?? from ?? force) !== undefined)
    throw new TrubaError("BADVALUE", "the dry run of a cancel accepts no only, from or force");
  const all = isFinished(run) ? [] : [...callsToUndo(tables, run)];
  const undos = all.slice(0, limits.dryRunCallsMaxCount).map(([of, call]) => ({
    ...nameOf(tables, of),
    type: call.type,
    name: labelOfCall(call),
  }));
  return { calls: [], omitted: all.length - undos.length, undos };
}

function mapAround({ graph }: RunCallStates, call: GraphCall): string | undefined {
  const map = graph.scopesOf(call).findLast(({ key }) => graph.maps.isIndexed.has(key));
  return map && labelOfCall(map);
}

function visitOfChild(states: RunCallStates, { effect, key }: Fate): Visit {
  const { run, graph } = states;
  const resumes = effect === "resume" && run.state === "failed" && !run.isFinal;
  return {
    states,
    plan: resumes ? planPlain(graph, states) : undefined,
    replaced: key === "new" ? "repeat" : key === "same" ? undefined : "repeatIfChanged",
  };
}

function fatesOf({ states, plan, replaced }: Visit): Map<GraphCall, Fate> {
  const fates = new Map<GraphCall, Fate>();
  const key = replaced === "repeat" ? "new" : "newIfChanged";
  if (replaced !== undefined)
    for (const call of [
      ...states.graph.calls.filter(hasEffect),
      ...states.graph.unreached.values(),
    ])
      fates.set(call, { effect: replaced, key });
  if (plan === undefined) return fates;
  const finished = plan.repeated.filter((call) => states.stateOf(call) === "done");
  const firstChange = lowest(finished.map(({ lastRank }) => lastRank));
  const followsFinished = (call: GraphCall): boolean =>
    finished.length > 0 && call.causeRank >= firstChange;
  const mayGetOlderWorker = !states.needsRules3(plan);
  for (const call of [...plan.repeated, ...states.graph.unreached.values()]) {
    if (states.run.cancelRequested && call.type !== "undo") continue;
    if (call.type === "item") continue;
    // `only` and `from` skip an undo together with its call, and do not run it again.
    if (call.type === "scope" || (call.type === "undo" && plan.mode !== "plain")) continue;
    const mayChange =
      replaced !== undefined ||
      followsFinished(call) ||
      // A deploy may change a child's input, and calls of one name may come in another order.
      (plan.mode === "from" && (call.type === "child" || call.causeRank >= plan.cut));
    const fate = fateOfRepeated(states, plan, call, mayChange);
    fates.set(call, call.type === "task" && mayGetOlderWorker ? { ...fate, key: "new" } : fate);
  }
  for (const call of plan.kept) {
    if (call.causeRank < plan.cut || call.type === "scope" || call.type === "item") continue;
    const mayChange =
      followsFinished(call) && call.type !== "child" && states.stateOf(call) === "failed";
    const change = mayChange && { key: "newIfChanged" as const, ...lossOf(states, call) };
    fates.set(call, { effect: "keepOrSetAside", ...change });
  }
  if (plan.mode !== "plain" && states.run.state === "failed") addResumed(states, plan, fates);
  return fates;
}

/** Adds the calls before the cut that the `failed` event skips. They run again after any retry. */
function addResumed(states: RunCallStates, plan: RetryPlan, fates: Map<GraphCall, Fate>): void {
  const plain = planPlain(states.graph, states);
  const planned = new Set([...plan.repeated, ...plan.kept]);
  for (const call of plain.repeated)
    if (hasEffect(call) && !planned.has(call) && !isUnreceivedFailure(call, states))
      fates.set(call, fateOfRepeated(states, plain, call, false));
}

function lossOf(states: RunCallStates, call: GraphCall): Pick<Fate, "losesUndo"> {
  return states.owesUndo(call) ? { losesUndo: true } : {};
}

function fateOfRepeated(
  states: RunCallStates,
  plan: RetryPlan,
  call: GraphCall,
  mayChange: boolean,
): Fate {
  if (["sleep", "waitFor", "question"].includes(call.type)) return { effect: "repeat" };
  const loss = lossOf(states, call);
  if (states.isRenewed(call, plan)) return { effect: "repeat", key: "new", ...loss };
  const hasOwnKey = call.type === "step" || call.type === "task";
  const key =
    mayChange || (hasOwnKey && states.graph.followsRepeat(call)) ? "newIfChanged" : "same";
  if (call.type !== "child") return { effect: "repeat", key, ...(key !== "same" && loss) };
  const child = states.childOf(call);
  const isReplaced =
    child === undefined ||
    child.state === "cancelled" ||
    (child.extension.isReplaceable && child.cancelRequested) ||
    (plan.mode === "from" && (child.isFinal || child.cancelRequested));
  return isReplaced
    ? { effect: "repeat", key: "new" }
    : { effect: "resume", key, ...(key !== "same" && loss) };
}
