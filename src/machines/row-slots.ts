/**
 * Maps rows to slots, for a restore into more partitions. Rows that one operation may change
 * together must have the same slot: for example a queue and its schedules. A database with one
 * partition also accepts relations between slots. Each is a {@link Tie}, and prevents that restore.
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

/** A stored relation between names of different slots, which a split would break. */
export type Tie =
  | { readonly type: "deadLetter"; readonly queue: string; readonly deadLetter: string }
  /** `holder` has dead letters that `queue` can revive. */
  | { readonly type: "letters"; readonly queue: string; readonly holder: string }
  /** A run looks for its task in the slot of the queue to which it has pushed it. */
  | { readonly type: "movedTask"; readonly queue: string; readonly task: number }
  | {
      readonly type: "run" | "start";
      readonly workflow: string;
      readonly id: string;
      readonly group: string;
    }
  | {
      readonly type: "schedule";
      readonly workflow: string;
      readonly schedule: string;
      readonly group: string;
    };

export type TieVisitor = (tie: Tie) => void;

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
