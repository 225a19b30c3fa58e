/** Task groups, rate limits and events in the queue machine. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { OperationReader } from "../../../src/machines/operation.ts";
import type { TaskState } from "../../../src/protocol/results/queue-results.ts";
import type { Lease, PeekedTask } from "../../../src/protocol/verbs/requests.ts";
import {
  type AnyQueueRequest,
  QueueWorld,
  type Step,
  codeOf,
  counted,
  newWorld,
  pictureOf,
  textOf,
} from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

const queue = "jobs";

/** `a1` is in group `a`; a payload of one letter has no group. */
function pushAll(world: QueueWorld, payloads: string, priority = 0): void {
  for (const payload of payloads.split(" "))
    world.push({
      queue,
      payload,
      priority,
      ...(payload.length > 1 && { group: payload.charAt(0) }),
    });
}

suite("task groups", () => {
  test("task groups take turns with each other and with ungrouped tasks, across a restart", () => {
    const world = newWorld();
    pushAll(world, "a1 a2 a3 a4 b1 b2 x c1");
    world.ack(queue, world.popOne(queue));
    world.restart();
    pushAll(world, "y");
    assert.equal(world.drain(queue).join(" "), "b1 x c1 a2 y b2 a3 a4");
  });

  test("priority orders tasks between groups, but never within a group", () => {
    const world = newWorld({ implementation: "priority", order: "highest" });
    pushAll(world, "a1 x");
    pushAll(world, "a2 b1 y", 9);
    assert.equal(world.drain(queue).join(" "), "b1 y a1 a2 x");
  });

  test("a retry blocks its group, a dead task does not, and a revived task waits for a lease", () => {
    const world = newWorld({ maxDeliveries: 2, deadLetter: "{jobs}.dead" });
    pushAll(world, "a1 a2 a3");
    world.nack(queue, world.popOne(queue), { delayMs: 10 });
    assert.deepEqual(world.pop(queue), []);
    world.advance(10);
    world.nack(queue, world.popOne(queue));
    const second = world.popOne(queue);
    world.do("queue.revive", { queue });
    assert.deepEqual(world.pop(queue), []);
    world.ack(queue, second);
    assert.deepEqual(world.drain(queue), ["a1", "a3"]);
  });
});

suite("rate limits and events of a queue", () => {
  test("the rate limit uses a sliding window that survives a restart", () => {
    const world = newWorld({ rate: 3, ratePeriodMs: 100 });
    pushAll(world, "a b c d e f g h");
    world.popOne(queue);
    const counts = [60, 39, 1, 59, 1].map((ms) => {
      world.restart();
      world.advance(ms);
      return world.pop(queue, 9).length;
    });
    assert.deepEqual(counts, [2, 0, 1, 0, 2]);
  });

  test("keeps a task's last ten failures, including expired leases", () => {
    const world = newWorld({ keepMs: 1_000, leaseMs: 100 });
    const task = world.push({ queue });
    for (let i = 0; i < 12; i++) {
      world.popOne(queue);
      world.advance(100);
    }
    const failures = must(world.queues.read("queue.task", { queue, task }).failures);
    assert.equal(failures.length, 10);
    assert.deepEqual(failures.at(-1), { delivery: 12, atMs: world.now, reason: "the lease ended" });
    world.advance(2_000);
    assert.deepEqual(world.queues.read("queue.events", { queue, after: 2 }), {
      events: [],
      last: 12,
      missed: 10,
    });
  });

  test("keeps a task's result for an hour if the queue does not set keepMs", () => {
    const world = newWorld();
    const task = world.push({ queue });
    world.do("queue.ack", { queue, leases: [world.popOne(queue)], result: Buffer.from("7") });
    assert.deepEqual(world.queues.read("queue.task", { queue, task }).result, Buffer.from("7"));
    world.advance(3_600_000);
    assert.throws(() => world.queues.read("queue.task", { queue, task }), { code: "NOTASK" });
  });
});

