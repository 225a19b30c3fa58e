/** Work outlives a connection: workers reclaim it after their node has stopped or died. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { session, text as asText } from "../../src/client/definitions.ts";
import { Gate, pluck } from "../support/checks.ts";
import { RunningWork } from "./running-work.ts";
import { nameOn, partitions, SpreadWorld } from "./spread-world.ts";

const tags = partitions.map((partition) => nameOn(partition));
const full = { placement: "full" } as const;
/** By then a dead node has been noticed, and its reservations have ended. */
const afterGraceMs = limits.deadAfterMs + limits.reclaimGraceMs + 4_000;

async function startWork(world: SpreadWorld, host = "a") {
  const { db } = await world.connect(host);
  const work = await RunningWork.start(db, {
    tags,
    emits: true,
    until: (holds) => world.until(holds),
  });
  return { db, work };
}

/** A client on another machine than the worker's. */
async function observer(world: SpreadWorld, host = "a") {
  return (await world.connect(host, { network: world.network.host("observer") })).db;
}

suite("Q28, S15: a worker keeps its work when its node goes away", () => {
  for (const how of ["stop", "kill"] as const) {
    test(`each handler starts once through a ${how} of a single server`, () =>
      SpreadWorld.run(
        "a",
        async (world) => {
          const { work } = await startWork(world);
          await world.restart("a", how, limits.reclaimGraceMs - 500);
          await world.pass(afterGraceMs);
          await work.assertRunsOnce();
        },
        full,
      ));

    for (const placement of ["full", "spread"] as const)
      test(`each handler starts once through a ${how} of each node of a ${placement} cluster`, () =>
        SpreadWorld.run(
          placement === "full" ? "abc" : "abcd",
          async (world) => {
            const { work } = await startWork(world);
            for (const host of world.hosts) {
              await world.restart(host, how, 1_000);
              await world.pass(2_000);
            }
            await world.pass(limits.reclaimGraceMs + 2_000);
            await work.assertRunsOnce();
          },
          { placement },
        ));
  }

  const faults = {
    "loses power": (world: SpreadWorld) => {
      world.network.host("a").powerOff();
      world.kill("a");
    },
    "is cut off from the other nodes": (world: SpreadWorld) => world.cutOff("a"),
  };
  for (const [name, strike] of Object.entries(faults))
    test(`each handler starts once if its node ${name}`, () =>
      SpreadWorld.run(
        "abc",
        async (world) => {
          const { work } = await startWork(world);
          strike(world);
          await world.pass(afterGraceMs);
          await work.assertRunsOnce();
        },
        full,
      ));

  test("a worker that leaves a frozen server is not taken for dead", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { work } = await startWork(world);
        world.network.partition("client", "a");
        await world.pass(2 * limits.clientSilenceMs + 500);
        world.network.healAll();
        await world.pass(afterGraceMs);
        assert.equal(world.whoGot("SUBSCRIPTION.LEAVE"), "a");
        await work.assertRunsOnce();
      },
      full,
    ));

  test("results that were ready during the gap are stored", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { work } = await startWork(world);
        await Promise.all([world.restart("a", "kill", 3_000), work.assertRunsOnce()]);
      },
      full,
    ));

  test("a worker reclaims before it subscribes, and starts no prefetched task until then", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db } = await world.connect("a");
        const jobs = db.queue("default");
        const [gate, deliveries] = [new Gate(), [] as number[]];
        await jobs.pushMany(["running", "prefetched"]);
        jobs.work({ prefetch: 3 }, (task) => (deliveries.push(task.deliveries), gate.opened));
        await world.pass(100);
        const restarted = world.restart("a", "kill", 3_000);
        await world.pass(100);
        gate.open();
        await world.pass(2_000);
        assert.deepEqual(deliveries, [1]);
        await restarted;
        await world.pass(5_000);
        assert.deepEqual(deliveries, [1, 1]);
        const asked = world.member("a").got.filter((name) => /^QUEUE.(RECLAIM|SUBS)/.test(name));
        assert.deepEqual(asked, ["QUEUE.RECLAIM", "QUEUE.SUBSCRIBE"]);
      },
      full,
    ));

  for (const gap of ["a reconnect", "a change of the host"])
    test(`Q65: a prefetched task is purged although the notice is lost in ${gap}`, () =>
      SpreadWorld.run(
        "a",
        async (world) => {
          const { db } = await world.connect("a");
          const { node } = world.member("a");
          const jobs = db.queue("default");
          const [gate, started] = [new Gate(), [] as number[]];
          await jobs.pushMany(["running", "prefetched"]);
          jobs.work({ prefetch: 3 }, ({ task }) => (started.push(task), gate.opened));
          await world.pass(100);
          for (const { stack } of node.partitions) stack.notices.isWanted = false;
          await jobs.purge();
          if (gap === "a reconnect") await world.restart("a", "kill", 100);
          else for (const { waiters } of node.routes) waiters.forwardTo(undefined);
          await world.pass(2_000);
          gate.open();
          await world.pass(100);
          const { waiting, leased } = await jobs.count();
          assert.deepEqual([started.length, waiting, leased], [1, 0, 0]);
        },
        full,
      ));

  test("the signals, cancels and removals of the gap arrive with the reclaim", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db, work } = await startWork(world);
        const tag = must(tags[0]);
        const [removed] = await db.sessions("orders").list({ tag });
        const [cancelled] = await db.queue(`{${tag}}jobs`).peek({ state: "leased" });
        const own = await db.sessions("orders", { record: asText() }).new();
        const restarted = world.restart("a", "kill", 500);
        await world.pass(100);
        world.network.partition("client", "a");
        await restarted;
        const other = await observer(world);
        await other.sessions("orders").signal(own.id, "news");
        await other.sessions("orders").remove(must(removed).session);
        await other.queue(`{${tag}}jobs`).cancel(must(cancelled).task);
        await other.workflows("imports").cancel(`{${tag}}0`);
        assert.equal(work.aborted.length, 0);
        world.network.healAll();
        await world.pass(6_000);
        assert.deepEqual(work.aborted.sort(), [`session ${tag}`, `step ${tag}`, `task ${tag}`]);
        assert.deepEqual(pluck(own.signals, "record"), ["news"]);
      },
      full,
    ));

  test("a new session whose response was lost with its node belongs to the next connection", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db } = await world.connect("a");
        await db.sessions("orders").create();
        world.network.partitionOneWay("a", "client");
        const opening = db.sessions("orders").new();
        await world.pass(100);
        world.network.cut("a", "client");
        world.kill("a");
        world.network.healAll();
        await world.resume("a");
        const own = await opening;
        await world.pass(limits.reclaimGraceMs + 2_000);
        await own.append("still held");
        assert.equal(world.whoGot("SESSION.NEW"), "a");
      },
      full,
    ));

  test("reclaimed work returns after the grace period when its worker dies", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        await startWork(world);
        await world.restart("a", "kill", 500);
        await world.pass(2_000);
        world.network.cut("client", "a");
        world.network.partition("client", "a");
        await world.pass(limits.reclaimGraceMs + 1_100);
        const other = await observer(world);
        assert.deepEqual(pluck(await other.queues(), "leased").filter(Boolean), []);
        assert.deepEqual(await other.sessions("orders").list({ state: "active" }), []);
      },
      full,
    ));
});

