/** Bundles change how waiting tasks are stored, and nothing that a client can see. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { detached } from "../../../src/machines/owner.ts";
import { bundleReferences } from "../../../src/machines/queues/rows/bundle-row.ts";
import { taskReferences } from "../../../src/machines/queues/rows/task-row.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { operationOf } from "../../../src/node/requests/request-operation.ts";
import type { Lease, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../support/checks.ts";
import { byRound } from "../../support/round.ts";
import { type Draws, forSeedsAsync } from "../../state/draws.ts";
import { write } from "../base-replica.ts";
import { type AnyQueueRequest, QueueWorld, type Step, ask, textOf } from "./queue-world.ts";

const queue = "jobs";
const other = "{jobs}.other";
const payload = "on disk";
const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
const ofFour = { bundleAfterTasks: 0, bundleMaxTasks: 4 };

function worldOf(slab?: Slab, level: number = maxLevel): QueueWorld {
  const world = new QueueWorld(slab);
  write(world.replica.writer, levelOperation(level));
  write(world.replica.writer, thresholdOperation(payload.length));
  world.replica.commit();
  world.create({ queue, implementation: "priority", deadLetter: other });
  return world;
}

function rowsOf({ replica: { state } }: QueueWorld) {
  const count = ({ id }: { id: number }) => must(state.table(id)).count;
  return { tasks: count(taskReferences), bundles: count(bundleReferences) };
}

function pushPlain(world: QueueWorld, count: number): number[] {
  return Array.from({ length: count }, () => world.push({ queue, payload }));
}

const pushWith = (options: object) => (world: QueueWorld) =>
  world.push({ queue, payload, ...options });

suite("bundles of waiting tasks", () => {
  test("a long queue needs under 30 bytes for each further task, and a short one has no bundle", () => {
    const world = worldOf(new Slab());
    const memoryBytes = () => world.replica.state.usedBytes;
    pushPlain(world, limits.bundleAfterTasks);
    world.push({ queue, payload, priority: 1 });
    assert.equal(rowsOf(world).bundles, 0);
    const before = memoryBytes();
    const payloads = Array.from({ length: 500 }, () => Buffer.from(payload));
    for (let bulk = 0; bulk < 100; bulk++) world.do("queue.pushmany", { queue, payloads });
    assert.equal(world.stats(queue).waiting, limits.bundleAfterTasks + 50_001);
    assert.ok(memoryBytes() - before < 30 * 50_000, `${memoryBytes() - before} bytes`);
  });

  test("a schedule sees a bundled task as unfinished", () => {
    const world = worldOf(new Slab());
    const tasks = pushPlain(world, limits.bundleAfterTasks + 1);
    assert.equal(rowsOf(world).bundles, 1);
    assert.ok(tasks.every((task) => world.queues.isPending(queue, task)));
  });

  for (const [name, options, maxBytes] of [
    ["an expiry", { expiryMs: 60_000 }, 42],
    ["a traceparent", { traceparent }, 60],
    ["an expiry and a traceparent", { expiryMs: 60_000, traceparent }, 72],
    ["a name and overrides", { name: "send-mail", maxDeliveries: 3, backoffMs: 500 }, 32],
  ] as const) {
    test(`a task with ${name} needs under ${maxBytes} bytes in a long queue`, () => {
      const world = worldOf(new Slab());
      const payloads = Array.from({ length: 5_000 }, () => Buffer.from(payload));
      world.do("queue.pushmany", { queue, payloads, ...options });
      const before = world.replica.state.usedBytes;
      for (let bulk = 0; bulk < 4; bulk++)
        world.do("queue.pushmany", { queue, payloads, ...options });
      assert.equal(world.stats(queue).waiting, 25_000);
      const bytes = (world.replica.state.usedBytes - before) / 20_000;
      assert.ok(bytes < maxBytes, `${bytes} bytes`);
    });

    if ("name" in options) continue;
    for (const [when, level, bundleMaxTasks] of [
      ["at feature level 3", 3, 4],
      ["among many without", maxLevel, 9],
    ] as const)
      test(`a task with ${name} keeps its row ${when}`, () =>
        withLimits({ ...ofFour, bundleMaxTasks }, async () => {
          const world = worldOf(undefined, level);
          pushWith(options)(world);
          pushPlain(world, bundleMaxTasks - 1);
          assert.deepEqual(rowsOf(world), { tasks: 2, bundles: 1 });
        }));
  }

  test("a full bundle holds the longest distinct metadata that it accepts, and no longer one", () =>
    withLimits({ bundleAfterTasks: 0 }, async () => {
      for (const length of [limits.bundleProfileMaxBytes - 4, limits.taskMetadataMaxBytes]) {
        const world = worldOf();
        const texts = Array.from({ length: limits.bundleMaxTasks }, (_, at) =>
          `${at}`.padEnd(length),
        );
        for (const metadata of texts) pushWith({ metadata })(world);
        assert.equal(rowsOf(world).bundles, Number(length < limits.bundleProfileMaxBytes));
        assert.deepEqual(pluck(world.peek(queue, { count: 1_000 }), "metadata"), texts);
      }
    }));

  test("bundled tasks and heads expire on time, and leave the others bundled", () =>
    withLimits(ofFour, async () => {
      const world = worldOf();
      pushPlain(world, 4);
      const tasks = [200, 400, 100, 300].map((expiryMs) => pushWith({ expiryMs })(world));
      for (const [left, bundles] of [
        [[0, 1, 3], 2],
        [[1, 3], 2],
        [[1], 1],
      ] as const) {
        world.restart();
        assert.equal(world.replica.stack.nextDue(), world.now + 100);
        world.advance(100);
        assert.deepEqual(
          pluck(world.peek(queue), "task").slice(4),
          left.map((at) => tasks[at]),
        );
        assert.deepEqual(rowsOf(world), { tasks: 2, bundles });
      }
    }));

  test("a pop skips the expired tasks of a bundle before they are removed", () =>
    withLimits(ofFour, async () => {
      const world = worldOf();
      const tasks = [100, 100, 200, 100].map((expiryMs) => pushWith({ expiryMs })(world));
      world.pass(100);
      assert.deepEqual(pluck(world.pop(queue, 4), "task"), [tasks[2]]);
    }));

  test("a backlog that expires all at once is removed in batches, without being unpacked", () =>
    withLimits({ ...ofFour, dueMaxRows: 30 }, async () => {
      const world = worldOf();
      for (let index = 0; index < 80; index++) pushWith({ expiryMs: 100 - (index % 4) })(world);
      world.pass(100);
      for (let left = 18; left >= 0; left -= 2) {
        world.step({ verb: "due" });
        assert.deepEqual(rowsOf(world), { tasks: left, bundles: left });
      }
    }));

  const unfit: Record<string, (world: QueueWorld) => number> = {
    "a small payload": pushWith({ payload: "small" }),
    "a group": pushWith({ group: "a" }),
    "a traceparent and a key": pushWith({ traceparent, key: "a" }),
    "a key": pushWith({ key: "a" }),
    "a delay": pushWith({ delayMs: 60_000 }),
    "another priority": pushWith({ priority: 1 }),
    "a reply address"({ replica }) {
      const address = { session: "{a}0000000000000001", restarts: 0, call: "call" };
      const request = { queue, payload: Buffer.from(payload), ...address };
      write(
        replica.writer,
        operationOf({ verb: "workflow.pushtask", request }, { owner: detached, tag: "" }),
      );
      replica.commit();
      return replica.moment.number;
    },
    "a delivery"(world) {
      const task = world.push({ queue, payload });
      for (const lease of world.pop(queue, 2))
        world.nack(queue, lease, { uncounted: lease.task !== task });
      return task;
    },
    "a progress report"(world) {
      world.push({ queue, payload });
      const leases = world.pop(queue, 2);
      const { task, lease } = must(leases[1]);
      world.do("queue.progress", { queue, task, lease, progress: "1" });
      for (const each of leases) world.nack(queue, each, { uncounted: true });
      return task;
    },
  };
  for (const [name, push] of Object.entries(unfit))
    test(`a task with ${name} keeps its row among bundled tasks`, () =>
      withLimits(ofFour, async () => {
        const world = worldOf();
        pushPlain(world, 1);
        const task = push(world);
        const before = world.queues.statusOf(queue, task);
        while (rowsOf(world).bundles === 0) pushPlain(world, 1);
        assert.deepEqual(rowsOf(world), { tasks: 2, bundles: 1 });
        assert.deepEqual(world.queues.statusOf(queue, task), before);
      }));

  for (const field of ["number", "timestamp", "position"] as const)
    for (const [gap, tasks] of [
      [2 ** 32 - 4, 1],
      [2 ** 32, 3],
    ] as const)
      test(`a gap of ${gap} in the ${field} leaves ${tasks} of four rows, and changes no task`, () =>
        withLimits(ofFour, async () => {
          const world = worldOf();
          pushPlain(world, 2);
          world.replica.moment[field] += gap;
          pushPlain(world, 1);
          const before = world.peek(queue);
          pushPlain(world, 1);
          assert.deepEqual(rowsOf(world), { tasks, bundles: 1 });
          assert.deepEqual(world.peek(queue).slice(0, 3), before);
        }));

  test("cancelling a head or a bundled task leaves the others bundled", () =>
    withLimits(ofFour, async () => {
      const world = worldOf();
      const [head, second, third, fourth] = pushPlain(world, 4);
      for (const task of [third, head]) world.do("queue.cancel", { queue, task: must(task) });
      assert.deepEqual(rowsOf(world), { tasks: 1, bundles: 1 });
      assert.deepEqual(pluck(world.pop(queue, 4), "task"), [second, fourth]);
    }));

  test("random requests get the same answers with bundles as without, across restarts", () =>
    forSeedsAsync(1, byRound({ short: 6, long: 300 }), compareHistories));
});

async function compareHistories(draws: Draws): Promise<void> {
  const [plain, steady, restarting] = [
    worldOf(undefined, 3),
    worldOf(undefined, 3),
    worldOf(undefined, 3),
  ];
  const upgradeRound = draws.pick([0, 0, 100, 300]);
  const sweeps = { sweepMaxRows: 5 };
  const bundling = { bundleAfterTasks: draws.below(4), bundleMaxTasks: 2 + draws.below(7) };
  const leases: Lease[] = [];
  let mostBundles = 0;
  // After a late upgrade, the queues may need more rounds to get two bundles.
  for (let round = 0; round < (mostBundles > 1 ? 400 : 2_000); round++) {
    const step = drawStep(draws, plain, leases);
    for (const world of [plain, steady, restarting]) {
      world.pass(7);
      if (round !== upgradeRound) continue;
      write(world.replica.writer, levelOperation(maxLevel));
      world.replica.commit();
    }
    const outcome = await withLimits(sweeps, async () => plain.step(step));
    if (outcome.kind === "tasks") leases.push(...outcome.tasks);
    for (const world of [steady, restarting]) {
      const got = await withLimits({ ...sweeps, ...bundling }, async () => world.step(step));
      assert.equal(textOf(got), textOf(outcome), textOf(step));
    }
    if (draws.oneIn(30)) restarting.restart();
    assert.equal(restarting.replica.state.digest, steady.replica.state.digest);
    assert.equal(restarting.replica.stack.nextDue(), plain.replica.stack.nextDue());
    mostBundles = Math.max(mostBundles, rowsOf(steady).bundles);
    if (!draws.oneIn(25)) continue;
    assert.equal(readAll(restarting), readAll(plain));
    assert.deepEqual(restarting.replica.values.counts, plain.replica.values.counts);
  }
  assert.ok(mostBundles > 1);
  assert.equal(rowsOf(plain).bundles, 0);
  for (const name of [queue, other]) steady.do("queue.delete", { queue: name });
  steady.advance(60_000);
  assert.equal(steady.replica.state.heap.bytes, 0, "the memory of an index is still counted");
}

function drawStep(draws: Draws, { replica }: QueueWorld, leases: Lease[]): Step {
  const request = (): AnyQueueRequest => {
    const name = draws.oneIn(5) ? other : queue;
    const task = Math.max(1, replica.moment.number - draws.below(60));
    const priority = draws.pick([0, 0, 0, 1, 2]);
    const bytes = Buffer.from(draws.oneIn(8) ? "small" : `${payload} ${draws.below(100)}`);
    if (!replica.queues.has(name)) {
      const range = { implementation: "range", priorityMin: 0, priorityMax: 2 } as const;
      const type = draws.pick([range, { implementation: "fifo" } as const]);
      return ask("queue.create", { queue: name, order: "highest", keepMs: 1_000, ...type });
    }
    if (draws.oneIn(200)) return ask("queue.delete", { queue: name });
    if (draws.oneIn(15)) return ask(draws.pick(["queue.purge", "queue.revive"]), { queue: name });
    if (draws.oneIn(8)) return ask("queue.cancel", { queue: name, task });
    if (draws.oneIn(8))
      return ask("queue.move", { queue: name, task, to: draws.pick([queue, other]), priority });
    if (draws.oneIn(6)) return ask("queue.pop", { queue: name, count: 1 + draws.below(6) });
    if (leases.length > 0 && draws.oneIn(4)) {
      const held = { queue, leases: leases.splice(0, 3) };
      const manner = draws.pick([{}, { uncounted: true }, { dead: true }]);
      return draws.oneIn(2) ? ask("queue.ack", held) : ask("queue.nack", { ...held, ...manner });
    }
    const hex = (count: number) => draws.bytes(count).toString("hex");
    const hasProfile = replica.stack.level.current === maxLevel && draws.oneIn(2);
    const parts = {
      ...(hasProfile &&
        draws.pick([{ name: "n1" }, { name: "é22", backoffMs: 9 }, { maxDeliveries: 1 }])),
      ...(draws.oneIn(2) && { expiryMs: 1 + draws.below(600) }),
      ...(draws.oneIn(3) && { traceparent: `00-${hex(16)}-${hex(8)}-${hex(1)}` }),
    };
    if (draws.oneIn(3))
      return ask("queue.pushmany", {
        queue: name,
        priority,
        payloads: [bytes, bytes, bytes],
        ...parts,
      });
    const option = draws.pick([{}, {}, {}, { delayMs: 50 }, { group: "a" }]);
    return ask("queue.push", { queue: name, priority, payload: bytes, ...parts, ...option });
  };
  if (draws.oneIn(10)) return { verb: "due" };
  if (!draws.oneIn(6)) return request();
  const failing = draws.oneIn(2) ? [ask("queue.pop", { queue: "{jobs}.missing" })] : [];
  return { verb: "group", requests: [request(), request(), request(), ...failing] };
}

function readAll(world: QueueWorld): string {
  const { queues } = world;
  const inPages = (request: RequestOf<"queue.peek">) => {
    const pages = [world.peek(request.queue, { ...request, count: 3 })];
    for (let last = pages[0]?.at(-1); last !== undefined; last = pages.at(-1)?.at(-1))
      pages.push(world.peek(request.queue, { ...request, count: 3, after: last.task }));
    return pages.flat();
  };
  const read = queues.read("queue.list", {}).queues.map((stats) => {
    const named = { queue: stats.queue };
    const waiting = world.peek(stats.queue, { count: 1_000 });
    assert.equal(waiting.length, stats.waiting);
    assert.deepEqual(pluck(inPages(named), "task"), pluck(waiting, "task"));
    const numbers = Array.from({ length: 80 }, (_, back) => world.replica.moment.number - back);
    return [
      stats,
      waiting,
      numbers.map((task) => queues.statusOf(stats.queue, task)),
      inPages({ ...named, newest: true, previewBytes: 2 }),
      inPages({ ...named, match: "1" }),
    ];
  });
  return textOf([queues.totals, read]);
}
