/** Maps the rows of the queue tables to slots. Each row has the slot of its queue's name. */
import { must } from "../../base/assert.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { type RowSlot, type TableSlots, type TieVisitor, slotsByKey } from "../row-slots.ts";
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
    // Every new partition inherits the salts and the last queue number, like the operation number.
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

/** The tasks of a deleted queue are about to be cancelled, so they tie nothing. */
export function eachQueueTie(tables: QueueTables, visit: TieVisitor): void {
  const { tasks } = tables;
  for (const queue of tables.names) {
    const { number, rules } = must(tables.named(queue));
    const { deadLetter } = rules;
    const slot = slotOfAscii(queue);
    if (deadLetter !== null && slotOfAscii(deadLetter) !== slot)
      visit({ type: "deadLetter", queue, deadLetter });
    // The setting may have changed since they died.
    const holders = new Set<string>();
    tables.deadLetters.get(number)?.each(0, (letter) => {
      const holder = tables.queueOf(tasks.find(letter));
      if (!holder.wasDeleted && slotOfAscii(holder.name) !== slot) holders.add(holder.name);
      return true;
    });
    for (const holder of holders) visit({ type: "letters", queue, holder });
  }
  tables.replies.each((task, { queueSlot }) => {
    const { name, wasDeleted } = tables.queueOf(tasks.find(task));
    if (!wasDeleted && slotOfAscii(name) !== queueSlot)
      visit({ type: "movedTask", queue: name, task });
  });
}
