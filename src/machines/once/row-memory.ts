/**
 * Estimates the memory of a request id table. Besides its data, each row needs a header, padding,
 * and entries in the index, the change list and the expiry queue.
 */
import { rowHeaderBytes } from "../../state/row.ts";
import type { Table } from "../../state/table.ts";

const rowOverheadBytes = rowHeaderBytes + 32;

export function memoryOf(table: Table): number {
  return table.liveBytes + table.count * rowOverheadBytes;
}
