/** P8: handlers fail while the disk is at its reserve, and the node still frees its space. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { isNodeFull } from "../../src/client/caller.ts";
import { json, queue } from "../../src/client/definitions.ts";
import { FatalError } from "../../src/client/fatal-error.ts";
import { Truba } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "../values/value-world.ts";
import { enough, none } from "./disk-space.ts";

const segmentBytes = 131_072;

/** A disk of so many segments, with the default reserve. */
async function openWorld(segments: number): Promise<ValueWorld> {
  const world = new ValueWorld();
  world.files.capacityBytes = segments * segmentBytes;
  await world.start({ walSegmentBytes: segmentBytes, values: undefined });
  for (const name of ["q", "other"]) await world.call("queue.create", { queue: name });
  return world;
}

function clientOf({ node, host }: ValueWorld): Truba {
  const channel = new LocalChannel(node, host.process, async () => {});
  const random = new SeededRandom(node.incarnation % 1_000);
  return new Truba(channel, { clock: host.process, random, logger: silentLogger });
}

function isAccepted(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    (error: unknown) => (isNodeFull(error) ? false : Promise.reject(error)),
  );
}

/** Pushes in bursts, until none is accepted even after a rest. */
async function fill(world: ValueWorld, bytes: number, queueOf = (_number: number) => "q") {
  const payload = valueOf(0, bytes);
  for (let hasRested = false; ;) {
    const pushes = upTo(200).map((number) =>
      isAccepted(world.host.call("queue.push", { queue: queueOf(number), payload })),
    );
    const isFull = !(await world.clock.drive(Promise.all(pushes))).includes(true);
    if (isFull && hasRested) return;
    if (isFull) await world.rest();
    hasRested = isFull;
  }
}

function outageError(number: number): Error {
  const text = valueOf(number, 500).toString("hex");
  return Object.assign(new Error(text), { stack: `Error\n    at ${text}\n    at ${text}` });
}

async function failAll(world: ValueWorld): Promise<void> {
  const options = { concurrency: 4, backoff: { first: "2m", max: "2m" }, onError() {} } as const;
  clientOf(world)
    .queue("q")
    .work(options, ({ task }) => Promise.reject(outageError(task)));
  await world.clock.advanceSettled(30_000);
}

async function mustAcceptData(world: ValueWorld): Promise<void> {
  await world.rest();
  await world.push(upTo(10), "other");
  assert.equal(world.host.fatal, undefined);
}

function addToDocument({ clock, node }: ValueWorld, number: number): Promise<unknown> {
  const patch = [{ op: "add", path: `/${number}`, value: "x".repeat(2_000) }];
  return clock.drive(node.documents.patch(`d${number % 3}`, JSON.stringify(patch)));
}

/** Lets another program take all free space but this much. */
async function leave(world: ValueWorld, bytes: number): Promise<void> {
  world.files.capacityBytes -= world.files.freeBytesSync("/data") - bytes;
  await world.rest();
}

