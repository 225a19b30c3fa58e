/** Groups with `groupConcurrency`. The queue model has their mix with other operations. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { pluck } from "../../support/checks.ts";
import { QueueReplica, QueueWorld, ask, changed, pictureOf } from "./queue-world.ts";

const queue = "jobs";
const turnsTableId = 69;
const refused = ask("queue.pop", { queue: "none" });

class World extends QueueWorld {
  constructor(settings: Partial<RequestOf<"queue.create">> = {}) {
    super();
    this.step({ verb: "upgrade" });
    this.create({ queue, groupConcurrency: 2, ...settings });
  }

  /** The first letter of each payload is its group, unless it is a dash. */
  add(payloads: string, options: { priority?: number; delayMs?: number } = {}): void {
    for (const payload of payloads.split(" ")) {
      const group = payload.startsWith("-") ? {} : { group: payload.charAt(0) };
      this.push({ queue, payload, ...group, ...options });
    }
  }

  take(count: number): string {
    return pluck(this.pop(queue, count), "payload").join(" ");
  }

  alter(groupConcurrency: number | null) {
    return this.do("queue.alter", { queue, groupConcurrency });
  }

  get turnsCount(): number {
    let count = 0;
    must(this.replica.state.table(turnsTableId)).each(() => count++);
    return count;
  }
}

