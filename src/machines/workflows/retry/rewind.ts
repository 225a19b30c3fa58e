/** What a retry with `from` or `only` changes in a run, and whether that fits the run's limits. */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import { type HistorySize, recordsLimit } from "../../../protocol/history-limits.ts";
import { type HistoryEvent, encodeEvent, labelOfCall } from "../../../protocol/workflow-history.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import type { GraphCall } from "./call-graph.ts";
import { RunCallStates } from "./call-states.ts";
import { type NamingRetry, checkedPlan, namedCall, refusalByState } from "./retry-check.ts";
import { type RetryPlan, placesOfPlan, planFrom } from "./retry-plan.ts";
import { RecordedCalls, type Level3Plan } from "./level-3-plan.ts";
import { childOf, eventsOf } from "../run-calls.ts";
import { type NewSignal, dataBytes } from "../run-notes.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, hasFeature, nameOf, sessionOf } from "../run-tables.ts";

type RepeatedCall = Pick<GraphCall, "key" | "latest" | "child">;

export interface Rewind {
  readonly event: Omit<Extract<HistoryEvent, { event: "rewind" }>, "event" | "atMs">;
  readonly repeated: readonly RepeatedCall[];
  /** The signals that the repeated waits have consumed, in that order. They become pending again. */
  readonly signals: readonly NewSignal[];
  /** Identifies the request for {@link resumedRewind}, while the run waits for its children. */
  readonly bookmark: number;
  /** These two are absent at feature level 3. */
  readonly states?: RunCallStates;
  readonly plan?: RetryPlan;
}

/** A bookmark is the place of a cut of feature level 3, or this plus the index of the target. */
const firstTargetBookmark = 2 ** 31;

export function checkedRewind(
  tables: RunTables,
  run: RunRow,
  retry: NamingRetry,
  atMs: number,
): Rewind | ErrorOutcome {
  const { workflow, id } = nameOf(tables, run);
  const rewind =
    refusalByState(tables, run) ??
    ("from" in retry && !hasFeature(tables, "exactRetry")
      ? checkedAtLevel3(tables, run, retry.from)
      : checkedAtLevel4(tables, run, retry)) ??
    storedRefusal("rewindUnreadable", workflow, id);
  if ("kind" in rewind) return rewind;
  const signalsCount = run.signalsCount + rewind.signals.length;
  const signalsBytes = rewind.signals.reduce(
    (sum, each) => sum + dataBytes(each),
    run.signalsBytes,
  );
  if (signalsCount > limits.runSignalsMaxCount || signalsBytes > limits.runSignalsMaxBytes)
    return storedRefusal("rewindSignals", workflow, id, signalsCount, signalsBytes);
  const session = sessionOf(tables, run);
  const { maxBytes } = tables.workflows.settings(run.kind);
  const count = session.recordsCount + 1;
  const bytes = session.bytes + recordOf(rewind, atMs).length;
  // A map that ran out of space midway would have lost the undos of its first execution.
  const itemsCount = rewind.repeated.filter(({ latest }) => latest?.type === "item").length;
  if (itemsCount > 0 && !holdsItems({ count, bytes }, itemsCount))
    return storedRefusal("rewindItems", workflow, id, itemsCount, count, bytes);
  if (count < limits.historyRecordsMaxCount && bytes < maxBytes) return rewind;
  if (hasFeature(tables, "largeHistories")) {
    // Only a worker knows the limit of a run with maps. The rest of the capacity is for a cancel.
    const maxCount = limits.historyCapacityCount - limits.historyReserveCount;
    const isLarge = run.extension.needsRules3;
    const fits = isLarge
      ? count < maxCount && bytes < limits.historyMaxBytes
      : count < recordsLimit(maxBytes) && bytes < maxBytes;
    if (fits) return rewind;
    const isFinal = isLarge || bytes >= limits.historyMaxBytes;
    return storedRefusal("rewindBeyondLimit", workflow, id, count, bytes, isFinal ? 0 : maxBytes);
  }
  return storedRefusal("rewindFull", workflow, id, count, bytes, maxBytes);
}

