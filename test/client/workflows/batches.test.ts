/** The pushes and atomic groups that a run sends together. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { json, queue, VirtualClock, workflow, type WorkflowFunction } from "../../../src/index.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { AnyRequest } from "../../../src/protocol/verbs/requests.ts";
import { openNode, stopNode } from "../../support/node-builder.ts";
import { upTo } from "../../support/numbered.ts";
import { never, WorkerProcess } from "./random/random-process.ts";
import { workshop } from "./workshop.ts";

type Intercept = <T>(requests: readonly AnyRequest[], send: () => Promise<T>) => Promise<T>;

/** A node whose workers pass each write of the run "r" through a function. */
async function watched(code: WorkflowFunction) {
  const clock = new VirtualClock();
  const node = await openNode({ clock });
  const seams = { clock, random: new SeededRandom(1), logger: silentLogger };
  const db = new Truba(new LocalChannel(node, clock, () => Promise.resolve()), seams);
  const runs = db.workflows(workflow("w"));
  const workers: WorkerProcess[] = [];
  return {
    clock,
    db,
    runs,
    node,
    deploy(write: Intercept = (_, send) => send()) {
      const worker = new WorkerProcess(node, clock, { delivered() {}, write });
      workers.push(worker);
      new Truba(worker.channel, { ...seams, clock: worker.clock })
        .workflows(workflow("w"))
        .work({ onError() {} }, code);
      return worker;
    },
    async [Symbol.asyncDispose]() {
      for (const worker of workers) worker.kill();
      await stopNode(node);
    },
  };
}

const failedKeys = (error: { keys: string[] }) => error.keys;

const pushesOf = (requests: readonly AnyRequest[]) =>
  requests.filter(({ verb }) => verb === "workflow.pushtask" || verb === "queue.push").length;

