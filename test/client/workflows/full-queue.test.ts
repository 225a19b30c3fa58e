/** `ctx.task` with a queue that has no capacity. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { json, queue, VirtualClock, workflow, type WorkflowContext } from "../../../src/index.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";
import { upTo } from "../../support/numbered.ts";
import { WorkerProcess } from "./random/random-process.ts";
import { workshop } from "./workshop.ts";

for (const name of ["{r}jobs", "{other}jobs"])
  suite(`tasks for the full queue ${name}`, () => {
    const jobs = queue(name, { schema: json<number>(), maxSize: 1 });
    const fanOut = (ctx: WorkflowContext, count: number) =>
      Promise.all(upTo(count).map((item) => ctx.task("job", jobs, item, { group: "g" }))).then(
        ({ length }) => length,
      );

    async function withFullQueue() {
      const w = await workshop();
      const tasks = w.db.queue(jobs);
      await tasks.create();
      await tasks.push(-1);
      return { ...w, tasks, consume: () => tasks.work(({ value }) => void w.ran.push(value)) };
    }

    test("the run waits with one record and one report, and goes on when there is capacity", async () => {
      await using w = await withFullQueue();
      await w.deploy((ctx) => fanOut(ctx, 3));
      await w.start();
      const { state, steps = [] } = await w.after("10m");
      assert.deepEqual([state, steps.length, w.errors.length], ["waiting", 1, 1]);
      const { errors, untilMs } = must(steps[0]);
      assert.deepEqual([errors.length, untilMs], [1, undefined]);
      assert.match(must(errors[0]).message, /the limit is 1.*the run waits/);
      w.consume();
      assert.equal((await w.after(limits.fullQueueDelayMaxMs)).result, 3);
    });

    test("a later call does not overtake a waiting one", async () => {
      await using w = await withFullQueue();
      await w.deploy(async (ctx) => {
        const first = fanOut(ctx, 4);
        await ctx.waitFor("more");
        await Promise.all([first, ctx.task("late", jobs, 4, { group: "g" })]);
      });
      await w.start();
      await w.after("5s");
      await w.tasks.purge();
      await w.runs.signal("r", "more");
      w.consume();
      await w.after("10m");
      assert.deepEqual(w.ran, upTo(5));
    });

    test("each reply lets the next push follow at once, also beside a running step", async () => {
      await using w = await withFullQueue();
      const count = limits.fullQueueRecordsCount + 5;
      await w.tasks.purge();
      await w.deploy((ctx) => Promise.all([fanOut(ctx, count), ctx.step("s", () => w.pause(900))]));
      await w.start();
      for (const item of upTo(count)) {
        const task = must(await w.tasks.pop());
        assert.equal(task.value, item);
        await task.ack();
        await w.clock.advance(0);
      }
      assert.equal((await w.after("1s")).state, "done");
      assert.equal(w.errors.length, limits.fullQueueRecordsCount);
    });

    test("crashes neither repeat nor reorder pushes, and each task costs few writes", async () => {
      const clock = new VirtualClock();
      const node = await openNode({ clock });
      const seams = { clock, random: new SeededRandom(1), logger: silentLogger };
      const db = new Truba(new LocalChannel(node, clock, () => Promise.resolve()), seams);
      const count = 30;
      let writes = 0;
      let worker: WorkerProcess | undefined;
      const restart = (): void => {
        worker?.kill();
        worker = new WorkerProcess(node, clock, {
          delivered() {},
          write: (_, send) => (++writes % 11 === 0 ? send().finally(restart) : send()),
        });
        new Truba(worker.channel, { ...seams, clock: worker.clock })
          .workflows(workflow("w"))
          .work({ onError() {} }, (ctx) => fanOut(ctx, count));
      };
      try {
        await db.queue(jobs).create();
        restart();
        await db.workflows(workflow("w")).start(undefined, { id: "r" });
        for (const item of [...upTo(count), undefined]) {
          await clock.advance(500);
          const task = await db.queue(jobs).pop();
          assert.equal(task?.value, item);
          await task?.ack();
        }
        assert.equal((await db.workflows(workflow("w")).get("r")).result, count);
        assert.ok(writes < 20 * count, `${writes} writes`);
      } finally {
        worker?.kill();
        await stopNode(node);
      }
    });

    test("steps and other queues go on, and a cancel ends the wait", async () => {
      await using w = await withFullQueue();
      await w.db.queue("free").create();
      w.db.queue("free").work(() => {});
      await w.deploy(async (ctx) => {
        const all = fanOut(ctx, 3);
        await ctx.task("free", "free", "x");
        await ctx.step("after", () => w.ran.push("after"));
        await all;
      });
      await w.start();
      await w.runs.cancel("r");
      assert.equal((await w.after()).state, "cancelled");
      w.consume();
      await w.after("1m");
      assert.deepEqual(w.ran, ["after", -1]);
    });

    test("a scope's timeout ends its wait, and the next call takes its place", async () => {
      await using w = await withFullQueue();
      await w.deploy((run) =>
        Promise.all([
          run.scope("s", { timeout: "2s" }, (ctx) => fanOut(ctx, 2)).catch(({ name: is }) => is),
          run.sleep(1).then(async () => (await run.task("next", jobs, 7), "pushed")),
        ]),
      );
      await w.start();
      await w.after("3s");
      w.consume();
      assert.deepEqual((await w.after("5s")).result, ["TimeoutError", "pushed"]);
      assert.deepEqual(w.ran, [-1, 7]);
    });
  });
