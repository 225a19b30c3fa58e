/**
 * Finds the runs of a list in one partition, and defines its cursors. An index of ids would cost
 * every run memory and every start time, and would not be in the order of the list. So a search by
 * prefix examines a limited number of runs, and reports where it has stopped.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { RunState } from "../../protocol/results/workflow-results.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { runStates } from "../../protocol/verbs/workflow-fields.ts";
import { tagOfRun } from "../../protocol/workflow-names.ts";
import { parseSessionId, sessionIdText } from "../sessions/session-id.ts";
import type { RunRow } from "./run-row.ts";
import type { RunTables } from "./run-tables.ts";

type ListRequest = RequestOf<"workflow.list">;

export interface FoundRuns<Run> {
  readonly runs: readonly Run[];
  readonly examinedCount: number;
  /** The cursor of the last examined run, if the search has stopped before the page was full. */
  readonly next?: string;
}

/** Throws TrubaError BADVALUE unless the cursor comes from a list in the same order. */
export function checkRunCursor({ newest, after }: ListRequest): void {
  if (newest !== true) numberOfCursor(after);
  else if (after !== undefined && !/^\d{16}-\d{16}-/.test(after)) throw badCursor(after);
}

/** The cursor of a `newest` list sorts the runs of all partitions by start time. */
export function cursorOf({ createdAtMs, number, id }: RunRow, isNewest = false): string {
  if (!isNewest) return sessionIdText(number, tagOfRun(id));
  const [time, place] = [createdAtMs, number].map((each) => String(each).padStart(16, "0"));
  return `${time}-${place}-${tagOfRun(id)}`;
}

/** Examines at least one run whatever `maxCount` is, so that every search advances. */
export function findRuns(
  tables: RunTables,
  request: ListRequest,
  maxCount: number,
): FoundRuns<RunRow> {
  const { workflow, state, after, newest = false, count = limits.runListDefaultCount } = request;
  const { index, runs: rows } = tables;
  const kind = tables.workflows.kindOf(workflow);
  if (kind === undefined) return { runs: [], examinedCount: 0 };
  const states = state === undefined ? runStates : [state];
  const prefix = Buffer.from(request.prefix ?? "");
  const runs: RunRow[] = [];
  let examinedCount = 0;
  let last = newest ? numberOfTimeCursor(tables, kind, states, after) : numberOfCursor(after);
  for (; runs.length < count; examinedCount++) {
    const number = newest ? index.below(kind, states, last) : index.above(kind, states, last);
    if (number === 0 || number === Infinity) break;
    if (examinedCount >= Math.max(1, maxCount))
      return { runs, examinedCount, next: cursorOf(must(rows.get(last)), newest) };
    if (rows.hasPrefix(number, prefix)) runs.push(must(rows.get(number)));
    last = number;
  }
  return { runs, examinedCount };
}

function numberOfCursor(after: string | undefined): number {
  try {
    return after === undefined ? 0 : parseSessionId(after).number;
  } catch (cause) {
    throw badCursor(after, cause);
  }
}

/**
 * The cursor may come from any partition. Within this partition, cursors increase with run numbers,
 * so a binary search over the numbers finds the position.
 */
function numberOfTimeCursor(
  { runs, index }: RunTables,
  kind: number,
  states: readonly RunState[],
  after: string | undefined,
): number {
  if (after === undefined) return Infinity;
  let [low, high] = [0, index.below(kind, states, Infinity) + 1];
  while (low < high) {
    const middle = low + Math.ceil((high - low) / 2);
    const found = runs.get(index.below(kind, states, middle));
    if (found === undefined || cursorOf(found, true) < after) low = middle;
    else high = middle - 1;
  }
  return low;
}

function badCursor(after: string | undefined, cause?: unknown): TrubaError {
  const text = `after is ${shown(after)}; it must be a run's cursor from a previous list with the same sort order`;
  return new TrubaError("BADVALUE", text, { cause });
}
