/** Rows whose bodies have a declared layout. */
import type { Table } from "../state/table.ts";
import { type Layout, decode, encode } from "./layout.ts";

/** Inserts the row, or replaces the one with this key. */
export function putRow<Body>(table: Table, key: Buffer, layout: Layout<Body>, body: Body): void {
  const bytes = encode(layout, body);
  const address = table.prepare(key, 0, key.length, bytes.length);
  table.slab.buffer(address).set(bytes, table.bodyStart(address));
  table.put(address);
}

/** Any bytes in the result are valid only until the row changes. */
export function readRow<Body>(table: Table, address: number, layout: Layout<Body>): Body {
  return decode(
    layout,
    table.slab.buffer(address),
    table.bodyStart(address),
    table.bodyEnd(address),
  );
}
