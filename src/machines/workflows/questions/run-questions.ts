/**
 * The life of a question. Until a turn takes it, it is also a pending signal that is named by its
 * id. Its reply is part of the turn that records the answer, and only the first reply counts.
 *
 * A worker gives a question to the code before its turn is written. So while a worker holds the
 * run, only that worker may withdraw a question, or an operation that also takes the run from it.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { type QuestionState, repliesIn } from "../../../protocol/question-replies.ts";
import { isOpenRun } from "../../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../../machine.ts";
import { type Outcome, done } from "../../outcome.ts";
import { noRun, questionReused, tooManySignals } from "../run-errors.ts";
import { type StoredSignal, dataBytes } from "../run-notes.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, findRun, isFull, nameOf, sessionOf } from "../run-tables.ts";
import type { RunWakes } from "../run-wakes.ts";
import type { RunTurn } from "../workflow-bodies.ts";
import type { NewQuestion } from "./ask-operation.ts";
import type { QuestionName, QuestionRow } from "./question-rows.ts";

/** Why a question gets no answer. It is stored as the data of its row. */
export type NoAnswer = "failed" | "done" | "cancelled" | "removed" | "restart" | "late";

/** Due times are whole seconds, so that one operation handles many questions. */
const dueRoundMs = 1_000;

/** Dropping less data than this would free little of a row. */
const droppedMinLength = 128;

export class RunQuestions {
  readonly #tables: RunTables;
  readonly #wakes: RunWakes;

  constructor(tables: RunTables, wakes: RunWakes) {
    this.#tables = tables;
    this.#wakes = wakes;
  }

