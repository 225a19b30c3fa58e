/** Workers of a server whose connection breaks, or whose process stands still, without a death. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ProcessClock } from "../../simulator/process-clock.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { delay } from "../../src/base/time/clock.ts";
import { queue } from "../../src/client/definitions.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import { workerStopped } from "../../src/protocol/reason.ts";
import { pluck } from "../support/checks.ts";
import { RunningWork } from "./running-work.ts";
import { SpreadWorld } from "./spread-world.ts";

const onServer = (body: (world: SpreadWorld) => Promise<void>) =>
  SpreadWorld.run("a", body, { placement: "full", maxMs: 1_000_000 });
const quiet = { onError() {} };

/** A client in a process of its own. */
async function processOn(world: SpreadWorld, host: string) {
  const clock = new ProcessClock(world.clock);
  const network = world.network.host(host, clock);
  const options = { ...world.clientOptions("a"), clock, network, timeoutMs: 30_000 };
  const channel = new RespChannel(options);
  const db = new Truba(channel, { clock, random: world.random });
  await channel.ready();
  /** Resolves in the process, as the first thing that it does afterwards. */
  const block = (ms: number): Promise<void> => {
    const woken = delay(clock, 0);
    clock.pause();
    world.clock.after(ms, () => clock.resume());
    return woken;
  };
  const kill = (): void => {
    network.kill();
    clock.kill();
  };
  /** Acts once, right after the next request with one of these verbs has left. */
  const afterSending = (verbs: readonly string[], act: () => unknown): void => {
    const call = channel.call.bind(channel);
    channel.call = (verb, request, how) => {
      if (verbs.includes(verb)) {
        channel.call = call;
        world.clock.after(0, act);
      }
      return call(verb, request, how);
    };
  };
  return { db, clock, block, kill, afterSending };
}

function startWork(world: SpreadWorld, db: Truba, tags = ["a"]) {
  return RunningWork.start(db, { tags, emits: true, until: (holds) => world.until(holds) });
}

suite("a worker whose connection breaks", () => {
  test("Q109: keeps its tasks, sessions and steps, although another worker waits", () =>
    onServer(async (world) => {
      const work = await startWork(world, (await processOn(world, "worker")).db);
      const { db: other } = await processOn(world, "other");
      const stolen: string[] = [];
      other.queue("{a}jobs").work(() => void stolen.push("task"));
      other.sessions("orders").handle(() => (stolen.push("session"), { delete: true }));
      other.workflows("imports").work((ctx) => ctx.step("load", () => void stolen.push("step")));
      await world.pass(100);
      world.network.cut("worker", "a");
      await world.pass(20_000);
      assert.deepEqual(stolen, []);
      await work.assertRunsOnce();
    }));

  test("Q109: loses its task after the grace period if it has died", () =>
    onServer(async (world) => {
      const worker = await processOn(world, "worker");
      await startWork(world, worker.db);
      const jobs = (await processOn(world, "other")).db.queue("{a}jobs");
      worker.kill();
      assert.equal(await jobs.pop({ wait: limits.reclaimGraceMs - 100 }), undefined);
      const task = await jobs.pop({ wait: 1_200 });
      assert.deepEqual([task?.deliveries, task?.losses], [2, 1]);
    }));

  test("Q109: keeps the order of groups through 200 cuts under two workers", () =>
    onServer(async (world) => {
      const changes = queue("changes");
      const jobs = (await processOn(world, "producer")).db.queue(changes);
      await jobs.create();
      const groups = ["a", "b", "c", "d", "e", "f"];
      const values = Array.from({ length: 150 }, (_, at) => String(at));
      for (const group of groups) await jobs.pushMany(values, { group });
      const done = new Map<string, string[]>(groups.map((group) => [group, []]));
      const running = new Set<string>();
      const errors: unknown[] = [];
      for (const host of ["one", "two"]) {
        const { db, clock } = await processOn(world, host);
        const options = { concurrency: 3, onError: (error: unknown) => void errors.push(error) };
        db.queue(changes).work(options, async (task) => {
          const group = must(task.group);
          assert.ok(!running.has(group), `two handlers of group ${group} overlap`);
          running.add(group);
          await delay(clock, 1 + (world.random.u32() % 1_500));
          done.get(group)?.push(task.text());
          running.delete(group);
        });
      }
      for (let cuts = 0; cuts < 200; cuts++) {
        await world.pass(100 + (world.random.u32() % 600));
        world.network.cut(cuts % 2 === 0 ? "one" : "two", "a");
      }
      for (let left = await jobs.count(); left.waiting + left.leased > 0; left = await jobs.count())
        await world.pass(1_000);
      assert.deepEqual(errors, []);
      for (const texts of done.values()) assert.deepEqual(texts, values);
    }));

  test("Q105: ends its only attempt if it gives up reclaiming", () =>
    onServer(async (world) => {
      const jobs = (await processOn(world, "worker")).db.queue(queue("pay", { maxDeliveries: 1 }));
      await jobs.create();
      await jobs.push("120");
      const signals: AbortSignal[] = [];
      jobs.work(quiet, (_, { signal }) => (signals.push(signal), new Promise(() => {})));
      await world.until(() => signals.length === 1);
      await world.restart("a", "stop", limits.reclaimGraceMs + 1_000);
      await world.pass(5_000);
      assert.deepEqual(pluck(signals, "aborted"), [true]);
      assert.equal((await jobs.peek({ state: "dead" }))[0]?.failures?.[0]?.reason, workerStopped);
    }));
});

