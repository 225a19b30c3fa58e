/**
 * Maps rows to slots, for a restore into more partitions. Rows that one operation may change
 * together must have the same slot: for example a queue, its dead-letter queue and its schedules.
 */
import type { Table } from "../state/table.ts";

/**
 * A slot number, `all` or `none`. With `all`, the row describes its partition, so each new
 * partition gets a copy. With `none`, the row's queue is deleted, so any one partition may hold it
 * until it is removed.
 */
export type RowSlot = number | "all" | "none";

export interface TableSlots {
  readonly table: Table;
  /** Whether all partitions have the same rows, so a recovery can copy them to a lost one. */
  readonly holdsSettings?: boolean;
  readonly slotOf: (address: number) => RowSlot;
}

/** The slot of the queue, task or session that has this number. */
export type SlotByNumber = (number: number) => RowSlot;

export function inAllPartitions(table: Table): TableSlots {
  return { table, slotOf: () => "all" };
}

export function sharedSettings(table: Table): TableSlots {
  return { ...inAllPartitions(table), holdsSettings: true };
}

/** For a table whose keys begin with the f64 number of a queue, task or session. */
export function slotsByKey(table: Table, slotOf: SlotByNumber): TableSlots {
  return {
    table,
    slotOf: (address) => slotOf(table.slab.buffer(address).readDoubleLE(table.keyStart(address))),
  };
}
