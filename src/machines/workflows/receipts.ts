/**
 * Receipts make a run's atomic group happen once on a partition other than the run's own.
 *
 *     key of a row     the receipt's text
 *     body of a row    f64 slot, f64 expiry (0 = none), f64 number of the operation
 *
 * A worker sends the group with a deadline: a log time at which it held the run, plus a window.
 * Once the call is in the history, the receipt expires after that window too. So by the time it is
 * gone, every group that a stalled former worker may still send is past its deadline.
 */
import { OrderedMap } from "../../state/ordered-map.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { Moment } from "../machine.ts";
import { type Outcome, errorOutcome } from "../outcome.ts";
import type { TableSlots } from "../row-slots.ts";

const tableId = 37;

export interface Receipt {
  readonly key: Buffer;
  readonly slot: number;
  readonly untilMs: number;
  readonly expires: boolean;
}

export class Receipts {
  readonly #table: Table;
  /** (expiry, number) → row address. */
  readonly #expiries = new OrderedMap();

  constructor(state: State) {
    this.#table = state.addTable(tableId);
    this.#table.onChange = (before, after) => {
      this.#track(before, false);
      this.#track(after, true);
    };
    this.#table.onMove = (address) => this.#track(address, true);
  }

  get count(): number {
    return this.#table.count;
  }

  loaded(): void {
    this.#table.each((address) => this.#track(address, true));
  }

  slots(): TableSlots {
    return { table: this.#table, slotOf: (address) => this.#table.f64(address, 0) };
  }

  apply({ key, slot, untilMs, expires }: Receipt, moment: Moment): Outcome {
    const table = this.#table;
    const exists = table.find(key, 0, key.length) !== 0;
    if (expires && !exists) return { kind: "count", count: 0 };
    if (!expires && exists) return errorOutcome("EXISTS", "the group was applied before");
    if (!expires && moment.timestamp >= untilMs)
      return errorOutcome("FENCED", "the group is past its deadline");
    const address = table.prepare(key, 0, key.length, 24);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(slot, body);
    buffer.writeDoubleLE(expires ? untilMs : 0, body + 8);
    buffer.writeDoubleLE(moment.number, body + 16);
    table.put(address);
    return { kind: "count", count: expires ? 0 : 1 };
  }

  nextDue(): number {
    return this.#expiries.lowest();
  }

  handleDue(moment: Moment, maxRows: number): number {
    let rows = 0;
    for (; rows < maxRows && this.#expiries.lowest() <= moment.timestamp; rows++)
      this.#table.removeAt(this.#expiries.lowestValue() ?? 0);
    return rows;
  }

  #track(address: number, isAdded: boolean): void {
    const expiry = address === 0 ? 0 : this.#table.f64(address, 8);
    if (expiry === 0) return;
    const number = this.#table.f64(address, 16);
    if (isAdded) this.#expiries.set(expiry, number, address);
    else this.#expiries.delete(expiry, number);
  }
}
