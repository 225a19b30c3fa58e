/**
 * An application on a shared directory. It pushes tasks and works on them until SIGTERM, and prints
 * each acknowledged push and each execution.
 *
 *     node shared-application.mjs LIBRARY_URL DIRECTORY
 */
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [library = "", directory = ""] = process.argv.slice(2);
const { open } = await import(library);
const db = await open(directory, { shared: true });
const say = (/** @type {string} */ line) => writeSync(1, `${line}\n`);
const mails = db.queue("upgrade-mails");
await mails.create();
const worker = mails.work({ concurrency: 8 }, async (/** @type {{ text(): string }} */ task) => {
  await sleep(2);
  say(`sent ${task.text()}`);
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
let count = 0;
async function produce() {
  while (!stop.signal.aborted) {
    const mail = `${process.pid}-${count++}`;
    await mails.push(mail);
    say(`pushed ${mail}`);
    await sleep(10);
  }
}
await Promise.all([produce(), produce(), produce()]);
await worker.stop();
await db.close();
