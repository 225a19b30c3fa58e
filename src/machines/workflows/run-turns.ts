/** What workers do to a run: their turns, and the failures that end a delivery without one. */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import { firstRecord } from "../../protocol/workflow-history.ts";
import type { RunningStep } from "../../protocol/results/workflow-results.ts";
import { type PendingSignals, isFromUser } from "../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../machine.ts";
import type { Outcome } from "../outcome.ts";
import { laneNumber } from "../sessions/lanes.ts";
import { signalled } from "../sessions/session-errors.ts";
import type { SessionLifecycle, Turn } from "../sessions/session-lifecycle.ts";
import type { SessionRow } from "../sessions/session-row.ts";
import { limitedTurn, passesFailureOn } from "./failed-attempts.ts";
import { signalsForWorker } from "./questions/question-reads.ts";
import type { RunEnds } from "./run-ends.ts";
import type { NewSignal } from "./run-notes.ts";
import { type RunRow, extended, obstacleOf } from "./run-row.ts";
import { type RunTables, hasFeature } from "./run-tables.ts";
import { resumingLane } from "./run-wakes.ts";
import type { RunTurn } from "./workflow-bodies.ts";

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

/** Replaces a cancelled run by the one that the first of `signals` starts. */
export type StartNext = (cancelled: RunRow, signals: readonly NewSignal[], moment: Moment) => void;

export class RunTurns {
  readonly #tables: RunTables;
  readonly #sessionLife: SessionLifecycle;
  readonly #ends: RunEnds;
  readonly #startNext: StartNext;

  constructor(
    tables: RunTables,
    sessionLife: SessionLifecycle,
    ends: RunEnds,
    startNext: StartNext,
  ) {
    this.#tables = tables;
    this.#sessionLife = sessionLife;
    this.#ends = ends;
    this.#startNext = startNext;
  }

