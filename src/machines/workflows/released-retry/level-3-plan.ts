/**
 * The planner of `from` at feature level 3; `retry-plan.ts` has the later one. Logs of that level
 * replay through it, so its results must not change.
 *
 * It knows no causes and keeps nothing: the cut is the place of the target's first event, and every
 * call with a later event is repeated. The earlier events of such a call gave nothing to the code,
 * and are skipped too.
 */
import {
  type CallEvent,
  type CallName,
  type HistoryEvent,
  callOfKey,
  keyOfCall,
  labelOfCall,
  undoOfCall,
} from "../../../protocol/workflow-history.ts";
import type { RunState } from "../../../protocol/results/workflow-results.ts";
import { isOpenRun } from "../../../protocol/verbs/workflow-fields.ts";
import { keysIn, qualifiedLabel } from "../recorded-events.ts";
import type { RunName } from "../run-errors.ts";

/** A call, with its events since `from` last repeated it. */
interface RecordedCall extends CallName {
  readonly key: string;
  readonly first: number;
  /** The place of its last event, or of the stop that dropped it. */
  last: number;
  readonly events: Map<number, CallEvent>;
  /** Its last event. */
  latest?: CallEvent;
  child?: RunName | undefined;
}

export interface Level3Plan {
  readonly cut: number;
  readonly calls: readonly RecordedCall[];
  readonly skips: readonly number[];
  readonly renews: readonly string[];
  /** The first call whose result would stay although its undo is skipped. That forbids the plan. */
  readonly undone: RecordedCall | undefined;
}

type ChildState = (child: RunName) => { state: RunState; cancelRequested: boolean } | undefined;

export class RecordedCalls {
  /** In the order of their first events. */
  readonly calls: readonly RecordedCall[];
  /** The places that no earlier `rewind` event has skipped. */
  readonly #places: number[] = [];

  constructor(events: readonly HistoryEvent[]) {
    // A scope around an earlier cut has only got a new deadline, and still begins where it did.
    const skipped = new Set(
      events.flatMap((each) =>
        each.event === "rewind"
          ? each.skips.filter((at) => at >= each.place || !isOfScope(events[at]))
          : [],
      ),
    );
    const calls = new Map<string, RecordedCall>();
    for (const [place, event] of events.entries()) {
      if (skipped.has(place)) continue;
      this.#places.push(place);
      for (const key of keysIn(event)) {
        const call: RecordedCall = calls.get(key) ?? {
          ...callOfKey(key),
          key,
          first: place,
          last: place,
          events: new Map(),
        };
        calls.set(key, call);
        call.last = place;
        if (!("type" in event)) continue;
        call.events.set(place, (call.latest = event));
        if (event.event === "begun") call.child = event.child;
      }
    }
    this.calls = [...calls.values()];
  }

  /** The calls that `from` may name. */
  get targets(): RecordedCall[] {
    return this.calls.filter(({ type }) => type !== "undo");
  }

  named(from: string): RecordedCall[] {
    const exact = this.targets.find((call) => qualifiedLabel(call) === from);
    return exact ? [exact] : this.targets.filter((call) => labelOfCall(call) === from);
  }

  /** The timeout of a scope around the call is skipped too, or it would stop the call again. */
  cutBefore(call: RecordedCall): number {
    let cut = call.first;
    let outer = call.latest?.scope;
    for (const each of this.calls.toReversed()) {
      if (each.key !== outer) continue;
      cut = Math.min(cut, timeoutOf(each));
      outer = each.latest?.scope;
    }
    return cut;
  }

  plan(cut: number, stateOf: ChildState): Level3Plan {
    const isSkipped = ({ type, last, events, child }: RecordedCall): boolean =>
      last >= cut ||
      // An open scope gets a new deadline. A stop that is under way may have cancelled a child.
      (events.get(last)?.event === "begun" &&
        (type === "scope" || (child !== undefined && stateOf(child)?.cancelRequested === true)));
    const calls = this.calls.filter(isSkipped);
    const skipped = new Map(calls.map((call) => [call.key, call]));
    const undoOf = (call: CallName) => skipped.get(keyOfCall(undoOfCall(call)));
    const isRenewed = (call: RecordedCall): boolean => {
      if (call.latest?.event === "done" || call.type === "undo" || undoOf(call) !== undefined)
        return true;
      if (call.child === undefined) return false;
      const child = stateOf(call.child);
      return child === undefined || child.cancelRequested || isOpenRun(child.state);
    };
    // A scope that has timed out before the cut stays so.
    const earlier = calls.flatMap((call) =>
      timeoutOf(call) < cut ? [] : [...call.events.keys()].filter((place) => place < cut),
    );
    return {
      cut,
      calls,
      skips: [...earlier, ...this.#places.filter((place) => place >= cut)],
      renews: calls.filter((call) => hasKey(call) && isRenewed(call)).map(({ key }) => key),
      undone: this.targets.find((call) => !skipped.has(call.key) && undoOf(call) !== undefined),
    };
  }
}

/** A task gets a new key with each push anyway. */
function hasKey({ type }: CallName): boolean {
  return type === "step" || type === "undo" || type === "atomic" || type === "child";
}

/** The place of a scope's timeout, or Infinity if it has none, or has begun again since. */
function timeoutOf({ events }: RecordedCall): number {
  const [place, last] = [...events].findLast(
    ([, { event }]) => event === "begun" || event === "timeout",
  ) ?? [Infinity];
  return last?.event === "timeout" ? place : Infinity;
}

function isOfScope(event: HistoryEvent | undefined): boolean {
  return event !== undefined && "type" in event && event.type === "scope";
}
