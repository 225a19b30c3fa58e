/** Finished work on a node whose disk is full: it is stored from the reserve, or it waits. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import type { TrubaError } from "../../src/base/errors.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { limits } from "../../src/base/limits.ts";
import { isNodeFull } from "../../src/client/caller.ts";
import { json, queue, session, text } from "../../src/client/definitions.ts";
import type { Task } from "../../src/client/queues/task.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import { Gate, until } from "../support/checks.ts";
import { enough, none } from "../node/disk-space.ts";
import { TestNode } from "./test-node.ts";

/** A node with a queue whose tasks have one attempt, and a disk that the test can fill. */
async function start(t: TestContext) {
  const files = new MemoryFileSystem();
  const server = await TestNode.start({ files });
  const db = await connect(server.address);
  let freeBytes = 2 ** 40;
  t.mock.method(files, "totalBytesSync", () => 2 ** 40);
  t.mock.method(files, "freeBytesSync", () => freeBytes);
  const definition = queue("jobs", { result: json(), maxDeliveries: 1 });
  const jobs = db.queue(definition);
  await jobs.create();
  const codes: unknown[] = [];
  const isRefused = () =>
    db
      .records()
      .set("key", "value")
      .then(() => false, isNodeFull);
  return {
    server,
    db,
    definition,
    jobs,
    codes,
    onError: (error: unknown) => void codes.push((error as TrubaError).code),
    async fill(leftBytes = 0) {
      freeBytes = leftBytes;
      await until(isRefused);
    },
    free: () => void (freeBytes = 2 ** 40),
    async [Symbol.asyncDispose]() {
      await db.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

type World = Awaited<ReturnType<typeof start>>;

async function drained({ jobs }: World): Promise<void> {
  await until(async () => {
    const { waiting, delayed, leased } = await jobs.count();
    return waiting + delayed + leased === 0;
  });
  assert.equal((await jobs.count()).dead, 0);
}

/** The ways in which a handler finishes its task with a result. */
const finishes: Record<string, (task: Task<unknown>, db: World["db"]) => unknown> = {
  returned: () => "sent",
  acknowledged: (task) => task.ack({ result: "sent" }),
  grouped: (task, db) => db.atomic((group) => group.ack(task, { result: "sent" })),
};

suite("finished work on a full disk", () => {
  test("results use the first half of the reserve", async (t) => {
    await using world = await start(t);
    await world.jobs.pushMany(["a", "b", "c"]);
    await world.fill(0.6 * limits.diskReserveBytes);
    await using _worker = world.jobs.work({ onError: world.onError }, () => "sent");
    await drained(world);
    assert.deepEqual(world.codes, []);
  });

  test("below half of the reserve, a worker keeps its tasks and extends their leases", async (t) => {
    await using world = await start(t);
    const { jobs, db, codes, onError } = world;
    const ways = Object.keys(finishes);
    await jobs.pushMany(ways);
    await world.fill(0.4 * limits.diskReserveBytes);
    const started: Task<unknown>[] = [];
    await using _worker = jobs.work({ concurrency: 3, lease: "2s", onError }, async (task) => {
      started.push(task);
      await task.progress(50);
      return finishes[task.text()]?.(task, db);
    });
    await until(() => codes.length === ways.length);
    const firstEndsAtMs = Math.max(...started.map(({ leaseEndsAt }) => leaseEndsAt.getTime()));
    await until(() => started.every(({ leaseEndsAt }) => leaseEndsAt.getTime() > firstEndsAtMs));
    world.free();
    await until(async () => (await jobs.count()).leased === 0);
    for (const { task } of started) assert.equal(await jobs.result(task), "sent");
    assert.deepEqual([started.length, ...codes], [3, "DISKFULL", "DISKFULL", "DISKFULL"]);
  });

  test("Q92: a detached worker that stops leaves a finished task to its lease", async (t) => {
    await using world = await start(t);
    const { jobs, codes, onError } = world;
    await jobs.push("a");
    await world.fill();
    const worker = jobs.work({ detached: true, lease: "1h", onError }, () => "sent");
    await until(() => codes.length > 0);
    await worker.stop();
    assert.equal((await jobs.count()).leased, 1);
  });

  test("a worker starts no task in place of one that waits", async (t) => {
    await using world = await start(t);
    const { jobs, codes, onError } = world;
    await jobs.pushMany(Array.from({ length: 20 }, () => "a"));
    await world.fill();
    const started: Task<unknown>[] = [];
    await using _worker = jobs.work({ lease: "2s", onError }, (task) => started.push(task));
    await until(() => codes.length > 0);
    const leaseEndsAtMs = () => started[0]?.leaseEndsAt.getTime();
    const firstEndsAtMs = leaseEndsAtMs();
    await until(() => leaseEndsAtMs() !== firstEndsAtMs);
    // The next task may have started before the first refusal arrived.
    assert.ok(started.length <= 3, `${started.length} tasks have started`);
    world.free();
    await drained(world);
    assert.equal(started.length, 20);
  });

  for (const [way, finish] of Object.entries(finishes))
    test(`a worker that stops or closes gives back a waiting task uncounted (${way})`, async (t) => {
      await using world = await start(t);
      const { jobs, codes, onError } = world;
      await jobs.push("a", { maxDeliveries: 2 });
      await world.fill();
      for (const end of ["stop", "close"]) {
        await using db = await connect(world.server.address);
        codes.length = 0;
        const worker = db.queue(world.definition).work({ onError }, (task) => finish(task, db));
        await until(() => codes.length === 1);
        await (end === "stop" ? worker.stop() : db.close());
        assert.deepEqual(
          (await jobs.peek()).map(({ deliveries }) => deliveries),
          [0],
        );
      }
    });

  test("over HTTP, a paused worker keeps the task whose result waits", async (t) => {
    await using world = await start(t);
    const { jobs, codes, onError } = world;
    await jobs.push("a");
    await world.fill();
    await using db = await connectHttp(await world.server.httpUrl());
    const started: Task<unknown>[] = [];
    const options = { lease: "2s", onError } as const;
    await using worker = db.queue(world.definition).work(options, (task) => started.push(task));
    await until(() => codes.length > 0);
    worker.pause();
    const leaseEndsAtMs = () => started[0]?.leaseEndsAt.getTime();
    const firstEndsAtMs = leaseEndsAtMs();
    await until(() => leaseEndsAtMs() !== firstEndsAtMs || codes.length > 1);
    world.free();
    assert.deepEqual(codes, ["DISKFULL"]);
    await drained(world);
  });

  for (const moment of ["before", "after"])
    test(`over HTTP, a task is reclaimed whose result is refused ${moment} its stream ends`, async (t) => {
      await using world = await start(t);
      const { jobs, server, codes, onError } = world;
      await jobs.push("a");
      await world.fill(0.4 * limits.diskReserveBytes);
      const acks = new Gate();
      const seen = { acks: 0, reclaims: 0 };
      await using db = await connectHttp(await server.httpUrl(), {
        async fetch(address, init) {
          if (address.endsWith("queue.ack")) await (seen.acks++, acks.opened);
          const response = await fetch(address, init);
          seen.reclaims += Number(response.ok && address.endsWith("queue.reclaim"));
          return response;
        },
      });
      await using _worker = db.queue(world.definition).work({ onError }, () => "sent");
      if (moment === "before") acks.open();
      await until(() => (moment === "before" ? codes.length : seen.acks) > 0);
      await server.restartHttp();
      acks.open();
      await until(() => seen.reclaims > 0);
      world.free();
      await drained(world);
    });

  test("the acknowledgement of a popped task waits, also without a result", async (t) => {
    await using world = await start(t);
    const { jobs, server } = world;
    await jobs.pushMany(["a", "b"]);
    const tasks = await jobs.popMany(2);
    const warnings = t.mock.method(console, "warn", () => {});
    server.host.setDiskSpace(none);
    const acks = tasks.map((task, at) => task.ack(at === 0 ? {} : { result: "sent" }));
    await until(() => warnings.mock.callCount() === 1);
    server.host.setDiskSpace(enough);
    await Promise.all(acks);
    await drained(world);
  });

  test("a full disk neither kills a session nor repeats its step", async (t) => {
    await using world = await start(t);
    const { db, codes, onError } = world;
    const orders = db.sessions(session("orders", { repeats: 1, record: text() }));
    await orders.create();
    const ids: string[] = [];
    for (const way of ["append", "sleep", "own", "grouped"]) ids.push(await orders.start(way));
    const gate = new Gate();
    let steps = 0;
    await using _handling = orders.handle({ concurrency: 4, onError }, async (order) => {
      if (order.records.length > 1) return { sleep: "1d" };
      steps++;
      await gate.opened;
      const way = String(order.records);
      if (way === "append") return { append: "done" };
      if (way === "sleep") return { append: "done", sleep: "1d" };
      if (way === "own") await order.append("done");
      else await db.atomic((group) => group.session(order).append("done"));
      return { sleep: "1d" };
    });
    await until(() => steps === ids.length);
    await world.fill();
    gate.open();
    await until(() => codes.length === ids.length);
    world.free();
    for (const id of ids) await until(async () => (await orders.get(id)).state === "stored");
    for (const id of ids) assert.equal((await orders.get(id)).recordsCount, 2);
    assert.deepEqual([steps, ...codes], [ids.length, ...ids.map(() => "DISKFULL")]);
  });
});

/** A client whose first write of finished work gets no response, because the disk fills up. */
async function losingResponse({ server }: World, isApplied: boolean) {
  let isLost = false;
  return connectHttp(await server.httpUrl(), {
    async fetch(address, init) {
      const hasResult =
        typeof init.body === "string" && /"(result|data|records|payload)":/.test(init.body);
      if (isLost || !hasResult) return fetch(address, init);
      const response = isApplied ? await fetch(address, init) : undefined;
      // A run's group gets CROSSSLOT before it is sent with a receipt.
      if (response?.ok === false) return response;
      isLost = true;
      server.host.setDiskSpace(none);
      throw new TypeError("fetch failed");
    },
  });
}

for (const isApplied of [false, true])
  suite(`a write that was ${isApplied ? "" : "not "}applied and got no response`, () => {
    for (const [way, finish] of Object.entries(finishes))
      test(`its task waits for the full disk, and runs once (${way})`, async (t) => {
        await using world = await start(t);
        const { jobs, server, codes, onError } = world;
        await jobs.push("a");
        await using db = await losingResponse(world, isApplied);
        const started: Task<unknown>[] = [];
        await using worker = db.queue(world.definition).work({ onError }, (task) => {
          started.push(task);
          return finish(task, db);
        });
        await until(() => codes.length > 0);
        assert.deepEqual(codes, ["DISKFULL"]);
        server.host.setDiskSpace(enough);
        await drained(world);
        await worker.stop();
        assert.deepEqual(await Promise.all(started.map(({ task }) => jobs.result(task))), ["sent"]);
        assert.ok(!codes.includes("LEASELOST"), "a stored result is reported as lost");
      });

    for (const way of ["append", "sleep", "own", "grouped"])
      test(`its session waits for the full disk, and gets one record (${way})`, async (t) => {
        await using world = await start(t);
        const { server, codes, onError } = world;
        const definition = session("orders", { repeats: 1 });
        const orders = world.db.sessions(definition);
        await orders.create();
        const id = await orders.start("first");
        await using db = await losingResponse(world, isApplied);
        let steps = 0;
        await using handling = db.sessions(definition).handle({ onError }, async (order) => {
          if (order.records.length > 1) return { sleep: "1d" };
          steps++;
          if (way === "append") return { append: "done" };
          if (way === "sleep") return { append: "done", sleep: "1d" };
          if (way === "own") await order.append("done");
          else await db.atomic((group) => group.session(order).append("done"));
          return { sleep: "1d" };
        });
        await until(() => codes.length > 0);
        assert.deepEqual(codes, ["DISKFULL"]);
        server.host.setDiskSpace(enough);
        await until(async () => (await orders.get(id)).state === "stored");
        await handling.stop();
        assert.deepEqual([steps, (await orders.get(id)).recordsCount], [1, 2]);
      });

    for (const way of ["step", "atomic"])
      test(`its run waits for the full disk, and does its work once (${way})`, async (t) => {
        await using world = await start(t);
        const { jobs, server, codes, onError } = world;
        await using db = await losingResponse(world, isApplied);
        const runs = db.workflows("pay");
        await using _worker = runs.work({ onError }, async (ctx) => {
          if (way === "step") await ctx.step("pay", () => jobs.push("paid").then(() => {}));
          else await ctx.atomic("pay", (group) => group.queue(world.definition).push("paid"));
          return ctx.step("last", () => 7);
        });
        const { id } = await runs.start();
        await until(() => codes.length > 0);
        assert.deepEqual(codes, ["DISKFULL"]);
        server.host.setDiskSpace(enough);
        assert.equal(await runs.result(id), 7);
        assert.deepEqual([(await jobs.count()).waiting, ...codes], [1, "DISKFULL"]);
      });
  });
