/** A task's own `keepDone` and `keepDead`. The queue model has their mix with other operations. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { fullPressure, pressureFlags, pressureOperation } from "../../../src/machines/pressure.ts";
import { purgeOperation } from "../../../src/machines/queues/queue-operation.ts";
import type { PushFields } from "../../../src/protocol/push-rules.ts";
import type { QueuePolicies } from "../../../src/protocol/verbs/requests.ts";
import { write } from "../base-replica.ts";
import { QueueWorld, ask, changed, codeOf, counted, pictureOf, settled } from "./queue-world.ts";

const queue = "jobs";
const keepMs = 60_000;
const payload = Buffer.from("x");
const result = Buffer.from("result");

type End = "done" | "dead";

class World extends QueueWorld {
  constructor(policies: QueuePolicies = { keepMs, keepValues: true }, level: number = maxLevel) {
    super();
    write(this.replica.writer, levelOperation(level));
    this.replica.commit(this.now);
    this.create({ queue, maxDeliveries: 1, ...policies });
  }

  end(end: End, lease = this.popOne(queue)): number {
    this.pass(1_000);
    if (end === "done") this.do("queue.ack", { queue, leases: [lease], result });
    else this.do("queue.nack", { queue, leases: [lease], reason: "no" });
    return lease.task;
  }

  run(end: End, key: string, options: PushFields = {}): number {
    this.push({ queue, key, payload: key, ...options });
    return this.end(end);
  }

  runMany(end: End, count: number, options: PushFields): void {
    const payloads = Array.from({ length: count }, () => payload);
    this.do("queue.pushmany", { queue, payloads, ...options });
    this.do(end === "done" ? "queue.ack" : "queue.nack", { queue, leases: this.pop(queue, count) });
  }

  listed(state: End): string {
    return this.peek(queue, { state })
      .map((task) => String(task.payload))
      .join("");
  }

  status(key: string) {
    return this.queues.read("queue.task", { queue, key });
  }

  get unreported() {
    return this.queues.read("queue.deaths", { queue, count: 10 }).tasks;
  }
}

for (const [end, rule] of [
  ["done", "keepDone"],
  ["dead", "keepDead"],
] as const)
  suite(rule, () => {
    const [age, count] = [`${rule}ForMs`, `${rule}Count`];

    test("Q73: false removes the task and frees its key, but its event lasts", () => {
      const world = new World();
      const task = world.run(end, "a", { [rule]: false });
      const status = world.status("a");
      assert.deepEqual([status.state, status.pushedAtMs], [end, undefined]);
      assert.ok(status.result ?? status.reason);
      assert.notEqual(world.push({ queue, key: "a" }), task);
    });

    test("Q73, Q75: true keeps the task and its key until something removes it", () => {
      const removals = [
        ask("queue.cancel", { queue, key: "a", state: end }),
        ask("queue.purge", { queue, state: end }),
        ask("queue.push", { queue, payload, key: "a", ifExists: "replace" }),
      ];
      for (const removal of removals) {
        const world = new World({});
        const task = world.run(end, "a", { [rule]: true, metadata: "m" });
        assert.equal(world.queues.nextDue(), Infinity);
        world.restart();
        assert.equal(world.push({ queue, key: "a" }), task);
        assert.deepEqual([world.listed(end), world.status("a").metadata], ["a", "m"]);
        world.step(removal);
        const next = world.push({ queue, key: "a" });
        assert.deepEqual([world.listed(end), world.status("a").task], ["", next]);
        assert.notEqual(next, task);
      }
    });

    test("Q74: at level 4, limits remove the tasks that ended first, whatever their own rule", () => {
      for (const [options, left] of [
        [{ [count]: 2 }, "ad"],
        [{ [count]: 0, [age]: 1 }, "abc"],
        [{ [age]: 3_000 }, "acd"],
        [{ [age]: 3_000, [count]: 1 }, "d"],
        [{ [age]: 0, [count]: 2 }, ""],
      ] as const) {
        const world = new World(undefined, 4);
        world.push({ queue, payload: "a" });
        const slow = world.popOne(queue);
        world.run(end, "b", { [rule]: true });
        world.run(end, "c");
        world.end(end, slow);
        world.restart();
        world.run(end, "d", options);
        assert.equal(world.listed(end), left);
        assert.equal(world.status("b").state, end);
      }
    });

    test("Q74: a task goes when its own time has passed, and frees its key", () => {
      const world = new World();
      world.run(end, "a", { [age]: 30_000 });
      world.run(end, "b", { [rule]: true });
      world.run(end, "c", { [age]: 5_000, [count]: 9 });
      world.restart();
      world.advance(4_999);
      assert.equal(world.listed(end), "abc");
      world.advance(1);
      assert.equal(world.listed(end), "ab");
      assert.equal(world.status("c").state, end, "its event stays");
      world.run(end, "d", { [age]: 1 });
      world.advance(21_000);
      assert.equal(world.listed(end), "ab");
      world.advance(1_000);
      assert.equal(world.listed(end), "b");
    });

    test("Q74: a key is free from the end of its time, even before the timer has run", () => {
      const world = new World();
      const task = world.run(end, "a", { [age]: 1_500 });
      world.pass(1_499);
      assert.equal(world.push({ queue, key: "a" }), task);
      world.pass(1);
      assert.notEqual(world.push({ queue, key: "a" }), task);
      assert.equal(world.listed(end), "");
    });

    test("Q74: a count neither counts nor removes a task that has only a time", () => {
      const world = new World();
      world.run(end, "a", { [age]: keepMs });
      world.run(end, "b", { [age]: keepMs, [count]: 9 });
      world.run(end, "c", { [age]: keepMs });
      world.run(end, "d", { [rule]: true });
      world.run(end, "e", { [count]: 2 });
      assert.equal(world.listed(end), "acde");
      world.run(end, "f", { [count]: 1 });
      assert.equal(world.listed(end), "acf");
    });

    test("Q74: a task that was kept at level 4 gets its own time with the upgrade", () => {
      const world = new World(undefined, 4);
      world.run(end, "a", { [age]: 1_000 });
      world.advance(2_000);
      assert.equal(world.listed(end), "a");
      world.step({ verb: "upgrade" });
      world.due();
      assert.equal(world.listed(end), "");
    });

    test("Q74: a deleted queue loses its tasks also when their times have passed", () => {
      const world = new World();
      world.run(end, "a", { [rule]: true });
      world.run(end, "b", { [age]: 1_000 });
      world.do("queue.delete", { queue });
      world.advance(2_000);
      assert.equal(world.queues.nextDue(), Infinity);
    });

    test("Q74: one entry removes a bounded number, and the next ends go on", () => {
      const world = new World({});
      for (let i = 0; i < 2; i++) world.runMany(end, 520, { [rule]: true });
      world.runMany(end, 3, { [count]: 1 });
      assert.equal(world.stats(queue)[end], 1_043 - limits.sweepMaxRows - 4);
      world.run(end, "a", { [count]: 1 });
      assert.equal(world.listed(end), "a");
    });

    test("Q75: another task cannot return to a kept key, and a replaced task is not kept", () => {
      const world = new World();
      const task = world.run("dead", "a");
      world.run(end, "a", { [rule]: true });
      assert.equal(codeOf(world.do("queue.revive", { queue, task })), "EXISTS");
      world.do("queue.cancel", { queue, key: "a", state: end });
      assert.deepEqual(world.do("queue.revive", { queue, task }), counted(1));
      world.push({ queue, key: "a", ifExists: "replace", [rule]: true });
      const running = world.popOne(queue);
      world.push({ queue, key: "a", ifExists: "replace" });
      world.end(end, running);
      assert.deepEqual(world.peek(queue, { state: end }), []);
    });
  });

suite("kept tasks", () => {
  test("Q73: the event of a removed task expires as if it had never been kept", () => {
    const world = new World();
    const cancel = (key: string) => ask("queue.cancel", { queue, key, state: "done" });
    for (const key of ["a", "b"]) world.run("done", key, { keepDone: true });
    assert.deepEqual(world.do("queue.cancel", { queue, key: "a" }), changed(false));
    const before = pictureOf(world.replica);
    world.group(cancel("b"), ask("queue.pop", { queue: "{jobs}.missing" }));
    assert.deepEqual(pictureOf(world.replica), before);
    assert.deepEqual(
      [world.step(cancel("a")), world.step(cancel("a"))],
      [true, false].map(changed),
    );
    assert.deepEqual(world.status("a").result, result);
    world.advance(keepMs);
    assert.deepEqual(world.status("b").result, result);
    world.step(cancel("b"));
    for (const key of ["a", "b"]) assert.throws(() => world.status(key), { code: "NOTASK" });
  });

  test("Q73: the cap on events spares a kept task", () =>
    withLimits({ keptEventsMaxCount: 2 }, async () => {
      const world = new World();
      world.run("done", "a", { keepDone: true });
      for (const key of ["b", "c"]) world.run("done", key);
      assert.equal(world.listed("done"), "ac");
      world.do("queue.cancel", { queue, key: "a", state: "done" });
      assert.throws(() => world.status("a"), { code: "NOTASK" });
    }));

  test("Q76: a removed dead task reaches its hook, also after a loss or while the hook runs", () => {
    const world = new World({ onDead: true });
    world.run("dead", "a");
    const leases = world.unreported;
    world.do("queue.report", { queue, step: "start", leases });
    world.push({ queue, key: "b", metadata: "m", keepDeadForMs: 0, keepDeadCount: 1 });
    world.pop(queue, 1, undefined, 100);
    world.advance(100);
    world.restart();
    assert.deepEqual([world.counts(queue), world.listed("dead")], [[0, 0, 0, 0], ""]);
    assert.deepEqual(world.do("queue.report", { queue, step: "done", leases }), settled(1));
    const { key, metadata, failures } = must(world.unreported[0]);
    assert.deepEqual([key, metadata, failures?.[0]?.reason], ["b", "m", "the lease ended"]);
    assert.deepEqual(world.do("queue.purge", { queue, state: "dead" }), counted(0));
    assert.deepEqual(world.unreported, []);
  });

  test("Q77: a dead letter follows its dead-letter queue, and frees its key", () => {
    const world = new World({ deadLetter: "{jobs}.dead" });
    for (const keepDead of [true, false])
      world.run("dead", "a", { keepDead, keepDone: true, metadata: "m" });
    assert.equal(world.peek("{jobs}.dead")[0]?.metadata, "m");
    assert.deepEqual(world.drain("{jobs}.dead"), ["a", "a"]);
    assert.equal(world.stats("{jobs}.dead").done, undefined);
  });

  for (const level of [4, maxLevel])
    test(`Q78: on a full node at level ${level}, kept tasks hold back only the tasks that would add to them`, () => {
      const world = new World(undefined, level);
      world.runMany("done", limits.keptEventsWhenFullCount, { keepDone: true });
      world.advance(keepMs);
      write(world.replica.writer, pressureOperation(fullPressure | pressureFlags.refusesResults));
      world.replica.commit(world.now);
      const { keeping, pinning } = world.queues.dashboard;
      assert.deepEqual([keeping, pinning], [[], [queue]]);
      const rules = [
        {},
        { keepDone: false },
        { keepDoneCount: 256 },
        { keepDone: true },
        { keepDoneForMs: 2 * keepMs },
      ];
      const ready = rules.map((rule) => {
        world.push({ queue, key: "a", ifExists: "replace", ...rule });
        return world.queues.readyCount(queue);
      });
      assert.deepEqual(ready, [1, 1, 1, 0, 0]);
      if (level > 4) return;
      world.advance(keepMs);
      world.end("done");
      assert.equal(world.stats(queue).done, 1);
    });

  test("Q78: on a full node, a queue goes on once the times of its kept tasks have passed", () => {
    const world = new World({});
    const rule = { keepDoneForMs: keepMs };
    world.runMany("done", limits.keptEventsWhenFullCount, rule);
    world.push({ queue, ...rule });
    write(world.replica.writer, pressureOperation(fullPressure | pressureFlags.refusesResults));
    world.replica.commit(world.now);
    assert.equal(world.queues.readyCount(queue), 0);
    const woken: string[] = [];
    world.queues.onReady = (name) => woken.push(name);
    world.advance(keepMs);
    assert.deepEqual([woken.includes(queue), world.queues.readyCount(queue)], [true, 1]);
  });

  test("Q80: a key names its newest done task, also if another has ended since", () => {
    const world = new World();
    const [older] = (["done", "done", "dead"] as const).map((end) => world.run(end, "a"));
    const cancel = () => world.do("queue.cancel", { queue, key: "a", state: "done" });
    assert.deepEqual(cancel(), changed(true));
    assert.equal(world.peek(queue, { state: "done" }).at(-1)?.task, older);
    assert.deepEqual([cancel(), cancel()], [changed(true), changed(false)]);
  });

  test("Q83: a purge of done tasks spares the id of a task that ends while it runs", () => {
    const world = new World();
    const timed = { queue, dedup: "d", dedupForMs: keepMs, maxDeliveries: 2 };
    const task = world.push(timed);
    world.nack(queue, world.popOne(queue));
    const { last } = world.queues.read("queue.events", { queue });
    world.end("done");
    write(world.replica.writer, purgeOperation({ queue, state: "done" }, task, last));
    assert.deepEqual(world.replica.commit(world.now), [counted(0)]);
    assert.equal(world.push(timed), task);
  });
});
