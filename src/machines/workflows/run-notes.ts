/**
 * The outcome and the pending signals of a run. A signal stays here until a turn consumes it. This
 * keeps its log time, and lets a run with a full history still receive a cancel.
 *
 *     key of a row     f64 number of the run, u32 place
 *     place 0          its result or its error, as JSON
 *           1 + index  a signal: u8 type, f64 log time, u8 bytes of the name, name, [`startOfSignalLayout`], JSON
 *           2^32 - 1   the error of the cancelled run that it has replaced (feature level 4)
 *
 * The type has 128 added if the signal has a start (feature level 3). From level 4 on, it has
 * 64 more if it starts the next run, and the JSON of an error is in `sessions/error-rows.ts`.
 */
import { must } from "../../base/assert.ts";
import type { Steps } from "../../base/time/steps.ts";
import {
  type RunSignal,
  isFromUser,
  runSignalTypes,
} from "../../protocol/verbs/workflow-fields.ts";
import type { State } from "../../state/state.ts";
import { decode, encode, mapped, rest, sized, struct, text, u32 } from "../layout.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { type ErrorRows, firstNotePlace } from "../sessions/error-rows.ts";
import { PlacedRows } from "../sessions/placed-rows.ts";
import { SortedRows } from "../sorted-rows.ts";
import type { RunRow } from "./run-row.ts";

const tableId = 35;
const nameAt = 10;
const hasStart = 128;
const startsNext = 64;
const formerErrorPlace = 2 ** 32 - 1;
/** The first signals of a run are found by trying each index, so most runs need no memory for that. */
const unlistedCount = 16;

/** How a signal starts its run, if that is missing or ends without consuming it. */
export interface SignalStart {
  /** 0 means the workflow's current version. */
  readonly version: number;
  /** JSON text. */
  readonly input: string;
  readonly inputChecksum: number;
}

/** It begins with its size in bytes, which counts those four too. */
export const startOfSignalLayout = sized(
  mapped(
    u32,
    (bodyBytes: number) => bodyBytes + 4,
    (stored) => stored - 4,
  ),
  struct<SignalStart>({ version: u32, inputChecksum: u32, input: text(rest) }),
);

export type StoredSignal = RunSignal & {
  readonly start?: SignalStart;
  /** It has arrived after a cancel, which therefore does not drop it. */
  readonly startsNextRun?: boolean;
};
export type NewSignal = Omit<StoredSignal, "index">;

/**
 * Methods that change the pending signals return the run with its new counts, for the caller to
 * store.
 */
export class RunNotes {
  /** The size of all results, and of the errors that share no text. */
  outcomesBytes = 0;
  readonly #rows: PlacedRows;
  readonly #errors: ErrorRows;
  /** The later pending signals, by run and index. */
  readonly #listed: SortedRows;

