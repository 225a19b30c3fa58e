/** Tasks and sessions that keep losing their worker, in worker processes on a virtual clock. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Truba } from "../../src/client/truba.ts";
import { queue, session, text as asText } from "../../src/index.ts";
import type { Owner } from "../../src/machines/owner.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { keepAlive } from "../support/node-builder.ts";
import { never, WorkerProcess } from "./workflows/random/random-process.ts";
import { sampleWorld } from "./workflows/stored-workflow.ts";

const hourMs = 3_600_000;
const oneLoss = { maxDeliveries: 1, maxLosses: 1 };

/** `work("good 50")` takes 50 ms, and `work("bad 50")` then crashes the process. */
type Program = (db: Truba, work: (text: string) => Promise<void>) => unknown;

async function farm(t: TestContext, settings: { maxDeliveries: number } = oneLoss) {
  const alive = keepAlive();
  const opened = await sampleWorld();
  const { db, world } = opened;
  const { clock, node } = world;
  // A local channel always closes in an orderly way, which would not count as a crash.
  const closeOwner = node.requests.closeOwner.bind(node.requests);
  t.mock.method(node.requests, "closeOwner", (owner: Owner) => closeOwner(owner, false));
  const define = (name: string) => db.queue(queue(name, { ...settings, lease: "1h", keep: "1h" }));
  const [a, b] = [define("a"), define("b")];
  const orders = db.sessions(session("order", { repeats: Math.max(2, settings.maxDeliveries) }));
  for (const each of [a, b, orders]) await each.create();
  const processes = new Set<WorkerProcess>();
  const seen = { started: [] as string[], done: [] as string[], warnings: [] as string[] };
  const logger = {
    ...silentLogger,
    warn: (_: object, text: string) => void seen.warnings.push(text),
  };
  const random = new SeededRandom(3);
  let crashLatest: (() => void) | undefined;
  /** A supervisor restarts the process after a crash. */
  const start = (program: Program): void => {
    const process = new WorkerProcess(node, clock, { delivered() {}, write: (_, send) => send() });
    processes.add(process);
    const crash = (): void => {
      process.kill();
      clock.after(100, () => start(program));
    };
    program(new Truba(process.channel, { clock: process.clock, random, logger }), async (text) => {
      if (process.isDead) return never();
      seen.started.push(text);
      const ms = Number(text.split(" ")[1]);
      if (ms > 0) await delay(process.clock, ms);
      if (!text.startsWith("bad")) return void seen.done.push(text);
      crash();
      return never();
    });
    crashLatest = crash;
  };
  return {
    ...seen,
    db,
    clock,
    a,
    b,
    orders,
    start,
    /** Starts the program, and kills it. After two kills, all of its work is suspect. */
    async startAndKill(program: Program, kills = 2) {
      start(program);
      for (let i = 0; i < kills; i++) {
        await clock.advance(i === 0 ? 10 : 110);
        crashLatest?.();
      }
      seen.started.length = 0;
    },
    /** Makes suspects of the tasks of `b`, which return after a second. */
    async loseTwice() {
      for (let i = 0; i < 2; i++) {
        const channel = new LocalChannel(node, clock, () => Promise.resolve());
        const demand = { queue: "b", credit: 9, leaseMs: 1_000, isolates: true };
        const subscription = channel.tasks(demand, { items() {}, ended() {} });
        await clock.advance(1);
        subscription.close();
        if (i === 0) await channel.close();
      }
    },
    async [Symbol.asyncDispose]() {
      for (const process of processes) process.kill();
      await opened[Symbol.asyncDispose]();
      alive[Symbol.dispose]();
    },
  };
}

function allWorkers(concurrency: number): Program {
  return (db, work) => {
    for (const name of "ab") db.queue(name).work({ concurrency }, (task) => work(task.text()));
    db.sessions("order", { record: asText() }).handle({ concurrency }, async (order) => {
      await work(order.records[0] ?? "");
      await order.delete();
    });
  };
}