suite("bulk push, move and dead letters", () => {
  test("a bulk push is atomic and gives each task its own number", () => {
    const world = newWorld({ maxSize: 4, maxPayloadBytes: 1 });
    const push = (...texts: string[]) =>
      codeOf(
        world.do("queue.pushmany", { queue, payloads: texts.map((text) => Buffer.from(text)) }),
      );
    assert.equal(push("a", "long"), "PAYLOADTOOLARGE");
    assert.equal(push("a", "b"), "pushed");
    assert.equal(push("c"), "pushed");
    assert.equal(push("d", "e"), "QUEUEFULL");
    assert.deepEqual(world.drain(queue), ["a", "b", "c"]);
  });

  test("move changes only the fields that it names, and the target queue applies its limits", () => {
    const world = newWorld({ implementation: "priority" });
    const to = "{jobs}.next";
    world.create({ queue: to, maxSize: 0 });
    const task = world.push({ queue });
    const move = (fields: object) => codeOf(world.do("queue.move", { queue, task, ...fields }));
    const held = world.popOne(queue);
    assert.equal(move({ delayMs: 0 }), "TASKLEASED");
    world.nack(queue, held);
    move({ atMs: world.now + 500 });
    move({ priority: 4 });
    const { priority, dueAtMs, deliveries } = must(tasksOf(world, queue, ["delayed"])[0]);
    assert.deepEqual([priority, dueAtMs, deliveries], [4, world.now + 500, 1]);
    assert.equal(move({ to }), "QUEUEFULL");
    assert.equal(move({ queue: to, delayMs: 0 }), "NOTASK");
    world.do("queue.alter", { queue: to, maxSize: null });
    move({ to, delayMs: 0 });
    assert.equal(world.popOne(to).task, task);
  });

  test("queues that share a dead-letter queue show and revive only their own tasks", () => {
    const deadLetter = "{jobs}.dead";
    const world = newWorld({ deadLetter });
    world.create({ queue: "{jobs}.other", deadLetter });
    for (const name of [queue, "{jobs}.other"]) {
      world.push({ queue: name, payload: name });
      world.do("queue.nack", { queue: name, leases: [world.popOne(name)], dead: true });
      assert.equal(tasksOf(world, name, ["dead"]).length, 1);
      assert.equal(world.stats(name).deadLetters, 1);
    }
    assert.deepEqual(world.do("queue.revive", { queue }), counted(1));
    assert.equal(world.popOne(queue).deliveries, 1);
    assert.deepEqual(world.drain(deadLetter), ["{jobs}.other"]);
  });
});

const names = ["{q}a", "{q}b", "{q}dead"] as const;

function tasksOf(world: QueueWorld, name: string, states: readonly TaskState[]): PeekedTask[] {
  return states.flatMap((state) => world.peek(name, { state, count: 1_000 }));
}

function drawRequest(
  random: Random,
  world: QueueWorld,
  leases: Map<number, Lease>,
): AnyQueueRequest {
  const some = <T>(fields: T): T | undefined => (chance(random, 0.3) ? fields : undefined);
  const name = pick(random, [...names, names[0], names[0]]);
  const numberIn = (...states: TaskState[]): number =>
    pick(random, [1, ...tasksOf(world, name, states).map(({ task }) => task)]);
  const task = numberIn("waiting", "delayed", "leased", "dead");
  const lease = leases.get(numberIn("leased")) ?? { task, lease: 1 };
  const payload = Buffer.from("x");
  const when = {
    queue: name,
    ...some({ priority: pick(random, [0, 1]) }),
    ...some({ delayMs: pick(random, [0, 50]) }),
  };
  const push = { ...when, ...some({ expiryMs: 300 }), group: pick(random, ["a", "b", "c"]) };
  const held = { queue: name, leases: [lease] };
  if (chance(random, 0.02)) return { verb: "queue.purge", request: { queue: name } };
  return pick<AnyQueueRequest>(random, [
    { verb: "queue.push", request: { ...pick(random, [push, when]), payload } },
    { verb: "queue.pushmany", request: { ...push, payloads: [payload, payload] } },
    { verb: "queue.ack", request: { ...held, ...some({ result: payload }) } },
    {
      verb: "queue.nack",
      request: { ...held, reason: "r", ...some({ dead: true }), ...some({ delayMs: 30 }) },
    },
    { verb: "queue.progress", request: { queue: name, ...lease, progress: "p" } },
    { verb: "queue.cancel", request: { queue: name, task } },
    { verb: "queue.move", request: { ...when, task, ...some({ to: pick(random, names) }) } },
    { verb: "queue.revive", request: { queue: name } },
  ]);
}

