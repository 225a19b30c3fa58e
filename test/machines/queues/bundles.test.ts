/** Bundles change how waiting tasks are stored, and nothing that a client can see. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { detached } from "../../../src/machines/owner.ts";
import { bundleReferences } from "../../../src/machines/queues/bundle-row.ts";
import { taskReferences } from "../../../src/machines/queues/task-row.ts";
import { thresholdOperation } from "../../../src/machines/threshold.ts";
import { operationOf } from "../../../src/node/request-operation.ts";
import type { Lease, RequestOf } from "../../../src/protocol/requests.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../checks.ts";
import { byRound } from "../../round.ts";
import { type Draws, forSeedsAsync } from "../../state/draws.ts";
import { write } from "../base-replica.ts";
import { type AnyQueueRequest, QueueWorld, type Step, ask, textOf } from "./queue-world.ts";

const queue = "jobs";
const other = "{jobs}.other";
const payload = "on disk";
const ofFour = { bundleAfterTasks: 0, bundleMaxTasks: 4 };

function worldOf(slab?: Slab): QueueWorld {
  const world = new QueueWorld(slab);
  write(world.replica.writer, levelOperation(3));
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
    const memoryBytes = () => world.replica.state.memoryBytes + world.replica.state.heap.bytes;
    pushPlain(world, limits.bundleAfterTasks);
    world.push({ queue, payload, priority: 1 });
    assert.equal(rowsOf(world).bundles, 0);
    const before = memoryBytes();
    const payloads = Array.from({ length: 500 }, () => Buffer.from(payload));
    for (let bulk = 0; bulk < 100; bulk++) world.do("queue.pushmany", { queue, payloads });
    assert.equal(world.stats(queue).waiting, limits.bundleAfterTasks + 50_001);
    assert.ok(memoryBytes() - before < 30 * 50_000, `${memoryBytes() - before} bytes`);
  });

  const unfit: Record<string, (world: QueueWorld) => number> = {
    "a small payload": pushWith({ payload: "small" }),
    "a group": pushWith({ group: "a" }),
    "an expiry": pushWith({ expiryMs: 60_000 }),
    "a key": pushWith({ key: "a" }),
    "a delay": pushWith({ delayMs: 60_000 }),
    "another priority": pushWith({ priority: 1 }),
    "a traceparent": pushWith({ traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01` }),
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
  const [plain, steady, restarting] = [worldOf(), worldOf(), worldOf()];
  const sweeps = { sweepMaxRows: 5 };
  const bundling = { bundleAfterTasks: draws.below(4), bundleMaxTasks: 2 + draws.below(7) };
  const leases: Lease[] = [];
  let mostBundles = 0;
  for (let round = 0; round < 400; round++) {
    const step = drawStep(draws, plain, leases);
    for (const world of [plain, steady, restarting]) world.pass(7);
    const outcome = await withLimits(sweeps, async () => plain.step(step));
    if (outcome.kind === "tasks") leases.push(...outcome.tasks);
    for (const world of [steady, restarting]) {
      const got = await withLimits({ ...sweeps, ...bundling }, async () => world.step(step));
      assert.equal(textOf(got), textOf(outcome), textOf(step));
    }
    if (draws.oneIn(30)) restarting.restart();
    assert.equal(restarting.replica.state.digest, steady.replica.state.digest);
    mostBundles = Math.max(mostBundles, rowsOf(steady).bundles);
    if (!draws.oneIn(25)) continue;
    assert.equal(readAll(restarting), readAll(plain));
    assert.deepEqual(restarting.replica.values.counts, plain.replica.values.counts);
  }
  assert.ok(mostBundles > 1);
  assert.equal(rowsOf(plain).bundles, 0);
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
    if (draws.oneIn(3))
      return ask("queue.pushmany", { queue: name, priority, payloads: [bytes, bytes, bytes] });
    const option = draws.pick([{}, {}, { delayMs: 50 }, { expiryMs: 500 }, { group: "a" }]);
    return ask("queue.push", { queue: name, priority, payload: bytes, ...option });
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
