/** Stopping workers and closing the database while the node is away, in virtual time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { ProcessClock } from "../../simulator/process-clock.ts";
import type { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import { Gate } from "../support/checks.ts";
import { withPendingTimers } from "./pending-timers.ts";
import { RunningWork } from "./running-work.ts";
import { SpreadWorld } from "./spread-world.ts";

/** The limit, and a second to close a silent connection. */
const briefMs = limits.clientStopMaxMs + 2_000;
const allWorkers = ['queue "{a}jobs"', 'sessions of kind "orders"', 'workflow "imports"'];

/** A client with a running task, session and step. */
async function startScene(world: SpreadWorld) {
  const clock = withPendingTimers(new ProcessClock(world.clock));
  const channel = new RespChannel({ ...world.clientOptions("a"), clock, timeoutMs: 30_000 });
  const db = new Truba(channel, { clock, random: world.random });
  await channel.ready();
  const gate = new Gate();
  const work = await RunningWork.start(db, {
    tags: ["a"],
    until: (holds) => world.until(holds),
    body: () => gate.opened,
  });
  return {
    world,
    clock,
    db,
    work,
    finishHandlers: (): Promise<void> => {
      gate.open();
      return world.pass(100);
    },
    stopInTurn: async (): Promise<void> => {
      for (const worker of work.workers) await worker.stop();
    },
    ends: (stop: Promise<unknown>): Promise<boolean> =>
      Promise.race([stop.then(() => true), world.pass(briefMs).then(() => false)]),
    /** The workers that have reported unconfirmed work since the last call. */
    reporters: (): string[] =>
      (work.errors.splice(0) as TrubaError[])
        .map(({ message }) => /^the worker of (.*) has stopped/.exec(message)?.[1] ?? message)
        .sort(),
  };
}

type Scene = Awaited<ReturnType<typeof startScene>>;

function scene(title: string, body: (scene: Scene) => Promise<void>, hosts = "a"): void {
  test(title, () =>
    SpreadWorld.run(hosts, async (world) => body(await startScene(world)), { placement: "full" }),
  );
}

async function assertStored(world: SpreadWorld, host = "a"): Promise<void> {
  const { db } = await world.connect(host);
  const { waiting, leased } = await db.queue("{a}jobs").stats();
  const sessions = await db.sessions("orders").list();
  const [run] = await db.workflows("imports").list();
  assert.deepEqual([waiting + leased, sessions.length, run?.state], [0, 0, "done"]);
}

const faults = {
  dead: (world: SpreadWorld) => world.kill("a"),
  silent: (world: SpreadWorld) => world.network.partition("client", "a"),
};

for (const [name, strike] of Object.entries(faults))
  suite(`with a ${name} node`, () => {
    scene("close gives up, reports each result, and leaves no timer", async (it) => {
      strike(it.world);
      await it.finishHandlers();
      assert.equal(await it.ends(it.db.close()), true);
      assert.deepEqual(it.reporters(), allWorkers);
      assert.equal(it.clock.timers.size, 0);
    });

    scene("close does not report the handlers that it aborts", async (it) => {
      strike(it.world);
      assert.equal(await it.ends(it.db.close()), true);
      assert.deepEqual(it.reporters(), []);
    });

    scene("three stops and a close share one limit", async (it) => {
      strike(it.world);
      await it.finishHandlers();
      const stopped = it.stopInTurn().then(() => assert.deepEqual(it.reporters(), allWorkers));
      assert.equal(await it.ends(stopped.then(() => it.db.close())), true);
    });

    scene("stop gives up on handlers that await their own settlement", async (it) => {
      const gate = new Gate();
      const [jobs, errands] = [it.db.queue("default"), it.db.sessions("errands")];
      await errands.create();
      await Promise.all([jobs.push("a"), errands.start("a")]);
      const workers = [
        jobs.work({ onError() {} }, (task) => gate.opened.then(() => task.ack())),
        errands.handle({ onError() {} }, (errand) => gate.opened.then(() => errand.delete())),
      ];
      await it.world.until(() => workers.every(({ inHand }) => inHand === 1));
      strike(it.world);
      gate.open();
      assert.deepEqual(await Promise.all(workers.map((each) => it.ends(each.stop()))), [
        true,
        true,
      ]);
    });

    scene("a consumer gives up returning its prefetched tasks", async ({ db, world, ends }) => {
      for (const value of "ab") await db.queue("default").push(value);
      const consumer = db.queue("default").consume();
      await consumer.next();
      await world.pass(100);
      strike(world);
      assert.equal(await ends(consumer.return()), true);
    });
  });