for (const name of ["{r}jobs", "{other}jobs"])
  suite(`batches for the queue ${name}`, () => {
    const jobs = queue(name, { schema: json<number>() });
    const count = 12;
    const mapOfTasks: WorkflowFunction = async (run) => {
      await run.map("all", upTo(count), { concurrency: 5 }, (ctx, item) =>
        ctx.task("job", jobs, item),
      );
    };
    const allTasks: WorkflowFunction = async (ctx) => {
      await Promise.all(upTo(count).map((item) => ctx.task("job", jobs, item)));
    };
    const mapOfGroups: WorkflowFunction = (run) =>
      run.map("all", upTo(count), { concurrency: 5 }, (ctx, item) =>
        ctx.atomic("job", (group) => group.queue(jobs).push(item)),
      );

    test("the tasks that are ready together share one write", async () => {
      await using w = await watched(allTasks);
      await w.db.queue(jobs).create();
      const sizes: number[] = [];
      w.deploy(async (requests, send) => {
        const response = await send();
        sizes.push(pushesOf(requests));
        return response;
      });
      await w.runs.start(undefined, { id: "r" });
      await w.clock.advance(0);
      assert.deepEqual(sizes.filter(Boolean), [count]);
      assert.ok(sizes.length <= 5, `${sizes.length} writes`);
    });

    test("the groups of different items are in flight together, and share their record", async () => {
      await using w = await watched(mapOfGroups);
      await w.db.queue(jobs).create();
      let [inFlight, most, turns] = [0, 0, 0];
      w.deploy((requests, send) => {
        if (requests[0]?.verb === "workflow.turn") turns++;
        most = Math.max(most, (inFlight += pushesOf(requests)));
        return send().finally(() => (inFlight -= pushesOf(requests)));
      });
      await w.runs.start(undefined, { id: "r" });
      await w.clock.advance(0);
      assert.deepEqual([(await w.runs.get("r")).state, most], ["done", 5]);
      assert.ok(turns <= 7, `${turns} turns`);
    });

    for (const [title, code] of Object.entries({ mapOfTasks, allTasks, mapOfGroups }))
      test(`${title}: a crash after any write repeats nothing, and leaves no receipt`, async () => {
        for (let [last, hasCrashed] = [1, true]; hasCrashed; last++) {
          await using w = await watched(code);
          await w.db.queue(jobs).create();
          const ran: number[] = [];
          w.db.queue(jobs).work(({ value }) => void ran.push(value));
          let writes = 0;
          const first: WorkerProcess = w.deploy((_, send) => {
            if (++writes > last) return never();
            return writes < last ? send() : send().finally(() => (first.kill(), w.deploy()));
          });
          await w.runs.start(undefined, { id: "r" });
          await w.clock.advance(60_000);
          hasCrashed = first.isDead;
          assert.equal((await w.runs.get("r")).state, "done", `after write ${last}`);
          assert.deepEqual(ran, upTo(count), `after write ${last}`);
          await w.clock.advance(2 * limits.receiptWindowMs);
          const left = w.node.routes.map(({ local }) => must(local).stack.workflows.receipts.count);
          assert.deepEqual(left, [0, 0, 0, 0], `after write ${last}`);
        }
      });

    test("a scope's timeout after a crash stops all tasks of an unrecorded batch", async () => {
      await using w = await watched((run) =>
        run.scope("s", { timeout: "1s" }, allTasks as never).catch(({ name: is }) => is),
      );
      await w.db.queue(jobs).create();
      const first: WorkerProcess = w.deploy(async (requests, send) => {
        const response = await send();
        if (pushesOf(requests) > 0) first.kill();
        return response;
      });
      await w.runs.start(undefined, { id: "r" });
      await w.clock.advance(60_000);
      assert.equal((await w.db.queue(jobs).count()).waiting, count);
      w.deploy();
      await w.clock.advance(60_000);
      assert.equal((await w.runs.get("r")).result, "TimeoutError");
      assert.equal((await w.db.queue(jobs).count()).waiting, 0);
    });

    test("a cancel during a takeover stops all tasks of an unrecorded batch", async () => {
      await using w = await watched(allTasks);
      await w.db.queue(jobs).create();
      const first: WorkerProcess = w.deploy(async (requests, send) => {
        const response = await send();
        if (pushesOf(requests) > 0) first.kill();
        return response;
      });
      await w.runs.start(undefined, { id: "r" });
      await w.clock.advance(60_000);
      // Its reply spares the stop a further delivery, which would look for all receipts.
      await must(await w.db.queue(jobs).pop()).ack();
      await w.clock.advance(1_000);
      let cancelled: Promise<unknown> | undefined;
      w.deploy((_, send) => (cancelled ??= w.runs.cancel("r")).then(send));
      await w.clock.advance(60_000);
      if (cancelled === undefined) await w.runs.cancel("r");
      await w.clock.advance(60_000);
      assert.equal((await w.runs.get("r")).state, "cancelled");
      assert.equal((await w.db.queue(jobs).count()).waiting, 0);
    });

    test("a stalled worker's batch is refused after a cancel", async () => {
      await using w = await watched(allTasks);
      await w.db.queue(jobs).create();
      const kind = name === "{r}jobs" ? "workflow.turn" : "workflow.receipt";
      const first: WorkerProcess = w.deploy((requests, send) => {
        if (pushesOf(requests) > 0 && requests[0]?.verb === kind) first.stall();
        return send();
      });
      await w.runs.start(undefined, { id: "r" });
      await w.clock.advance(1);
      await w.runs.cancel("r");
      w.deploy();
      await w.clock.advance(120_000);
      first.resume();
      await w.clock.advance(1_000);
      assert.equal((await w.runs.get("r")).state, "cancelled");
      assert.equal((await w.db.queue(jobs).count()).waiting, 0);
    });

    test("a queue with some capacity gets the first tasks at once, and the others in order", async () => {
      await using w = await workshop();
      const tasks = w.db.queue(queue(name, { schema: json<number>(), maxSize: 5 }));
      await tasks.create();
      await w.deploy(allTasks);
      await w.start();
      assert.deepEqual(
        (await tasks.peek()).map(({ value }) => value),
        upTo(5),
      );
      assert.equal(w.errors.length, 1);
      tasks.work(({ value }) => void w.ran.push(value));
      assert.equal((await w.after("1m")).state, "done");
      assert.deepEqual(w.ran, upTo(count));
    });

    test("a refused push or group fails only its own item", async () => {
      await using w = await workshop();
      const tasks = w.db.queue(queue(name, { maxPayload: 100 }));
      await tasks.create();
      tasks.work((task) => void w.ran.push(task.text()));
      const values = ["a", "b", "x".repeat(101), "c", "x".repeat(2_000_000), "d"];
      await w.deploy(async (run) => {
        return [
          await run
            .map("tasks", values, async (ctx, value) => {
              await ctx.task("job", name, value);
            })
            .catch(failedKeys),
          await run
            .map("groups", values, (ctx, value) =>
              ctx.atomic("job", (group) => group.queue(name).push(value)),
            )
            .catch(failedKeys),
        ];
      });
      assert.deepEqual((await w.start()).result, [
        ["2", "4"],
        ["2", "4"],
      ]);
      assert.deepEqual(w.ran.join(""), "abcdabcd");
    });

    test("no call passes an atomic group of its own item, or one outside maps", async () => {
      await using w = await workshop();
      await w.db.queue(jobs).create();
      w.db.queue(jobs).work(({ value }) => void w.ran.push(value));
      const mixed: WorkflowFunction = (ctx, first) =>
        Promise.all(
          upTo(4).map((at) =>
            at % 2 === 0
              ? ctx.task("job", jobs, Number(first) + at)
              : ctx.atomic("job", (group) => group.queue(jobs).push(Number(first) + at)),
          ),
        );
      await w.deploy(async (run) => {
        await mixed(run, 0);
        await run.map("all", [10, 20], async (ctx, first) => mixed(ctx as never, first));
      });
      await w.start();
      const of = (tens: number) => w.ran.filter((each) => Math.floor(Number(each) / 10) === tens);
      assert.deepEqual(
        [0, 1, 2].map(of),
        [0, 10, 20].map((first) => upTo(4).map((at) => first + at)),
      );
    });

    test("outside maps, a refused group keeps the next one from being applied", async () => {
      await using w = await workshop();
      await w.db.queue(jobs).create();
      await w.deploy((ctx) =>
        Promise.all([
          ctx.atomic("check", (group) => group.records().check(`${name}-key`, 7)),
          ctx.atomic("push", (group) => group.queue(jobs).push(1)),
        ]),
      );
      assert.equal((await w.start()).state, "failed");
      assert.deepEqual(await w.db.queue(jobs).peek(), []);
    });
  });
