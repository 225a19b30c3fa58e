/** The limits that partitions share: one partition reaches what four do. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { detached } from "../../src/machines/owner.ts";
import type { MachineStack } from "../../src/machines/stack.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { Machines, emptyCluster } from "../cluster/machines.ts";
import { upTo } from "../support/numbered.ts";
import { byRound } from "../support/round.ts";
import { ValueWorld } from "../values/value-world.ts";
import { set } from "./node-world.ts";
import { RequestsWorld, codeOf } from "./requests/requests-world.ts";

const mib = 2 ** 20;
const minuteMs = 60_000;
const payload = Buffer.from("x");
const queues = upTo(64).map((number) => `q${number}`);
const queueOf = (number: number): string => must(queues[number % queues.length]);
const scheduleOf = (number: number) => ({
  schedule: `s${number}`,
  queue: queueOf(number),
  payload,
});

/** Writes in rounds until all writes of one get `code`. Returns how many were accepted. */
async function countUntil(code: string, write: (number: number) => Promise<unknown>) {
  for (let first = 0, count = 0; first < 500_000; first += 200) {
    const codes = await Promise.all(upTo(200).map((at) => codeOf(write(first + at))));
    const refusals = codes.filter((each) => each !== "done");
    for (const refusal of refusals) assert.equal(refusal, code);
    if (refusals.length === codes.length) return count;
    count += codes.length - refusals.length;
  }
  return assert.fail("nothing was refused");
}

const counted = byRound({
  short: { queuesMaxCount: 400, schedulesMaxCount: 400 },
  long: { queuesMaxCount: limits.queuesMaxCount, schedulesMaxCount: limits.schedulesMaxCount },
});