suite("a worker that stands still beyond its leases", () => {
  for (const isCut of [false, true])
    test(`Q106, Q107: keeps its work, although it has free handlers${isCut ? " and was disconnected" : ""}`, () =>
      onServer(async (world) => {
        const { db, block } = await processOn(world, "worker");
        const work = await startWork(world, db);
        for (const worker of work.workers) worker.setConcurrency(4);
        await world.pass(100);
        const woken = block(100_000);
        await world.pass(50_000);
        if (isCut) world.network.cut("worker", "a");
        await woken;
        await world.pass(20_000);
        await work.assertRunsOnce();
      }));

  test("Q107: gets new work only when it wakes, and is listed as stuck until then", () =>
    onServer(async (world) => {
      const { db, block } = await processOn(world, "worker");
      const jobs = (await processOn(world, "producer")).db.queue("default");
      const seen: string[] = [];
      db.queue("default").work({ concurrency: 4 }, (task) => {
        seen.push(`${task.text()} ${task.deliveries}`);
        return task.text() === "slow" ? block(100_000) : undefined;
      });
      const lateSince = () =>
        world.member("a").node.workers.local("default").workers[0]?.lateSinceMs;
      await jobs.push("slow");
      await world.pass(31_000);
      await jobs.push("next");
      await world.pass(60_000);
      assert.deepEqual(pluck(await jobs.peek(), "deliveries"), [1, 0]);
      assert.ok(world.clock.wallMs() - must(lateSince()) > 60_000);
      await world.pass(10_000);
      assert.deepEqual([seen, lateSince()], [["slow 1", "next 1"], undefined]);
    }));

  test("Q108: ends a blocking task, session and step among several workers", () =>
    onServer(async (world) => {
      for (const kind of ["task", "session", "step"]) {
        const { db: producer } = await processOn(world, `producer of ${kind}`);
        await producer.sessions("orders").create();
        let starts = 0;
        for (const host of ["one", "two", "three"]) {
          const { db, block } = await processOn(world, `${kind} ${host}`);
          const handle = () => (starts++, block(50_000));
          if (kind === "task") db.queue("default").work(quiet, handle);
          else if (kind === "step")
            db.workflows("films").work(quiet, (ctx) => ctx.step("a", handle));
          else db.sessions("orders").handle(quiet, () => handle().then(() => ({ delete: true })));
        }
        await world.pass(100);
        if (kind === "task") await producer.queue("default").push("film");
        else if (kind === "step") await producer.workflows("films").start();
        else await producer.sessions("orders").start();
        await world.pass(200_000);
        assert.equal(starts, 2, kind);
      }
    }));

  test("Q106: can settle a popped task after its lease, unless another consumer has it", () =>
    onServer(async (world) => {
      const jobs = (await processOn(world, "worker")).db.queue("default");
      await jobs.pushMany(["taken again", "late"]);
      const [lost, late] = await jobs.popMany(2);
      await world.pass(32_000);
      assert.deepEqual([lost?.signal.aborted, late?.signal.aborted], [true, true]);
      assert.equal((await jobs.pop())?.text(), "taken again");
      await assert.rejects(must(lost).ack(), { code: "LEASELOST" });
      await must(late).ack();
      assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 0, leased: 1, dead: 0 });
    }));
});