  constructor(state: State, errors: ErrorRows) {
    this.#errors = errors;
    this.#rows = new PlacedRows(state, tableId);
    this.#listed = new SortedRows(2, state.heap);
    this.#rows.table.onChange = (before, after) => {
      if (before !== 0) this.#list(before, "delete");
      if (after !== 0) this.#list(after, "add");
      this.outcomesBytes += this.#outcomeBytesAt(after) - this.#outcomeBytesAt(before);
    };
  }

  *loaded(): Steps {
    yield* this.#rows.table.eachInSteps((address) => this.#rows.table.onChange?.(0, address));
  }

  slots(ofRun: SlotByNumber): TableSlots {
    return this.#rows.slots(ofRun);
  }

  outcome({ number }: RunRow): string | undefined {
    return (this.#rows.get(number, 0) ?? this.#errors.get(number, firstNotePlace))?.toString();
  }

  /** The result of a done run, unless it is on disk. It is valid until the row changes. */
  result({ number, state }: RunRow): Buffer | undefined {
    return state === "done" ? this.#rows.get(number, 0) : undefined;
  }

  setOutcome({ number }: RunRow, json: string | undefined): void {
    this.#errors.maybeRemove(number, firstNotePlace);
    if (json === undefined) this.#rows.maybeRemove(number, 0);
    else this.#rows.put(number, 0, Buffer.from(json));
  }

  setError(run: RunRow, json: string | undefined): void {
    if (json !== undefined && this.#errors.maybePut(run.number, firstNotePlace, Buffer.from(json)))
      this.#rows.maybeRemove(run.number, 0);
    else this.setOutcome(run, json);
  }

  /** What the cancelled run that this one has replaced did not undo, as JSON. */
  formerError({ number }: RunRow): string | undefined {
    return this.#rows.get(number, formerErrorPlace)?.toString();
  }

  setFormerError({ number }: RunRow, json: string | undefined): void {
    if (json === undefined) this.#rows.maybeRemove(number, formerErrorPlace);
    else this.#rows.put(number, formerErrorPlace, Buffer.from(json));
  }

  /** Returns the unconsumed signals starting at index `from`, oldest first. */
  signals(run: RunRow, from = 0): StoredSignal[] {
    const signals: StoredSignal[] = [];
    for (const index of this.#indexes(run, from)) {
      const signal = this.signal(run, index);
      if (signal !== undefined) signals.push(signal);
    }
    return signals;
  }

  /** The cancel requests that no worker has recorded yet. */
  cancels(run: RunRow): StoredSignal[] {
    return this.signals(run).filter(({ type }) => type === "cancel");
  }

  /** The pending signals of the next run: the signal that starts it, and all later ones. */
  signalsOfNextRun(run: RunRow): NewSignal[] {
    const signals = this.#sentByUsers(run);
    const first = signals.findIndex(({ startsNextRun }) => startsNextRun);
    return first < 0 ? [] : signals.slice(first).map((each) => ({ ...each, startsNextRun: false }));
  }

  /** Leaves the signals of the next run to this one. Returns whether there were any. */
  maybeDropNextRun(run: RunRow): boolean {
    const starting = this.#sentByUsers(run).filter(({ startsNextRun }) => startsNextRun);
    for (const { index } of starting) {
      const row = Buffer.from(must(this.#rows.get(run.number, 1 + index)));
      row[0] = row.readUInt8(0) & ~startsNext;
      this.#rows.put(run.number, 1 + index, row);
    }
    return starting.length > 0;
  }

  addSignal(run: RunRow, signal: NewSignal): RunRow {
    const { type, atMs, name, data = "", start } = signal;
    const ofStart = start === undefined ? [] : [encode(startOfSignalLayout, start)];
    const isError = type === "failed" || (type === "task" && data.includes(',"reason":"'));
    const isShared =
      isError &&
      this.#errors.maybePut(run.number, firstNotePlace + 1 + run.sent, Buffer.from(data));
    const row = Buffer.concat([
      Buffer.alloc(nameAt),
      Buffer.from(name),
      ...ofStart,
      Buffer.from(isShared ? "" : data),
    ]);
    row[0] =
      runSignalTypes.indexOf(type) |
      (start === undefined ? 0 : hasStart) |
      (signal.startsNextRun === true ? startsNext : 0);
    row.writeDoubleLE(atMs, 1);
    row[nameAt - 1] = Buffer.byteLength(name);
    this.#rows.put(run.number, 1 + run.sent, row);
    return counted({ ...run, sent: run.sent + 1 }, signal, 1);
  }

  /** Does nothing if there is no signal at this index. */
  removeSignal(run: RunRow, index: number): RunRow {
    const signal = index < run.sent ? this.signal(run, index) : undefined;
    if (signal === undefined) return run;
    this.#remove(run, index);
    return counted(run, signal, -1);
  }

  /** Removes all signals. The next signal gets index 0 again. */
  clearSignals(run: RunRow): RunRow {
    for (const index of this.#indexes(run, 0)) this.#remove(run, index);
    return { ...run, sent: 0, signalsCount: 0, signalsBytes: 0, endsBytes: 0 };
  }

  /** Replaces all signals. No worker may hold the run, because their indexes change. */
  replaceSignals(run: RunRow, signals: readonly NewSignal[]): RunRow {
    return signals.reduce((each, signal) => this.addSignal(each, signal), this.clearSignals(run));
  }

  /** Includes those of all pending signals. A turn asks only for the few that it has not seen. */
  #indexes({ number, sent }: RunRow, from: number): number[] {
    const indexes: number[] = [];
    const end = from === 0 ? Math.min(sent, unlistedCount) : sent;
    for (let index = from; index < end; index++) indexes.push(index);
    if (end < sent)
      this.#listed.each(
        number - 1,
        (of, index) => of === number && index < sent && indexes.push(index) > 0,
      );
    return indexes;
  }

  #list(address: number, change: "add" | "delete"): void {
    const index = this.#rows.placeAt(address) - 1;
    if (index >= unlistedCount) this.#listed[change](this.#rows.sessionAt(address), index);
  }

  #sentByUsers(run: RunRow): StoredSignal[] {
    return run.signalsCount === 0 ? [] : this.signals(run).filter(({ type }) => type === "signal");
  }

  #outcomeBytesAt(address: number): number {
    if (address === 0 || this.#rows.placeAt(address) !== 0) return 0;
    return this.#rows.table.bodyEnd(address) - this.#rows.table.bodyStart(address);
  }

  #remove({ number }: RunRow, index: number): void {
    if (this.#rows.maybeRemove(number, 1 + index))
      this.#errors.maybeRemove(number, firstNotePlace + 1 + index);
  }

  signal({ number }: RunRow, index: number): StoredSignal | undefined {
    const row = this.#rows.get(number, 1 + index);
    if (row === undefined) return undefined;
    const type = row.readUInt8(0);
    const nameEnd = nameAt + row.readUInt8(nameAt - 1);
    const dataAt = nameEnd + (type < hasStart ? 0 : row.readUInt32LE(nameEnd));
    const data =
      dataAt < row.length
        ? row.toString("utf8", dataAt)
        : this.#errors.get(number, firstNotePlace + 1 + index)?.toString();
    return {
      index,
      type: must(runSignalTypes[type & ~(hasStart | startsNext)]),
      name: row.toString("utf8", nameAt, nameEnd),
      atMs: row.readDoubleLE(1),
      ...(data !== undefined && { data }),
      ...(type >= hasStart && {
        start: decode(startOfSignalLayout, row.subarray(nameEnd, dataAt)),
      }),
      ...((type & startsNext) !== 0 && { startsNextRun: true }),
    };
  }
}

export function dataBytes({ data = "", start }: Pick<NewSignal, "data" | "start">): number {
  return Buffer.byteLength(data) + Buffer.byteLength(start?.input ?? "");
}

function counted(run: RunRow, signal: NewSignal, sign: 1 | -1): RunRow {
  const bytes = sign * dataBytes(signal);
  if (!isFromUser(signal)) return { ...run, endsBytes: run.endsBytes + bytes };
  return { ...run, signalsCount: run.signalsCount + sign, signalsBytes: run.signalsBytes + bytes };
}