suite("the limits of one partition", () => {
  for (const [partitions, title] of [
    [1, "one partition accepts"],
    [4, "four partitions share"],
  ] as const) {
    test(`${title} the whole limit of queues`, () =>
      withLimits(counted, async () => {
        await using world = await RequestsWorld.open({ partitions });
        const create = (number: number) => world.call("queue.create", { queue: `q${number}` });
        assert.equal(await countUntil("TOOMANY", create), counted.queuesMaxCount);
        const message = `has ${counted.queuesMaxCount / partitions} queues, which is the limit`;
        await assert.rejects(create(-1), { message: new RegExp(message) });
      }));

    test(`${title} the whole limit of schedules`, () =>
      withLimits(counted, async () => {
        await using world = await RequestsWorld.open({ partitions });
        for (const queue of queues) await world.call("queue.create", { queue });
        const create = (number: number) =>
          world.call("schedule.create", { ...scheduleOf(number), everyMs: minuteMs });
        assert.equal(await countUntil("TOOMANY", create), counted.schedulesMaxCount);
      }));
  }

  test("partitions share the default of keepBytes, and each has at least a quarter", async () => {
    const shares = [];
    for (const partitions of [1, 2, 4, 8]) {
      await using world = await RequestsWorld.open({ partitions, values: { minBytes: 512 } });
      await world.call("workflow.define", { workflow: "w" });
      const { workflows } = await world.call("workflow.definitions", {});
      shares.push(must(workflows[0]).keepBytes / mib);
    }
    assert.deepEqual(shares, [1_024, 512, 256, 256]);
  });

  test("a full node with one partition holds as many tasks as with four, and every queue drains", async () => {
    const counts = [];
    for (const partitions of [4, 1]) {
      const memory = { maxBytes: 8 * mib, machineBytes: 2 ** 40 };
      await using world = await RequestsWorld.open({ partitions, memory });
      for (const queue of [...queues, "quiet"]) await world.call("queue.create", { queue });
      await world.call("queue.push", { queue: "quiet", payload });
      const push = (number: number) =>
        world.call("queue.push", { queue: queueOf(number), payload: Buffer.alloc(400) });
      counts.push(await countUntil("MEMORYFULL", push));
      for (const queue of ["quiet", ...queues]) {
        const { tasks } = await world.call("queue.pop", { queue, count: 1_024 });
        const leases = tasks.map(({ task, lease }) => ({ task, lease }));
        await world.call("queue.ack", { queue, leases });
        assert.equal((await world.call("queue.count", { queue })).waiting, 0);
      }
      await push(0);
    }
    assert.ok(must(counts[1]) >= 0.99 * must(counts[0]), counts.join());
  });

  test("small tasks fill as much of a disk as with four partitions, and then drain", async () => {
    const world = new ValueWorld();
    world.files.capacityBytes = 12 * mib;
    await world.start({ partitions: 1, walSegmentBytes: mib / 2, values: undefined });
    for (const queue of queues) await world.call("queue.create", { queue });
    const push = (number: number) =>
      world.host.call("queue.push", { queue: queueOf(number), payload: Buffer.alloc(400) });
    let count = 0;
    for (let added = Infinity; added > 0; count += added) {
      added = await world.clock.drive(countUntil("DISKFULL", push));
      await world.rest();
    }
    // That many fit if a quarter of the rows is set aside for merges.
    assert.ok(count >= 18_200, `${count} tasks`);
    await world.restart();
    for (const queue of queues) {
      const { tasks } = await world.call("queue.pop", { queue, count: 1_024 });
      const leases = tasks.map(({ task, lease }) => ({ task, lease }));
      await world.call("queue.ack", { queue, leases });
      count -= tasks.length;
      // The remaining rows do not fit twice, so only a merge in steps frees space now.
      if (queue !== queues[7]) continue;
      await world.rest();
      await world.call("record.set", { key: "k", value: payload });
    }
    assert.deepEqual([count, world.errors], [0, []]);
  });

  test("a damaged checkpoint that does not fit twice refuses new data, until there is space", async () => {
    const world = new ValueWorld();
    world.files.capacityBytes = 12 * mib;
    await world.start({ partitions: 1, walSegmentBytes: mib / 2, values: undefined });
    const write = (key: string) => world.host.call("record.set", { key, value: Buffer.alloc(400) });
    for (const round of upTo(70))
      await world.clock.drive(Promise.all(upTo(200).map((at) => write(`k${round}-${at}`))));
    await world.clock.drive(world.node.checkpoint());
    await world.rest();
    assert.equal(await world.clock.drive(codeOf(write("before"))), "done");
    const { checkpointer } = must(world.node.partitions[0]);
    world.files.flipBit(must(world.paths(/\.run$/)[0]), 100, 1);
    await assert.rejects(world.clock.drive(checkpointer.check()), { code: "STOPPED" });
    await world.rest();
    assert.equal(await world.clock.drive(codeOf(write("damaged"))), "DISKFULL");
    world.files.capacityBytes *= 2;
    await world.rest();
    assert.equal(checkpointer.isDamaged, false);
    await world.restart();
    await world.clock.drive(write("repaired"));
    assert.equal(world.node.partitions[0]?.stack.records.count, 14_002);
  });

  test("a member whose rows fill most of its disk catches up by replacing its replica", async () => {
    const cluster = await emptyCluster({ partitions: 1, walSegmentBytes: mib / 4 });
    const leader = await cluster.leader();
    const behind = must(cluster.others(leader)[0]);
    const write = (key: string) =>
      leader.node.requests.call(
        "record.set",
        { key, value: Buffer.alloc(400) },
        { owner: detached },
      );
    for (const round of upTo(70))
      await cluster.time.drive(Promise.all(upTo(200).map((at) => write(`k${round}-${at}`))));
    await cluster.time.drive(behind.node.checkpoint());
    const { files } = behind;
    files.capacityBytes += 4 * mib - files.freeBytesSync("/srv");
    const replica = () => behind.node.raftGroups[0]?.replica;
    const before = replica();
    behind.cutOff = true;
    await cluster.outgrowLog(set(0, 100_000));
    behind.cutOff = false;
    const hasAll = (): boolean =>
      behind.partition().serves && behind.partition().position === leader.partition().position;
    await cluster.within(60_000, () => replica() !== before && hasAll());
    await cluster.pass(1_000);
    await cluster.expectEqual();
    await cluster.stop();
  });

  test("a cluster with one partition holds as many records as with four", async () => {
    const counts = [];
    for (const partitions of [4, 1]) {
      const memory = { maxBytes: 4 * mib, machineBytes: 2 ** 40 };
      const cluster = await emptyCluster({ partitions, memory, walSegmentBytes: mib });
      const { requests } = (await cluster.leader()).node;
      const value = Buffer.alloc(400);
      const write = (number: number) =>
        requests.call("record.set", { key: `k${number}`, value }, { owner: detached });
      counts.push(await cluster.time.drive(countUntil("MEMORYFULL", write)));
      await cluster.stop();
    }
    assert.ok(must(counts[1]) >= 0.99 * must(counts[0]), counts.join());
  });
});

