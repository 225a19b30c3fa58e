/** Dedup ids with a rule of their own. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { PushFields } from "../../../src/protocol/push-rules.ts";
import { type QueueWorld, fail, newWorld } from "./queue-world.ts";

const queue = "jobs";
const untilEnd = { queue, dedup: "d", dedupUntilEnd: true };
const timed = { queue, dedup: "d", dedupForMs: 1_000 };
const owner = { node: 1, incarnation: 1, connection: 1 };

function upgradedWorld(settings: Parameters<typeof newWorld>[0] = {}): QueueWorld {
  const world = newWorld({ maxDeliveries: 1, dedupMs: 0, ...settings });
  world.step({ verb: "upgrade" });
  return world;
}

function idsCount({ queues }: QueueWorld): number | undefined {
  return queues.rowSlots().find(({ table }) => table.id === 6)?.table.count;
}

suite("dedup rules", () => {
  test("Q83: any end frees an id without a time, and only a removal frees one with a time", () => {
    const ends: [isRemoval: boolean, end: (world: QueueWorld, task: number) => unknown][] = [
      [false, (world) => world.drain(queue)],
      [false, (world) => fail(world)],
      [false, (world) => world.pass(500)],
      [false, (world, task) => world.do("queue.move", { queue, task, to: "{jobs}.2" })],
      [true, (world, task) => world.do("queue.cancel", { queue, task })],
      [true, (world) => world.do("queue.purge", { queue })],
      [
        true,
        (world) => {
          world.do("queue.alter", { queue, maxDeliveries: 2 });
          world.pop(queue, 1, owner);
          world.do("queue.purge", { queue });
          world.step({ verb: "disconnected", owner });
        },
      ],
      [true, (world) => world.do("queue.delete", { queue })],
    ];
    for (const [isRemoval, end] of ends)
      for (const rule of [untilEnd, timed]) {
        const world = upgradedWorld({ keepDeadCount: 0 });
        world.create({ queue: "{jobs}.2" });
        const task = world.push({ ...rule, expiryMs: 500 });
        world.restart();
        assert.equal(world.push(rule), task);
        end(world, task);
        world.due();
        assert.equal(idsCount(world), rule === timed && !isRemoval ? 1 : 0, String(end));
        world.advance(1_000);
        assert.equal(idsCount(world), 0);
      }
  });

  test("Q83: an expired task neither keeps its id, nor frees it for the next task", () => {
    const world = upgradedWorld();
    const first = world.push({ ...untilEnd, expiryMs: 500 });
    world.pass(500);
    const second = world.push(untilEnd);
    world.due();
    assert.notEqual(second, first);
    assert.equal(world.push(untilEnd), second);
  });

  test("Q84: the key is checked before an id with a rule, and after a plain one", () => {
    const world = upgradedWorld();
    const keyed = world.push({ queue, key: "k" });
    assert.deepEqual([world.push({ ...timed, key: "k" }), idsCount(world)], [keyed, 0]);
    const holder = world.push({ ...timed, delayMs: 500 });
    assert.equal(world.push({ ...timed, key: "k", dedupReplace: true }), keyed);
    assert.equal(world.push({ queue, dedup: "d", key: "k" }), holder);
  });

  test("Q85: a push onto a taken id extends it or replaces its task, even in a full queue", () => {
    const extending = { dedupForMs: 700, dedupExtend: true };
    const cases: [PushFields, delayMs: number, isReplaced: boolean, leftMs: number][] = [
      [{ dedupForMs: 700 }, 5_000, false, 1_000],
      [extending, 5_000, false, 700],
      [{ ...extending, dedupReplace: true }, 0, false, 1_000],
      [{ dedupUntilEnd: true, dedupReplace: true }, 5_000, true, Infinity],
      [{ dedupForMs: 700, dedupReplace: true }, 5_000, true, 1_000],
      [{ ...extending, dedupReplace: true }, 5_000, true, 700],
    ];
    for (const [rule, delayMs, isReplaced, leftMs] of cases) {
      const world = upgradedWorld({ maxSize: 1 });
      const first = world.push({ ...timed, delayMs });
      assert.equal(world.push({ queue, dedup: "d", ...rule }) !== first, isReplaced);
      assert.equal(world.queues.isPending(queue, first), !isReplaced);
      assert.equal(world.queues.nextDue() - world.now, leftMs);
    }
  });

  test("a contradictory rule is refused", () => {
    const world = upgradedWorld();
    for (const wrong of [
      { ...timed, ...untilEnd },
      { ...untilEnd, dedupExtend: true },
      { queue, dedup: "d", dedupReplace: true },
      { queue, dedupForMs: 1 },
    ])
      assert.throws(() => world.push(wrong), { code: "BADVALUE" });
  });
});
