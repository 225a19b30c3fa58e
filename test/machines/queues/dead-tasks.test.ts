/** Losses, `keepDead` and the steps of `onDead` in the queue machine. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Lease, QueuePolicies, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { write } from "../base-replica.ts";
import { QueueWorld, ask, codeOf, fail, pictureOf, settled } from "./queue-world.ts";

const queue = "jobs";
const deadLetter = "{jobs}.dead";
const owner = { node: 1, incarnation: 1, connection: 1 };
const leaseMs = 30_000;
const dayMs = 86_400_000;

class World extends QueueWorld {
  constructor(policies: QueuePolicies, level = 4) {
    super();
    this.upgrade(level);
    this.create({ queue, ...policies });
  }

  upgrade(level: number): void {
    write(this.replica.writer, levelOperation(level));
    this.replica.commit(this.now);
  }

  /** Delivers the next task to a worker that crashes, and returns its count and flags. */
  crash(): string {
    const { deliveries, last, alone } = this.popOne(queue, owner);
    this.step({ verb: "disconnected", owner });
    return [deliveries, last && "last", alone && "alone"].filter(Boolean).join(" ");
  }

  /** Pushes tasks, which die one second apart. */
  kill(...payloads: string[]): void {
    for (const payload of payloads) {
      this.push({ queue, payload });
      this.do("queue.nack", { queue, leases: [this.popOne(queue)], dead: true, reason: "no" });
      this.advance(1_000);
    }
  }

  get dead(): string {
    return this.peek(queue, { state: "dead" })
      .map(({ payload }) => String(payload))
      .join("");
  }

  unreported(name = queue) {
    return this.queues.read("queue.deaths", { queue: name, count: 10 }).tasks;
  }

  report(step: RequestOf<"queue.report">["step"], ...leases: Lease[]) {
    return this.do("queue.report", { queue, step, leases });
  }

  runHook(end: "done" | "failed" | "release", task = must(this.unreported()[0])): void {
    for (const step of ["start", end] as const)
      assert.deepEqual(this.report(step, task), settled(1));
    this.due();
  }
}

suite("losses", () => {
  test("Q50: maxLosses lost workers or leases cost no attempt, and one more kills the task", () => {
    const world = new World({ maxDeliveries: 1, maxLosses: 2 });
    world.push({ queue });
    assert.equal(world.crash(), "1 last");
    world.popOne(queue);
    world.advance(leaseMs);
    world.restart();
    assert.equal(world.peek(queue)[0]?.losses, 2);
    assert.equal(world.crash(), "1 last alone");
    assert.deepEqual(
      world.peek(queue, { state: "dead" })[0]?.failures?.map(({ reason }) => reason),
      [
        "its worker crashed or lost its connection",
        "the lease ended",
        "its worker crashed or lost its connection (loss 3; maxLosses is 2)",
      ],
    );
    world.do("queue.revive", { queue });
    assert.equal(world.crash(), "1 last");
    assert.deepEqual(world.counts(queue), [1, 0, 0, 0]);
  });

  for (const policies of [{ maxDeliveries: 1 }, { maxLosses: 0 }])
    test(`the first loss kills a task with ${JSON.stringify(policies)}`, () => {
      const world = new World(policies);
      world.push({ queue });
      assert.equal(world.queues.mayPrefetchNext(queue), false);
      assert.doesNotMatch(world.crash(), /alone/);
      assert.deepEqual(world.counts(queue), [0, 0, 0, 1]);
    });

  test("Q50: neither a recall nor a tolerated loss kills a task whose maxDeliveries was lowered", () => {
    const world = new World({ maxLosses: 3 });
    world.push({ queue });
    fail(world);
    world.do("queue.alter", { queue, maxDeliveries: 1 });
    world.do("queue.nack", { queue, leases: [world.popOne(queue)], unstarted: true });
    assert.equal(world.crash(), "2 last");
    fail(world);
    assert.deepEqual(world.counts(queue), [0, 0, 0, 1]);
  });

  test("a task runs alone after three losses in a row, or if the next one would kill it", () => {
    const world = new World({ maxDeliveries: 7 });
    world.push({ queue });
    assert.deepEqual([world.crash(), world.crash(), world.crash()], ["1", "2", "3"]);
    world.nack(queue, world.popOne(queue), { uncounted: true });
    assert.equal(world.crash(), "4 alone");
    fail(world);
    assert.deepEqual([world.crash(), world.crash()], ["6", "7 last alone"]);
  });
});