/** Work that becomes due at one moment. */
interface Backlog {
  readonly dueInMs: number;
  add(call: Call, number: number, dueAtMs: number): Promise<unknown>;
  leftIn(stack: MachineStack): number;
}

type Call = <V extends Verb>(verb: V, request: RequestOf<V>, id?: string) => Promise<unknown>;

const backlogs: Record<string, Backlog> = {
  "expired records": {
    dueInMs: minuteMs,
    add: (call, number) =>
      call("record.set", { key: `k${number}`, value: payload, expiryMs: minuteMs }),
    leftIn: ({ records }) => records.count,
  },
  "tasks that wait for a time": {
    dueInMs: minuteMs,
    add: (call, number, atMs) => call("queue.push", { queue: queueOf(number), payload, atMs }),
    leftIn: ({ queues: { totals } }) => totals.delayed,
  },
  "old request ids": {
    dueInMs: 700_000,
    add: (call, number) => call("record.delete", { key: `k${number}` }, `id-${number}`),
    leftIn: ({ once }) => once.count,
  },
  schedules: {
    dueInMs: minuteMs,
    add: (call, number) => call("schedule.create", { ...scheduleOf(number), everyMs: minuteMs }),
    leftIn: ({ schedules, queues: { totals } }) => schedules.table.count - totals.waiting,
  },
};

/** Counts the slow syncs from the first handled item to the last. */
async function syncsFor(backlog: Backlog, partitions: number): Promise<number> {
  const world = new Machines();
  const machine = await world.machine("a").start({ partitions, walSegmentBytes: 16 * mib });
  const { node } = machine;
  const call: Call = (verb, request, requestId) =>
    node.requests.call(verb, request, { owner: detached, requestId });
  const left = () => node.partitions.reduce((sum, { stack }) => sum + backlog.leftIn(stack), 0);
  const count = 2_000;
  const dueAtMs = machine.clock.wallMs() + backlog.dueInMs;
  await world.time.drive(Promise.all(queues.map((queue) => call("queue.create", { queue }))));
  await world.time.drive(Promise.all(upTo(count).map((at) => backlog.add(call, at, dueAtMs))));
  await world.pass(backlog.dueInMs - 1_000);
  assert.equal(left(), count);
  machine.syncMs = 100;
  await world.within(60_000, () => left() < count);
  const before = node.wal.syncsCount;
  await world.within(60_000, () => left() === 0);
  const syncs = node.wal.syncsCount - before;
  machine.kill();
  return syncs;
}

suite("the pace of one partition", () => {
  for (const [name, backlog] of Object.entries(backlogs))
    test(`a backlog of ${name} needs no more syncs than with four partitions`, async (t) => {
      const one = await withLimits({ dueMaxRows: 32 }, () => syncsFor(backlog, 1));
      const four = await withLimits({ dueMaxRows: 32 }, () => syncsFor(backlog, 4));
      t.diagnostic(`${one} syncs with one partition, ${four} with four`);
      // The first slice is proposed alone.
      assert.ok(one <= four + 1);
    });
});