suite("a stop keeps finished work", () => {
  scene("close stores all results if the node returns just before the limit", async (it) => {
    it.world.kill("a");
    await it.finishHandlers();
    // By now the back-offs are at their longest.
    await it.world.pass(2_000);
    const closed = it.db.close();
    await it.world.pass(limits.clientStopMaxMs - 500);
    await it.world.resume("a");
    await closed;
    assert.deepEqual(it.reporters(), []);
    await assertStored(it.world);
  });

  scene("close waits for a step's result that follows another write", async (it) => {
    await it.finishHandlers();
    const runs = it.db.workflows("alone");
    runs.work((ctx) => ctx.step("slow", () => it.world.pass(limits.stepReportMs + 200)));
    const { id } = await runs.start();
    await it.world.pass(100);
    it.world.kill("a");
    await it.world.pass(limits.stepReportMs + 200);
    await Promise.all([it.db.close(), it.world.pass(500).then(() => it.world.resume("a"))]);
    const { db } = await it.world.connect("a");
    const [run] = await db.workflows("alone").list();
    assert.deepEqual([run?.id, run?.state], [id, "done"]);
  });

  scene("close cuts short the back-offs of the call and the connection", async (it) => {
    await it.finishHandlers();
    await it.db.queue("default").push("a");
    const task = await it.db.queue("default").pop({ lease: "1h" });
    it.world.kill("a");
    await withLimits({ clientStopMaxMs: 3 * limits.clientStopRetryMs }, async () => {
      const acknowledged = task?.ack();
      await it.world.pass(12_000);
      await it.world.resume("a");
      await Promise.all([acknowledged, it.db.close()]);
    });
  });

  scene(
    "close stores all results through a failover",
    async (it) => {
      it.world.kill("a");
      it.world.network.partition("client", "b");
      it.world.network.partition("client", "c");
      await it.finishHandlers();
      await Promise.all([it.db.close(), it.world.pass(500).then(() => it.world.network.healAll())]);
      assert.deepEqual(it.reporters(), []);
      await assertStored(it.world, "b");
    },
    "abc",
  );

  scene("stop waits for running handlers beyond the limit", async (it) => {
    it.world.kill("a");
    const stops = it.work.workers.map((worker) => worker.stop());
    assert.equal(await it.ends(Promise.race(stops)), false);
    await it.finishHandlers();
    await Promise.all([...stops, it.world.resume("a")]);
    assert.deepEqual(it.reporters(), []);
    await assertStored(it.world);
  });

  scene("an open database stores the results after stop has given up", async (it) => {
    it.world.kill("a");
    await it.finishHandlers();
    assert.equal(await it.ends(it.stopInTurn()), true);
    await it.world.resume("a");
    await it.world.pass(2 * limits.clientRetryMaxMs);
    await assertStored(it.world);
  });

  for (const reason of ["a successful write", "a long pause"])
    scene(`the limit starts again after ${reason}`, async ({ db, world, ends }) => {
      const jobs = db.queue("default");
      await jobs.push("a");
      const task = await jobs.pop({ lease: "1h" });
      faults.silent(world);
      task?.ack().catch(() => {});
      assert.equal(await ends(jobs.consume().return()), true);
      if (reason === "a long pause") await world.pass(briefMs);
      else {
        world.network.healAll();
        await jobs.push("b");
        const next = await jobs.pop({ lease: "1h" });
        faults.silent(world);
        next?.ack().catch(() => {});
      }
      const waited = world.pass(limits.clientStopMaxMs / 2).then(() => "waits");
      assert.equal(await Promise.race([jobs.consume().return(), waited]), "waits");
    });
});
