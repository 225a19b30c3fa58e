/** A stop treats the running tasks of a run like its steps. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as z from "zod";
import { must } from "../../../src/base/assert.ts";
import {
  FatalError,
  queue,
  type StepContext,
  type Task,
  type WorkflowContext,
  type WorkflowFunction,
} from "../../../src/index.ts";
import { Gate, refusal, until } from "../../support/checks.ts";
import { deliveryWorld } from "../../delivery/delivery-world.ts";
import { nameOn, SpreadWorld } from "../spread-world.ts";
import { undoable, workshop } from "./workshop.ts";

const shipping = queue("shipping", { schema: z.string(), result: z.string() });
const quiet = { onError() {} };

async function shop() {
  const w = await workshop();
  const tasks = w.db.queue(shipping);
  await tasks.create();
  const undoKeys: string[] = [];
  const undo = (result: unknown, { key }: StepContext) => {
    undoKeys.push(key);
    w.ran.push(`recall ${String(result)}`);
  };
  return {
    ...w,
    tasks,
    undoKeys,
    pop: async () => must(await tasks.pop()),
    ship: (ctx: WorkflowContext, options?: object) =>
      ctx.task("ship", shipping, "pear", { undo, ...options }),
    /** Starts handlers that ignore their signals. */
    shipIn: (ms: number, concurrency = 1) =>
      tasks.work({ onError: w.onError, concurrency }, async (_, { signal }) => {
        w.ran.push("start");
        await w.pause(ms);
        w.ran.push(signal.aborted ? "shipped, aborted" : "shipped");
        return "parcel";
      }),
    async cancel(time: string | number = 0) {
      await w.runs.cancel("r");
      return (await w.after(time)).state;
    },
  };
}

suite("the stop of a running task", () => {
  for (const stop of ["cancel", "timeout", "scope", "rollback"])
    test(`a ${stop} awaits the handler, and undoes its success first`, async () => {
      await using w = await shop();
      w.shipIn(12_000);
      const order: WorkflowFunction = async (ctx) => {
        await undoable(ctx, w.ran, "charge");
        await Promise.race([w.ship(ctx), ctx.sleep(stop === "rollback" ? "10s" : "1d")]);
        await ctx.rollback();
      };
      await w.deploy(
        stop === "scope"
          ? (run) => run.scope("s", { timeout: "10s" }, (ctx) => order(ctx, 0))
          : order,
      );
      await w.runs.start(0, { id: "r", timeout: stop === "timeout" ? "10s" : "1d" });
      await w.after("10s");
      if (stop === "cancel") await w.cancel();
      await w.after("2s");
      assert.deepEqual(w.ran, [
        "charge",
        "start",
        "shipped, aborted",
        "recall parcel",
        "undo charge",
      ]);
    });

  test("the grace outlasts the run's worker, and both workers report the handler that is given up", async () => {
    await using w = await shop();
    w.shipIn(60_000);
    const order: WorkflowFunction = (ctx) => w.ship(ctx, { grace: "5s" });
    await w.deploy(order);
    await w.start();
    await w.cancel("3s");
    await w.deploy(order);
    await w.runs.signal("r", "wake");
    assert.equal((await w.after(1_999)).state, "waiting");
    assert.equal((await w.after(1)).state, "cancelled");
    await w.after("1m");
    assert.match(
      w.errors.join("\n"),
      /^task "ship" was given up: .* 5000 ms \(grace\)\n.*not undone.*\n.*its effect may remain$/,
    );
  });

  test("a prefetched task does not start, and a failed one gets no further attempt", async () => {
    await using w = await shop();
    w.tasks.work({ ...quiet, prefetch: 2 }, async () => {
      w.ran.push("start");
      await w.pause(1_000);
      throw new Error("down");
    });
    await w.deploy((ctx) => Promise.all([w.ship(ctx), w.ship(ctx)]));
    await w.start();
    assert.equal((await w.tasks.count()).leased, 2);
    assert.equal(await w.cancel("1s"), "cancelled");
    assert.deepEqual([w.ran, Object.values(await w.tasks.count())], [["start"], [0, 0, 0, 0]]);
  });

  test("a plain cancel names the task that it waits for, and a second one bounds the wait", async () => {
    await using w = await shop();
    w.shipIn(60_000);
    await w.deploy((ctx) => Promise.all([w.ship(ctx), w.ship(ctx)]));
    await w.start();
    await w.cancel();
    assert.deepEqual((await w.after("40s")).cancelWaitsFor, [
      { workflow: "w", id: "r", type: "task", name: "ship" },
    ]);
    await w.runs.cancel("r", { grace: "1s" });
    assert.equal((await w.after("1s")).state, "cancelled");
    await w.after("1m");
  });

  test("a lost lease ends the wait", async () => {
    await using w = await shop();
    await w.deploy((ctx) => w.ship(ctx));
    await w.start();
    await w.pop();
    assert.equal(await w.cancel("29s"), "waiting");
    assert.deepEqual([(await w.after("1s")).state, await w.tasks.peek()], ["cancelled", []]);
  });

  test("the cancel of a blocked run waits for the handler, within the task's grace", async () => {
    await using w = await shop();
    w.shipIn(60_000);
    await w.deploy((ctx) => ctx.task("ship", shipping, "pear", { grace: "5s" }));
    await w.start();
    await w.deploy((ctx) => ctx.sleep("1d"));
    await w.cancel();
    assert.match(String((await w.after("4s")).error?.message), /for the handler of task "ship"$/);
    assert.equal((await w.after("1s")).state, "cancelled");
    assert.match(w.errors.join(), /task "ship" was given up/);
    await w.after("1m");
  });

  test("a task keeps its idempotency key over retries after a stop and after a failure", async () => {
    await using w = await shop();
    await w.deploy((run) => run.scope("s", { timeout: "5s" }, (ctx) => w.ship(ctx)));
    await w.start();
    const keys = new Set<unknown>();
    for (const ms of [5_000, 0, 5_000]) {
      const task = await w.pop();
      keys.add(task.idempotencyKey);
      await w.after(ms);
      await task.nack({ dead: true });
      await w.after();
      await w.runs.retry("r");
      await w.after();
    }
    assert.deepEqual([...keys], [(await w.pop()).idempotencyKey]);
  });

  test("a run goes back to a scope only once that has stopped its task", async () => {
    await using w = await shop();
    await w.deploy((run) =>
      run.scope("s", { timeout: "5s" }, (ctx) => ctx.task("ship", shipping, "pear")),
    );
    await w.start();
    const first = await w.pop();
    await w.after("5s");
    await assert.rejects(w.runs.retry("r", { from: "s", dryRun: true }), /an unfinished task/);
    await first.nack({ delay: 0 });
    await w.after();
    const { plan } = await w.runs.retry("r", { from: "s", dryRun: true });
    await w.runs.retry("r", { plan: must(plan) });
    await w.after();
    await (await w.pop()).ack({ result: "parcel" });
    assert.deepEqual((await w.after()).result, "parcel");
  });

  test("the request to an HTTP handler has the key, and its answer is awaited", async () => {
    await using here = await deliveryWorld({ queue: { concurrency: 1 } });
    const mails = here.db.queue("mails");
    await mails.create();
    const undone: string[] = [];
    const runs = here.db.workflows("w");
    runs.work(quiet, (ctx) =>
      Promise.all(
        ["a", "b"].map((name) => ctx.task(name, "mails", name, { undo: () => undone.push(name) })),
      ),
    );
    const { id } = await runs.start();
    const request = await here.next();
    assert.match(String(request.data["idempotencyKey"]), /\.task\.a\.1$/);
    await until(async () => (await mails.count()).waiting === 1);
    await runs.cancel(id);
    await until(async () => (await mails.count()).waiting === 0);
    request.answer({});
    await refusal(runs.result(id));
    assert.deepEqual(undone, ["a"]);
  });

  test("a stop on another partition survives the loss of the queue's leader", () =>
    SpreadWorld.run("abcd", async (cluster) => {
      const { db } = await cluster.connect(
        must(cluster.hosts.find((host) => host !== cluster.leaderOf(1))),
      );
      const tasks = db.queue(nameOn(1));
      await tasks.create();
      const ran: unknown[] = [];
      const runs = db.workflows("w");
      runs.work(quiet, (ctx) =>
        ctx.task("ship", tasks.name, "pear", { undo: () => ran.push("recall") }),
      );
      const finish = new Gate();
      tasks.work(quiet, async ({ signal }) => (await finish.opened, ran.push(signal.aborted)));
      const { id } = await runs.start(0, { id: nameOn(0, "run") });
      await cluster.pass(500);
      await runs.cancel(id);
      cluster.kill(cluster.leaderOf(1));
      await cluster.pass(8_000);
      finish.open();
      await refusal(runs.result(id));
      assert.deepEqual(ran, [true, "recall"]);
    }));
});