/**
 * Computes the deliverable tasks independently of the machine. A waiting task is blocked by an
 * earlier or leased task of its group.
 */
function deliverable(world: QueueWorld, name: string): number[] {
  const live = tasksOf(world, name, ["waiting", "delayed", "leased"]);
  const isBlocked = ({ task, group }: PeekedTask): boolean =>
    group !== undefined &&
    live.some((other) => other.group === group && (other.task < task || other.state === "leased"));
  return live.filter((one) => one.state === "waiting" && !isBlocked(one)).map(({ task }) => task);
}

test("P5: random requests, aborted groups and restarts keep group order and leak no rows", () => {
  for (let seed = 1; seed <= byRound({ short: 1, long: 8 }); seed++) {
    const random = new SeededRandom(seed);
    const [steady, restarted] = [new QueueWorld(), new QueueWorld()];
    const leases = new Map<number, Lease>();
    const both = (step: Step): void => {
      const outcome = steady.step(step);
      assert.equal(textOf(restarted.step(step)), textOf(outcome), `seed ${seed}`);
      if (outcome.kind === "tasks") for (const one of outcome.tasks) leases.set(one.task, one);
    };
    const common = { leaseMs: 200, maxDeliveries: 2, keepMs: 1_000 };
    for (const world of [steady, restarted]) {
      world.create({
        queue: names[0],
        ...common,
        implementation: "priority",
        deadLetter: names[2],
      });
      world.create({ queue: names[1], ...common, concurrency: 2, rate: 3, ratePeriodMs: 300 });
      world.create({ queue: names[2], ...common });
    }
    for (let round = 0; round < 250; round++) {
      const draw = (): AnyQueueRequest => drawRequest(random, steady, leases);
      both(chance(random, 0.3) ? { verb: "group", requests: [draw(), draw(), draw()] } : draw());
      for (const world of [steady, restarted]) world.pass(10);
      both({ verb: "due" });
      const allowed = deliverable(steady, names[0]);
      assert.equal(steady.queues.readyCount(names[0]), allowed.length, `seed ${seed}`);
      const popped = names[randomBelow(random, 6)];
      if (popped !== undefined) both({ verb: "queue.pop", request: { queue: popped } });
      if (popped === names[0])
        assert.equal(deliverable(steady, popped).length, Math.max(0, allowed.length - 1));
      if (round % 25 > 0) continue;
      restarted.restart();
      assert.deepEqual(pictureOf(restarted.replica), pictureOf(steady.replica), `seed ${seed}`);
    }
    for (const name of names) both({ verb: "queue.delete", request: { queue: name } });
    restarted.restart();
    restarted.advance(2_000);
    assert.equal(restarted.replica.state.rows, 1, "only the counter of queues is left");
  }
});

test("P10: dead-letter operations logged by version 0.4 still produce the same rows", () => {
  // Encoded by version 0.4: create with a dead-letter queue, alter, push, pop, nack, revive.
  const bytes = Buffer.from(
    "OAAAACAAAXEAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAEzdQBQAAAAAAAAAgE8SQQR7cX1kNAAAACEA" +
      "AXEIAQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAEzdQAEAAAAAAAAAgE8SQQAGAAAAKAABcQB4JgAAACkA" +
      "AXEBAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAHwAAACsAAXEAAAAAAAAAAAABAAAAAAAAAAhAAAAA" +
      "AAAAEEAUAAAAJQABcQAAAAAAAAAAAAAAAAAAAAA=",
    "base64",
  );
  const { stack, moment, state } = new QueueWorld().replica;
  const reader = new OperationReader();
  for (let at = 0; at < bytes.length; stack.apply(reader, moment)) at = reader.open(bytes, at);
  assert.deepEqual([stack.queues.readyCount("{q}d"), state.digest], [1, 6376104860]);
});
