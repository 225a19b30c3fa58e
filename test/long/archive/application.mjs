/**
 * The application of scenario.ts. It owns a shared directory, and has waiting workers. After a line
 * of input, it writes the numbers from COUNT on to three queues and a document in turn. It prints:
 *
 *     ready COUNT    the database is open, and has that many of these writes
 *     ack N TIME     write N was acknowledged by this time
 */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

const [library = "", data = "", archive = "", ...names] = process.argv.slice(2);
/** @type {typeof import("../../../src/index.ts")} */
const { open } = await import(library);
const db = await open(data, { shared: true, partitions: 4, archive: JSON.parse(archive) });
const queues = names.map((name) => db.queue(name));
const document = db.document("turns");
if (!(await db.documents()).includes("turns")) await document.put({ numbers: [] });
db.queue("default").work(() => {});
db.workflows("unused").work(async () => {});

let count = Object.values((await document.get()).value ?? {}).flat().length;
for (const queue of queues) {
  await queue.create();
  count += (await queue.count()).waiting;
}
console.log("ready", String(count));

process.stdin.on("end", () => process.exit(1));
await once(process.stdin, "data");
for (; ; count++) {
  const queue = queues[count % (queues.length + 1)];
  await (queue?.push(String(count)) ??
    document.patch([{ op: "add", path: "/numbers/-", value: count }]));
  console.log(`ack ${count} ${Date.now()}`);
  await sleep(15);
}
