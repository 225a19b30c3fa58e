/**
 * The outbox: a shop takes orders from a queue. Each order needs four changes, all or none. The
 * task is acknowledged, the order is written, a mail is queued, and the step is noted in the
 * session that ships it. In Truba they are one entry of the log, so there is no state between them,
 * wherever the process dies.
 *
 *     node examples/outbox.ts [DIRECTORY] [ORDERS]
 *
 * Kill it at any moment and start it again: no order is lost, none is written twice, no mail is
 * missing.
 */
import { open, queue, records, session, text } from "../src/index.ts";

interface Order {
  readonly key: string;
  readonly item: string;
}

const orders = queue("orders", { lease: "30s" });
const mails = queue("mails");
const shipments = session("shipment", { record: text(), delay: "1s", spread: 0, repeats: 0 });
const book = records();

const [directory = "./outbox-data", count = "100"] = process.argv.slice(2);

await using db = await open(directory, { sessions: [shipments] });
await db.queue(orders).create();
await db.queue(mails).create();

// Queue the orders. The dedup id keeps a restart from queuing an order twice.
for (let i = 0; i < Number(count); i++) {
  const key = `00000000-0000-4000-8000-${String(i).padStart(12, "0")}`;
  const order: Order = { key, item: `item ${i}` };
  await db.queue(orders).push(JSON.stringify(order), { dedup: key });
}
console.log(`queued ${count} orders`);

await using _worker = db.queue(orders).work({ concurrency: 8 }, async (task) => {
  const order = task.json() as Order;
  const shipment = await db.sessions(shipments).new(`order ${order.key}`);
  await db.atomic((group) => {
    group.ack(task);
    group.records(book).set(order.key, order.item, { ifAbsent: true });
    group.queue(mails).push(`thank you for ${order.item}`);
    group.session(shipment).append("ordered");
  });
  // Hand the session to its handler, which continues it now or after a restart.
  await shipment.store(0);
});

await using _shipping = db.sessions(shipments).handle({ concurrency: 8 }, (shipment) => {
  const steps = shipment.records;
  // The process that opened this session died before committing; another worker has the order.
  if (!steps.includes("ordered")) return { delete: true };
  if (!steps.includes("shipped")) return { append: "shipped" };
  return { delete: true };
});

for (;;) {
  const { waiting, leased, delayed } = await db.queue(orders).count();
  const unfinished = await db.sessions(shipments).list();
  if (waiting + leased + delayed + unfinished.length === 0) break;
  await new Promise((resolve) => {
    setTimeout(resolve, 20);
  });
}
console.log(`all of ${count} orders are shipped`);
