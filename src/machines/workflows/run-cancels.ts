/**
 * Cancels and timeouts. They only add a request to the pending signals, whatever their limits,
 * since only a worker knows what to undo. From feature level 4 on, a cancel keeps the run's
 * deadline, and a further one may shorten the wait for running steps.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { type Graces, graceNames } from "../../protocol/graces.ts";
import type { HistoryEvent } from "../../protocol/workflow-history.ts";
import { isFinished, isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../machine.ts";
import { isUndelivered } from "../sessions/session-row.ts";
import { CallGraph } from "./retry/call-graph.ts";
import { childOf, eventsOf } from "./run-calls.ts";
import type { RunEnds } from "./run-ends.ts";
import type { NewSignal } from "./run-notes.ts";
import { type RunRow, extended } from "./run-row.ts";
import { type RunTables, hasFeature, isFull, sessionOf } from "./run-tables.ts";
import type { RunWakes } from "./run-wakes.ts";

/** The graces of a cancel that the node makes itself. */
export const defaultGraces: Graces = { defaultMs: limits.stepGraceDefaultMs };

export class RunCancels {
  /** Counts the records that were searched for children, so that a sweep can limit its work. */
  searchedCount = 0;
  readonly #tables: RunTables;
  readonly #wakes: RunWakes;
  readonly #ends: RunEnds;

  constructor(tables: RunTables, wakes: RunWakes, ends: RunEnds) {
    this.#tables = tables;
    this.#wakes = wakes;
    this.#ends = ends;
  }

