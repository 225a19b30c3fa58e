/** When a worker continues a run from its memory, and when it replays the run from the start. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import { withLimits } from "../../../../simulator/cluster/small-limits.ts";
import { must } from "../../../../src/base/assert.ts";
import { TrubaError } from "../../../../src/base/errors.ts";
import { limits } from "../../../../src/base/limits.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { SeededRandom } from "../../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../../src/base/time/virtual-clock.ts";
import { Truba } from "../../../../src/client/truba.ts";
import {
  queue,
  RetryLater,
  type WorkflowContext,
  type WorkflowWorkOptions,
} from "../../../../src/index.ts";
import { RunReads } from "../../../../src/machines/workflows/run-reads.ts";
import { LocalChannel } from "../../../../src/node/local-channel.ts";
import { keepAlive, openNode, stopNode } from "../../../support/node-builder.ts";
import { workshop } from "../workshop.ts";

type Code = (ctx: WorkflowContext) => Promise<unknown>;

/** Returns the values of the signals before "end". */
async function collect(ctx: WorkflowContext, got: unknown[] = []): Promise<unknown[]> {
  for (let value; (value = await ctx.waitFor("next")) !== "end";) got.push(value);
  return got;
}

/** Two workers, of which one at a time takes runs. `starts` lists each execution of the code. */
async function twoWorkers(code: Code = collect, options: WorkflowWorkOptions = {}) {
  const w = await workshop();
  const starts: string[] = [];
  const workerOf = (name: string) =>
    w.runs.work(
      { onError: w.onError, ...options },
      (ctx) => (starts.push(`${name} ${ctx.id}`), code(ctx)),
    );
  const workers = { a: workerOf("a"), b: workerOf("b") };
  workers.b.pause();
  const send = async (to: "a" | "b", value: unknown, id = "r") => {
    workers[to === "a" ? "b" : "a"].pause();
    workers[to].resume();
    await w.runs.signal(id, "next", value, { start: null });
    await w.clock.advance(1);
    return w.runs.get(id);
  };
  return { ...w, starts, workers, send };
}

/** A test in which every history counts as long. */
function eagerTest(title: string, body: (t: TestContext) => Promise<void>): void {
  const eager = { historyShortCount: 0, historyTailMaxCount: 2, historyPageMaxCount: 3 };
  test(title, (t) => withLimits(eager, () => body(t)));
}