suite("one loss is no evidence against work", () => {
  for (const settings of [oneLoss, { maxDeliveries: 2 }])
    test(`Q68: after one kill, all work is repeated together, with ${JSON.stringify(settings)}`, async (t) => {
      await using it = await farm(t, settings);
      await it.a.pushMany(Array<string>(4).fill("good 1000"));
      for (let i = 0; i < 4; i++) await it.orders.start("good 1000");
      await it.startAndKill(allWorkers(4), 1);
      await it.clock.advance(1_200);
      assert.deepEqual([it.done.length, it.warnings], [8, []]);
    });

  test("Q69: only the loss of the first repeat is forgiven, and the task records it", async (t) => {
    await using it = await farm(t, { maxDeliveries: 2 });
    await it.a.push("bad 5");
    it.start(allWorkers(1));
    await it.clock.advance("5s");
    await it.orders.start("bad 6");
    await it.clock.advance("5s");
    assert.deepEqual(it.started, ["bad 5", "bad 5", "bad 5", "bad 6", "bad 6", "bad 6"]);
    const [dead] = await it.a.peek({ state: "dead" });
    assert.deepEqual([dead?.deliveries, dead?.failures?.length], [2, 3]);
    assert.equal((await it.orders.list({ state: "dead" })).length, 1);
  });

  test("with isolate: false, no loss is forgiven", async (t) => {
    await using it = await farm(t, { maxDeliveries: 2 });
    await it.a.push("bad 5");
    it.start((db, work) => db.queue("a").work({ isolate: false }, (task) => work(task.text())));
    await it.clock.advance("5s");
    assert.deepEqual([it.started.length, (await it.a.count()).dead], [2, 1]);
  });
});

