/**
 * The state transitions of a workflow run. Each run is delivered to workers through a session:
 *
 *     running, waiting, blocked    the session is active or stored
 *     failed                       the session is dead
 *     done, cancelled              the session is deleted; its records stay until the run expires
 */
import { assert, must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { firstRecord } from "../../protocol/workflow-history.ts";
import { kindOfWorkflow, tagOfRun } from "../../protocol/workflow-names.ts";
import {
  type RunInbox,
  type RunState,
  isFinished,
  type runTurnEnds,
  workflowDefaults,
  type RunningStep,
} from "../../protocol/workflow-verbs.ts";
import type { Moment } from "../machine.ts";
import type { ErrorOutcome, Outcome, RunOutcome } from "../outcome.ts";
import { sessionIdText } from "../sessions/session-id.ts";
import type { SessionLifecycle, Turn } from "../sessions/session-lifecycle.ts";
import type { SessionTables } from "../sessions/session-read.ts";
import { signalled } from "../sessions/session-errors.ts";
import type { SessionRow } from "../sessions/session-row.ts";
import type { RunEvents } from "./run-events.ts";
import type { RunIndex } from "./run-index.ts";
import { type NewSignal, type RunNotes, dataBytes } from "./run-notes.ts";
import {
  type RunName,
  inboxFull,
  noWorkflow,
  notFailed,
  notRetryable,
  notSignallable,
  otherInput,
} from "./run-errors.ts";
import type { RunRow, RunRows } from "./run-row.ts";
import type { WorkflowRows } from "./workflow-rows.ts";

export interface RunTables {
  readonly sessions: SessionTables;
  readonly workflows: WorkflowRows;
  readonly runs: RunRows;
  readonly notes: RunNotes;
  readonly index: RunIndex;
  readonly events: RunEvents;
}

/** The body of a `start` operation. */
export interface Start {
  readonly workflow: string;
  /** If omitted, the run gets the id of its session, which is built from `tag`. */
  readonly id: string | undefined;
  readonly tag: string;
  /** JSON text. */
  readonly input: string | undefined;
  readonly inputChecksum: number;
  /** 0 means the workflow's current version. */
  readonly version: number;
  readonly creates: boolean;
  /** The number of the parent run, or 0. */
  readonly parent: number;
  readonly traceparent: string;
}

/** The body of a `turn` operation. */
export interface RunTurn {
  readonly seen: number;
  readonly records: readonly Buffer[];
  readonly used: readonly number[];
  readonly next: (typeof runTurnEnds)[number];
  readonly untilMs: number;
  /** JSON text. */
  readonly data: string | undefined;
  /** 0 keeps the current version. */
  readonly version: number;
  readonly isFinal: boolean;
  /** The running steps as JSON, or empty. */
  readonly running: string;
}

type Result = RunOutcome | ErrorOutcome;

/** The session state for each way a run's turn can end. A finished run's session is deleted. */
const sessionEnds: Readonly<Record<RunTurn["next"], Turn["next"]>> = {
  hold: "hold",
  release: "release",
  waiting: "sleep",
  blocked: "sleep",
  failed: "dead",
  done: "hold",
  cancelled: "hold",
  restart: "sleep",
};

/** Expiries are whole seconds, so that one operation removes many runs. */
const expiryRoundMs = 1_000;

export class RunLifecycle {
  /** Called when a run fails, finishes or is removed. Runs during apply, so it must defer work. */
  onEnd: ((name: RunName) => void) | undefined;
  readonly #tables: RunTables;
  readonly #sessionLife: SessionLifecycle;

  constructor(tables: RunTables, sessionLife: SessionLifecycle) {
    this.#tables = tables;
    this.#sessionLife = sessionLife;
  }

  start(start: Start, moment: Moment): Result {
    const { workflows, runs } = this.#tables;
    const { workflow, id = sessionIdText(moment.number, start.tag) } = start;
    if (start.creates) {
      const version = start.version || workflowDefaults.version;
      const defined = workflows.define(workflow, { ...workflowDefaults, version }, false);
      if (defined.kind === "error") return defined;
    }
    const kind = workflows.kindOf(workflow);
    if (kind === undefined) return noWorkflow(workflow);
    const known = runs.named(kind, id);
    if (known === undefined) return this.#open(start, { kind, id }, moment);
    if (start.parent !== 0 && known.parent === start.parent)
      return this.#startChildAgain(known, start, moment);
    if (known.inputChecksum !== start.inputChecksum) return otherInput({ workflow, id });
    return outcomeOf(known, false);
  }

  signal(run: RunRow, signal: NewSignal, moment: Moment): Result {
    if (isFinished(run)) return notSignallable(this.nameOf(run), run.state);
    const count = run.signalsCount + 1;
    const bytes = run.signalsBytes + dataBytes(signal);
    if (count > limits.runSignalsMaxCount || bytes > limits.runSignalsMaxBytes)
      return inboxFull(this.nameOf(run), count, bytes);
    return outcomeOf(this.#send(run, signal, moment), true);
  }

  /** Requests cancellation, since only a worker knows what to undo. Ignores the inbox limits. */
  cancel(run: RunRow, moment: Moment): Result {
    if (isFinished(run) || run.cancelRequested) return outcomeOf(run, false);
    const open = run.state === "failed" ? this.#revive(run, moment) : run;
    const request = { type: "cancel", name: "", atMs: moment.timestamp } as const;
    return outcomeOf(this.#send({ ...open, cancelRequested: true }, request, moment), true);
  }

  retry(run: RunRow, moment: Moment): Result {
    if (run.state === "blocked") return outcomeOf(this.#wake(run, moment), true);
    if (run.state !== "failed") return notFailed(this.nameOf(run), run.state);
    if (run.isFinal) return notRetryable(this.nameOf(run));
    return outcomeOf(this.#revive(run, moment), true);
  }

  /** Removes a run, and returns the number of rows removed. */
  remove(run: RunRow, moment: Moment): number {
    const { sessions, runs, notes } = this.#tables;
    if (isFinished(run)) sessions.records.drop(run.number, 0, run.recordsCount);
    else {
      this.#sessionLife.remove(this.sessionOf(run));
      this.#reportEnd(run, "removed", moment);
    }
    notes.clearSignals(run);
    notes.setOutcome(run, undefined);
    runs.remove(run);
    return 1 + run.recordsCount;
  }

  /** Adds all records or none. The caller has checked the epoch. */
  turn(session: SessionRow, turn: RunTurn, moment: Moment): Outcome {
    const { runs, notes } = this.#tables;
    const before = must(runs.get(session.number));
    const { next } = turn;
    const hasUnseenSignals = before.sent > turn.seen;
    const ends = next === "failed" || next === "done" || next === "cancelled" || next === "restart";
    // An unseen signal may be a cancel, which was acknowledged and must therefore take effect.
    if (ends && hasUnseenSignals) return signalled(session, before.sent, turn.seen);
    const wakes = next === "restart" || (next === "waiting" && hasUnseenSignals);
    const delayMs = Math.min(Math.max(0, turn.untilMs - moment.timestamp), limits.delayMaxMs);
    const failures = next === "blocked" ? this.#tables.sessions.notes.failures(session.number) : 0;
    const written = this.#sessionLife.turn(
      session,
      {
        records: next === "restart" ? [Buffer.from(firstRecord(turn.data))] : turn.records,
        replaces: next === "restart",
        next: sessionEnds[next],
        afterMs: wakes || next === "release" ? 0 : delayMs,
        reason: "",
        seen: Infinity,
      },
      moment,
    );
    if (written.kind === "error") return written;
    if (next === "blocked") this.#tables.sessions.notes.setFailures(session.number, failures + 1);
    this.#tables.sessions.notes.setText(
      session.number,
      "runningSteps",
      next === "hold" ? turn.running : "",
    );
    const run = turn.used.reduce((each, index) => notes.removeSignal(each, index), before);
    const after = this.#afterTurn(run, turn, { wakes, moment });
    if (after !== before) runs.put(after);
    if (isFinished(after)) this.#dropOldHistories(after);
    return { kind: "inbox", ...this.inbox(after, next === "hold" ? turn.seen : Infinity, moment) };
  }

  /** Fails a run whose session died because too many consecutive workers crashed or hung on it. */
  died(number: number, moment: Moment): void {
    const { runs, sessions } = this.#tables;
    const steps = (this.runningSteps(number) ?? []).map(
      ({ type, name }) => `, in ${type} "${name}"`,
    );
    const message = `its worker was lost ${limits.repeatsDefaultCount} times in a row without progress; last: ${sessions.notes.text(number, "reason")}${steps.join("")}`;
    const error = JSON.stringify({ name: "TrubaError", message, code: "REPEATLIMIT" });
    runs.put(this.#end(must(runs.get(number)), "failed", error, moment));
  }

  /** The steps that the run's last turn has named. They outlast a lost worker. */
  runningSteps(number: number): RunningStep[] | undefined {
    const json = this.#tables.sessions.notes.text(number, "runningSteps");
    return json === undefined ? undefined : (JSON.parse(json) as RunningStep[]);
  }

  inbox(run: RunRow, from: number, { timestamp }: Moment): RunInbox {
    return { atMs: timestamp, sent: run.sent, signals: this.#tables.notes.signals(run, from) };
  }

  nameOf({ kind, id }: RunRow): RunName {
    return { workflow: this.#tables.workflows.nameOf(kind), id };
  }

  /** Returns the session of an unfinished run. */
  sessionOf({ number }: RunRow): SessionRow {
    const { rows } = this.#tables.sessions;
    return rows.read(must(rows.find(number) || undefined, "an open run has no session"));
  }

  #open(start: Start, { kind, id }: Pick<RunRow, "kind" | "id">, moment: Moment): Result {
    const { workflows, runs } = this.#tables;
    const opening = {
      kind: kindOfWorkflow(start.workflow),
      tag: tagOfRun(id),
      data: Buffer.from(firstRecord(start.input)),
      afterMs: 0,
      traceparent: start.traceparent,
    };
    const opened = this.#sessionLife.open(opening, moment);
    if (opened.kind === "error") return opened;
    const parent = runs.get(start.parent);
    const run: RunRow = {
      number: moment.number,
      createdAtMs: moment.timestamp,
      endedAtMs: 0,
      expiresAtMs: 0,
      parent: parent?.number ?? 0,
      parentRestarts: parent?.restarts ?? 0,
      kind,
      version: start.version || workflows.settings(kind).version,
      restarts: 0,
      sent: 0,
      signalsCount: 0,
      signalsBytes: 0,
      endsBytes: 0,
      recordsCount: 0,
      bytes: 0,
      inputChecksum: start.inputChecksum,
      state: "running",
      cancelRequested: false,
      isFinal: false,
      id,
    };
    runs.add(run);
    this.#tables.events.report(start.workflow, "started");
    this.#tables.sessions.context.work.runs.added++;
    return outcomeOf(run, true);
  }

  /** A parent restarts a child only after its own retry, and then needs the child's end again. */
  #startChildAgain(child: RunRow, start: Start, moment: Moment): Result {
    if (child.state === "cancelled") {
      this.remove(child, moment);
      return this.#open(start, child, moment);
    }
    if (child.state === "failed" && !child.isFinal)
      return outcomeOf(this.#revive(child, moment), false);
    if (child.state === "failed" || child.state === "done")
      this.#reportEnd(child, child.state, moment);
    return outcomeOf(child, false);
  }

  /** Returns the run's row after the turn. The caller stores it. */
  #afterTurn(run: RunRow, turn: RunTurn, how: { wakes: boolean; moment: Moment }): RunRow {
    const { next, data } = turn;
    if (next === "release") return run;
    if (next === "failed" || next === "done" || next === "cancelled")
      return this.#end({ ...run, isFinal: turn.isFinal }, next, data, how.moment);
    if (next === "blocked" || run.state === "blocked")
      this.#tables.notes.setOutcome(run, next === "blocked" ? data : undefined);
    if (next === "restart") return this.#restarted(run, turn.version);
    const state = next === "hold" || how.wakes ? "running" : next;
    return state === run.state ? run : { ...run, state };
  }

  #restarted(run: RunRow, version: number): RunRow {
    const { notes } = this.#tables;
    const kept = notes.signals(run).filter(({ type }) => type === "signal" || type === "cancel");
    return {
      ...kept.reduce((each, signal) => notes.addSignal(each, signal), notes.clearSignals(run)),
      state: "running",
      version: version || run.version,
      restarts: (run.restarts + 1) >>> 0,
    };
  }

  #end(
    run: RunRow,
    state: "failed" | "done" | "cancelled",
    outcome: string | undefined,
    moment: Moment,
  ): RunRow {
    const { notes, workflows, events } = this.#tables;
    const endedAtMs = moment.timestamp;
    notes.setOutcome(run, outcome);
    this.#reportEnd(run, state, moment);
    events.report(workflows.nameOf(run.kind), state);
    if (state !== "cancelled") this.#tables.sessions.context.work.runs[state]++;
    if (state === "failed") return { ...run, state, endedAtMs };
    const session = this.sessionOf(run);
    const { recordsCount, bytes } = session;
    this.#sessionLife.delete(session, { keepsRecords: true });
    const keptUntilMs = endedAtMs + workflows.settings(run.kind).keepMs;
    const expiresAtMs = Math.ceil(keptUntilMs / expiryRoundMs) * expiryRoundMs;
    return { ...notes.clearSignals(run), state, endedAtMs, expiresAtMs, recordsCount, bytes };
  }

  /**
   * Drops the oldest histories beyond `keepBytes`. Each call may drop more records than the
   * finished run added, so that a lowered limit is eventually reached too.
   */
  #dropOldHistories(finished: RunRow): void {
    const { sessions, workflows, runs, index } = this.#tables;
    const { keepBytes } = workflows.settings(finished.kind);
    const kept = index.of(finished.kind);
    let rows = finished.recordsCount + limits.sweepMaxRows;
    while (rows > 0 && kept.historiesBytes > keepBytes) {
      const oldest = must(runs.get(kept.histories.first(1)));
      sessions.records.drop(oldest.number, 0, oldest.recordsCount);
      runs.put({ ...oldest, recordsCount: 0, bytes: 0 });
      rows -= oldest.recordsCount;
    }
  }

  /** Notifies the clients that are waiting for the run, and its parent if that is still open. */
  #reportEnd(run: RunRow, end: "failed" | "done" | "cancelled" | "removed", moment: Moment): void {
    const { runs, notes, workflows } = this.#tables;
    this.onEnd?.(this.nameOf(run));
    const parent = run.parent === 0 ? undefined : runs.get(run.parent);
    if (parent === undefined || isFinished(parent) || parent.restarts !== run.parentRestarts)
      return;
    const data = end === "done" || end === "failed" ? notes.outcome(run) : undefined;
    const report = { name: run.id, atMs: moment.timestamp };
    const fullReport = { ...report, type: end, ...present({ data }) };
    // The parent must record each result, so results beyond its history limit would be useless.
    const fits =
      parent.endsBytes + dataBytes(fullReport) <= workflows.settings(parent.kind).maxBytes;
    this.#send(parent, fits ? fullReport : { ...report, type: "oversized" }, moment);
  }

  #send(run: RunRow, signal: NewSignal, moment: Moment): RunRow {
    return this.#wake(this.#tables.notes.addSignal(run, signal), moment);
  }

  /**
   * Stores the run and wakes it: a stored session becomes due, an active one's holder is notified.
   */
  #wake(run: RunRow, moment: Moment): RunRow {
    const session = this.sessionOf(run);
    if (session.state === "stored") this.#sessionLife.signal(session, undefined, moment);
    if (session.state === "active") {
      const handle = { session: sessionIdText(run.number, session.tag), epoch: session.epoch };
      this.#tables.sessions.context.notices.add(session.owner, { type: "nudged", ...handle });
    }
    return this.#put(run, run.state === "waiting" ? "running" : run.state);
  }

  #revive(run: RunRow, moment: Moment): RunRow {
    const revived = this.#sessionLife.revive(this.sessionOf(run), moment);
    assert(revived.kind === "session", "the session of a failed run is not dead");
    this.#tables.notes.setOutcome(run, undefined);
    return this.#put({ ...run, endedAtMs: 0, isFinal: false }, "running");
  }

  #put(run: RunRow, state: RunState): RunRow {
    const stored = { ...run, state };
    this.#tables.runs.put(stored);
    return stored;
  }
}

function outcomeOf({ id, state }: RunRow, changed: boolean): RunOutcome {
  return { kind: "run", id, state, changed };
}
