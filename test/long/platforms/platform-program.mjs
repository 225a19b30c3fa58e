/**
 * Runs on each platform of test/long/platforms/main.ts, as `node program.mjs ACTION [DIRECTORY]`.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "truba";

const [action, directory] = process.argv.slice(2);
/** Together the payloads exceed one segment of the log. */
const taskCount = 40;
const payloadOf = (number) => Buffer.alloc(500_000, `payload ${number}\r\n\0`);

const actions = {
  system() {
    console.log(`Node ${process.version} on ${process.platform} ${process.arch}`);
  },
  /** Keeps the directory open until it is killed. */
  async fill() {
    const db = await open(directory);
    await db.records().set("mark", "kept");
    for (let number = 0; number < taskCount; number++)
      await db.queue("default").push(payloadOf(number));
    console.log("filled");
    setInterval(() => {}, 60_000);
  },
  async refused() {
    await assert.rejects(open(directory), { code: "DATALOCKED" });
  },
  async drain() {
    const db = await open(directory);
    for (let number = 0; number < taskCount; number++) {
      const task = await db.queue("default").pop();
      assert.ok(task?.text() === payloadOf(number).toString(), `task ${number} is lost or changed`);
      await task.ack();
    }
    assert.ok(!(await db.queue("default").pop()), "there are more tasks than were pushed");
    // On a full Btrfs, the next start needs the space of the spare that the log is preparing.
    while (!readdirSync(`${directory}/wal`).some((name) => /^spare-\d+$/.test(name)))
      await sleep(50);
    await db.close();
  },
  async read(options) {
    const db = await open(directory, options);
    assert.equal((await db.records().get("mark"))?.text(), "kept");
    await db.close();
  },
  "read-shared": () => actions.read({ shared: true }),
};

await actions[action]();
