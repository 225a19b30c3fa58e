/**
 * Takes a run back to one of its calls, as `rewind-plan.ts` decides. It needs no worker. If open
 * children are skipped, the run is suspended until they have undone their steps. Its history stays
 * as it is until then, so that a cancel can still undo everything.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { encodeEvent, labelOfCall } from "../../protocol/workflow-history.ts";
import { isFinished, isOpenRun } from "../../protocol/workflow-verbs.ts";
import { storedRefusal } from "../error-wording.ts";
import type { Moment } from "../machine.ts";
import type { ErrorOutcome } from "../outcome.ts";
import type { SessionLifecycle } from "../sessions/session-lifecycle.ts";
import { type RewindPlan, openTasks, qualifiedLabel } from "./rewind-plan.ts";
import { callsOf, cancelTasks } from "./run-calls.ts";
import type { RunName } from "./run-errors.ts";
import { type NewSignal, dataBytes } from "./run-notes.ts";
import { type RunRow, extended } from "./run-row.ts";
import { type RunTables, findRun, nameOf, sessionOf } from "./run-tables.ts";
import type { RunWakes } from "./run-wakes.ts";

/** How many steps a refusal lists. */
const listedCount = 8;

export class RunRewinds {
  readonly #tables: RunTables;
  readonly #sessionLife: SessionLifecycle;
  readonly #wakes: RunWakes;

  constructor(tables: RunTables, sessionLife: SessionLifecycle, wakes: RunWakes) {
    this.#tables = tables;
    this.#sessionLife = sessionLife;
    this.#wakes = wakes;
  }