/** Plans an accepted request again, once the run's children have ended. Its history is the same. */
export function resumedRewind(tables: RunTables, run: RunRow): Rewind {
  const { rewindPlace } = run.extension;
  if (rewindPlace < firstTargetBookmark) {
    const recorded = new RecordedCalls(must(eventsOf(tables, run, false)));
    return rewindOfLevel3(recorded.plan(rewindPlace, (name) => childOf(tables, run, name)));
  }
  const states = must(RunCallStates.of(tables, run));
  const { graph } = states;
  const plan = planFrom(graph, states, must(graph.calls[rewindPlace - firstTargetBookmark]));
  return rewindOf(states, must("mode" in plan ? plan : undefined));
}

export function recordOf({ event }: Rewind, atMs: number): Buffer {
  return Buffer.from(encodeEvent({ event: "rewind", atMs, ...event }));
}

function holdsItems({ count, bytes }: HistorySize, itemsCount: number): boolean {
  return (
    bytes + itemsCount * limits.itemAllowanceBytes <= limits.historyMaxBytes &&
    count + itemsCount * limits.itemAllowanceCount <= limits.historyCapacityCount
  );
}

function checkedAtLevel4(
  tables: RunTables,
  run: RunRow,
  retry: NamingRetry,
): Rewind | ErrorOutcome | undefined {
  const states = RunCallStates.of(tables, run);
  if (states === undefined) return undefined;
  const plan = checkedPlan(tables, states, retry);
  return "kind" in plan ? plan : rewindOf(states, plan);
}

function rewindOf(states: RunCallStates, plan: RetryPlan): Rewind {
  const { graph } = states;
  const { mode, cut, named, repeated } = plan;
  const { skips, keeps } = placesOfPlan(graph, plan);
  const event = {
    rules: states.needsRules3(plan) ? 3 : 2,
    place: graph.order[cut] ?? graph.events.length,
    skips,
    renews: keysOf(repeated.filter((call) => states.isRenewed(call, plan))),
    keeps,
    named: keysOf(named).filter((key) => !graph.maps.items.has(key)),
    lostUndos: keysOf(repeated.filter((call) => states.owesUndo(call))),
    ...(mode === "only" && { isOnly: true as const }),
  } as const;
  const ended = repeated.toSorted((a, b) => must(a.places.at(-1)) - must(b.places.at(-1)));
  const bookmark = firstTargetBookmark + graph.calls.indexOf(must(named[0]));
  return { event, repeated, signals: signalsOf(ended), bookmark, states, plan };
}

function checkedAtLevel3(
  tables: RunTables,
  run: RunRow,
  from: string,
): Rewind | ErrorOutcome | undefined {
  const name = nameOf(tables, run);
  const events = eventsOf(tables, run);
  if (events === undefined) return undefined;
  const recorded = new RecordedCalls(events);
  const target = namedCall(recorded, name, { label: from });
  if ("kind" in target) return target;
  const plan = recorded.plan(recorded.cutBefore(target), (child) => childOf(tables, run, child));
  if (plan.undone === undefined) return rewindOfLevel3(plan);
  const undone = labelOfCall(plan.undone).slice(0, 2 * limits.callNameMaxBytes);
  return storedRefusal("rewindUndone", name.workflow, name.id, from, undone);
}

function rewindOfLevel3({ cut, calls, skips, renews }: Level3Plan): Rewind {
  const signals = signalsOf(calls.toSorted((a, b) => a.last - b.last));
  return {
    event: { rules: 2, place: cut, skips, renews },
    repeated: calls,
    signals,
    bookmark: cut,
  };
}

function keysOf(calls: readonly RepeatedCall[]): string[] {
  return calls.map(({ key }) => key);
}

function signalsOf(calls: readonly RepeatedCall[]): NewSignal[] {
  return calls.flatMap(({ latest }) => {
    if (latest?.event !== "done" || latest.signal === undefined) return [];
    const data = JSON.stringify(latest.value) as string | undefined;
    return {
      type: "signal",
      name: latest.signal,
      atMs: latest.atMs,
      ...present({ data }),
    } as const;
  });
}
