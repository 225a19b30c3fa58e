/** Questions as callers, workers and operators see them. */
import { TrubaError } from "../../../base/errors.ts";
import { present } from "../../../base/present.ts";
import type { OpenQuestion } from "../../../protocol/results/workflow-results.ts";
import type { ResponseOf } from "../../../protocol/verbs/requests.ts";
import type { PendingSignals, RunSignal } from "../../../protocol/verbs/workflow-fields.ts";
import type { RecordedError } from "../../../protocol/workflow-history.ts";
import { runText } from "../../../protocol/workflow-names.ts";
import { errorOf } from "../../outcome.ts";
import { questionReused } from "../run-errors.ts";
import type { RunRow } from "../run-row.ts";
import type { RunTables } from "../run-tables.ts";
import type { QuestionName, QuestionRow } from "./question-rows.ts";
import { type NoAnswer, pendingQuestions, rowOf } from "./run-questions.ts";

type Answer = ResponseOf<"workflow.answer">;

/** With `checksum`, the id must stand for that question. */
export type AnswerQuery = QuestionName & { readonly checksum?: number };

const ends: Readonly<Record<Exclude<NoAnswer, "late">, string>> = {
  failed: "has failed",
  done: "has finished",
  cancelled: "was cancelled",
  removed: "was removed",
  restart: "has restarted",
};

/** Throws TrubaError NOQUESTION, REQUESTREUSED, REQUESTDONE or RUNSTATE. */
export function answerOf({ questions, runs }: RunTables, query: AnswerQuery): Answer {
  const { question } = query;
  const row = questions.get(query);
  if (row === undefined)
    throw new TrubaError("NOQUESTION", `${runText(query)} has no question with the id ${question}`);
  if ((query.checksum ?? row.checksum) !== row.checksum) throw errorOf(questionReused(question));
  const { state, data } = row;
  if (row.isDropped) {
    const text = `${runText(row)} has ${state} the question with the id ${question}, but that reply is no longer kept`;
    throw new TrubaError("REQUESTDONE", text);
  }
  switch (state) {
    case "withdrawn":
      throw new TrubaError("RUNSTATE", withdrawalText(row));
    case "answered":
      return { question, state, ...present({ output: data || undefined }) };
    case "rejected":
      return { question, state, error: rejectionIn(data) };
    case "abandoned": {
      const text = `${ends[data as keyof typeof ends]} while it was answering; the question may have had an effect, and will get no answer`;
      return inDoubt(row, state, text);
    }
    case "interrupted":
      return inDoubt(row, state, "has stopped its answer; the question may have had an effect");
    case "taken":
    case "pending": {
      if (runs.get(row.run)?.state !== "failed") return { question, state };
      const text = `has failed while it was answering; retry the run, and then ask again with the request id ${question}`;
      return inDoubt(row, "interrupted", text);
    }
    default:
      return state satisfies never;
  }
}

/** Version 0.6.0 would take a question for the end of a child, so they have a list of their own. */
export function signalsForWorker(
  tables: RunTables,
  run: RunRow,
  all: readonly RunSignal[],
): Pick<PendingSignals, "signals" | "questions"> {
  if (!all.some(isQuestion)) return { signals: all };
  const questions = all.filter(isQuestion).map((signal) => {
    const { question, data: name, untilMs } = rowOf(tables, run, signal);
    return { ...signal, name, question, untilMs };
  });
  return { signals: all.filter((signal) => !isQuestion(signal)), questions };
}

export function openQuestions(tables: RunTables, run: RunRow): OpenQuestion[] | undefined {
  const pending = pendingQuestions(tables, run).map((signal) => rowOf(tables, run, signal));
  const open = [...tables.questions.takenBy(run.number), ...pending].map((row) => ({
    question: row.question,
    name: row.data,
    state: run.state === "failed" ? "interrupted" : (row.state as OpenQuestion["state"]),
    ...(row.state === "pending" && { untilMs: row.untilMs }),
  }));
  return open.length === 0 ? undefined : open;
}

function isQuestion({ type }: RunSignal): boolean {
  return type === "question";
}

function withdrawalText(row: QuestionRow): string {
  const why = row.data as NoAnswer;
  const cause =
    why === "late"
      ? "did not take the question within its timeout, so that had no effect; check that a worker is running and that the code answers this name"
      : `${ends[why]}, so the question had no effect${why === "failed" ? "; retry the run" : ""}`;
  const mayRecover = why === "late" || why === "failed";
  return `${runText(row)} ${cause}${mayRecover ? ", and ask again with a new request id" : ""}`;
}

function inDoubt(row: QuestionRow, state: Answer["state"], text: string): Answer {
  const error = { name: "TrubaError", message: `${runText(row)} ${text}`, code: "UNKNOWNOUTCOME" };
  return { question: row.question, state, error };
}

/** Any client may have written the error, and its turn has checked only the first three fields. */
function rejectionIn(json: string): NonNullable<Answer["error"]> {
  const { name, message, code, stack, hasNumericCode, traitsJson } = JSON.parse(
    json,
  ) as RecordedError;
  return {
    name,
    message,
    ...present({ code }),
    ...(typeof stack === "string" && { stack }),
    ...(hasNumericCode === true && { hasNumericCode }),
    ...(typeof traitsJson === "string" && { traitsJson }),
  };
}
