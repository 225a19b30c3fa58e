/**
 * Applies a retry to a run's history and pending signals. It needs no worker. If `from` repeats
 * open children, the run is suspended until they have undone their steps. Its history stays as it
 * is until then, so that a cancel can still undo everything.
 */
import { encodeEvent } from "../../../protocol/workflow-history.ts";
import { isFromUser, isOpenRun } from "../../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../../machine.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import { countingRecord } from "../../sessions/history-parts.ts";
import type { SessionLifecycle } from "../../sessions/session-lifecycle.ts";
import { RunCallStates, endNameOf, isFailure } from "./call-states.ts";
import type { NamingRetry } from "./retry-check.ts";
import { isUnreceivedFailure, planPlain } from "./retry-plan.ts";
import { type Rewind, checkedRewind, recordOf, resumedRewind } from "./rewind.ts";
import { cancelTasks, childOf, openTasks } from "../run-calls.ts";
import type { NewSignal } from "../run-notes.ts";
import { type RunRow, extended } from "../run-row.ts";
import { type RunTables, hasFeature, sessionOf } from "../run-tables.ts";
import type { RunWakes } from "../run-wakes.ts";

export class RunRewinds {
  readonly #tables: RunTables;
  readonly #sessionLife: SessionLifecycle;
  readonly #wakes: RunWakes;

  constructor(tables: RunTables, sessionLife: SessionLifecycle, wakes: RunWakes) {
    this.#tables = tables;
    this.#sessionLife = sessionLife;
    this.#wakes = wakes;
  }

  /** A plain retry. The children and tasks whose failures are pending begin again too. */
  resume(run: RunRow, moment: Moment): RunRow {
    const { notes } = this.#tables;
    const isExact = hasFeature(this.#tables, "exactRetry") && !run.cancelRequested;
    const failures = notes.signals(run).filter(isFailure);
    // Reading the history of a large map takes long, and would change nothing then.
    const needsPlan = failures.length > 0 || !run.extension.needsRules3;
    const states = isExact && needsPlan ? RunCallStates.of(this.#tables, run) : undefined;
    if (states === undefined) return this.#wakes.revive(run, moment);

    const plan = planPlain(states.graph, states);
    const { repeated } = plan;
    const names = new Set(repeated.map(endNameOf));
    const cleared = failures
      .filter(({ name }) => names.has(name))
      .reduce((each, { index }) => notes.removeSignal(each, index), run);
    const unreceived = repeated.filter((call) => isUnreceivedFailure(call, states));
    const skips = unreceived.flatMap((call) => states.graph.placesOf(call));
    const needsRules3 = states.needsRules3(plan);
    const event = {
      event: "failed",
      atMs: moment.timestamp,
      rules: needsRules3 ? 3 : 2,
      skips,
    } as const;
    if (skips.length > 0) this.#append(run, Buffer.from(encodeEvent(event)));
    return this.#wakes.revive(needsRules3 ? extended(cleared, { needsRules3 }) : cleared, moment);
  }

  /** Returns the children that the caller must cancel. A refusal has changed nothing. */
  begin(run: RunRow, retry: NamingRetry, moment: Moment): RunRow[] | ErrorOutcome {
    const rewind = checkedRewind(this.#tables, run, retry, moment.timestamp);
    if ("kind" in rewind) return rewind;
    const children = "from" in retry ? this.#awaitChildren(run, rewind) : [];
    const open = run.state === "failed" ? this.#wakes.revive(run, moment) : run;
    this.#tables.notes.setOutcome(run, undefined);
    // A worker may be replaying a blocked run. The new epoch fences it.
    this.#sessionLife.release({ ...sessionOf(this.#tables, run), repeats: 0 }, moment);
    cancelTasks(this.#tables, run, openTasks(rewind.repeated));
    const suspended = this.#wakes.suspend(
      extended(open, { awaitedCount: children.length, rewindPlace: rewind.bookmark }),
    );
    if (children.length === 0) this.#finish(suspended, rewind, moment);
    return children;
  }

  /** Called when an awaited child has ended, even if it could not undo its steps. */
  childEnded(child: RunRow, moment: Moment): void {
    const { runs } = this.#tables;
    const parent = runs.get(child.parent);
    if (parent === undefined || parent.extension.awaitedCount === 0) return;
    const { awaitedCount } = parent.extension;
    const run = extended(parent, { awaitedCount: awaitedCount - 1 });
    if (awaitedCount > 1) runs.put(run);
    else this.#finish(run, resumedRewind(this.#tables, run), moment);
  }

  #awaitChildren(run: RunRow, { repeated }: Rewind): RunRow[] {
    return repeated.flatMap((call) => {
      const child = call.child && childOf(this.#tables, run, call.child);
      if (child === undefined || !isOpenRun(child.state) || child.extension.isAwaited) return [];
      const awaited = extended(child, { isAwaited: true });
      this.#tables.runs.put(awaited);
      return awaited;
    });
  }

  #finish(run: RunRow, rewind: Rewind, moment: Moment): void {
    const { notes, output } = this.#tables;
    const { event, repeated, signals, plan } = rewind;
    // The request was checked against the limits, which may have been lowered since.
    this.#append(run, recordOf(rewind, moment.timestamp));
    output.discardCommitted(run, new Set(repeated.map(({ key }) => key)));
    if (plan?.mode === "from") this.#markReplaceable(run, rewind);
    const ends = new Set([
      ...repeated.map(({ child }) => child?.id),
      ...openTasks(repeated).map(({ call }) => call),
    ]);
    // With `only`, the result of a child stays: it may have been retried alone, and have expired.
    const stays = ({ type, name }: NewSignal): boolean =>
      isFromUser({ type }) || !ends.has(name) || (type === "done" && plan?.mode === "only");
    const pendingSignals = inOrderOfTime([...signals, ...notes.signals(run).filter(stays)]);
    const flags = {
      hasGoneBack: plan === undefined,
      ...(event.rules === 3 && { needsRules3: true }),
    };
    this.#wakes.wake(extended(notes.replaceSignals(run, pendingSignals), flags), moment);
  }

  /** These children are resumed, unless the code now starts them with another input. */
  #markReplaceable(run: RunRow, { repeated, event }: Rewind): void {
    const renewed = new Set(event.renews);
    for (const call of repeated) {
      const child = call.child && childOf(this.#tables, run, call.child);
      if (child !== undefined && !renewed.has(call.key))
        this.#tables.runs.put(extended(child, { isReplaceable: true }));
    }
  }

  #append(run: RunRow, record: Buffer): void {
    const { records, rows } = this.#tables.sessions;
    const session = sessionOf(this.#tables, run);
    records.put(run.number, session.recordsCount, record);
    rows.put(countingRecord(this.#tables.sessions, session, record));
  }
}

/** A record has the time at which its wait ended, which may be after a later signal was sent. */
function inOrderOfTime(signals: readonly NewSignal[]): NewSignal[] {
  let atMs = Infinity;
  return signals
    .toReversed()
    .map((each) => ({ ...each, atMs: (atMs = Math.min(atMs, each.atMs)) }))
    .toReversed();
}
