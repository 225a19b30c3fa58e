/**
 * Moves finished runs to disk. A row can refer only to bytes of a log entry, so the leader copies
 * them from the rows into an operation, and applying that replaces the rows by references.
 *
 *     operation   its runs, u8 1 if another should follow
 *     a run       f64 its number, f64 its end, any values, u8 one of `endings`
 *     a value     u8 one of `valueTypes`, f64 its first record or event, u32 their number or the
 *                 offset of a slice, u32 bytes, the bytes
 *
 * A large run takes several operations. The state may change while one is in flight, and a former
 * leader's may be applied late, so a value counts only if the rows that it replaces still exist.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import { type Reference, isReference } from "../../../values/reference.ts";
import {
  type Operation,
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../../operation.ts";
import type { RunRow } from "../run-row.ts";
import type { RunTables } from "../run-tables.ts";
import { type HistoryPart, recordHeaderBytes, writeRecord } from "./offloaded-rows.ts";

const endings = { unfinished: 0, finished: 1, waitsForParent: 2 } as const;
const valueTypes = { records: 3, events: 4, result: 5, slice: 6 } as const;

type Span = Readonly<Record<"first" | "count", number>>;

interface OffloadedValue extends Span {
  readonly type: number;
  readonly reference: Reference;
}

/** Its `encode` reads the tables, and takes as many of the runs as fit. */
export function offloadOperation(
  tables: RunTables,
  runs: readonly number[],
  entryMaxBytes: number,
): Operation {
  const encode = (writer: OperationWriter): void =>
    new OffloadWriter(tables, writer, entryMaxBytes).write(runs);
  return { code: operationCodes.workflowOffload, slot: 0, encode };
}

/** A retried parent starts its child again, and apply must then report the result once more. */
export function isNeededByParent({ runs }: RunTables, child: RunRow): boolean {
  const parent = runs.get(child.parent);
  return parent !== undefined && !isFinished(parent) && parent.restarts === child.parentRestarts;
}

/** Returns whether the operation was cut short. */
export function applyOffload(tables: RunTables, operation: OperationReader): boolean {
  const { runs, offloadQueue, sessions } = tables;
  while (operation.at < operation.end - 1) {
    const found = runs.get(operation.f64());
    const endedAtMs = operation.f64();
    // A database that has lost entries gives their numbers to other runs.
    let run = found?.endedAtMs === endedAtMs && isFinished(found) ? found : undefined;
    let type = operation.u8();
    for (; type >= valueTypes.records; type = operation.u8()) {
      const first = operation.f64();
      const count = operation.u32();
      const reference = sessions.context.values.referenceTo(operation.bytes(operation.u32()));
      // The run's further values would leave a gap, so it stays in the queue for another attempt.
      if (run !== undefined && !maybeReplace(tables, run, { type, first, count, reference }))
        run = undefined;
    }
    if (run === undefined || type === endings.unfinished) continue;
    if (type === endings.finished) offloadQueue.remove(run.number);
    else offloadQueue.put(run.number, { parent: run.parent, bytes: 0 });
  }
  return operation.u8() === 1;
}

function maybeReplace(tables: RunTables, run: RunRow, value: OffloadedValue): boolean {
  if (value.type === valueTypes.records) return maybeReplaceRecords(tables, run, value);
  if (value.type === valueTypes.slice) return maybeAddSlice(tables, run, value);
  if (value.type === valueTypes.events) return tables.output.maybeOffload(run, value);
  if (tables.notes.result(run) === undefined) return false;
  tables.notes.setOutcome(run, undefined);
  tables.offloaded.putResult(run.number, value.reference);
  return true;
}

function maybeReplaceRecords(
  { offloaded, sessions: { records } }: RunTables,
  { number, recordsCount }: RunRow,
  { first, count, reference }: OffloadedValue,
): boolean {
  if (first + count > recordsCount || first !== offloaded.recordsCount(number)) return false;
  const references = [reference];
  for (let place = first; place < first + count; place++) {
    const large = records.reference(number, place);
    if (large !== undefined) references.push(large);
  }
  records.drop(number, first, first + count);
  offloaded.putPart(number, { first, count, isSliced: false, references });
  return true;
}

function maybeAddSlice(
  { offloaded, sessions: { records } }: RunTables,
  { number, recordsCount }: RunRow,
  { first, count: offset, reference }: OffloadedValue,
): boolean {
  if (first >= recordsCount || first !== offloaded.recordsCount(number)) return false;
  const part = offloaded.part(number, first);
  if (offset !== slicedBytesOf(part)) return false;
  const count = Number(offset + reference.length === records.summary(number, first).length);
  const references = [...(part?.references ?? []), reference];
  records.drop(number, first, first + count);
  offloaded.putPart(number, { first, count, isSliced: true, references });
  return true;
}

