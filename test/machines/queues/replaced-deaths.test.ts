/** What a replacing push does to the dead tasks of its key. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import type { QueuePolicies, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../support/checks.ts";
import { QueueWorld, ask, codeOf, counted, pictureOf } from "./queue-world.ts";

const queue = "prices";
const deadLetter = "{prices}.dead";
const key = "pear";
const replacing = { queue, key, ifExists: "replace" } as const;
const owner = { node: 1, incarnation: 1, connection: 1 };

class World extends QueueWorld {
  constructor(policies: QueuePolicies = {}, slab?: Slab) {
    super(slab);
    this.step({ verb: "upgrade" });
    this.create({ queue, keepMs: 3_600_000, ...policies });
  }

  /** Pushes a task, and makes it dead. */
  bury(options: Omit<RequestOf<"queue.push">, "queue" | "payload"> = { key }): number {
    const task = this.push({ queue, payload: "old", ...options });
    this.kill(queue);
    return task;
  }

  kill(name: string, lease = this.popOne(name)): void {
    this.do("queue.nack", { queue: name, leases: [lease], dead: true, reason: "503" });
  }

  unreported(name = queue): number[] {
    return pluck(this.queues.read("queue.deaths", { queue: name, count: 9 }).tasks, "task");
  }

  /** Delivers the new value. No revive may then bring the old task back. */
  assertReplaced(task: number): void {
    this.restart();
    assert.deepEqual(this.drain(queue), ["new"]);
    for (const which of [{}, { task }, { key }])
      assert.deepEqual(this.do("queue.revive", { queue, ...which }), counted(0));
    assert.equal(codeOf(this.do("queue.move", { queue, task, delayMs: 0 })), "NOTASK");
    const { state, reason } = this.queues.read("queue.task", { queue, task });
    assert.deepEqual([state, reason], ["cancelled", "replaced"]);
  }
}

const push = (text: string) => ask("queue.push", { ...replacing, payload: Buffer.from(text) });

suite("a replacing push and dead tasks", () => {
  for (const [what, policies, options] of [
    ["a dead task", {}, {}],
    ["a kept dead task", {}, { keepDead: true }],
    ["a dead letter", { deadLetter }, {}],
  ] as const)
    test(`Q31: it cancels ${what}, whose onDead hook still runs`, () => {
      const world = new World({ ...policies, onDead: true });
      const task = world.bury({ key, ...options });
      world.push({ ...replacing, payload: "new" });
      world.assertReplaced(task);
      assert.deepEqual(world.unreported(), [task]);
      assert.deepEqual(world.queues.totals.waiting + world.queues.totals.dead, 0);
    });

  for (const policies of [{}, { deadLetter }])
    test(`a task that it replaces while leased is cancelled when it dies, with ${JSON.stringify(policies)}`, () => {
      const world = new World({ ...policies, onDead: true });
      const task = world.push(replacing);
      const lease = world.popOne(queue);
      world.push({ ...replacing, payload: "new" });
      world.kill(queue, lease);
      world.assertReplaced(task);
      assert.deepEqual(world.unreported(), [task]);
    });

  test("a leased task whose replacement has expired stays dead", () => {
    const world = new World();
    world.push(replacing);
    const lease = world.popOne(queue);
    world.push({ ...replacing, expiryMs: 1 });
    world.pass(1);
    world.kill(queue, lease);
    assert.deepEqual(world.counts(queue), [0, 0, 0, 1]);
  });

  test("it cancels a leased dead letter, and notifies the holder", () => {
    const world = new World({ deadLetter });
    const task = world.bury();
    const { lease } = world.popOne(deadLetter, owner);
    const { notices } = world.replica.stack;
    notices.isWanted = true;
    world.push({ ...replacing, payload: "new" });
    const notice = { type: "cancelled", queue: deadLetter, task, lease };
    assert.deepEqual(notices.pending, [{ owner, notice }]);
    world.assertReplaced(task);
  });

  test("it cancels a letter that has died again, also while its queue is being deleted", () => {
    for (const deletes of [false, true]) {
      const world = new World({ deadLetter });
      world.create({ queue: deadLetter, onDead: true });
      const task = world.bury();
      world.kill(deadLetter);
      if (deletes) world.do("queue.delete", { queue: deadLetter });
      world.push({ ...replacing, payload: "new" });
      world.assertReplaced(task);
      if (!deletes) assert.deepEqual(world.unreported(deadLetter), [task]);
    }
  });

  test("it cancels any number of them, and none of another key", () => {
    const world = new World({}, new Slab());
    const first = world.bury();
    for (let count = 0; count < limits.sweepMaxRows; count++) world.bury();
    const others = [world.bury({ key: "plum" }), world.bury({})];
    world.push(replacing);
    assert.deepEqual(pluck(world.peek(queue, { state: "dead" }), "task"), others);
    assert.equal(world.queues.read("queue.task", { queue, task: first }).reason, "replaced");
  });

  test("they stay if the push does not replace, is refused, or is undone with its group", () => {
    const world = new World({ deadLetter, maxPayloadBytes: 3 });
    world.bury();
    const before = pictureOf(world.replica);
    assert.equal(codeOf(world.step(push("large"))), "PAYLOADTOOLARGE");
    assert.equal(codeOf(world.group(push("new"), push("large"))), "aborted 1 PAYLOADTOOLARGE");
    assert.deepEqual(pictureOf(world.replica), before);
    world.push({ queue, key });
    assert.equal(world.stats(queue).deadLetters, 1);
  });
});
