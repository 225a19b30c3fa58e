/** The memory limit: its arithmetic, the errors of a full node, and full members of a cluster. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { detached } from "../../src/machines/owner.ts";
import { budgetOf, hostedCapacity, withResident } from "../../src/node/memory-budget.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { readinessError } from "../../src/node/readiness.ts";
import { Machines } from "../cluster/machines.ts";
import { RequestsWorld, codeOf, kinds } from "./requests/requests-world.ts";

const mib = 2 ** 20;
const memory = { maxBytes: 16 * mib, machineBytes: 2 ** 40 };
const ownProcess = { residentBytes: () => 0, boundGarbage() {} };
const payload = Buffer.alloc(50_000);
const queue = "{a}q";

async function open(): Promise<RequestsWorld> {
  const roomy = kinds.map((kind) => ({ ...kind, maxBytes: limits.sessionMaxBytes }));
  const world = await RequestsWorld.open({ memory, kinds: roomy, name: "one" });
  await world.call("queue.create", { queue });
  return world;
}

/** Writes until MEMORYFULL; resolves with the number of rounds. */
async function fill(write: (round: number) => Promise<unknown>): Promise<number> {
  for (let round = 0; round < 2_000; round++) {
    const code = await codeOf(write(round));
    if (code === "MEMORYFULL") return round;
    assert.equal(code, "done");
  }
  return assert.fail("nothing was refused");
}

const push = (world: RequestsWorld) => world.call("queue.push", { queue, payload });
const value = (key: string) => Buffer.alloc(1_000, key);
const keysOf = (round: number) => Array.from({ length: 10 }, (_, at) => `{a}${round}-${at}`);

/** {@link hostedCapacity} in MiB, under a limit of 1,000. */
const capacity = (before: number, processMiB: number, dataMiB: number): number =>
  hostedCapacity(before * mib, {
    limitBytes: 1_000 * mib,
    processBytes: processMiB * mib,
    dataBytes: dataMiB * mib,
  }) / mib;

suite("the memory budget", () => {
  test("the memory budget leaves headroom under an explicit limit, but not under machine memory", () => {
    const given = budgetOf({ maxBytes: 512 * mib, machineBytes: 2 ** 40, ownProcess });
    const machine = budgetOf({ machineBytes: 10_000 * mib, ownProcess });
    assert.equal(Math.round(given.dataBytes / mib), 218);
    assert.equal(machine.dataBytes, 9_000 * mib - limits.memoryProcessBytes);
    assert.ok(budgetOf({ machineBytes: 128 * mib, ownProcess }).dataBytes > 0);
  });

  test("an embedded database without a limit has the capacity of a server with its container's", () => {
    const capacities = [128, 256, 512].map((size) => budgetOf({ machineBytes: size * mib }));
    assert.deepEqual(
      capacities.map(({ dataBytes }) => Math.round(dataBytes / mib)),
      [16, 39, 218],
    );
  });

  test("the data of a large application keeps its size, unless the database is almost empty", () => {
    assert.equal(capacity(Infinity, 800, 100), 100);
    assert.equal(capacity(100, 850, 60), 100);
    assert.equal(capacity(100, 799, 100), Infinity);
    assert.equal(capacity(Infinity, 990, 1), 16);
  });

  test("a process near its resident limit counts as full, unless little of it is data", () => {
    const budget = { limitBytes: 1_000, dataBytes: 500 };
    assert.equal(withResident(0.6, budget, 899), 0.6);
    assert.equal(withResident(0.6, budget, 900), 1);
    assert.equal(withResident(0.3, budget, 2_000), 0.6);
  });
});