function slicedBytesOf(part: HistoryPart | undefined): number {
  return part?.references.reduce((sum, { length }) => sum + length, 0) ?? 0;
}

class OffloadWriter {
  readonly #tables: RunTables;
  readonly #writer: OperationWriter;
  /** No further record or row is added to a value that has this size. */
  readonly #partBytes: number;
  /** A larger value would not fit into an entry. Only a log with tiny segments can have one. */
  readonly #valueMaxBytes: number;
  readonly #sliceBytes: number;
  readonly #endBytes: number;
  #rows = 0;

  constructor(tables: RunTables, writer: OperationWriter, entryMaxBytes: number) {
    this.#tables = tables;
    this.#writer = writer;
    this.#partBytes = Math.min(limits.offloadMaxBytes, entryMaxBytes / 8);
    this.#valueMaxBytes = entryMaxBytes - 2 * this.#partBytes;
    this.#sliceBytes = 4 * this.#partBytes;
    this.#endBytes = writer.bytes + this.#partBytes;
  }

  write(runs: readonly number[]): void {
    const isWhole = runs.every((number) => !this.#isFull && this.#writeRun(number));
    this.#writer.u8(Number(!isWhole || runs.length >= limits.sweepMaxRows));
  }

  /** Returns whether the run needs no further operation now. */
  #writeRun(number: number): boolean {
    const run = must(this.#tables.runs.get(number));
    this.#writer.f64(number);
    this.#writer.f64(run.endedAtMs);
    const isWhole = this.#writeRecords(run) && this.#writeEvents(run);
    const ending = isWhole ? this.#writeResult(run) : endings.unfinished;
    this.#writer.u8(ending);
    return ending !== endings.unfinished;
  }

  get #isFull(): boolean {
    return this.#writer.bytes >= this.#endBytes || this.#rows >= limits.offloadMaxRows;
  }

  /** Writes one part. Returns whether no other must follow. */
  #writeRecords({ number, recordsCount }: RunRow): boolean {
    const { records } = this.#tables.sessions;
    const first = this.#tables.offloaded.recordsCount(number);
    const end = Math.min(recordsCount, first + limits.offloadMaxRows);
    const summaries: Buffer[] = [];
    let bytes = 0;
    for (let place = first; place < end && bytes < this.#partBytes; place++) {
      const summary = records.summary(number, place);
      if (summary.length > this.#sliceBytes) break;
      summaries.push(summary);
      bytes += recordHeaderBytes + summary.length;
    }
    if (summaries.length === 0) return first === recordsCount || this.#writeSlice(number, first);
    this.#writeHeader(valueTypes.records, { first, count: summaries.length }, bytes);
    let place = first;
    for (const summary of summaries)
      writeRecord(this.#writer, summary, records.reference(number, place++) !== undefined);
    return place === recordsCount;
  }

  /** Returns whether the rest of the history stays in its rows. */
  #writeSlice(run: number, first: number): boolean {
    const record = this.#tables.sessions.records.get(run, first);
    // No worker writes a summary of this size.
    if (isReference(record)) return true;
    const offset = slicedBytesOf(this.#tables.offloaded.part(run, first));
    const slice = record.subarray(offset, offset + this.#sliceBytes);
    this.#writeHeader(valueTypes.slice, { first, count: offset }, slice.length);
    this.#writer.bytesOf(slice);
    return false;
  }

  /** Returns whether nothing is left for a later operation. */
  #writeEvents(run: RunRow): boolean {
    if (run.extension.outputKey === 0) return true;
    const blockBytes = Math.min(limits.runEventsPageLength, this.#partBytes);
    for (const block of this.#tables.output.blocksToOffload(run, blockBytes)) {
      if (block.bytes.length > this.#valueMaxBytes) break;
      if (this.#isFull) return false;
      this.#writeHeader(valueTypes.events, block, block.bytes.length);
      this.#writer.bytesOf(block.bytes);
    }
    return true;
  }

  /** Returns the run's ending. */
  #writeResult(run: RunRow): number {
    const { minBytes } = this.#tables.sessions.context.values;
    const result = this.#tables.notes.result(run);
    if (result === undefined || result.length < minBytes || result.length > this.#valueMaxBytes)
      return endings.finished;
    if (isNeededByParent(this.#tables, run)) return endings.waitsForParent;
    if (this.#isFull) return endings.unfinished;
    this.#writeHeader(valueTypes.result, { first: 0, count: 1 }, result.length);
    this.#writer.bytesOf(result);
    return endings.finished;
  }

  #writeHeader(type: number, { first, count }: Span, bytes: number): void {
    this.#rows += count;
    this.#writer.u8(type);
    this.#writer.f64(first);
    this.#writer.u32(count);
    this.#writer.u32(bytes);
  }
}
