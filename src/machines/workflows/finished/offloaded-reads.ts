/** Reads the history and the result of a run into an answer, wherever they are. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import type { Value } from "../../../values/reference.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, sessionOf } from "../run-tables.ts";
import { recordsOfPart } from "./offloaded-rows.ts";

/** Call it within `AnswerValues.whenRead`. It reads no table. */
type Requested<Result> = () => Result;

/** The records from the index `from` on. */
export function requestRecords(
  tables: RunTables,
  run: RunRow,
  from = 0,
  form: "whole" | "summaries" = "whole",
): Requested<Buffer[]> {
  const { records, context } = tables.sessions;
  const { number, id } = run;
  const { recordsCount } = isFinished(run) ? run : sessionOf(tables, run);
  const copy = (value: Value): Buffer => context.answers.copy(value, "run", id);
  const parts = tables.offloaded
    .parts(number)
    .filter(({ first, count }) => first + count > from)
    .map((part) => {
      const wanted =
        form === "whole" || part.isSliced ? part.references : part.references.slice(0, 1);
      return { part, values: wanted.map(copy) };
    });
  const rest: Buffer[] = [];
  const restFrom = Math.max(from, tables.offloaded.recordsCount(number));
  for (let place = restFrom; place < recordsCount; place++)
    rest.push(copy(form === "whole" ? records.get(number, place) : records.summary(number, place)));
  return () => [
    ...parts.flatMap(({ part, values }) =>
      recordsOfPart(part, values).slice(Math.max(0, from - part.first)),
    ),
    ...rest,
  ];
}

export function requestResult(tables: RunTables, run: RunRow): Requested<string | undefined> {
  const reference = tables.offloaded.result(run.number);
  const result = reference
    ? tables.sessions.context.answers.copy(reference, "run", run.id)
    : tables.notes.result(run)?.toString();
  return () => result?.toString();
}

/**
 * Runs a read that follows children, such as a dry run. Only a child's history names its own
 * children, so the read is repeated until it has had all that it asks for. Its answer then comes
 * from one state. The histories that could not be loaded are reported in its warning.
 */
export function withOffloadedHistories<Answer extends { readonly warning?: string }>(
  tables: RunTables,
  read: (tables: RunTables) => Answer,
): Answer | Promise<Answer> {
  const { answers } = tables.sessions.context;
  const loaded = new Map<number, Buffer[]>();
  let leftBytes: number = limits.answerMaxBytes;
  let problem: string | undefined;

  async function load(run: RunRow): Promise<void> {
    loaded.set(run.number, []);
    if (leftBytes <= 0) {
      problem ??= `their histories exceed ${limits.answerMaxBytes} bytes`;
      return;
    }
    const before = answers.requestedBytes;
    const { answer, reads } = answers.collect(() => requestRecords(tables, run, 0, "summaries"));
    leftBytes -= answers.requestedBytes - before;
    try {
      await reads?.resolve(undefined);
      loaded.set(run.number, answer());
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "DATADAMAGED") throw error;
      problem ??= error.message;
    }
  }

  function attempt(isFirst: boolean): Answer | Promise<Answer> {
    const missing = new Map<number, RunRow>();
    const offloadedSummaries = (run: RunRow): Buffer[] => {
      if (!loaded.has(run.number)) missing.set(run.number, run);
      return loaded.get(run.number) ?? [];
    };
    const answer = read({ ...tables, offloadedSummaries });
    if (missing.size > 0) {
      if (isFirst) answers.mustAllowWaiting();
      return Promise.all([...missing.values()].map(load)).then(() => attempt(false));
    }
    if (problem === undefined) return answer;
    const omission = `the calls of some finished children are not listed, because ${problem}`;
    return { ...answer, warning: [answer.warning ?? [], omission].flat().join("; also, ") };
  }

  return attempt(true);
}