  /** Adds all records or none. The caller has checked the epoch. */
  turn(session: SessionRow, given: RunTurn, moment: Moment): Outcome {
    const { runs, notes, output } = this.#tables;
    const before = must(runs.get(session.number));
    const { seen } = given;
    const missesCancel = this.#mayMissCancel(before, seen);
    // A cancel was acknowledged, and must therefore take effect.
    if (endsRun(given) && missesCancel) return signalled(session, before.sent, seen);
    const limited = limitedTurn(this.#tables.sessions, session.kind, given, moment);
    const { turn, changes } = this.#keepingStartingSignals(before, limited);
    const { next } = turn;
    // The cancel of a blocked run waits for the ends of its children and tasks.
    const awaitsEnds =
      next === "blocked" && before.cancelRequested && hasFeature(this.#tables, "boundedCancel");
    const wakes =
      next === "restart" ||
      (next === "waiting" && before.sent > seen) ||
      (awaitsEnds && before.sent > seen) ||
      (next === "blocked" && missesCancel && hasFeature(this.#tables, "promptCancel"));
    const isCarried = given.next === "restart" && given.data === undefined;
    const carried = isCarried ? this.#tables.carried.joined(before.number) : undefined;
    // An older worker would find such a history long at once, and could not restart it.
    const marked = carried ? extended(before, { needsRules3: true }) : withRulesAfter(before, turn);
    const lane = this.#laneAfter(marked, turn);
    const makesWay = next === "restart" || passesFailureOn(turn);
    const isFavoured = session.isFavoured && !makesWay;
    const written = this.#write({ ...session, lane, isFavoured }, turn, { wakes, moment, carried });
    if (written.kind === "error") return written;
    if (next !== "hold") this.#tables.carried.drop(before.number);
    if (makesWay) this.#tables.sessions.pacing.ended(session);
    this.#ends.questions.applyTurn(before, turn, moment);
    let run = this.#usedBy(before, turn).reduce(
      (each, index) => notes.removeSignal(each, index),
      marked,
    );
    if (run.signalsCount < before.signalsCount) run = { ...run, mustConsume: false };
    if (changes !== undefined) run = { ...run, ...changes };
    if (turn.output !== undefined) {
      run = output.begin(run);
      output.add(run, turn.output);
    }
    if (next !== "hold") output.discardOpen(run);
    // The worker reports the signals that a run drops at its end.
    const { signals, questions } = this.pendingSignals(
      run,
      next === "hold" || next === "done" ? seen : Infinity,
      moment,
    );
    this.#ends.markHandled(run, turn.handled, next === "restart" ? moment : undefined);
    if (next === "failed" || next === "done" || next === "cancelled")
      run = this.#end({ ...run, isFinal: turn.isFinal }, next, turn.data, moment);
    else {
      run = this.#continued(run, turn, wakes);
      if (run !== before) runs.put(run);
    }
    return {
      kind: "inbox",
      atMs: moment.timestamp,
      sent: run.sent,
      signals,
      ...(questions && { questions }),
    };
  }

  /** Fails a waiting run whose former worker has found a mistake in its code. */
  failWaiting(session: SessionRow, error: string, moment: Moment): Outcome {
    const { runs, sessions } = this.#tables;
    const run = must(runs.get(session.number));
    // In any other state, another delivery finds the same mistake. A cancel must not be stopped.
    if (run.state !== "waiting" || run.cancelRequested || obstacleOf(run) !== undefined)
      return { kind: "count", count: 0 };
    sessions.rows.put({ ...session, state: "dead", epoch: moment.number, dueAtMs: 0 });
    this.#ends.end(run, "failed", error, moment);
    return { kind: "count", count: 1 };
  }

  /** Fails a run whose history has `damage`, or on which too many workers crashed or hung. */
  died(number: number, moment: Moment, damage?: string): void {
    const { runs, sessions } = this.#tables;
    const steps = (this.runningSteps(number) ?? []).map(
      ({ type, name }) => `, in ${type} "${name}"`,
    );
    const message = `its worker was lost ${limits.repeatsDefaultCount} times in a row without progress; last: ${sessions.notes.text(number, "reason")}${steps.join("")}`;
    const code = damage === undefined ? "REPEATLIMIT" : "DATADAMAGED";
    const error = JSON.stringify({ name: "TrubaError", message: damage ?? message, code });
    const run = must(runs.get(number));
    this.#tables.output.discardOpen(run);
    this.#ends.end(run, "failed", error, moment);
  }

  /** The steps that the run's last turn has named. They outlast a lost worker. */
  runningSteps(number: number): RunningStep[] | undefined {
    const json = this.#tables.sessions.notes.text(number, "runningSteps");
    return json === undefined ? undefined : (JSON.parse(json) as RunningStep[]);
  }

  pendingSignals(run: RunRow, from: number, { timestamp }: Moment): PendingSignals {
    const signals = this.#tables.notes
      .signals(run, from)
      .map((each) => without(without(each, "start"), "startsNextRun"));
    return { atMs: timestamp, sent: run.sent, ...signalsForWorker(this.#tables, run, signals) };
  }

  /** One `cancel` event answers all requests, even if the one that it names has been replaced. */
  #usedBy(run: RunRow, { used }: RunTurn): readonly number[] {
    if (!run.cancelRequested || used.length === 0 || !hasFeature(this.#tables, "boundedCancel"))
      return used;
    const { notes } = this.#tables;
    const isCancel = (index: number): boolean =>
      (notes.signal(run, index)?.type ?? "cancel") === "cancel";
    return used.some(isCancel) ? [...used, ...notes.cancels(run).map(({ index }) => index)] : used;
  }

  #end(
    run: RunRow,
    state: "failed" | "done" | "cancelled",
    data: string | undefined,
    moment: Moment,
  ): RunRow {
    const { notes, runs } = this.#tables;
    const signals = state === "cancelled" ? notes.signalsOfNextRun(run) : [];
    const ended = this.#ends.end(run, state, data, moment);
    // Its end may have dropped its history, so the row is read again.
    if (signals.length > 0) this.#startNext(must(runs.get(run.number)), signals, moment);
    return ended;
  }

  /** Below feature level 3 any unseen signal counts, so a stream of them can keep a run open. */
  #mayMissCancel(run: RunRow, seen: number): boolean {
    if (!hasFeature(this.#tables, "endDespiteSignals")) return run.sent > seen;
    return this.#tables.notes.signals(run, seen).some(({ type }) => type === "cancel");
  }

  /** Turns an end that would drop a signal with a start into a restart, or else a failure. */
  #keepingStartingSignals(
    run: RunRow,
    turn: RunTurn,
  ): { turn: RunTurn; changes?: Partial<RunRow> } {
    if (turn.next !== "done" || run.signalsCount === 0) return { turn };
    const { notes, workflows } = this.#tables;
    const used = new Set(turn.used);
    const left = notes
      .signals(run)
      .filter((signal) => isFromUser(signal) && !used.has(signal.index));
    const { name, start } = left.find((signal) => signal.start !== undefined) ?? {};
    if (start === undefined) return { turn };
    if (run.mustConsume && left.length === run.signalsCount) {
      // It would restart for ever. After a retry it may restart once more, with the code of then.
      const message = `the signal ${JSON.stringify(name)} has started the run, but its code returned without consuming a signal`;
      const data = JSON.stringify({ name: "TrubaError", message, code: "RUNSTATE" });
      return { turn: { ...turn, next: "failed", data }, changes: { mustConsume: false } };
    }
    const version = start.version || workflows.settings(run.kind).version;
    return {
      turn: { ...turn, next: "restart", data: start.input, version },
      changes: { mustConsume: true, deadlineAtMs: 0, inputChecksum: start.inputChecksum },
    };
  }

  /** A run that restarts without signals queues like a new one, so a loop cannot keep a worker. */
  #laneAfter(run: RunRow, { next, version, used }: RunTurn): number {
    if (!hasFeature(this.#tables, "runLanes")) return 0;
    if (next !== "restart") return resumingLane(run);
    return laneNumber({
      version: version || run.version,
      isResumed: run.signalsCount > used.length,
      needsRules3: run.extension.needsRules3,
    });
  }

  #write(
    session: SessionRow,
    turn: RunTurn,
    how: { wakes: boolean; moment: Moment; carried: Buffer | undefined },
  ): Outcome {
    const { notes } = this.#tables.sessions;
    const { wakes, moment } = how;
    const { next } = turn;
    const delayMs = Math.min(Math.max(0, turn.untilMs - moment.timestamp), limits.delayMaxMs);
    const failures = next === "blocked" ? notes.failures(session.number) : 0;
    const written = this.#sessionLife.turn(
      session,
      {
        records:
          next === "restart" ? [how.carried ?? Buffer.from(firstRecord(turn.data))] : turn.records,
        replaces: next === "restart",
        next: sessionEnds[next],
        afterMs: wakes || next === "release" ? 0 : delayMs,
        reason: "",
        seen: Infinity,
      },
      moment,
    );
    if (written.kind === "error") return written;
    if (next === "blocked") notes.setFailures(session.number, failures + 1);
    notes.setText(session.number, "runningSteps", next === "hold" ? turn.running : "");
    // Its worker has replayed the run, and has noted the steps that may lack a record.
    if (next === "waiting" || next === "failed" || next === "restart")
      notes.setInterrupted(session.number, false);
    const attempts = next === "restart" ? "" : turn.attempts;
    if (attempts !== undefined) notes.setText(session.number, "attempts", attempts);
    return written;
  }

  /** Returns the row of a run that stays open. The caller stores it. */
  #continued(run: RunRow, { next, data, version }: RunTurn, wakes: boolean): RunRow {
    if (next === "release") return run;
    if (next === "blocked") this.#tables.notes.setError(run, data);
    else if (run.state === "blocked") this.#tables.notes.setOutcome(run, undefined);
    if (next === "restart") return this.#restarted(run, version);
    const state = next === "hold" || (next === "waiting" && wakes) ? "running" : next;
    return state === run.state ? run : { ...run, state };
  }

  #restarted(run: RunRow, version: number): RunRow {
    const { notes, output } = this.#tables;
    output.endHistory(run);
    const kept = notes.signals(run).filter((each) => isFromUser(each) || each.type === "cancel");
    this.#tables.failed.releaseChildren(run);
    return {
      ...notes.replaceSignals(run, kept),
      state: "running",
      version: version || run.version,
      restarts: (run.restarts + 1) >>> 0,
    };
  }
}

/** A run needs rules 3 from its first such event until a restart empties its history. */
function withRulesAfter(run: RunRow, turn: RunTurn): RunRow {
  const needsRules3 = turn.next !== "restart" && (turn.needsRules3 || run.extension.needsRules3);
  return needsRules3 === run.extension.needsRules3 ? run : extended(run, { needsRules3 });
}

function endsRun({ next }: RunTurn): boolean {
  return next === "failed" || next === "done" || next === "cancelled" || next === "restart";
}