suite("keepDead", () => {
  test("Q51: the tasks that died first are removed, by count and by age", () => {
    const world = new World({ keepDeadCount: 2, keepDeadMs: 10_000 });
    world.push({ queue, payload: "a" });
    const slow = world.popOne(queue);
    world.kill("b", "c");
    world.do("queue.nack", { queue, leases: [slow], dead: true });
    world.restart();
    const after = (ms: number) => (world.advance(ms), world.dead);
    assert.deepEqual([0, 8_999, 1, 1_000].map(after), ["ac", "ac", "a", ""]);
    assert.equal(
      world.replica.state.digest,
      new World({ keepDeadCount: 2, keepDeadMs: 10_000 }).replica.state.digest,
    );
  });

  test("a task that died before the upgrade ages from its last failure", () => {
    const world = new World({}, 3);
    world.kill("a");
    world.advance(dayMs);
    world.kill("b");
    world.upgrade(4);
    world.do("queue.alter", { queue, keepDeadMs: 60_000 });
    world.due();
    assert.equal(world.dead, "b");
    assert.equal(world.unreported().length, 1);
  });

  test("it is refused together with deadLetter, whichever comes first", () => {
    const both = [{ keepDeadCount: 0 }, { deadLetter }] as const;
    for (const [first, second] of [both, [both[1], both[0]]]) {
      const world = new World(first);
      const before = pictureOf(world.replica);
      assert.equal(codeOf(world.do("queue.alter", { queue, ...second })), "BADVALUE");
      assert.equal(
        codeOf(world.do("queue.create", { queue: "{jobs}2", ...first, ...second })),
        "BADVALUE",
      );
      assert.deepEqual(pictureOf(world.replica), before);
    }
  });

  test("Q53: a task is spared until its hook has ended, for a day at most", () => {
    const world = new World({ keepDeadCount: 1 });
    world.do("queue.ondead", { queue });
    world.kill("a", "b", "c");
    assert.equal(world.dead, "abc");
    for (const task of world.unreported().slice(1)) world.runHook("done", task);
    world.advance(dayMs - 3_001);
    assert.equal(world.dead, "ac");
    world.advance(1);
    assert.equal(world.dead, "c");
  });
});

/** Counts the starts of a hook that always ends in this way, or never ends, up to 20. */
const startsWith = (end?: "failed" | "release"): number => {
  const world = new World({ onDead: true, keepDeadCount: 0 });
  world.kill("a");
  let starts = 0;
  for (; world.dead !== "" && starts < 20; starts++) {
    if (end === undefined) world.report("start", ...world.unreported());
    else world.runHook(end);
    world.advance(100_000);
  }
  return starts;
};

