/** Workers that share a directory with their node, and block or are suspended beyond their leases. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { open, queue, session, type Truba, workflow } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const leaseMs = 2_000;
const jobs = queue("jobs", { lease: leaseMs });
const orders = session("orders", { silence: leaseMs, delay: 0, spread: 0 });

/** This process owns the directory. `block` in a worker returns when the test calls `release`. */
async function share(body: (place: Place) => Promise<void>): Promise<void> {
  using folder = new TemporaryDirectory();
  await using db = await open(join(folder.path, "data"), { shared: true });
  await Promise.all([db.queue(jobs).create(), db.sessions(orders).create()]);
  await using workers = new AsyncDisposableStack();
  const start = async (code: string): Promise<Program> => {
    const text = `import { existsSync, writeSync } from "node:fs";
      import { open } from ${JSON.stringify(builtLibrary)};
      const db = await open("data", { shared: true });
      const say = (text) => void writeSync(1, text + "\\n");
      const options = { onError: (error) => say("error " + error.code) };
      function block() {
        say("blocks");
        while (!existsSync("released")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      }
      ${code}; say("ready");`;
    writeFileSync(join(folder.path, "worker.mjs"), text);
    const worker = workers.use(new Program(["worker.mjs"], folder.path));
    assert.ok(await worker.says(/ready/), worker.text);
    return worker;
  };
  await body({ db, start, release: () => writeFileSync(join(folder.path, "released"), "") });
}

interface Place {
  readonly db: Truba;
  readonly start: (code: string) => Promise<Program>;
  readonly release: () => void;
}

async function isEmpty(db: Truba): Promise<boolean> {
  return Object.values(await db.queue(jobs).count()).every((count) => count === 0);
}