suite("an outage on a full disk (P8)", () => {
  for (const [segments, bytes] of [
    [4, 1_000],
    [12, 1_000],
    [8, 200],
  ] as const) {
    const setup = `${segments} segments, tasks of ${bytes} bytes`;
    test(`a purge frees the disk after a crash at its fullest (${setup})`, async () => {
      const world = await openWorld(segments);
      await fill(world, bytes);
      await failAll(world);
      await world.restart();
      await world.call("queue.purge", { queue: "q" });
      await mustAcceptData(world);
    });

    test(`a worker with results drains the backlog afterwards (${setup})`, async () => {
      const world = await openWorld(segments);
      await fill(world, bytes);
      await failAll(world);
      await world.restart();
      const jobs = clientOf(world).queue(queue("q", { result: json() }));
      jobs.work({ concurrency: 16, onError() {} }, () => "sent");
      await world.clock.advanceSettled(150_000);
      const { waiting, delayed, leased, dead } = await world.clock.drive(jobs.count());
      assert.deepEqual([waiting, delayed, leased, dead], [0, 0, 0, 0]);
      await mustAcceptData(world);
    });
  }

  for (const bytes of [400, 2_000])
    test(`deleting a fifth of the tasks in every file frees their space (${bytes} bytes)`, async () => {
      const world = await openWorld(12);
      await fill(world, bytes, (number) => (number % 5 === 0 ? "q" : "other"));
      await world.call("queue.delete", { queue: "q" });
      await mustAcceptData(world);
    });

  test("lease extensions leave the end of the last segment to a purge", async () => {
    const world = await openWorld(8);
    await fill(world, 2_000);
    const { tasks } = await world.call("queue.pop", { queue: "q", count: 100, leaseMs: 60_000 });
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    const extend = () => world.call("queue.extend", { queue: "q", leases, leaseMs: 1_000 });
    while (await isAccepted(extend()))
      world.files.capacityBytes -= Math.max(0, world.files.freeBytesSync("/data") - 30_000);
    await world.restart();
    await world.rest();
    await world.call("queue.purge", { queue: "q" });
    await mustAcceptData(world);
  });

  test("a start on a log without any room adds a small segment, in which a purge works", async () => {
    const world = await openWorld(8);
    await fill(world, 2_000);
    while (await isAccepted(world.call("record.delete", { key: "k".repeat(200) })))
      world.files.capacityBytes -= Math.max(0, world.files.freeBytesSync("/data") - 10_000);
    await world.restart();
    await world.call("queue.purge", { queue: "q" });
    await mustAcceptData(world);
    await world.restart();
    assert.equal((await world.call("queue.pop", { queue: "other", count: 20 })).tasks.length, 10);
  });

  test("the spare segment makes way for the checkpoint of a purge", async () => {
    const world = await openWorld(12);
    await fill(world, 4_000);
    assert.equal(world.node.wal.statistics.spareSegments, 1);
    await leave(world, 0);
    await world.call("queue.purge", { queue: "q" });
    await mustAcceptData(world);
  });

  test("documents leave space for their own checkpoints", async () => {
    const world = await openWorld(6);
    await world.push(upTo(50));
    let number = 0;
    for (const _ of upTo(5)) {
      while (await isAccepted(addToDocument(world, number))) number++;
      await world.rest();
    }
    assert.deepEqual(world.errors, []);
    assert.equal((await world.call("queue.pop", { queue: "q" })).tasks.length, 1);
  });

  test("a document's checkpoint that does not fit leaves no files behind", async () => {
    const world = await openWorld(6);
    await addToDocument(world, 0);
    const path = /documents\/.*checkpoint/;
    world.files.fail({ on: "write", code: "ENOSPC", path, times: 2 });
    for (const _ of upTo(2)) assert.equal(await world.clock.drive(world.node.checkpoint()), false);
    assert.deepEqual(world.paths(/documents\/.*\//), []);
    assert.equal(await world.clock.drive(world.node.checkpoint()), true);
    await world.restart();
    await addToDocument(world, 3);
  });

  test("a client that ignores refused failures cannot lease the whole backlog", async () => {
    const world = await openWorld(8);
    await world.push(upTo(50));
    await leave(world, 10_000);
    const { tasks } = await world.call("queue.pop", { queue: "q", count: 16 });
    const nack = { queue: "q", leases: tasks.map(({ task, lease }) => ({ task, lease })) };
    const full = { code: "DISKFULL", message: /a queue leases at most 16 tasks/ };
    for (const fields of [{ reason: "down", delayMs: 0 }, { delayMs: 1 }, {}])
      await assert.rejects(world.call("queue.nack", { ...nack, ...fields }), full);
    await assert.rejects(world.call("queue.pop", { queue: "q" }), full);
    await world.call("queue.nack", { ...nack, delayMs: 0 });
    assert.equal((await world.call("queue.pop", { queue: "q" })).tasks.length, 1);
  });

  test("a workflow's worker that starts on a full disk works once there is space", async () => {
    const world = await openWorld(8);
    const orders = clientOf(world).workflows("orders");
    let runs = 0;
    world.node.setDiskSpace(none);
    orders.work({ onError() {} }, async () => {
      runs++;
    });
    await world.rest();
    world.node.setDiskSpace(enough);
    await world.rest();
    await world.clock.drive(orders.start("a"));
    await world.rest();
    assert.equal(runs, 1);
  });

  for (const [name, Failure, maxDeliveries] of [
    ["FatalError", FatalError, 20],
    ["only failure", Error, 1],
  ] as const)
    test(`a task whose ${name} does not fit is dead, and does not run again`, async () => {
      const world = await openWorld(8);
      await world.call("queue.alter", { queue: "q", maxDeliveries });
      await world.push([1]);
      await leave(world, 10_000);
      const jobs = clientOf(world).queue("q");
      let runs = 0;
      jobs.work({ onError() {} }, () => Promise.reject(new Failure(`run ${++runs}`)));
      await world.clock.advanceSettled(12_000);
      assert.deepEqual([runs, (await world.clock.drive(jobs.count())).dead], [1, 1]);
    });

  test("a nack is left to the breaker while half of the reserve is free", async () => {
    const world = await openWorld(8);
    await world.push([1]);
    await leave(world, 25_000);
    assert.ok(world.node.partitions[0]?.admission.refusal?.disk);
    const { tasks } = await world.call("queue.pop", { queue: "q" });
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    await world.call("queue.nack", { queue: "q", leases, reason: "down", delayMs: 1_000 });
  });

  test("the failure of a session is stored without its text", async () => {
    const world = await openWorld(8);
    const jobs = clientOf(world).sessions("job");
    const id = await world.clock.drive(jobs.start(["a"]));
    await leave(world, 10_000);
    const backoff = { first: "1h", max: "1h" } as const;
    jobs.handle({ backoff, onError() {} }, () => Promise.reject(new Error("service down")));
    await world.rest();
    const found = await world.clock.drive(jobs.get(id));
    assert.equal(found.state, "stored");
    assert.doesNotMatch(JSON.stringify(found), /service down/);
  });
});