suite("a task that no handler has seen", () => {
  const takers: Record<string, (jobs: ReturnType<Truba["queue"]>) => unknown> = {
    work: (jobs) => jobs.work(quiet, () => {}),
    consume: (jobs) => jobs.consume().next(),
    workBatches: (jobs) => jobs.workBatches(quiet, () => {}),
  };
  for (const [name, take] of Object.entries(takers))
    test(`Q104: keeps its only attempt if it was on its way to ${name}`, () =>
      onServer(async (world) => {
        const jobs = (await processOn(world, "producer")).db.queue("once", { maxDeliveries: 1 });
        await jobs.create();
        const worker = await processOn(world, "worker");
        take(worker.db.queue("once"));
        await world.pass(100);
        worker.clock.pause();
        await jobs.push("a");
        await world.pass(100);
        assert.equal((await jobs.count()).leased, 1);
        worker.kill();
        assert.equal((await jobs.pop({ wait: "20s" }))?.deliveries, 1);
      }));

  test("Q104: keeps its only attempt in a batch that is still filling, but not in its call", () =>
    onServer(async (world) => {
      const jobs = (await processOn(world, "producer")).db.queue("once", { maxDeliveries: 1 });
      await jobs.create();
      await jobs.pushMany(["called", "called", "collected"]);
      const worker = await processOn(world, "worker");
      const options = { ...quiet, size: 2, concurrency: 2, wait: "1h" } as const;
      worker.db.queue("once").workBatches(options, () => new Promise(() => {}));
      await world.pass(40_000);
      worker.kill();
      await world.pass(12_000);
      assert.deepEqual(await jobs.count(), { waiting: 1, delayed: 0, leased: 0, dead: 2 });
    }));

  test("does not start after a neighbour has blocked beyond its lease, if another worker has it", () =>
    onServer(async (world) => {
      const { db, block } = await processOn(world, "worker");
      const other = (await processOn(world, "other")).db.queue("default");
      // The schema stands for anything that the task awaits before its handler.
      const validate = (value: unknown) => block(40_000).then(() => ({ value }));
      const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
      await other.push({});
      let starts = 0;
      db.queue("default", { schema }).work(quiet, () => {
        starts++;
      });
      await world.pass(31_000);
      await must(await other.pop()).ack();
      await world.pass(15_000);
      assert.equal(starts, 0);
    }));
});

suite("work that has waited through a stall of its process", () => {
  for (const [kind, blockMs] of [
    ["session", 50_000],
    ["task", 29_900],
  ] as const)
    test(`starts once: a ${kind} that was on its way for ${blockMs} ms`, () =>
      onServer(async (world) => {
        const [worker, other] = [await processOn(world, "worker"), await processOn(world, "other")];
        await other.db.sessions("orders").create();
        let starts = 0;
        const work = ({ db, block }: typeof worker): void => {
          const handle = () => (starts++, block(1_000));
          if (kind === "task") db.queue("default").work(quiet, handle);
          else db.sessions("orders").handle(quiet, () => handle().then(() => ({ delete: true })));
        };
        work(worker);
        await world.pass(100);
        void worker.block(blockMs);
        if (kind === "task") await other.db.queue("default").push("a");
        else await other.db.sessions("orders").start("a", { after: 0 });
        await world.pass(2_000);
        work(other);
        await world.pass(100_000);
        assert.equal(starts, 1);
      }));

  test("does not start on a renewal whose response has waited too", () =>
    onServer(async (world) => {
      const { db, block, afterSending } = await processOn(world, "worker");
      const other = (await processOn(world, "other")).db.queue("once", { maxDeliveries: 1 });
      await other.create();
      await other.push("a");
      let starts = 0;
      afterSending(["queue.extend"], () => block(40_000));
      db.queue("once").workBatches(quiet, () => {
        starts++;
      });
      await world.pass(50_000);
      assert.deepEqual([starts, (await other.count()).dead], [0, 1]);
    }));

  test("is renewed again at once if a second stall has followed its renewal", () =>
    onServer(async (world) => {
      const { db, block, afterSending } = await processOn(world, "worker");
      await db.queue("default").push("a");
      let starts = 0;
      db.queue("default").work({ ...quiet, concurrency: 4 }, () => {
        starts++;
        return new Promise(() => {});
      });
      await world.pass(100);
      afterSending(["queue.extend"], () => block(100_000));
      await block(40_000);
      await world.pass(110_000);
      assert.equal(starts, 1);
    }));
});

suite("an only attempt whose start is being confirmed", () => {
  for (const kind of ["task", "session"])
    test(`Q104: a ${kind} survives the close of its database`, () =>
      onServer(async (world) => {
        const { db, afterSending } = await processOn(world, "worker");
        const { db: other } = await processOn(world, "other");
        const jobs = other.queue("once", { maxDeliveries: 1 });
        const orders = other.sessions("orders", { repeats: 1 });
        await Promise.all([jobs.create(), orders.create()]);
        afterSending(["queue.extend", "session.touch"], () => db.close());
        if (kind === "task") db.queue("once").work(quiet, () => assert.fail("it has started"));
        else db.sessions("orders").handle(quiet, () => assert.fail("it has started"));
        const id =
          kind === "task" ? (await jobs.push("a")).task : await orders.start("a", { after: 0 });
        await world.pass(20_000);
        const found = await (typeof id === "number" ? jobs.task(id) : orders.get(id));
        assert.equal(found?.state, kind === "task" ? "waiting" : "stored");
      }));
});