suite("groups with groupConcurrency", () => {
  test("Q99: a group has at most that many leases, also after a restart", () => {
    const world = new World();
    world.add("a1 a2 a3 a4 b1");
    const [first] = world.pop(queue, 9);
    world.restart();
    assert.deepEqual([world.counts(queue), world.take(9)], [[2, 0, 3, 0], ""]);
    world.ack(queue, must(first));
    assert.equal(world.take(9), "a3");
  });

  test("Q99: a delayed, retrying or dead task holds no slot, and blocks nothing", () => {
    const world = new World({ groupConcurrency: 1 });
    world.add("a1", { delayMs: 9_000 });
    world.add("a2 a3 a4");
    world.nack(queue, world.popOne(queue), { delayMs: 9_000 });
    world.do("queue.nack", { queue, leases: [world.popOne(queue)], dead: true });
    assert.equal(world.take(9), "a4");
  });

  test("Q100: priority decides first, then the turn, then the order of pushes", () => {
    const world = new World({ implementation: "priority", groupConcurrency: 9 });
    world.add("a1 a2 a3 b1 -1 b2 c1");
    assert.equal(world.take(2), "a1 b1");
    world.add("b! a! b? a?", { priority: -1 });
    world.add("c9", { priority: 9 });
    world.restart();
    assert.equal(world.take(99), "a! b! a? b? -1 c1 a2 b2 a3 c9");
  });

  test("Q100: a group keeps its turn while its tasks fail, move or are cancelled", () => {
    const world = new World({ maxDeliveries: 0 });
    world.add("a1 b1 c1 d1 e1");
    world.nack(queue, world.popOne(queue));
    assert.equal(world.take(1), "b1");
    world.do("queue.move", { queue, task: must(world.peek(queue)[0]).task, delayMs: 0 });
    assert.equal(world.take(1), "c1");
    world.do("queue.cancel", { queue, task: world.push({ queue, group: "a" }) });
    assert.equal(world.take(9), "d1 e1 a1");
  });

  test("Q101: alter changes the limit at once, and wakes the waiters", () => {
    const world = new World();
    world.add("a1 a2 a3 a4 a5");
    const leases = world.pop(queue, 9);
    const woken: string[] = [];
    world.queues.onReady = (name) => woken.push(name);
    world.alter(3);
    assert.deepEqual([woken, world.take(9)], [[queue], "a3"]);
    world.alter(1);
    world.ack(queue, ...leases);
    assert.equal(world.take(9), "");
  });

  test("Q101: a busy queue gains the option, which unblocks its groups at once", () => {
    const world = new World({ groupConcurrency: null });
    world.add("a1 b1 c1 a2 a3 b2 b3 b4 c2");
    world.add("d1", { delayMs: 9_000 });
    world.add("d2 -1");
    const [stuck, failed, fatal] = world.pop(queue, 3);
    world.nack(queue, must(failed), { delayMs: 9_000 });
    world.do("queue.nack", { queue, leases: [must(fatal)], dead: true });
    const woken: string[] = [];
    world.queues.onReady = (name) => woken.push(name);
    assert.deepEqual([world.alter(2), woken], [changed(true), [queue]]);
    assert.deepEqual(
      pictureOf(new QueueReplica(2).restore(world.replica)),
      pictureOf(world.replica),
    );
    assert.equal(world.take(99), "a2 b2 c2 d2 -1 b3");
    world.ack(queue, must(stuck));
    world.do("queue.revive", { queue });
    world.advance(9_000);
    assert.equal(world.take(99), "a3 c1 d1");
  });

  for (const restarts of [false, true])
    test(`Q101: without the option, a group waits for all its leases and is serial again${restarts ? ", after a restart" : ""}`, () => {
      const world = new World({ groupConcurrency: 3 });
      world.add("a1 a2 a3 a4 a5");
      const [first, second, third] = world.pop(queue, 9);
      assert.deepEqual(world.alter(null), changed(true));
      if (restarts) world.restart();
      world.ack(queue, must(third));
      world.nack(queue, must(first));
      assert.equal(world.take(9), "");
      world.ack(queue, must(second));
      const next = world.pop(queue, 9);
      assert.deepEqual(pluck(next, "payload").map(String), ["a1"]);
      world.ack(queue, ...next);
      assert.deepEqual([world.drain(queue), world.turnsCount], [["a4", "a5"], 0]);
    });

  for (const [from, to] of [
    [2, null],
    [null, 2],
  ] as const)
    test(`an aborted atomic group undoes a change of the option from ${from} to ${to}`, () => {
      const [world, untouched] = [0, 1].map(() => {
        const each = new World({ implementation: "priority", groupConcurrency: from });
        each.add("a1 a2 a3 b1 b2 c1");
        each.add("a0 b0", { priority: -1 });
        each.ack(queue, must(each.pop(queue, 3)[0]));
        return each;
      }) as [World, World];
      const alter = ask("queue.alter", { queue, groupConcurrency: to });
      world.group(alter, ask("queue.pop", { queue, count: 9 }), refused);
      assert.deepEqual(pictureOf(world.replica), pictureOf(untouched.replica));
      assert.equal(world.take(9), untouched.take(9));
    });

  test("the index that a change of the option replaces leaves no memory counted", () => {
    const world = new World({ implementation: "priority" });
    for (let i = 0; i < 60; i++) world.add("a1 b1", { priority: i % 3 });
    world.add("c1 c2");
    world.add("d1", { delayMs: 9_000 });
    world.take(2);
    for (const limit of [null, 3, null]) world.alter(limit);
    world.do("queue.delete", { queue });
    world.advance(limits.dedupMaxMs);
    assert.equal(world.replica.state.heap.bytes, 0);
  });

  test("an aborted atomic group restores the turns, and the order of priorities", () => {
    const world = new World();
    world.add("a1 a2 b1 b2");
    world.take(1);
    const before = pictureOf(world.replica);
    const push = ask("queue.push", { queue, payload: Buffer.of(), group: "a", priority: 1 });
    const gain = { queue, implementation: "priority" } as const;
    world.group(ask("queue.alter", gain), push, ask("queue.pop", { queue, count: 2 }), refused);
    assert.deepEqual(pictureOf(world.replica), before);
    world.do("queue.alter", { ...gain, order: "highest" });
    world.add("b9", { priority: 9 });
    assert.equal(world.take(9), "b9 a2 b1");
  });

  test("the ready count stays near what a pop can get", () => {
    const world = new World();
    world.add("a1 a2 a3 a4 a5 a6 a7");
    const counts = [0, 1, 2].map(() => [world.queues.readyCount(queue), world.take(1)][0]);
    assert.deepEqual(counts, [2, 1, 0]);
  });

  test("no turn outlasts the tasks of its group", () => {
    const ends: ((world: World) => unknown)[] = [
      (world) => world.drain(queue),
      (world) => world.do("queue.purge", { queue }),
      (world) => world.do("queue.nack", { queue, leases: world.pop(queue, 9), dead: true }),
      (world) => [world.pop(queue, 9), world.do("queue.delete", { queue }), world.restart()],
    ];
    for (const end of ends) {
      const world = new World();
      world.add("a1 a2 b1");
      for (const lease of world.pop(queue, 9)) world.nack(queue, lease);
      assert.equal(world.turnsCount, 2);
      end(world);
      world.due();
      assert.equal(world.turnsCount, 0);
    }
  });

  for (const groupConcurrency of [null, 2])
    test(`the dashboard lists the largest groups, with a limit of ${groupConcurrency}`, () => {
      const world = new World({ groupConcurrency });
      world.add("a1");
      world.take(1);
      world.add("b1", { delayMs: 1_000 });
      const idle = { group: "a", waiting: 0, leased: 1 };
      assert.deepEqual(world.queues.dashboard.groups(queue), { total: 2, groups: [idle] });
      const sizes = Array.from({ length: 30 }, (_, at) => 1 + ((at * 7) % 30));
      for (const size of sizes)
        for (let i = 0; i < size; i++) world.push({ queue, group: `g${size}` });
      const expected = sizes.toSorted((a, b) => b - a).slice(0, limits.listedGroupsMaxCount);
      assert.deepEqual(
        world.queues.dashboard.groups(queue)?.groups,
        expected.map((size) => ({ group: `g${size}`, waiting: size, leased: 0 })),
      );
    });
});
