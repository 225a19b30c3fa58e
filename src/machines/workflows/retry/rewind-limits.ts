/**
 * Whether a run is in a state to go back, and has space for it. Stored logs replay through these
 * checks too (`released-retry/`), so a change of their results needs a copy for those.
 */
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import { recordsLimit } from "../../../protocol/history-limits.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import type { HistoryEvent } from "../../../protocol/workflow-history.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import { type NewSignal, dataBytes } from "../run-notes.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, hasFeature, nameOf, sessionOf } from "../run-tables.ts";

/** What going back adds to a run. */
interface Growth {
  /** They become pending again. */
  readonly signals: readonly NewSignal[];
  /** The items of maps that start again. */
  readonly itemsCount: number;
  /** The size of the `rewind` event. */
  readonly recordBytes: number;
}

export function refusalByState(tables: RunTables, run: RunRow): ErrorOutcome | undefined {
  const { workflow, id } = nameOf(tables, run);
  const refusal = (state: string) => storedRefusal("rewindState", workflow, id, state);
  if (run.cancelRequested && !isFinished(run)) return refusal("being cancelled");
  if (run.extension.awaitedCount > 0) return refusal("already going back");
  return run.state === "running" || isFinished(run) ? refusal(run.state) : undefined;
}

export function refusalByLimits(
  tables: RunTables,
  run: RunRow,
  { signals, itemsCount, recordBytes }: Growth,
): ErrorOutcome | undefined {
  const { workflow, id } = nameOf(tables, run);
  const signalsCount = run.signalsCount + signals.length;
  const signalsBytes = signals.reduce((sum, each) => sum + dataBytes(each), run.signalsBytes);
  if (signalsCount > limits.runSignalsMaxCount || signalsBytes > limits.runSignalsMaxBytes)
    return storedRefusal("rewindSignals", workflow, id, signalsCount, signalsBytes);
  const session = sessionOf(tables, run);
  const { maxBytes } = tables.workflows.settings(run.kind);
  const count = session.recordsCount + 1;
  const bytes = session.bytes + recordBytes;
  const holdsItems =
    bytes + itemsCount * limits.itemAllowanceBytes <= limits.historyMaxBytes &&
    count + itemsCount * limits.itemAllowanceCount <= limits.historyCapacityCount;
  if (itemsCount > 0 && !holdsItems)
    return storedRefusal("rewindItems", workflow, id, itemsCount, count, bytes);
  if (count < limits.historyRecordsMaxCount && bytes < maxBytes) return undefined;
  if (!hasFeature(tables, "largeHistories"))
    return storedRefusal("rewindFull", workflow, id, count, bytes, maxBytes);
  // Only a worker knows the limit of a run with maps. The rest of the capacity is for a cancel.
  const isLarge = run.extension.needsRules3;
  const fits = isLarge
    ? count < limits.historyCapacityCount - limits.historyReserveCount &&
      bytes < limits.historyMaxBytes
    : count < recordsLimit(maxBytes) && bytes < maxBytes;
  if (fits) return undefined;
  const isFinal = isLarge || bytes >= limits.historyMaxBytes;
  return storedRefusal("rewindBeyondLimit", workflow, id, count, bytes, isFinal ? 0 : maxBytes);
}

/** The signals that these events have consumed. */
export function signalsIn(events: readonly (HistoryEvent | undefined)[]): NewSignal[] {
  return events.flatMap((event) => {
    if (event?.event !== "done" || event.signal === undefined) return [];
    const data = JSON.stringify(event.value) as string | undefined;
    return { type: "signal", name: event.signal, atMs: event.atMs, ...present({ data }) } as const;
  });
}