suite("a worker that cannot reclaim aborts its handlers", () => {
  test("after the grace period; it gives the work back uncounted when the node returns", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db, work } = await startWork(world);
        world.kill("a");
        await world.pass(limits.reclaimGraceMs - 100);
        assert.equal(work.aborted.length, 0);
        await world.pass(200);
        assert.deepEqual(work.aborted.sort(), work.names);
        await world.resume("a");
        await world.pass(5_000);
        assert.equal(work.started.length, 2 * work.names.length);
        const leased = await db.queue(`{${must(tags[0])}}jobs`).peek({ state: "leased" });
        assert.deepEqual(pluck(leased, "deliveries"), [1]);
        assert.deepEqual(pluck(await db.sessions("orders").list(), "repeats"), [1, 1, 1, 1]);
      },
      full,
    ));

  test("at the end of a shorter lease or silence timeout", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db } = await world.connect("a");
        const signals: AbortSignal[] = [];
        const hang = (_: unknown, { signal }: { signal: AbortSignal }) =>
          new Promise<void>(() => void signals.push(signal));
        const orders = db.sessions(session("orders", { silence: "3s" }));
        await orders.create();
        await Promise.all([orders.start(), db.queue("default").push("x")]);
        orders.handle(hang);
        db.queue("default").work({ lease: "3s" }, hang);
        await world.until(() => signals.length === 2);
        world.kill("a");
        await world.pass(1_500);
        assert.deepEqual(pluck(signals, "aborted"), [false, false]);
        await world.pass(2_000);
        assert.deepEqual(pluck(signals, "aborted"), [true, true]);
      },
      full,
    ));

  test("at once if the server returns with other data", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { work } = await startWork(world);
        world.kill("a");
        await world.start("a");
        await world.pass(1_000);
        assert.deepEqual(work.aborted.sort(), work.names);
        assert.equal(world.whoGot("QUEUE.RECLAIM") + world.whoGot("SESSION.RECLAIM"), "");
      },
      full,
    ));

  test("at once when it is closed, without waiting for the node", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db, work } = await startWork(world);
        world.kill("a");
        await world.pass(100);
        assert.equal(
          await Promise.race([db.close().then(() => "closed"), world.pass(100)]),
          "closed",
        );
        assert.deepEqual(work.aborted.sort(), work.names);
      },
      full,
    ));
});
