/** `--max-memory` and `maxMemory` in real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type Truba, TrubaError, connect, open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";

const mib = 1_048_576;
/** A larger one would stay on disk. */
const payload = Buffer.alloc(500, "task");
const batch = Array.from({ length: 100 }, () => payload);

/** Pushes from 16 concurrent loops until each is rejected. Resolves with the number of tasks. */
async function fill(db: Truba): Promise<number> {
  let count = 0;
  const lane = async (): Promise<never> => {
    for (; ; count += batch.length) await db.queue("default").pushMany(batch);
  };
  for (const error of await Promise.all(Array.from({ length: 16 }, () => lane().catch((e) => e))))
    assert.ok(error instanceof TrubaError && error.code === "MEMORYFULL", String(error));
  return count;
}

async function workOff(db: Truba, count: number): Promise<void> {
  const jobs = db.queue("default");
  assert.equal((await jobs.count()).waiting, count);
  for (let tasks = await jobs.popMany(500); tasks.length > 0; tasks = await jobs.popMany(500))
    await Promise.all(tasks.map((task) => task.ack()));
  const isAccepted = () => jobs.push(payload).then(Boolean, () => false);
  await eventually(isAccepted, () => "pushes stay refused");
}

suite("the memory limit", { skip: notBuilt }, () => {
  test("P8: a server stays below --max-memory, reports when it is full, and recovers", async () => {
    const flags = ["--max-memory", "320MiB"];
    await using server = await ServerProcess.start({ flags, http: anyPort });
    await using db = await connect(server.address);
    const count = await fill(db);
    assert.ok(count * payload.length > 50 * mib, `only ${count} tasks fit`);
    assert.ok(server.residentBytes() < 320 * mib);
    const status = await run(["status", "--address", server.address]);
    assert.match(status.stdout, /Max memory.*320/);
    assert.match(await (await fetch(`${server.url}/metrics`)).text(), /^truba_memory_full 1$/m);
    await server.kill();
    await server.start();
    await workOff(db, count);
  });

  test("by default, large payloads exceed the limit without filling the memory", async () => {
    await using server = await ServerProcess.start({ flags: ["--max-memory", "320MiB"] });
    await using db = await connect(server.address);
    const large = Array.from({ length: 16 }, () => Buffer.alloc(50_000, "task"));
    for (let round = 0; round < 450; round++) await db.queue("default").pushMany(large);
    assert.ok(server.residentBytes() < 320 * mib);
  });

  test("an embedded database rejects pushes at maxMemory, and too small a limit is an error", async () => {
    await using db = await open({ memory: true, maxMemory: 32 * mib });
    const count = await fill(db);
    assert.ok(count * payload.length < 32 * mib);
    await workOff(db, count);
    await assert.rejects(open({ memory: true, maxMemory: 1_000 }), /maxMemory is 1,?000/);
    const { code, stderr } = await run(["serve", "--max-memory", "1MiB"]);
    assert.deepEqual([code, /max-memory is .*1MiB/.test(stderr)], [2, true], stderr);
  });
});
