/** Removes the waiting and delayed tasks whose expiry has passed, in rows and in bundles. */
import type { Moment } from "../../machine.ts";
import { takeOutExpired } from "./bundling.ts";
import type { QueueTables } from "../queue-tables.ts";
import { endTask, expired } from "./task-end.ts";

/** Rewriting a bundle takes about as long as removing this many rows. */
const bundleCostRows = 16;

export function nextExpiry({ expiries, bundleExpiries }: QueueTables): number {
  return Math.min(expiries.first(), bundleExpiries.first());
}

/** Removes one batch, and returns how much of `maxRows` it has used. */
export function expireTasks(tables: QueueTables, moment: Moment, maxRows: number): number {
  const { expiries, bundleExpiries, bundles } = tables;
  let rows = 0;
  while (rows < maxRows && nextExpiry(tables) <= moment.timestamp) {
    const first = (expiries.first() <= bundleExpiries.first() ? expiries : bundleExpiries).first(1);
    const isHead = bundles.find(first) !== 0;
    // They end at once. In strict order of expiry, all bundles could be open at the same time.
    const numbers = isHead ? takeOutExpired(tables, first, moment.timestamp) : [first];
    for (const number of numbers) endTask(tables, moment, number, expired);
    rows += numbers.length + (isHead ? bundleCostRows : 0);
  }
  return Math.min(rows, maxRows);
}