suite("the hook of a dead task", () => {
  test("Q52: one worker can start it, and another after its lease", () => {
    const world = new World({ onDead: true });
    world.kill("a");
    const first = must(world.unreported()[0]);
    const lost = settled(0, [first.task]);
    assert.deepEqual(world.report("done", first), lost);
    assert.deepEqual(
      [world.report("start", first), world.report("start", first)],
      [settled(1), lost],
    );
    world.advance(leaseMs - 1);
    world.report("extend", first);
    world.restart();
    world.advance(leaseMs - 1);
    assert.deepEqual(world.unreported(), []);
    world.advance(1);
    assert.deepEqual(world.report("start", must(world.unreported()[0])), settled(1));
    assert.deepEqual(
      [world.report("failed", first), world.report("done", first)],
      [lost, settled(1)],
    );
    world.advance(2 * dayMs);
    assert.deepEqual([world.dead, world.unreported()], ["a", []]);
  });

  test("a failure ends its lease, so a late or repeated report leaves the back-off alone", () => {
    const world = new World({ onDead: true });
    world.kill("a");
    const task = must(world.unreported()[0]);
    world.runHook("failed", task);
    for (const step of ["extend", "failed", "release"] as const)
      assert.deepEqual(world.report(step, task), settled(0, [task.task]));
    world.advance(1_000);
    world.runHook("done");
  });

  test("it is given up after 5 failures or 10 starts, but not for releases", () => {
    assert.deepEqual([startsWith("failed"), startsWith(), startsWith("release")], [5, 10, 20]);
  });

  for (const policies of [{}, { deadLetter }])
    test(`a revive withdraws it, and a second death has its own, with ${JSON.stringify(policies)}`, () => {
      const world = new World({ onDead: true, maxDeliveries: 1, ...policies });
      world.kill("a");
      const first = must(world.unreported()[0]);
      const before = pictureOf(world.replica);
      world.group(
        ask("queue.cancel", { queue, task: first.task }),
        ask("queue.pause", { queue: "{jobs}no" }),
      );
      assert.deepEqual([pictureOf(world.replica), world.unreported()], [before, [first]]);
      world.report("start", first);
      world.do("queue.revive", { queue });
      world.advance(leaseMs);
      assert.deepEqual(world.unreported(), []);
      fail(world);
      assert.deepEqual(world.report("done", first), settled(0, [first.task]));
      world.runHook("done");
    });

  test("a hook cannot end the hook of a second death in the same millisecond", () => {
    for (const policies of [{}, { deadLetter }]) {
      const world = new World({ onDead: true, maxDeliveries: 1, ...policies });
      world.push({ queue });
      fail(world);
      const first = must(world.unreported()[0]);
      world.report("start", first);
      world.do("queue.revive", { queue });
      fail(world);
      const second = must(world.unreported()[0]);
      assert.equal(second.endedAtMs, first.endedAtMs);
      world.report("start", second);
      assert.deepEqual(world.report("done", first), settled(0, [first.task]));
    }
  });

  test("each queue of a chain reports a dead letter, even after its acknowledgement", () => {
    const world = new World({ onDead: true, deadLetter });
    world.create({ queue: deadLetter, onDead: true, deadLetter: "{jobs}.last" });
    world.kill("a");
    const letter = world.popOne(deadLetter);
    world.do("queue.nack", { queue: deadLetter, leases: [letter], dead: true, reason: "again" });
    assert.deepEqual(world.drain("{jobs}.last"), ["a"]);
    world.restart();
    assert.deepEqual(
      [queue, deadLetter]
        .flatMap((name) => world.unreported(name))
        .map(({ task, payload, failures }) => [task, String(payload), failures?.[0]?.reason]),
      [
        [letter.task, "a", "no"],
        [letter.task, "a", "again"],
      ],
    );
    world.runHook("done");
    world.do("queue.delete", { queue: deadLetter });
    world.due();
    const filled = world.queues.rowSlots().filter(({ table }) => table.count > 0);
    assert.equal(filled.length, 1, "only queues remain");
  });
});

test("a dead letter keeps its reason of death when it fails in the dead-letter queue", () => {
  const world = new World({ deadLetter, keepMs: dayMs });
  world.kill("a");
  const { task } = world.popOne(deadLetter);
  world.advance(leaseMs);
  const { reason, failures } = world.queues.read("queue.task", { queue, task });
  assert.deepEqual([reason, failures?.at(-1)?.reason], ["no", "the lease ended"]);
});
