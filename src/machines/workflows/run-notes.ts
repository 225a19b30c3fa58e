/**
 * The outcome and the inbox of a run. A signal stays here until a turn consumes it. This keeps its
 * log time, and lets a run with a full history still receive a cancel.
 *
 *     key of a row     f64 number of the run, u32 place
 *     place 0          its result or its error, as JSON
 *           1 + index  a signal: u8 type, f64 log time, u8 bytes of the name, name, JSON
 */
import { must } from "../../base/assert.ts";
import { type RunSignal, runSignalTypes } from "../../protocol/workflow-verbs.ts";
import type { State } from "../../state/state.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { SessionRecords } from "../sessions/session-records.ts";
import type { RunRow } from "./run-row.ts";

const tableId = 35;
const nameAt = 10;

export type NewSignal = Omit<RunSignal, "index">;

/** Methods that change the inbox return the run with its new counts, for the caller to store. */
export class RunNotes {
  readonly #rows: SessionRecords;

  constructor(state: State) {
    this.#rows = new SessionRecords(state, tableId);
  }

  slots(ofRun: SlotByNumber): TableSlots {
    return this.#rows.slots(ofRun);
  }

  outcome({ number }: RunRow): string | undefined {
    return this.#rows.get(number, 0)?.toString();
  }

  setOutcome({ number }: RunRow, json: string | undefined): void {
    if (json === undefined) this.#rows.maybeRemove(number, 0);
    else this.#rows.put(number, 0, Buffer.from(json));
  }

  /** Returns the unconsumed signals starting at index `from`, oldest first. */
  signals(run: RunRow, from = 0): RunSignal[] {
    const signals: RunSignal[] = [];
    for (let index = from; index < run.sent; index++) {
      const signal = this.#signal(run, index);
      if (signal !== undefined) signals.push(signal);
    }
    return signals;
  }

  addSignal(run: RunRow, signal: NewSignal): RunRow {
    const { type, atMs, name, data = "" } = signal;
    const row = Buffer.concat([Buffer.alloc(nameAt), Buffer.from(name + data)]);
    row[0] = runSignalTypes.indexOf(type);
    row.writeDoubleLE(atMs, 1);
    row[nameAt - 1] = Buffer.byteLength(name);
    this.#rows.put(run.number, 1 + run.sent, row);
    return counted({ ...run, sent: run.sent + 1 }, signal, 1);
  }

  /** Does nothing if there is no signal at this index. */
  removeSignal(run: RunRow, index: number): RunRow {
    const signal = index < run.sent ? this.#signal(run, index) : undefined;
    if (signal === undefined) return run;
    this.#rows.maybeRemove(run.number, 1 + index);
    return counted(run, signal, -1);
  }

  /** Removes all signals. The next signal gets index 0 again. */
  clearSignals(run: RunRow): RunRow {
    for (let index = 0; index < run.sent; index++) this.#rows.maybeRemove(run.number, 1 + index);
    return { ...run, sent: 0, signalsCount: 0, signalsBytes: 0, endsBytes: 0 };
  }

  #signal({ number }: RunRow, index: number): RunSignal | undefined {
    const row = this.#rows.get(number, 1 + index);
    if (row === undefined) return undefined;
    const dataAt = nameAt + row.readUInt8(nameAt - 1);
    return {
      index,
      type: must(runSignalTypes[row.readUInt8(0)]),
      name: row.toString("utf8", nameAt, dataAt),
      atMs: row.readDoubleLE(1),
      ...(dataAt < row.length && { data: row.toString("utf8", dataAt) }),
    };
  }
}

export function dataBytes({ data = "" }: Pick<NewSignal, "data">): number {
  return Buffer.byteLength(data);
}

function counted(run: RunRow, signal: NewSignal, sign: 1 | -1): RunRow {
  const bytes = sign * dataBytes(signal);
  if (signal.type !== "signal") return { ...run, endsBytes: run.endsBytes + bytes };
  return { ...run, signalsCount: run.signalsCount + sign, signalsBytes: run.signalsBytes + bytes };
}