suite("a worker's cache", () => {
  test("only a short history is replayed at each wake, and no wake needs a read", async (t) => {
    await using w = await twoWorkers();
    const call = t.mock.method(LocalChannel.prototype, "call");
    for (let turn = 0; turn < 20; turn++) await w.send("a", turn);
    assert.equal(w.starts.length, limits.historyShortCount / 2);
    assert.ok(call.mock.calls.every(({ arguments: [verb] }) => verb !== "workflow.records"));
  });

  eagerTest("each worker follows the records and the UUIDs of the other", async () => {
    await using w = await twoWorkers(async (ctx) => {
      await collect(ctx);
      const uuid = ctx.uuid();
      return [uuid === (await ctx.step("uuid", () => uuid)), await collect(ctx)];
    });
    await w.send("a", 0);
    for (const value of ["end", 1, 2]) await w.send("b", value);
    await w.send("a", 3);
    await w.send("b", 4);
    assert.deepEqual((await w.send("a", "end")).result, [true, [1, 2, 3, 4]]);
    assert.deepEqual(w.starts, ["a r", "b r"]);
  });

  eagerTest("cacheRuns drops the run that has waited longest, and 0 keeps none", async () => {
    for (const [cacheRuns, expected] of [
      [2, "xyzy"],
      [0, "xyxzxy"],
    ] as const) {
      await using w = await twoWorkers(collect, { cacheRuns });
      for (const id of "xyxzxy") await w.send("a", 1, id);
      assert.deepEqual([w.starts.map((each) => each.at(-1)).join(""), w.warnings], [expected, []]);
    }
  });

  eagerTest("cacheBytes bounds the sum, and a larger run evicts no other", async () => {
    await using w = await twoWorkers(collect, { cacheBytes: 500_000 });
    for (const id of "xy") await w.send("a", "x".repeat(100_000), id);
    await w.send("a", "x".repeat(200_000), "z");
    for (const id of "yzx") await w.send("a", 1, id);
    assert.deepEqual(w.starts.slice(3), ["a z", "a x"]);
    assert.match(w.warnings.join(), /^run "z" needs about 6\d{5} bytes .* cacheBytes is 500000/);
  });

  test("workers without options share the default bounds", () =>
    withLimits({ historyShortCount: 0, runCacheDefaultCount: 1 }, async () => {
      await using w = await twoWorkers();
      await w.send("a", 1, "x");
      await w.send("b", 1, "y");
      await w.send("a", 2, "x");
      assert.deepEqual(w.starts, ["a x", "b y", "a x"]);
    }));

  eagerTest("an idle worker drops a run after ten minutes", async () => {
    await using w = await twoWorkers();
    const counts = [];
    for (const time of [0, "9m", "9m", "11m"]) {
      await w.clock.advance(time);
      await w.send("a", 1);
      counts.push(w.starts.length);
    }
    assert.deepEqual(counts, [1, 1, 1, 2]);
  });

  test("work refuses an invalid bound", async () => {
    await using w = await workshop();
    const work = (options: object) => () => w.runs.work(options, async () => {});
    assert.throws(work({ cacheRuns: -1 }), /cacheRuns is -1; it must be a whole number/);
    assert.throws(work({ cacheBytes: "1GB" }), /cacheBytes is "1GB"/);
  });

  eagerTest("a stop fences its unpushed tasks once, however often it wakes", async (t) => {
    const narrow = queue("narrow", { maxSize: 1 });
    await using w = await twoWorkers((ctx) =>
      Promise.all(["1", "2", "3", "4"].map((each) => ctx.task("t", narrow, each))),
    );
    await w.db.queue(narrow).create();
    await w.start();
    await w.db.queue(narrow).pop();
    const call = t.mock.method(LocalChannel.prototype, "call");
    for (const grace of ["9s", "8s", "7s"] as const) {
      await w.runs.cancel("r", { grace });
      assert.equal((await w.after()).state, "waiting");
    }
    const fences = call.mock.calls.filter(({ arguments: [, request] }) => "fence" in request);
    assert.deepEqual([fences.length, (await w.after("10s")).state], [3, "cancelled"]);
  });
});