suite("a node whose memory is full", () => {
  test("the request ids of documents count as data until they expire, and answered ones give way", async () => {
    await using world = await open();
    const { documents, memory: limit } = world.node;
    const { requestIndex } = documents;
    assert.equal(requestIndex.pressureBytes, must(limit.budget).dataBytes / 8);
    requestIndex.pressureBytes = 4_000;
    for (let n = 1; n <= 50; n++)
      await documents.put("notes", `${n}`, { requestId: `~${"c".repeat(16)}~${n}~0` });
    assert.ok(requestIndex.memoryBytes >= 4_000 && requestIndex.memoryBytes < 5_000);
    const before = documents.memoryBytes;
    await withLimits({ onceWindowMs: -1 }, async () => limit.tick());
    assert.ok(documents.memoryBytes <= before - 4_000);
  });

  for (const type of [
    { implementation: "priority" },
    { implementation: "range", priorityMin: 0, priorityMax: 65_535 },
  ] as const)
    test(`the priorities of a ${type.implementation} queue count as data until its tasks are purged`, async () => {
      await using world = await open();
      const named = { queue: "deadlines" };
      const dataBytes = () => {
        world.node.memory.tick();
        return world.node.memory.dataBytes;
      };
      await world.call("queue.create", { ...named, ...type });
      const before = dataBytes();
      await Promise.all(
        Array.from({ length: 5_000 }, (_, at) =>
          world.call("queue.push", { ...named, payload: Buffer.of(), priority: 13 * at }),
        ),
      );
      assert.ok(dataBytes() - before > 5_000 * 200);
      await world.call("queue.purge", named);
      assert.ok(dataBytes() - before < 5_000 * 50);
    });

  test("a partition near the limit of its rows rejects new data, even without a memory limit", async () => {
    await withLimits({ partitionRowsMaxBytes: 8 * mib }, async () => {
      await using world = await RequestsWorld.open({ name: "one" });
      await world.call("queue.create", { queue });
      await world.call("queue.create", { queue: "{b}other" });
      // Each of these rows takes a whole chunk's addresses, which is 64 KiB.
      const pushed = await fill(() => push(world));
      assert.ok(pushed > 110 && pushed < 135, `${pushed} tasks`);
      const message = /^partition \d is full: the limit for its rows is 8.0 MiB;.*more partitions/;
      await assert.rejects(push(world), { code: "MEMORYFULL", message });
      await world.call("queue.push", { queue: "{b}other", payload });
      assert.equal((await world.call("queue.pop", { queue })).tasks.length, 1);
      await world.call("queue.purge", { queue });
      world.node.memory.tick();
      await push(world);
    });
  });

  test("a database whose only partition is full names the way to more, and drains after a restart", async () => {
    await withLimits({ partitionRowsMaxBytes: 8 * mib }, async () => {
      await using world = await RequestsWorld.open({ partitions: 1 });
      await world.call("queue.create", { queue });
      const pushed = await fill(() => push(world));
      await world.die();
      await world.start();
      const message = /^partition 0 is full: .*truba restore --partitions/;
      const set = () => world.call("record.set", { key: "k", value: payload });
      await assert.rejects(set(), { code: "MEMORYFULL", message });
      assert.equal((await world.call("queue.count", { queue })).waiting, pushed);
      const { tasks } = await world.call("queue.pop", { queue, count: 40 });
      const leases = tasks.map(({ task, lease }) => ({ task, lease }));
      await world.call("queue.ack", { queue, leases });
      await world.node.checkpoint();
      world.node.memory.tick();
      await set();
    });
  });

  test("a node with full memory rejects new data, stays ready, and resumes when tasks are done", async () => {
    await using world = await open();
    const pushed = await fill(() => push(world));
    assert.ok(Math.abs(pushed * payload.length - 0.7 * memory.maxBytes) < mib);
    const message = /memory of one is full: it holds 11.\d MiB of data.*max-memory.*16.0 MiB/;
    await assert.rejects(push(world), { code: "MEMORYFULL", message, retryAfterMs: 1_000 });
    for (const refused of [
      world.call("record.set", { key: "k", value: payload }),
      world.call("session.new", { kind: "job" }),
      world.node.documents.put("notes", "{}"),
    ])
      assert.equal(await codeOf(refused), "MEMORYFULL");
    assert.deepEqual([world.node.condition, readinessError(world.node)], ["serving", undefined]);
    assert.equal((await world.call("queue.count", { queue })).waiting, pushed);
    await world.call("queue.create", { queue: "created-by-a-worker" });
    const { tasks } = await world.call("queue.pop", { queue, count: 40 });
    await world.call("queue.ack", {
      queue,
      leases: tasks.map(({ task, lease }) => ({ task, lease })),
    });
    await push(world);
    await world.node.documents.put("notes", "{}");
    assert.match(must(world.node.memory.warning), /memory of one is 8\d % full/);
  });

  test("a node with full memory accepts writes that finish work until its reserve is used up", async () => {
    await using world = await open();
    const { session, epoch } = await world.call("session.new", { kind: "job" });
    await fill(() => push(world));
    const { tasks } = await world.call("queue.pop", { queue, count: 4 });
    const leases = (at: number) =>
      tasks.slice(at, at + 1).map(({ task, lease }) => ({ task, lease }));
    const atomic = (...requests: AnyRequest[]) =>
      world.node.requests.atomic(requests, { owner: detached });
    const next = { verb: "queue.push", request: { queue, payload } } as const;
    await world.call("queue.ack", { queue, leases: leases(0), result: payload });
    await atomic({ verb: "queue.ack", request: { queue, leases: leases(1) } }, next);
    assert.equal(await codeOf(atomic(next, next)), "MEMORYFULL");
    assert.ok(
      (await fill(() => world.call("session.append", { session, epoch, data: payload }))) > 5,
    );
    await world.call("queue.ack", { queue, leases: leases(2) });
    await world.call("session.delete", { session, epoch });
  });

  test("a node with full memory rejects new runs, but lets open runs continue and finish", async () => {
    await using world = await open();
    const run = { workflow: "w", id: "a" };
    await world.call("workflow.start", { ...run, create: true });
    await fill(() => push(world));
    assert.equal(await codeOf(world.call("workflow.start", { workflow: "w" })), "MEMORYFULL");
    await world.call("workflow.define", { workflow: "w", alter: true });
    await world.call("workflow.signal", { ...run, name: "go", data: "1" });
    const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
    const { session, epoch } = must(sessions[0]);
    const turn = { session, epoch, seen: 1, records: [payload] };
    const child = { workflow: "w", id: "{a}child", parent: session };
    await world.node.requests.atomic(
      [
        { verb: "workflow.turn", request: turn },
        { verb: "workflow.start", request: child },
      ],
      { owner: detached },
    );
    await world.call("workflow.cancel", { workflow: "w", id: child.id });
    await world.call("workflow.turn", { ...turn, next: "done", data: "2" });
    assert.deepEqual(await world.call("workflow.result", run), { state: "done", output: "2" });
  });

  test("a node with full memory returns the original response to a repeated request", async () => {
    await using world = await open();
    const context = { owner: detached, requestId: "once" };
    const again = () => world.node.requests.call("queue.push", { queue, payload }, context);
    const first = await again();
    await fill(() => push(world));
    assert.deepEqual(await again(), first);
  });

  test("a node starts with more data than its memory limit, so that it can be emptied", async () => {
    const before = await RequestsWorld.open();
    await before.call("queue.create", { queue });
    for (let task = 0; task < 400; task++) await push(before);
    await before.stop();
    await using world = await RequestsWorld.open({ memory, files: before.files });
    assert.equal(await codeOf(push(world)), "MEMORYFULL");
    await world.call("queue.purge", { queue, state: "done" });
    await world.call("queue.purge", { queue });
    await push(world);
  });

  test("writes in flight count towards the memory limit before they are applied", async () => {
    await using world = await open();
    const limit = world.node.memory;
    while (limit.ratio < 0.95) await push(world);
    assert.equal(limit.refuses, false);
    // This write takes 8 % of the budget.
    const admitted = world.call("record.set", { key: "k", value: Buffer.alloc(1_000_000) });
    // Measures as the end of a turn does, but before the write is applied.
    limit.turnEnded();
    const { refuses } = limit;
    const late = codeOf(push(world));
    await admitted;
    assert.deepEqual([refuses, await late], [true, "MEMORYFULL"]);
  });

  test("documents count towards the memory limit", async () => {
    await using world = await open();
    const text = JSON.stringify({ text: "x".repeat(100_000) });
    const count = await fill((round) => world.node.documents.put(`d${round}`, text));
    assert.ok(count > 5 && count * text.length < memory.maxBytes / 4);
  });

  test("reuses the memory of scattered small values for large ones without changing any row", async () => {
    await using world = await open();
    const set = (key: string) =>
      world.call("record.set", { key, value: value(key), expiryMs: 60_000 });
    const rounds = await fill((round) => Promise.all(keysOf(round).map(set)));
    const all = Array.from({ length: rounds }, (_, round) => keysOf(round));
    await world.node.checkpoint();
    await Promise.all(
      all.flatMap((keys) => keys.slice(2)).map((key) => world.call("record.delete", { key })),
    );
    for (let second = 0; second < 3; second++) await world.clock.advance(1_000);
    const kept = all.flatMap((keys) => keys.slice(0, 2));
    for (const key of kept)
      assert.deepEqual((await world.call("record.get", { key })).value, value(key));
    assert.ok((await fill(() => push(world))) * payload.length > 0.4 * memory.maxBytes);
    await world.clock.advance(60_000);
    assert.equal((await world.call("record.get", { key: must(kept[1]) })).value, null);
  });
});