suite("a blocked worker of a shared directory", { skip: notBuilt, concurrency: true }, () => {
  for (const [name, worker] of Object.entries({
    task: `db.queue("jobs").work(options, block)`,
    batch: `db.queue("jobs").workBatches({ ...options, size: 1 }, block)`,
  }))
    test(`Q110: keeps its ${name} from another worker`, () =>
      share(async ({ db, start, release }) => {
        const blocked = await start(worker);
        await db.queue(jobs).push("film");
        assert.ok(await blocked.says(/blocks/), blocked.text);
        assert.equal(await db.queue(jobs).pop({ wait: 2 * leaseMs }), undefined);
        release();
        await eventually(() => isEmpty(db));
        assert.equal(blocked.text, "ready\nblocks\n");
      }));

  test("Q110: keeps its session from another handler", () =>
    share(async ({ db, start, release }) => {
      const blocked = await start(
        `db.sessions("orders").handle(options, () => (block(), { delete: true }))`,
      );
      await db.sessions(orders).start();
      assert.ok(await blocked.says(/blocks/), blocked.text);
      let isTaken = false;
      db.sessions(orders).handle(() => ((isTaken = true), { delete: true }));
      await sleep(2 * leaseMs);
      assert.equal(isTaken, false);
      release();
      await eventually(async () => (await db.sessions(orders).list()).length === 0);
      assert.equal(blocked.text, "ready\nblocks\n");
    }));

  test("Q110: keeps its run from another worker", () =>
    share(async ({ db, start, release }) => {
      const films = db.workflows(workflow("films", { silence: leaseMs }));
      const blocked = await start(
        `db.workflows("films", { silence: ${leaseMs} }).work(options, (ctx) => ctx.step("cut", () => (block(), "first")))`,
      );
      const { id } = await films.start();
      assert.ok(await blocked.says(/blocks/), blocked.text);
      films.work((ctx) => ctx.step("cut", () => "second"));
      await sleep(2 * leaseMs);
      release();
      assert.equal(await films.result(id), "first");
    }));

  test("Q104: keeps an only attempt whose start it has confirmed, before the handler has it", () =>
    share(async ({ db, start, release }) => {
      await db.queue(jobs).alter({ maxDeliveries: 1 });
      const blocked = await start(`const validate = (value) => (block(), { value });
        const schema = { "~standard": { version: 1, vendor: "test", validate } };
        db.queue("jobs", { schema }).work(options, () => say("ran"))`);
      await db.queue(jobs).push({});
      assert.ok(await blocked.says(/blocks/), blocked.text);
      await sleep(2 * leaseMs);
      release();
      await eventually(() => isEmpty(db));
      assert.equal(blocked.text, "ready\nblocks\nran\n");
    }));

  test("Q110: loses its run after the timeout of the step", () =>
    share(async ({ db, start }) => {
      const films = db.workflows(workflow("films", { silence: leaseMs }));
      const blocked = await start(
        `db.workflows("films", { silence: ${leaseMs} }).work(options, (ctx) => ctx.step("cut", block, { timeout: 500 }))`,
      );
      const { id } = await films.start();
      assert.ok(await blocked.says(/blocks/), blocked.text);
      films.work((ctx) => ctx.step("cut", () => "second"));
      assert.equal(await films.result(id), "second");
    }));

  test("Q110: keeps what it has started or finished, and loses what it has only prefetched", () =>
    share(async ({ db, start, release }) => {
      const values = Array.from({ length: 40 }, (_, at) => String(at));
      await db.queue(jobs).pushMany(values);
      const blocked = await start(`db.queue("jobs").work({ ...options, prefetch: 40 }, (task) => {
        say("ran " + task.text());
        if (task.text() === "20") block();
      })`);
      assert.ok(await blocked.says(/blocks/), blocked.text);
      const others: string[] = [];
      db.queue(jobs).work((task) => void others.push(task.text()));
      await eventually(() => others.length >= 19);
      await sleep(leaseMs);
      release();
      await eventually(() => isEmpty(db));
      assert.deepEqual([...blocked.said(/ran (\d+)/g), ...others], values);
    }));

  test("Q110: loses its task at once when it is killed, and what it has popped when that expires", () =>
    share(async ({ db, start }) => {
      await db.queue(jobs).pushMany(["popped", "worked"]);
      const blocked = await start(
        `await db.queue("jobs").pop(); db.queue("jobs").work({ ...options, lease: "1h" }, block)`,
      );
      assert.ok(await blocked.says(/blocks/), blocked.text);
      const popped = must(await db.queue(jobs).pop({ wait: "30s" }));
      assert.equal(popped.text(), "popped");
      await popped.ack();
      await blocked.end("SIGKILL");
      const again = await db.queue(jobs).pop({ wait: "5s" });
      assert.deepEqual([again?.text(), again?.losses], ["worked", 1]);
    }));

  test("Q110: fails its task and its session at the timeout", () =>
    share(async ({ db, start }) => {
      const timeout = `{ ...options, timeout: 300 }`;
      const reason = "the handler took longer than 300 ms, and its process does not respond";
      await start(`db.queue("jobs").work({ ...${timeout}, lease: "1h" }, block)`);
      await start(`db.sessions("orders").handle(${timeout}, block)`);
      const { task } = await db.queue(jobs).push("film");
      const id = await db.sessions(orders).start();
      const failure = async () => (await db.queue(jobs).task(task))?.failures?.[0]?.reason;
      await eventually(async () => (await failure()) !== undefined);
      assert.equal(await failure(), reason);
      await eventually(async () => (await db.sessions(orders).get(id)).lastError !== undefined);
      assert.equal((await db.sessions(orders).get(id)).lastError, reason);
    }));

  test("Q110: keeps its task while it is suspended", () =>
    share(async ({ db, start }) => {
      const worker = await start(`db.queue("jobs").work(options, async (task) => {
        process.kill(process.pid, "SIGSTOP", say("stops"));
        await new Promise((resolve) => setTimeout(resolve, ${leaseMs}));
        say("aborted " + task.signal.aborted);
      })`);
      await db.queue(jobs).push("film");
      assert.ok(await worker.says(/stops/), worker.text);
      assert.equal(await db.queue(jobs).pop({ wait: 2 * leaseMs }), undefined);
      worker.child.kill("SIGCONT");
      await eventually(() => isEmpty(db));
      assert.equal(worker.text, "ready\nstops\naborted false\n");
    }));

  test("a task that the process no longer renews expires, although it was started", () =>
    share(async ({ db, start }) => {
      const worker = await start(`const worker = db.queue("jobs").work({ detached: true }, () => {
        setTimeout(() => (worker.close(), say("closed")));
        return new Promise(() => setInterval(() => {}, 1e6));
      })`);
      await db.queue(jobs).push("film");
      assert.ok(await worker.says(/closed/), worker.text);
      assert.equal((await db.queue(jobs).pop({ wait: "30s" }))?.losses, 1);
    }));
});

test(
  "Q110: a handler keeps its task while the directory's owner is suspended",
  { skip: notBuilt },
  async () => {
    using folder = new TemporaryDirectory();
    const code = `const { open } = await import(${JSON.stringify(builtLibrary)});
    await open("data", { shared: true }); console.log("ready"); setInterval(() => {}, 1e6);`;
    await using owner = new Program(["--input-type=module", "-e", code], folder.path);
    assert.ok(await owner.says(/ready/), owner.text);
    await using db = await open(join(folder.path, "data"), { shared: true, timeout: leaseMs });
    await db.queue(jobs).create();
    await db.queue(jobs).push("film");
    const aborted: boolean[] = [];
    db.queue(jobs).work(async ({ signal }) => {
      if (aborted.length === 0) owner.child.kill("SIGSTOP");
      // The first renewal is given up after the timeout and a lease.
      await sleep(3 * leaseMs);
      owner.child.kill("SIGCONT");
      await sleep(leaseMs / 2);
      aborted.push(signal.aborted);
    });
    await eventually(() => aborted.length > 0);
    await eventually(() => isEmpty(db));
    assert.deepEqual(aborted, [false]);
  },
);
