/**
 * Approximate memory of a table of `once`. Each row also costs its header, rounding, and its places
 * in the index, the change list and the order of forgetting.
 */
import { rowHeaderBytes } from "../../state/row.ts";
import type { Table } from "../../state/table.ts";

const besideBytes = rowHeaderBytes + 32;

export function memoryOf(table: Table): number {
  return table.liveBytes + table.count * besideBytes;
}