  ask(asked: NewQuestion, moment: Moment): Outcome {
    const { questions } = this.#tables;
    const known = questions.get(asked);
    if (known !== undefined)
      return known.checksum === asked.checksum ? done : questionReused(asked.question);
    const run = findRun(this.#tables, asked);
    if (run === undefined) return noRun(asked);
    const { number, timestamp: atMs } = moment;
    const untilMs = atMs + asked.timeoutMs;
    const row: QuestionRow = {
      ...asked,
      number,
      run: run.number,
      state: "pending",
      untilMs,
      dueAtMs: untilMs,
      isDropped: false,
      data: asked.name,
    };
    // The refusal is stored, or a delayed copy of the request could act after a retry of the run.
    if (!isOpenRun(run.state) || run.cancelRequested) {
      this.#settle(row, "withdrawn", run.cancelRequested ? "cancelled" : run.state, moment);
      return done;
    }
    const count = run.signalsCount + 1;
    const bytes = run.signalsBytes + dataBytes(asked);
    if (count > limits.runSignalsMaxCount || bytes > limits.runSignalsMaxBytes)
      return tooManySignals(asked, count, bytes);
    questions.put(row);
    this.#wakes.send(run, { type: "question", name: row.question, atMs, data: asked.data }, moment);
    return done;
  }

  forget(name: QuestionName): Outcome {
    const row = this.#tables.questions.get(name);
    const isSettled = row !== undefined && row.state !== "pending" && row.dueAtMs < Infinity;
    if (isSettled) this.#tables.questions.remove(row);
    return { kind: "count", count: Number(isSettled) };
  }

  /** Call it while the signals that the turn uses are still pending. */
  applyTurn(run: RunRow, { used, replies, next }: RunTurn, moment: Moment): void {
    const { questions, notes } = this.#tables;
    if (questions.count === 0) return;
    for (const index of run.signalsCount === 0 ? [] : used) {
      const signal = index < run.sent ? notes.signal(run, index) : undefined;
      if (signal?.type === "question")
        questions.put({ ...rowOf(this.#tables, run, signal), state: "taken", dueAtMs: Infinity });
    }
    for (const { state, question, data = "" } of replies === "" ? [] : repliesIn(replies)) {
      const row = questions.get({ ...nameOf(this.#tables, run), question });
      if (row?.run !== run.number || row.dueAtMs < Infinity) continue;
      if (state === "interrupted") questions.put({ ...row, state, untilMs: 0 });
      else this.#settle(row, state, state === "withdrawn" ? "late" : data, moment);
    }
    if (next === "restart") this.#endTaken(run, next, moment);
  }

  /** Returns the run without its pending questions, for the caller to store. */
  endRun(run: RunRow, end: NoAnswer, moment: Moment): RunRow {
    if (this.#tables.questions.count === 0) return run;
    this.#endTaken(run, end, moment);
    return this.#withdraw(run, pendingQuestions(this.#tables, run), end, moment);
  }

  /** Handles the question that is due first, and returns the number of rows that this has read. */
  handleDue(moment: Moment): number {
    const { questions } = this.#tables;
    const row = questions.firstDue();
    const keepBytes = this.#tables.sessions.context.shareOf(limits.answersKeepBytes);
    if (row.state === "pending") return this.#timeOut(row, moment);
    if (row.untilMs <= moment.timestamp) questions.remove(row);
    else if (questions.dataBytes > keepBytes || isFull(this.#tables))
      this.#keep({ ...row, data: "", isDropped: true }, moment);
    else this.#keep(row, moment);
    return 1 + Math.floor(row.data.length / limits.requestAnswerMaxBytes);
  }

  #timeOut(row: QuestionRow, moment: Moment): number {
    const { questions, runs } = this.#tables;
    const run = must(runs.get(row.run), "a pending question has no run");
    if (sessionOf(this.#tables, run).state === "active") {
      questions.put({ ...row, dueAtMs: rounded(moment.timestamp + 1) });
      this.#wakes.wake(run, moment);
      return 1;
    }
    const pending = pendingQuestions(this.#tables, run);
    const late = pending.filter(
      (signal) => rowOf(this.#tables, run, signal).untilMs <= moment.timestamp,
    );
    runs.put(this.#withdraw(run, late, "late", moment));
    return pending.length;
  }

  #withdraw(run: RunRow, signals: readonly StoredSignal[], why: NoAnswer, moment: Moment): RunRow {
    for (const signal of signals)
      this.#settle(rowOf(this.#tables, run, signal), "withdrawn", why, moment);
    return signals.reduce((each, { index }) => this.#tables.notes.removeSignal(each, index), run);
  }

  /** A retry may go on with any taken question. Until then, reads show it as interrupted. */
  #endTaken(run: RunRow, end: NoAnswer, moment: Moment): void {
    const { questions } = this.#tables;
    for (const row of questions.takenBy(run.number))
      if (end === "failed") questions.put({ ...row, state: "taken", untilMs: 0 });
      else this.#settle(row, "abandoned", end, moment);
  }

  /** A caller who was left in doubt cannot know when to return, so that outcome stays longer. */
  #settle(row: QuestionRow, state: QuestionState, data: string, moment: Moment): void {
    const { workflows } = this.#tables;
    const isLate = state !== "withdrawn" && row.untilMs < moment.timestamp;
    const keepMs = isLate ? workflows.settings(must(workflows.kindOf(row.workflow))).keepMs : 0;
    const untilMs = rounded(moment.timestamp + Math.max(keepMs, limits.onceWindowMs));
    this.#keep({ ...row, state, data, untilMs }, moment);
  }

  #keep(row: QuestionRow, { timestamp }: Moment): void {
    const checkAtMs =
      row.data.length < droppedMinLength ? Infinity : rounded(timestamp + limits.answerKeepMinMs);
    this.#tables.questions.put({ ...row, dueAtMs: Math.min(row.untilMs, checkAtMs) });
  }
}

export function pendingQuestions({ notes }: RunTables, run: RunRow): StoredSignal[] {
  return run.signalsCount === 0 ? [] : notes.signals(run).filter(({ type }) => type === "question");
}

export function rowOf(tables: RunTables, run: RunRow, { name }: StoredSignal): QuestionRow {
  const row = tables.questions.get({ ...nameOf(tables, run), question: name });
  return must(row, "a pending question has no row");
}

function rounded(atMs: number): number {
  return Math.ceil(atMs / dueRoundMs) * dueRoundMs;
}