  /** Returns the children that the caller must cancel. A refusal has changed nothing. */
  begin(run: RunRow, from: string, moment: Moment): RunRow[] | ErrorOutcome {
    const { workflow, id } = nameOf(this.#tables, run);
    const state = stateThatRefuses(run);
    if (state !== undefined) return storedRefusal("rewindState", workflow, id, state);
    const recorded = callsOf(this.#tables, run);
    if (recorded === undefined) return storedRefusal("rewindUnreadable", workflow, id);
    const [target, ...others] = recorded.named(from);
    if (target === undefined) {
      const labels = recorded.targets
        .slice(-listedCount)
        .map((call) => labelOfCall(call).slice(0, limits.callNameMaxBytes));
      return storedRefusal("rewindUnknown", workflow, id, from, labels);
    }
    if (others.length > 0)
      return storedRefusal(
        "rewindAmbiguous",
        workflow,
        id,
        from,
        [target, ...others].slice(0, listedCount).map(qualifiedLabel),
      );
    const plan = recorded.plan(recorded.cutBefore(target), (name) => this.#childOf(run, name));
    const refusal = this.#refusalOf(run, from, plan, moment);
    if (refusal !== undefined) return refusal;

    const children = this.#awaitChildren(run, plan);
    const open = run.state === "failed" ? this.#wakes.revive(run, moment) : run;
    this.#tables.notes.setOutcome(run, undefined);
    // A worker may be replaying a blocked run. The new epoch fences it.
    this.#sessionLife.release({ ...sessionOf(this.#tables, run), repeats: 0 }, moment);
    cancelTasks(this.#tables, run, openTasks(plan.calls));
    const suspended = this.#wakes.suspend(
      extended(open, { awaitedCount: children.length, rewindPlace: plan.cut }),
    );
    if (children.length === 0) this.#finish(suspended, plan, moment);
    return children;
  }

  /** Called when an awaited child has ended, even if it could not undo its steps. */
  childEnded(child: RunRow, moment: Moment): void {
    const { runs } = this.#tables;
    const parent = runs.get(child.parent);
    if (parent === undefined || parent.extension.awaitedCount === 0) return;
    const { awaitedCount, rewindPlace } = parent.extension;
    const run = extended(parent, { awaitedCount: awaitedCount - 1 });
    if (awaitedCount > 1) return runs.put(run);
    const plan = must(callsOf(this.#tables, run)).plan(rewindPlace, (name) =>
      this.#childOf(run, name),
    );
    this.#finish(run, plan, moment);
  }

  #refusalOf(
    run: RunRow,
    from: string,
    plan: RewindPlan,
    moment: Moment,
  ): ErrorOutcome | undefined {
    const { workflow, id } = nameOf(this.#tables, run);
    if (plan.undone !== undefined)
      return storedRefusal(
        "rewindUndone",
        workflow,
        id,
        from,
        labelOfCall(plan.undone).slice(0, 2 * limits.callNameMaxBytes),
      );
    const signals = consumedSignals(plan);
    const signalsCount = run.signalsCount + signals.length;
    const signalsBytes = signals.reduce((sum, each) => sum + dataBytes(each), run.signalsBytes);
    if (signalsCount > limits.runSignalsMaxCount || signalsBytes > limits.runSignalsMaxBytes)
      return storedRefusal("rewindSignals", workflow, id, signalsCount, signalsBytes);
    const session = sessionOf(this.#tables, run);
    const { maxBytes } = this.#tables.workflows.settings(run.kind);
    const count = session.recordsCount + 1;
    const bytes = session.bytes + recordOf(plan, moment).length;
    if (count < limits.historyRecordsMaxCount && bytes < maxBytes) return undefined;
    return storedRefusal("rewindFull", workflow, id, count, bytes, maxBytes);
  }

  #awaitChildren(run: RunRow, { calls }: RewindPlan): RunRow[] {
    return calls.flatMap((call) => {
      const child = call.child && this.#childOf(run, call.child);
      if (child === undefined || !isOpenRun(child.state) || child.extension.isAwaited) return [];
      const awaited = extended(child, { isAwaited: true });
      this.#tables.runs.put(awaited);
      return awaited;
    });
  }

  #finish(run: RunRow, plan: RewindPlan, moment: Moment): void {
    const { notes, output, sessions } = this.#tables;
    // The request was checked against the limits, which may have been lowered since.
    const session = sessionOf(this.#tables, run);
    const record = recordOf(plan, moment);
    sessions.records.put(run.number, session.recordsCount, record);
    sessions.rows.put({
      ...session,
      recordsCount: session.recordsCount + 1,
      bytes: session.bytes + record.length,
    });
    output.discardCommitted(run, new Set(plan.calls.map(({ key }) => key)));
    const ends = new Set([
      ...plan.calls.map(({ child }) => child?.id),
      ...openTasks(plan.calls).map(({ call }) => call),
    ]);
    const kept = notes
      .signals(run)
      .filter(({ type, name }) => type === "signal" || !ends.has(name));
    const inbox = inOrderOfTime([...consumedSignals(plan), ...kept]);
    this.#wakes.wake(extended(notes.replaceSignals(run, inbox), { hasGoneBack: true }), moment);
  }

  #childOf(run: RunRow, name: RunName): RunRow | undefined {
    const child = findRun(this.#tables, name);
    return child?.parent === run.number ? child : undefined;
  }
}

function stateThatRefuses(run: RunRow): string | undefined {
  if (run.cancelRequested && !isFinished(run)) return "being cancelled";
  if (run.extension.awaitedCount > 0) return "already going back";
  return run.state === "running" || isFinished(run) ? run.state : undefined;
}

function recordOf({ cut, skips, renews }: RewindPlan, { timestamp }: Moment): Buffer {
  return Buffer.from(
    encodeEvent({ event: "rewind", atMs: timestamp, rules: 2, place: cut, skips, renews }),
  );
}

/** The signals that the skipped waits have received, in that order. */
function consumedSignals({ calls }: RewindPlan): NewSignal[] {
  return calls
    .toSorted((a, b) => a.last - b.last)
    .flatMap(({ latest }) => {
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

/** A record has the time at which its wait ended, which may be after a later signal was sent. */
function inOrderOfTime(signals: readonly NewSignal[]): NewSignal[] {
  let atMs = Infinity;
  return signals
    .toReversed()
    .map((each) => ({ ...each, atMs: (atMs = Math.min(atMs, each.atMs)) }))
    .toReversed();
}