suite("work that keeps losing its worker runs alone", () => {
  test("suspects that arrive one after another hold other work up for about a minute", async (t) => {
    await using it = await farm(t);
    await it.a.pushMany(Array.from({ length: 12 }, () => "good 15000"));
    await it.startAndKill(allWorkers(12));
    await it.clock.advance("1s");
    await it.b.pushMany(Array.from({ length: 120 }, () => "other 200"));
    await it.clock.advance("80s");
    assert.equal((await it.b.count()).waiting, 0);
  });

  for (const [settings, processes, crashMs] of [
    [oneLoss, 1, 0],
    [oneLoss, 3, 20],
    [{ maxDeliveries: 2 }, 2, 0],
    [{ maxDeliveries: 5 }, 1, 20],
  ] as const)
    test(`Q68: only work that crashes after ${crashMs} ms dies, in ${processes} processes with ${JSON.stringify(settings)}`, async (t) => {
      await using it = await farm(t, settings);
      const bad = `bad ${crashMs}`;
      const texts = ["good 300", bad, "good 0", bad, "good 300", "good 50", bad, "good 50"];
      await it.a.pushMany(texts);
      await it.b.pushMany(texts.toReversed());
      for (const text of texts) await it.orders.start(text);
      for (let i = 0; i < processes; i++) it.start(allWorkers(3));
      await it.clock.advance("20s");
      for (const each of [it.a, it.b]) {
        const dead = await each.peek({ state: "dead" });
        assert.deepEqual(
          dead.map((task) => task.text()),
          [bad, bad, bad],
        );
        assert.deepEqual(await each.count(), { waiting: 0, delayed: 0, leased: 0, dead: 3 });
      }
      assert.deepEqual(
        (await it.orders.list()).map(({ lastError }) => lastError),
        Array(3).fill("its worker crashed or lost its connection"),
      );
      const crashes = it.started.filter((text) => text === bad).length;
      assert.ok(crashes <= 9 * Math.max(3, settings.maxDeliveries));
      assert.match(it.warnings.join(), /pause so that task \d+ of queue "a" runs alone/);
    });

  test("Q69: a suspect survives the crash of a neighbour for which it waits", async (t) => {
    await using it = await farm(t);
    await it.b.push("good 50");
    await it.loseTwice();
    await it.a.push("bad 5000");
    it.start(allWorkers(1));
    await it.clock.advance("20s");
    assert.deepEqual(it.done, ["good 50"]);
  });

  test("a session runs alone after three losses in a row, until it sleeps", async (t) => {
    await using it = await farm(t, { maxDeliveries: 20 });
    await it.orders.start("");
    const pauses: number[] = [];
    it.start((db, work) =>
      db.sessions("order").handle(async (order) => {
        if (pauses.push(it.warnings.length) <= 3) await work("bad 0");
        await (pauses.length === 4 ? order.sleep("1s") : order.delete());
      }),
    );
    await it.clock.advance("5s");
    assert.deepEqual(pauses, [0, 0, 0, 1, 1]);
  });

  test("a neighbour that runs for hours holds up only the first suspect", async (t) => {
    await using it = await farm(t);
    await it.b.pushMany(["good 1", "good 2", "good 3"]);
    await it.loseTwice();
    await it.a.push(`good ${hourMs}`);
    it.start(allWorkers(1));
    await it.clock.advance("59s");
    assert.equal(it.done.length, 0);
    await it.clock.advance("5s");
    assert.equal(it.done.length, 3);
  });

  test("64 endless tasks all run again after a kill, and other work goes on", async (t) => {
    await using it = await farm(t);
    await it.a.pushMany(Array<string>(64).fill(`good ${hourMs}`));
    await it.startAndKill(allWorkers(64));
    await it.clock.advance("1s");
    await it.b.push("good 1");
    await it.clock.advance("2m");
    assert.deepEqual(it.started, [`good ${hourMs}`, "good 1"]);
    await it.clock.advance("19m");
    assert.equal(it.started.length, 65);
    // Task numbers count the operations of the log.
    assert.ok((await it.a.push("good 1")).task < 1_000);
  });

  test("a suspect gets the results of a suspect task and of a run in its own process", async (t) => {
    await using it = await farm(t);
    await it.a.push("parent");
    const child = await it.b.push("good 500");
    await it.startAndKill((db, work) => {
      const runs = db.workflows("report");
      runs.work((ctx) => ctx.step("work", () => work("good 1")));
      db.queue("a").work(async () => {
        await db.queue("b").result(child.task);
        await runs.start(0, { id: "r" });
        await runs.result("r");
        await work("good 2");
      });
      db.queue("b").work((task) => work(task.text()));
    });
    await it.clock.advance("3s");
    assert.deepEqual(it.done, ["good 500", "good 1", "good 2"]);
  });

  test("a session with endless steps makes way for a suspect between two of them", async (t) => {
    await using it = await farm(t);
    await it.orders.start("");
    await it.b.push("good 1");
    await it.loseTwice();
    it.start((db, work) => {
      db.queue("b").work((task) => work(task.text()));
      db.sessions("order").handle(() => work("good 400").then(() => ({ replace: "" })));
    });
    await it.clock.advance("3s");
    assert.ok(it.done.includes("good 1"));
    assert.equal(it.done.at(-1), "good 400");
  });

  test("an onDead hook that has lost two workers kills no further task", async (t) => {
    await using it = await farm(t, { maxDeliveries: 1 });
    await it.b.push("bad 5");
    await (await it.b.pop())?.nack({ delay: 0 });
    await it.a.pushMany(Array<string>(30).fill("good 13000"));
    it.start((db, work) => {
      db.queue("a").work((task) => work(task.text()));
      db.queue("b").work({ onDead: (task) => work(task.text()) }, () => {});
    });
    await it.clock.advance("10m");
    assert.equal(it.started.filter((text) => text === "bad 5").length, 10);
    assert.deepEqual([(await it.a.count()).dead, it.done.length], [2, 28]);
  });

  for (const how of ["stop", "purge"] as const)
    test(`an onDead hook that waits to run alone does not start after a ${how}`, async (t) => {
      await using it = await farm(t, { maxDeliveries: 1 });
      await it.b.push("bad 5");
      await (await it.b.pop())?.nack({ delay: 0 });
      await it.a.push("good 20000", { delay: "50s" });
      let stop: (() => unknown) | undefined;
      it.start((db, work) => {
        db.queue("a").work((task) => work(task.text()));
        const worker = db.queue("b").work({ onDead: (task) => work(task.text()) }, () => {});
        stop = () => worker.stop();
      });
      await it.clock.advance("65s");
      await (how === "stop" ? stop?.() : it.b.purge({ state: "dead" }));
      await it.a.push("good 1");
      await it.clock.advance("10s");
      assert.deepEqual(it.started, ["bad 5", "bad 5", "good 20000", "good 1"]);
    });

  for (const how of ["pause", "purge", "expiry"] as const)
    test(`a waiting suspect does not start after the ${how} in its queue`, async (t) => {
      await using it = await farm(t);
      await it.b.push("good 1", { expiry: how === "expiry" ? "3s" : "1h" });
      await it.loseTwice();
      await it.a.push("good 4000");
      it.start(allWorkers(1));
      await it.clock.advance("2s");
      if (how !== "expiry") await it.b[how]();
      await it.clock.advance("4s");
      assert.deepEqual(it.started, ["good 4000"]);
      assert.equal((await it.b.count()).waiting, how === "pause" ? 1 : 0);
    });

  for (const how of ["stop", "pause"] as const)
    test(`a worker's ${how} returns its waiting suspect, and the others resume`, async (t) => {
      await using it = await farm(t);
      await it.b.push("good 1");
      await it.loseTwice();
      await it.a.push(`good ${hourMs}`);
      it.start((db, work) => {
        db.queue("a").work({ concurrency: 2 }, (task) => work(task.text()));
        const worker = db.queue("b").work((task) => work(task.text()));
        it.clock.after(3_000, () => void worker[how]());
      });
      await it.clock.advance("2s");
      await it.a.push("good 2");
      await it.clock.advance("2s");
      assert.deepEqual([it.done, (await it.b.count()).waiting], [["good 2"], 1]);
    });
});