suite("undoUnfinished of a task", () => {
  const deliveries = {
    fails: (task: Task<string>) => task.nack({ delay: 0, reason: "down" }),
    "is given back": (task: Task<string>) => task.nack({ uncounted: true }),
    "is declined": (task: Task<string>) => task.nack({ dead: true, reason: new FatalError("no") }),
    "is abandoned": () => Promise.resolve(),
    "lacks its result": (task: Task<string>) => task.ack(),
    "has a refused result": (task: Task<string>) =>
      task.ack({ result: 7 }).catch(() => task[Symbol.asyncDispose]()),
  };
  const cases: [boolean, ...(keyof typeof deliveries)[]][] = [
    [false],
    [false, "is declined"],
    [true, "fails"],
    [true, "fails", "is declined"],
    [true, "is given back", "is declined"],
    [true, "is abandoned"],
    [true, "lacks its result"],
    [true, "has a refused result"],
  ];
  for (const [isUndone, ...ends] of cases)
    test(`a task that ${ends.join(" and ") || "only waits"} is ${isUndone ? "" : "not "}undone`, async () => {
      await using w = await shop();
      await w.deploy((ctx) => w.ship(ctx, { undoUnfinished: true }));
      await w.start();
      let task;
      for (const end of ends) await deliveries[end]((task = await w.pop()));
      await w.after();
      assert.equal(await w.cancel("1m"), "cancelled");
      assert.deepEqual(
        [...w.ran, ...w.undoKeys],
        isUndone ? ["recall undefined", task?.idempotencyKey] : [],
      );
    });

  test("a task does not inherit the option from its scope", async () => {
    await using w = await shop();
    await w.deploy((run) => run.scope("s", { undoUnfinished: true }, (ctx) => w.ship(ctx)));
    await w.start();
    await (await w.pop()).nack({ delay: 0 });
    assert.deepEqual([await w.cancel(), w.ran], ["cancelled", []]);
  });
});
