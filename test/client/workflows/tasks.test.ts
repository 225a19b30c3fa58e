/** `ctx.task` and `RetryLater`. Crashes are in `random.test.ts`. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as z from "zod";
import { must } from "../../../src/base/assert.ts";
import {
  bytes,
  FatalError,
  json,
  queue,
  RetryLater,
  session,
  TimeoutError,
  TrubaError,
  type WorkflowFunction,
} from "../../../src/index.ts";
import { workshop } from "./workshop.ts";

const calls = queue("{m}calls", { schema: json<string>(), result: z.string(), priorities: "any" });

async function withQueue() {
  const w = await workshop();
  const tasks = w.db.queue(calls);
  await tasks.create();
  return { ...w, tasks, pop: async () => must(await tasks.pop()) };
}

const askThree: WorkflowFunction = (ctx) =>
  Promise.all(
    [3, 1, 2].map((priority) =>
      ctx.task("ask", calls, `p${priority}`, { priority, group: `g${priority}` }),
    ),
  );

const countResults: WorkflowFunction = async (ctx) => {
  const all = await Promise.all(Array.from({ length: 24 }, () => ctx.task("t", "default", "")));
  return [
    all.filter((result) => result !== undefined).length,
    await ctx.task("ok", "default", "ok"),
  ];
};

const factsOf = (error: Error & { code: string; status?: number }) => [
  [FatalError, TimeoutError, TrubaError].findIndex((type) => error instanceof type),
  `${error.code} ${error.status} ${error.message.replace(/^task \d+ of queue "{m}calls" /, "")}`,
];

suite("the tasks of a run", () => {
  test("tasks follow the priorities, groups and rate of their queue, while the run has no worker", async () => {
    await using w = await withQueue();
    await w.tasks.alter({ rate: { max: 1, per: "1s" } });
    await w.deploy(askThree);
    const { state, steps = [] } = await w.start();
    assert.deepEqual([state, steps[2]?.name, steps[2]?.queue], ["waiting", "ask#3", "{m}calls"]);
    await w.deploy();
    w.tasks.work(({ value, group }) => (w.ran.push(group), value.toUpperCase()));
    await w.after(1_500);
    assert.deepEqual(w.ran, ["g1", "g2"]);
    await w.after("30d");
    await w.deploy(askThree);
    assert.deepEqual(await w.runs.result("r"), ["P3", "P1", "P2"]);
  });

  const ends: Record<string, (w: Awaited<ReturnType<typeof withQueue>>) => Promise<unknown>> = {
    "dead: declined": async (w) => (await w.pop()).nack({ dead: true, reason: "declined" }),
    expired: (w) => w.after("1m"),
    cancelled: (w) => w.tasks.purge(),
    "cancelled: its queue was deleted": async (w) => (await w.pop(), w.tasks.delete()),
  };
  for (const [end, cause] of Object.entries(ends))
    test(`the call throws TASKFAILED if its task is ${end}; a retry pushes another`, async () => {
      await using w = await withQueue();
      await w.deploy((ctx) => ctx.task("ask", calls, "q", { expiry: "1m" }));
      await w.start();
      await cause(w);
      const { error } = await w.after("1s");
      assert.equal(error?.code, "TASKFAILED");
      assert.equal(error.message.replace(/\d+/, "N"), `task N of queue "{m}calls" is ${end}`);
      await w.tasks.create();
      await w.tasks.revive();
      await (await w.tasks.pop())?.ack({ result: "revived" });
      await w.runs.retry("r");
      assert.equal((await w.after()).state, "waiting");
      await (await w.pop()).ack({ result: "second" });
      assert.equal((await w.after()).result, "second");
    });

  test("each task has its own idempotency key, which is the same in every delivery", async () => {
    await using w = await withQueue();
    await w.deploy(askThree);
    await w.start();
    await w.tasks.push("of no run", { priority: 4 });
    const first = await w.pop();
    await first.nack({ delay: 0 });
    const keys = (await w.tasks.popMany(4)).map((task) => task.idempotencyKey);
    assert.deepEqual([new Set(keys).size, keys[0]], [4, first.idempotencyKey]);
  });

  for (const deadLetter of [null, "{m}calls.dead"])
    test(`a task keeps its idempotency key after its death, with deadLetter ${deadLetter}`, async () => {
      await using w = await withQueue();
      await w.tasks.alter({ deadLetter, onDead: true });
      await w.deploy((ctx) => ctx.task("ask", calls, "q"));
      await w.start();
      const first = await w.pop();
      await first.nack({ dead: true });
      assert.equal((await w.after()).state, "failed");
      const reported = Promise.withResolvers<string | undefined>();
      const worker = w.tasks.work(
        { onDead: (dead) => reported.resolve(dead.idempotencyKey) },
        () => "",
      );
      await w.after();
      assert.equal(await reported.promise, first.idempotencyKey);
      await worker.stop();
      await w.tasks.revive();
      assert.equal((await w.pop()).idempotencyKey, first.idempotencyKey);
    });

  test("a moved task still replies, and a cancel finds it in its new queue", async () => {
    await using w = await withQueue();
    const other = w.db.queue("{m}other");
    await other.create();
    const undo = (result: string) => w.ran.push(`undo ${result}`);
    await w.deploy((ctx) =>
      Promise.all(["a", "b"].map((name) => ctx.task(name, calls, name, { undo }))),
    );
    await w.start();
    for (const { task } of await w.tasks.peek()) await w.tasks.move(task, { to: other });
    assert.equal((await w.after()).state, "waiting");
    const [first, second] = await other.popMany(2);
    await Promise.all([first?.ack({ result: '"a"' }), w.runs.cancel("r")]);
    assert.deepEqual([(await w.after()).state, second?.signal.aborted], ["waiting", true]);
    await second?.nack({ delay: 0 });
    assert.deepEqual([(await w.after()).state, w.ran], ["cancelled", ["undo a"]]);
  });

  test("a scope's timeout cancels its task, and a retry pushes it again", async () => {
    await using w = await withQueue();
    await w.deploy((run) =>
      run.scope("s", { timeout: "1s" }, (ctx) => ctx.task("ask", calls, "q")),
    );
    await w.start();
    assert.equal((await w.after("1s")).error?.name, "TimeoutError");
    assert.deepEqual(await w.tasks.peek(), []);
    await w.runs.retry("r");
    await w.after();
    await (await w.pop()).ack({ result: "late" });
    assert.equal((await w.after()).result, "late");
  });

  test("cancelling a blocked run cancels its task", async () => {
    await using w = await withQueue();
    await w.deploy((ctx) => ctx.task("ask", calls, "q"));
    await w.start();
    await w.deploy((ctx) => ctx.sleep("1d"));
    await w.runs.cancel("r");
    assert.equal((await w.after()).state, "cancelled");
    assert.deepEqual(await w.tasks.peek(), []);
  });

  test("a full queue is retried, and a missing one fails the call", async () => {
    await using w = await withQueue();
    await w.tasks.alter({ maxSize: 1 });
    await w.tasks.push("other");
    await w.deploy(async (ctx) => [
      await ctx.task("ask", calls, "q"),
      await ctx
        .task("ask", "none", "q")
        .catch(({ code, message }: { code: string; message: string }) => `${code} ${message}`),
    ]);
    assert.match(
      String((await w.start()).steps?.[0]?.errors[0]?.message),
      /^queue .* the limit is 1/,
    );
    w.tasks.work(({ value }) => value);
    assert.deepEqual((await w.after("1s")).result, [
      "q",
      `NOQUEUE there is no queue "none"; create it with the queue's create()`,
    ]);
  });

  test("results keep their bytes with the schema bytes(), and a bad result fails only its own call", async () => {
    await using w = await withQueue();
    const asBytes = queue(calls.name, { result: bytes() });
    const results = [Buffer.from("\ufeffé"), Buffer.of(255, 0), Buffer.alloc(500_000), undefined];
    await w.deploy(async (ctx) => {
      const raw = results.map(() => ctx.task("raw", asBytes, "q"));
      const bad = [calls, calls, calls, asBytes].map((target) =>
        ctx.task<string, unknown>("bad", target, "q").catch(({ code }: { code: string }) => code),
      );
      const all = await Promise.all([...raw, ...bad]);
      await ctx.sleep(1);
      w.ran.push(...all);
    });
    await w.start();
    const handed = await w.db.queue(calls.name).popMany(8);
    for (const [at, result] of [
      ...results,
      "7",
      "{",
      undefined,
      Buffer.alloc(2 ** 20, 255),
    ].entries())
      await handed[at]?.ack({ result });
    await w.after("1s");
    assert.deepEqual(w.ran, [
      ...results.map((result) => new Uint8Array(result ?? [])),
      "BADVALUE",
      "BADVALUE",
      "BADVALUE",
      "TOOLARGE",
    ]);
  });

  const returned = [
    false,
    "12 mails",
    null,
    { at: new Date(0) },
    undefined,
    new Map(),
    1n,
    "x".repeat(2e6),
  ];
  const received = [
    false,
    "12 mails",
    null,
    { at: new Date(0).toJSON() },
    ...Array.from({ length: 4 }),
  ];
  for (const how of ["a handler", "a batch", "ack"])
    test(`without a schema, the result of ${how} arrives as JSON, or as undefined`, async () => {
      await using w = await workshop();
      const tasks = w.db.queue("default", { schema: json<number>() });
      const count = how === "ack" ? 5 : returned.length;
      await w.deploy(
        async (ctx) => {
          const all = await Promise.all(
            Array.from({ length: count }, (_, at) => ctx.task("t", "default", at)),
          );
          await ctx.sleep(1);
          w.ran.push(...all);
        },
        { cacheRuns: 0 },
      );
      await w.start();
      if (how === "a handler") tasks.work(({ value }) => returned[value]);
      else if (how === "ack") tasks.work((task) => task.ack({ result: returned[task.value] }));
      else tasks.workBatches({ size: count }, (all) => all.map(({ value }) => returned[value]));
      assert.equal((await w.after("1m")).state, "done");
      assert.deepEqual(w.ran, received.slice(0, count));
    });

  test("without a schema, a handler's text stays text even if it looks like a number", async () => {
    await using w = await workshop();
    w.db.queue("default").work(() => "12");
    await w.deploy((ctx) => ctx.task("t", "default", ""));
    assert.equal((await w.start()).result, "12");
  });

  test("large results without a schema fill neither the history nor the run's pending replies", async () => {
    await using w = await workshop();
    await w.deploy(countResults);
    await w.start();
    await w.deploy();
    w.db.queue("default").work((task) => task.text() === "ok" || "x".repeat(900_000));
    await w.after("1m");
    await w.deploy(countResults);
    const { state, result } = await w.after("1m");
    assert.deepEqual([state, result], ["done", [2, true]]);
  });

  test("a task that is left at a restart goes on, and its reply does not reach the next call", async () => {
    await using w = await withQueue();
    await w.deploy((ctx, input) => {
      const result = ctx.task("ask", calls, String(input));
      return input === "old" ? ctx.restart("new") : result;
    });
    await w.start("old");
    w.tasks.work(({ value }) => (w.ran.push(value), value));
    assert.deepEqual([(await w.after()).result, w.ran], ["new", ["old", "new"]]);
  });

  test("a caught error has the class and the members of the handler's error", async () => {
    await using w = await withQueue();
    await w.tasks.alter({ maxDeliveries: 1 });
    w.tasks.work({ onError() {}, timeout: "1s" }, async ({ value }) => {
      if (value === "slow") await w.pause(2_000);
      const error = value === "fatal" ? new FatalError("no") : new Error("no");
      throw Object.assign(error, { status: 402, code: "OWN" });
    });
    await w.deploy((ctx) =>
      Promise.all(
        ["fatal", "slow", "plain"].map((name) => ctx.task(name, calls, name).catch(factsOf)),
      ),
    );
    await w.start();
    assert.deepEqual((await w.after("5s")).result, [
      [0, "TASKFAILED 402 is dead: no"],
      [1, "TASKFAILED undefined is dead: the handler took longer than 1000 ms"],
      [2, "TASKFAILED 402 is dead: no"],
    ]);
  });

  test("the error of a dead task has its handler's stack", async () => {
    await using w = await withQueue();
    w.tasks.work({ onError() {} }, function askModel(): string {
      throw new FatalError("declined");
    });
    await w.deploy((ctx) => ctx.task("ask", calls, "q"));
    assert.match(String((await w.start()).error?.stack), /askModel/);
  });
});

suite("RetryLater", () => {
  test("it sets the delay of a step, a task and a session, and counts as an attempt", async () => {
    await using w = await withQueue();
    const { onError } = w;
    const limited = (name: string) => (): never => {
      w.ran.push(name);
      throw new RetryLater("rate limited", "40s");
    };
    const sessions = w.db.sessions(session("kind"));
    await sessions.create();
    sessions.handle({ onError }, limited("session"));
    w.tasks.work({ onError }, limited("task"));
    await w.deploy((ctx) => ctx.step("s", limited("step"), { attempts: 2 }));
    await Promise.all([sessions.start("s"), w.tasks.push("t")]);
    await w.start();
    await w.after(39_999);
    assert.equal(w.ran.length, 3);
    assert.equal((await w.after(1)).error?.name, "RetryLater");
    assert.equal(w.ran.length, 6);
  });

  test("it rejects a delay that is not a duration", () => {
    for (const delay of ["soon", Number.NaN, Date.now(), undefined] as never[])
      assert.throws(() => new RetryLater("no", delay), {
        code: "BADVALUE",
        message: /delay of RetryLater/,
      });
  });
});