  /** Returns the run's new row, or `undefined` if the cancel changes nothing. */
  cancel(run: RunRow, graces: Graces, moment: Moment): RunRow | undefined {
    if (this.#cancelOne(run, graces, moment) === undefined) return undefined;
    this.#passOn(run.number, graces, moment);
    return this.#tables.runs.get(run.number);
  }

  #cancelOne(run: RunRow, graces: Graces, moment: Moment): RunRow | undefined {
    if (isFinished(run)) return undefined;
    if (!hasFeature(this.#tables, "boundedCancel")) {
      if (run.cancelRequested) return undefined;
      const defaultMs = graces.maxMs ?? graces.defaultMs;
      return this.#request({ ...run, deadlineAtMs: 0 }, { defaultMs }, moment);
    }
    if (!run.cancelRequested) {
      this.#tables.notes.maybeDropNextRun(run);
      return this.#request(run, graces, moment);
    }
    if (!isOpenRun(run.state)) return undefined;
    // An operator who ends a stuck cancel must not drop the messages that wait for that.
    if (hasGrace(graces)) return this.#shorten(run, graces, moment);
    return this.#tables.notes.maybeDropNextRun(run) ? run : undefined;
  }

  /**
   * Cancels an open run whose deadline has passed, and returns its row. A take does not pass that
   * on, since it must not change the other runs that it may deliver.
   */
  maybeTimeOut(number: number, moment: Moment, passesOn = true): RunRow {
    const { runs } = this.#tables;
    const run = must(runs.get(number));
    if (!isOverdue(run, moment)) return run;
    const late = { ...run, deadlineAtMs: 0 };
    if (!run.cancelRequested) this.#request({ ...late, hasTimedOut: true }, defaultGraces, moment);
    else if (this.#shorten(late, defaultGraces, moment) === undefined) runs.put(late);
    if (passesOn) this.#passOn(number, defaultGraces, moment);
    return must(runs.get(number));
  }

  /** Ends a cancelled run that no worker has ever taken, and so has nothing to undo. */
  maybeEndAtOnce(run: RunRow, moment: Moment): RunRow | undefined {
    return hasFeature(this.#tables, "promptCancel") && isUndelivered(sessionOf(this.#tables, run))
      ? this.#ends.end(run, "cancelled", undefined, moment)
      : undefined;
  }

  /**
   * Passes a cancel on to the open descendants, whose steps may occupy all the workers that the run
   * needs to do that itself. Its worker still cancels those that this bounded search leaves out.
   */
  #passOn(number: number, given: Graces, moment: Moment): void {
    if (!hasFeature(this.#tables, "boundedCancel")) return;
    const lastCount = this.searchedCount + limits.historyRecordsMaxCount;
    const parents = new Map([[number, given]]);
    for (const [parent, inherited] of parents) {
      const run = must(this.#tables.runs.get(parent));
      if (isFinished(run) || this.searchedCount >= lastCount) continue;
      this.searchedCount += sessionOf(this.#tables, run).recordsCount;
      for (const [child, graces] of this.#unfinishedChildren(run, inherited)) {
        // Without a grace, a second cancel would only drop the signals of the child's next run.
        if (child.cancelRequested && !hasGrace(graces)) continue;
        // A failed child occupies no worker, but its own children may.
        if (child.state === "failed" || this.#cancelOne(child, graces, moment) !== undefined)
          parents.set(child.number, graces);
      }
    }
  }

  /** Reads each row only when it is needed, since a cancel may change other runs. */
  *#unfinishedChildren(run: RunRow, inherited: Graces): Generator<[RunRow, Graces]> {
    const events = eventsOf(this.#tables, run) ?? [];
    if (!events.some((event) => "child" in event)) return;
    for (const call of new CallGraph(events).calls) {
      const child = call.child && childOf(this.#tables, run, call.child);
      if (child === undefined || isFinished(child)) continue;
      const begun = call.places
        .map((at) => must(events[at]))
        .findLast((each) => each.event === "begun");
      yield [child, gracesOfChild(must(begun), inherited)];
    }
  }

  #request(run: RunRow, graces: Graces, moment: Moment): RunRow {
    const open = run.state === "failed" ? this.#wakes.revive(run, moment) : run;
    // A cancel overrides going back.
    const kept = open.extension.awaitedCount === 0 ? open : extended(open, { awaitedCount: 0 });
    const marked = this.#isFromOutside(run)
      ? extended(kept, { isCancelledFromOutside: true })
      : kept;
    const cancelled = { ...marked, cancelRequested: true };
    // A limit must hold even if the workflow has no worker.
    const isUrgent =
      run.parent !== 0 ||
      run.hasTimedOut ||
      graces.maxMs !== undefined ||
      run.extension.groupPlace === "new" ||
      isFull(this.#tables);
    const ended = isUrgent ? this.maybeEndAtOnce(cancelled, moment) : undefined;
    if (ended !== undefined) return ended;
    const requests = requestsOf(graces, moment);
    if (requests.length === 0) requests.push({ type: "cancel", name: "", atMs: moment.timestamp });
    return requests.reduce((each, request) => this.#wakes.send(each, request, moment), cancelled);
  }

  /** A parent stops its children by its worker, by its own cancel, or by going back. */
  #isFromOutside({ parent: number, extension }: RunRow): boolean {
    const parent = hasFeature(this.#tables, "exactRetry") && this.#tables.runs.get(number);
    if (!parent || isFinished(parent) || parent.cancelRequested || extension.isAwaited)
      return false;
    return !extension.isReplaceable && sessionOf(this.#tables, parent).state !== "active";
  }

  /** Replaces the requests whose limits are later. Once the undos have begun, there are none. */
  #shorten(run: RunRow, graces: Graces, moment: Moment): RunRow | undefined {
    const { notes } = this.#tables;
    const ended = this.maybeEndAtOnce(run, moment);
    if (ended !== undefined) return ended;
    const known = notes.cancels(run);
    if (known.length === 0) return undefined;
    let changed = run;
    for (const request of requestsOf(graces, moment)) {
      const former = known.find(({ name }) => name === request.name);
      if (former !== undefined && limitOf(former) <= limitOf(request)) continue;
      if (former !== undefined) changed = notes.removeSignal(changed, former.index);
      changed = this.#wakes.send(changed, request, moment);
    }
    return changed === run ? undefined : changed;
  }
}

export function isOverdue({ deadlineAtMs }: RunRow, { timestamp }: Moment): boolean {
  return deadlineAtMs !== 0 && deadlineAtMs <= timestamp;
}

/** Version 0.6.0 did not record the grace of a scope, so only a worker can pass that one on. */
function gracesOfChild(
  { scope, graceMs, rules }: Extract<HistoryEvent, { event: "begun" }>,
  inherited: Graces,
): Graces {
  // A map has no grace of its own.
  if (scope === undefined || (rules === 3 && graceMs === undefined)) return inherited;
  return { ...inherited, defaultMs: Number.isFinite(graceMs) ? graceMs : undefined };
}

function hasGrace({ maxMs, defaultMs }: Graces): boolean {
  return (maxMs ?? defaultMs) !== undefined;
}

function requestsOf(graces: Graces, { timestamp: atMs }: Moment): NewSignal[] {
  return (["defaultMs", "maxMs"] as const).flatMap((grace) => {
    const data = graces[grace]?.toString();
    return data === undefined ? [] : { type: "cancel", name: graceNames[grace], atMs, data };
  });
}

function limitOf({ atMs, data }: NewSignal): number {
  return atMs + Number(data ?? Infinity);
}