suite("a run in memory that is outdated", () => {
  eagerTest("going back replaces it, and later wakes replay nothing", async () => {
    let price = 1;
    await using w = await twoWorkers(async (ctx) =>
      collect(ctx, [await ctx.step("price", () => price++)]),
    );
    await w.send("a", "x");
    await w.runs.retry("r", { from: "price" });
    await w.after();
    w.starts.length = 0;
    await w.send("a", "y");
    assert.deepEqual([(await w.send("a", "end")).result, w.starts.length], [[2, "x", "y"], 0]);
  });

  for (const how of ["restarts", "ends"])
    eagerTest(`it is not continued after another worker ${how} the run`, async () => {
      await using w = await twoWorkers(async (ctx) => {
        const got = await collect(ctx);
        return got[0] === 1 && how === "restarts" ? ctx.restart(null) : got;
      });
      await w.send("a", 1);
      for (const value of ["end", 2]) await w.send("b", value);
      assert.deepEqual((await w.send("a", "end")).result, [2]);
    });

  eagerTest("a variable that a step has changed does not block the run", async () => {
    await using w = await twoWorkers(async (ctx) => {
      let name = "replayed";
      await ctx.step("change", () => (name = "changed"));
      await collect(ctx);
      return collect(ctx, [await ctx.step(name, () => name)]);
    });
    await w.send("a", 1);
    await w.send("b", "end");
    assert.deepEqual([(await w.send("a", "end")).result, w.errors], [["replayed"], []]);
  });

  eagerTest("a stray end fails the run, and the retry does not use its result", async () => {
    const pauses: Promise<void>[] = [];
    await using w = await twoWorkers((ctx) => Promise.race([collect(ctx), ...pauses.splice(0)]));
    pauses.push(w.pause(100));
    for (const value of [1, 2]) await w.send("a", value);
    assert.match(String((await w.after(100)).error?.message), /awaits something outside a step/);
    await w.runs.retry("r");
    assert.deepEqual((await w.send("a", "end")).result, [1, 2]);
  });

  eagerTest("a database that differs in one early byte prevails", async () => {
    await using w = await twoDatabases();
    let startsCount = 0;
    const worker = w.runs.work((ctx) => (startsCount++, collect(ctx)));
    const other = w.standby.work((ctx) => collect(ctx));
    for (const turn of [1, 2, 3]) {
      await w.runs.signal("r", "next", turn);
      await w.standby.signal("r", "next", turn === 1 ? 7 : turn);
      await w.clock.advance(0);
    }
    await other.stop();
    w.promote(worker);
    await w.standby.signal("r", "next", "end");
    await w.clock.advance(0);
    assert.deepEqual([(await w.standby.get("r")).result, startsCount], [[7, 2, 3], 2]);
  });

  eagerTest("attempts that only the lost database has counted are made again", async () => {
    await using w = await twoDatabases();
    const attempts: number[] = [];
    const error = Object.assign(new RetryLater("down", "1s"), { stack: "" });
    let startsCount = 0;
    const code: Code = (run) => {
      startsCount++;
      return run.map("m", [1], (ctx) =>
        ctx.step("s", ({ attempt }) => (attempts.push(attempt), Promise.reject(error)), {
          attempts: 4,
        }),
      );
    };
    const worker = w.runs.work({ onError() {} }, code);
    const other = w.standby.work({ onError() {} }, code);
    await w.clock.advance(0);
    await other.stop();
    await w.clock.advance(2_500);
    w.promote(worker);
    await w.clock.advance(100);
    assert.deepEqual([attempts, startsCount], [[1, 1, 2, 3, 2], 2]);
  });
});

suite("a history that the worker cannot read", () => {
  for (const [code, state] of [
    ["NOQUORUM", "waiting"],
    ["DATADAMAGED", "failed"],
  ] as const)
    eagerTest(
      `after ${code} the run is ${state}, and goes on once the cause is gone`,
      async (t) => {
        await using w = await twoWorkers();
        await w.send("a", 1);
        const read = Reflect.get(RunReads.prototype, "read");
        const broken = t.mock.method(
          RunReads.prototype,
          "read",
          function (this: RunReads, ...given: Parameters<typeof read>) {
            if (given[0].verb === "workflow.records") throw new TrubaError(code, "bad disk");
            return read.apply(this, given);
          },
        );
        await w.send("b", "end");
        assert.deepEqual([(await w.after(900)).state, w.workers.b.inHand], [state, 0]);
        assert.match([...w.errors, ...w.warnings].join(), /bad disk/);
        broken.mock.restore();
        if (state === "failed") await w.runs.retry("r");
        assert.deepEqual((await w.after("2s")).result, [1]);
      },
    );
});

/** Both have the run "r" under one session id. The client of `runs` can move to the standby. */
async function twoDatabases() {
  const alive = keepAlive();
  const clock = new VirtualClock();
  const nodes = [await openNode({ clock }), await openNode({ clock })];
  const [first, second] = nodes.map((node) => new LocalChannel(node, clock, async () => {}));
  let current = must(first);
  const moving = new Proxy(current, {
    get(_, name) {
      const member: unknown = Reflect.get(current, name);
      return typeof member === "function" ? (member.bind(current) as unknown) : member;
    },
  });
  const seams = { clock, random: new SeededRandom(1), logger: silentLogger };
  const dbs = [new Truba(moving, seams), new Truba(must(second), seams)] as const;
  for (const db of dbs) await db.workflows("w").start(null, { id: "r" });
  return {
    clock,
    runs: dbs[0].workflows("w"),
    standby: dbs[1].workflows("w"),
    promote(worker: { pause(): void; resume(): void }) {
      worker.pause();
      current = must(second);
      worker.resume();
    },
    async [Symbol.asyncDispose]() {
      for (const db of dbs) await db.close();
      for (const node of nodes) await stopNode(node);
      alive[Symbol.dispose]();
    },
  };
}