suite("a cluster with a small member", () => {
  // Large values fill the memory quickly, if they stay in their rows.
  const values = { minBytes: Infinity };

  test("every node rejects new data while a member with full memory is up, and the leader stays", async () => {
    const world = new Machines();
    const options = { values, walSegmentBytes: 1_048_576 };
    const a = await world.machine("a").start(options);
    await world.join("b", options);
    const c = await world.join("c", {
      ...options,
      name: "small",
      memory: { ...memory, maxBytes: 4 * mib },
    });
    await world.pass(1_000);
    const count = await fill((round) => a.set(`key ${round}`, "x".repeat(50_000)));
    // The last write is the one that reaches the capacity.
    assert.equal(count, Math.ceil((0.7 * 4 * mib) / 50_000));
    await assert.rejects(a.set("more", "x"), /memory of small is full/);
    await world.pass(12_000);
    assert.ok(a.leads);
    c.kill();
    await world.pass(2_000);
    await a.set("more", "x");
  });

  test("a spread cluster rejects new data only in the partitions of the full member", async () => {
    const world = new Machines();
    const cluster = { rebalanceAfterMs: 0 };
    const options = { values, walSegmentBytes: 1_048_576, replicationFactor: 1, cluster };
    const a = await world.machine("a").start({ ...options, placement: "spread" });
    const limit = { ...memory, maxBytes: 4 * mib };
    const small = await world.join("b", { ...options, name: "small", memory: limit });
    await world.within(5_000, () => world.all.every(({ node }) => node.replicas.length === 1));
    const [own, other] = small.partition(0).isAbsent ? ["{a}", "{b}"] : ["{b}", "{a}"];
    const large = "x".repeat(50_000);
    await fill((round) => a.set(`${own}${round}`, large));
    await world.pass(1_000);
    await assert.rejects(small.set(`${own}more`, "x"), /memory of small is full/);
    // Writes twice the small node's limit through that node.
    for (let round = 0; round < 160; round++) await small.set(`${other}${round}`, large);
    assert.ok(a.node.memory.refuses, "documents are on all nodes");
  });

  test("a spread cluster gives a member no replica that exceeds its memory", async () => {
    const world = new Machines();
    const cluster = { rebalanceAfterMs: 0 };
    const options = { values, walSegmentBytes: 1_048_576, replicationFactor: 1, cluster };
    const a = await world.machine("a").start({ ...options, placement: "spread" });
    for (let round = 0; round < 50; round++)
      for (const tag of ["{a}", "{b}"]) await a.set(`${tag}${round}`, "x".repeat(50_000));
    const small = await world.join("b", { ...options, memory: { ...memory, maxBytes: 4 * mib } });
    await world.pass(2_000);
    assert.equal(small.node.replicas.length, 0);
    const large = await world.join("c", { ...options, memory });
    await world.within(5_000, () => large.node.replicas.length === 1);
  });
});
