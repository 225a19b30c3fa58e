/**
 * Keeps a run from reusing the event numbers of a removed run with its id, which a reader may still
 * hold. Ids are unlimited, so each slot remembers one number for all of its ids.
 *
 * A run's events follow its *base*. No event of that id has had the base as its number, so a lower
 * number is from an earlier run, and the base itself can be the number of `missed`.
 *
 *     f64 slot, u32 0          f64 base of the slot's next runs
 *     f64 output key, u32 1    f64 base of this run
 *
 * A base of 0 has no row, and there is no other below feature level 4.
 */
import type { State } from "../../state/state.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { PlacedRows } from "../sessions/placed-rows.ts";
import type { Head } from "./output-rows.ts";

const tableId = 60;
const slotPlace = 0;
const runPlace = 1;

export class OutputBases {
  readonly #rows: PlacedRows;
  readonly #body = Buffer.alloc(8);

  constructor(state: State) {
    this.#rows = new PlacedRows(state, tableId);
  }

  slots(ofKey: SlotByNumber): TableSlots {
    const [ofSlots, ofRuns] = [this.#rows.slots((slot) => slot), this.#rows.slots(ofKey)];
    return {
      table: this.#rows.table,
      slotOf: (row) => (this.#rows.placeAt(row) === slotPlace ? ofSlots : ofRuns).slotOf(row),
    };
  }

  of(outputKey: number): number {
    return this.#get(outputKey, runPlace);
  }

  /** Fixes and returns the base of a run, before its first event. */
  assign({ key, slot }: Pick<Head, "key" | "slot">): number {
    const base = this.#get(slot, slotPlace);
    if (base > 0) this.#put(key, runPlace, base);
    return base;
  }

  /** For a run that is removed: later runs of its slot begin above its numbers. */
  retire({ key, slot, last }: Head): void {
    this.#rows.maybeRemove(key, runPlace);
    if (last >= this.#get(slot, slotPlace)) this.#put(slot, slotPlace, last + 1);
  }

  #get(key: number, place: number): number {
    return this.#rows.get(key, place)?.readDoubleLE() ?? 0;
  }

  #put(key: number, place: number, base: number): void {
    this.#body.writeDoubleLE(base);
    this.#rows.put(key, place, this.#body);
  }
}
