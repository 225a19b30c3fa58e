/**
 * A task's failures, progress and start time, stored in a separate row. Most tasks have no such
 * row.
 *
 *     key    f64 number of the task
 *     body   {@link TaskNotes} as JSON
 */
import type { TaskFailure } from "../../protocol/requests.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../row-slots.ts";

const tableId = 13;
const keyBytes = 8;

export interface TaskNotes {
  readonly failures?: readonly TaskFailure[];
  readonly progress?: string;
  /** When the last delivery began. Only queues with `keepValues` record it. */
  readonly startedAtMs?: number;
}

export class NoteRows {
  readonly #table: Table;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State) {
    this.#table = state.addMovableTable(tableId);
  }

  of(number: number): TaskNotes | undefined {
    const json = this.jsonOf(number);
    return json && (JSON.parse(json.toString()) as TaskNotes);
  }

  /** Returns the row's body without a copy. It is valid until the row changes. */
  jsonOf(number: number): Buffer | undefined {
    const table = this.#table;
    const address = this.#find(number);
    if (address === 0) return undefined;
    return table.slab.buffer(address).subarray(table.bodyStart(address), table.bodyEnd(address));
  }

  slots(ofTask: SlotByNumber): TableSlots {
    return slotsByKey(this.#table, ofTask);
  }

  bytesOf(number: number): number {
    const address = this.#find(number);
    return address === 0 ? 0 : this.#table.bodyEnd(address) - this.#table.bodyStart(address);
  }

  put(number: number, { failures, progress, startedAtMs }: TaskNotes): void {
    const table = this.#table;
    const body = Buffer.from(JSON.stringify({ failures, progress, startedAtMs }), "utf8");
    this.#key.writeDoubleLE(number);
    const address = table.prepare(this.#key, 0, keyBytes, body.length);
    body.copy(table.slab.buffer(address), table.bodyStart(address));
    table.put(address);
  }

  remove(number: number): void {
    const address = this.#find(number);
    if (address !== 0) this.#table.removeAt(address);
  }

  #find(number: number): number {
    if (this.#table.count === 0) return 0;
    this.#key.writeDoubleLE(number);
    return this.#table.find(this.#key, 0, keyBytes);
  }
}
