/** Maps the rows of the queue tables to slots. Each row has the slot of its queue's name. */
import { must } from "../../base/assert.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { type RowSlot, type TableSlots, slotsByKey } from "../row-slots.ts";
import type { QueueTables } from "./queue-tables.ts";

export function queueRowSlots(tables: QueueTables): TableSlots[] {
  const { queues, tasks, bundles, done, deaths } = tables;
  const slots = new Map(
    tables.names.map((name) => [must(tables.named(name)).number, slotOfAscii(name)]),
  );
  const ofQueue = (number: number): RowSlot => slots.get(number) ?? "none";
  const ofTask = (number: number): RowSlot => {
    const rows = [tasks, done.rows, deaths.copies].find((each) => each.find(number) !== 0);
    return rows === undefined ? "none" : ofQueue(rows.queueOf(rows.find(number)));
  };
  return [
    // Every new partition inherits the last queue number, as it does the operation number.
    {
      table: queues.table,
      slotOf: (address) => (queues.isQueue(address) ? ofQueue(queues.numberOf(address)) : "all"),
    },
    { table: tasks.table, slotOf: (address) => ofQueue(tasks.queueOf(address)) },
    { table: bundles.table, slotOf: (address) => ofQueue(bundles.queueOf(address)) },
    slotsByKey(done.rows.table, ofTask),
    slotsByKey(deaths.copies.table, ofTask),
    slotsByKey(tables.deliveries.table, ofTask),
    tables.replies.slots(ofTask),
    ...tables.notes.slots(ofTask),
    tables.breakers.slots(ofQueue),
    slotsByKey(tables.dedup.table, ofQueue),
    slotsByKey(tables.turns.table, ofQueue),
    tables.rates.slots(ofQueue),
    tables.events.slots(ofQueue),
  ];
}
