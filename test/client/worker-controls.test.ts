/** `pause`, `resume`, `setConcurrency` and `close` of the three kinds of workers. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { queue, session } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { open, VirtualClock } from "../../src/index.ts";
import { Gate, until } from "../support/checks.ts";
import { suiteWorld, ways } from "./ways.ts";

type Body = () => Promise<void>;

/** Each adds `count` items, and returns a function that starts a worker. Sessions and runs have two steps. */
const kinds = {
  async task(db: Truba, count: number) {
    const jobs = db.queue(queue("jobs"));
    await jobs.create();
    await jobs.pushMany(Array.from({ length: count }, () => "x"));
    return (body: Body) => jobs.work({ prefetch: 2 }, body);
  },
  async session(db: Truba, count: number) {
    const orders = db.sessions(session("orders"));
    await orders.create();
    for (let i = 0; i < count; i++) await orders.start("x");
    return (body: Body) =>
      orders.handle(async ({ records }) => {
        await body();
        return records.length === 1 ? { append: "y" } : { delete: true };
      });
  },
  async workflow(db: Truba, count: number) {
    const imports = db.workflows("imports");
    for (let i = 0; i < count; i++) await imports.start("x");
    return (body: Body) =>
      imports.work({ concurrency: 1 }, async (ctx) => {
        await ctx.step("first", body);
        await ctx.step("second", body);
      });
  },
};

for (const [kind, fill] of Object.entries(kinds)) {
  const stepCount = kind === "task" ? 1 : 2;
  const scene = async (count: number) => {
    const clock = new VirtualClock(Date.UTC(2026, 0));
    const db = await open({ memory: true, clock });
    const seen = { started: 0, running: 0 };
    const body = async (): Promise<void> => {
      seen.started++;
      seen.running++;
      await new Promise<void>((resolve) => clock.after(1_000, resolve));
      seen.running--;
    };
    return {
      clock,
      seen,
      body,
      work: await fill(db, count),
      [Symbol.asyncDispose]: () => db.close(),
    };
  };

  test(`a paused ${kind} worker starts nothing until it is resumed`, async () => {
    await using here = await scene(3);
    const { clock, seen } = here;
    const worker = here.work(here.body);
    await clock.advance(500);
    worker.pause();
    worker.setConcurrency(3);
    await clock.advance("3s");
    assert.deepEqual([seen.started, worker.inHand, worker.isPaused], [1, 0, true]);
    worker.resume();
    await clock.advance("3s");
    assert.equal(seen.started, 3 * stepCount);
  });

  test(`a ${kind} worker follows setConcurrency in both directions`, async () => {
    await using here = await scene(12);
    const { clock, seen } = here;
    const worker = here.work(here.body);
    await clock.advance(100);
    worker.setConcurrency(4);
    await clock.advance(100);
    assert.equal(seen.running, 4);
    worker.setConcurrency(2);
    assert.throws(() => worker.setConcurrency(0), { code: "BADVALUE", message: /^concurrency/ });
    await clock.advance(2_300);
    assert.deepEqual([seen.running, worker.concurrency], [2, 2]);
  });

  test(`another worker gets the work of a hung handler whose ${kind} worker is closed`, async () => {
    await using here = await scene(1);
    const hung = here.work(() => new Gate().opened);
    await here.clock.advance(100);
    assert.equal(hung.inHand, 1);
    hung.close();
    here.work(here.body);
    await here.clock.advance("2m");
    assert.equal(here.seen.started, stepCount);
  });
}

for (const way of ways)
  suite(`a paused worker, ${way}`, () => {
    const here = suiteWorld(way);

    test("it keeps its running task, and gives back uncounted those that it holds or is sent", async () => {
      const jobs = await here.queue(queue("jobs", { lease: "1h" }));
      await jobs.pushMany(["a", "b"]);
      const gate = new Gate();
      const deliveries: number[] = [];
      const worker = jobs.work({ prefetch: 10 }, (task) => {
        deliveries.push(task.deliveries);
        return gate.opened;
      });
      await until(() => deliveries.length === 1, "one runs");
      await jobs.pushMany(["c", "d"]);
      worker.pause();
      await until(async () => (await jobs.count()).waiting === 3, "the others are back");
      worker.resume();
      gate.open();
      await until(() => deliveries.length === 4, "all have run");
      await worker.stop();
      assert.deepEqual(deliveries, [1, 1, 1, 1]);
    });
  });
