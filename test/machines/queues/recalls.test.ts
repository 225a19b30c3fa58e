/** The notices of a recall, and the mark by which a purge reaches prefetched tasks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { write } from "../base-replica.ts";
import { newWorld } from "./queue-world.ts";

const queue = "jobs";
const owner = (connection: number) => ({ node: 1, incarnation: 1, connection });

/** Two holders have two tasks each. */
function heldAt(level: number) {
  const world = newWorld();
  write(world.replica.writer, levelOperation(level));
  world.replica.commit(world.now);
  world.replica.stack.notices.isWanted = true;
  for (let count = 0; count < 4; count++) world.push({ queue });
  return { world, first: world.pop(queue, 2, owner(1)), second: world.pop(queue, 2, owner(2)) };
}

for (const verb of ["queue.pause", "queue.purge", "queue.delete"] as const)
  test(`Q64: ${verb} sends each holder one notice, which names no lease`, () => {
    const { world } = heldAt(4);
    world.do(verb, { queue });
    const notice = { type: "recalled", queue };
    assert.deepEqual(
      world.replica.stack.notices.pending,
      [1, 2].map((each) => ({ owner: owner(each), notice })),
    );
  });

test("Q65: after a restart, a purge still drops only the tasks that return unstarted", () => {
  const { world, first, second } = heldAt(4);
  world.do("queue.purge", { queue });
  world.do("queue.pause", { queue });
  world.restart();
  world.do("queue.nack", { queue, leases: first, unstarted: true });
  world.do("queue.nack", { queue, leases: second, uncounted: true });
  assert.deepEqual(
    world.peek(queue).map(({ task }) => task),
    second.map(({ task }) => task),
  );
  assert.equal(world.stats(queue).paused, true);
});

for (const level of [4, 5])
  test(`Q65: what a lost holder had at a purge ${level === 5 ? "is dropped and logged" : "returns"} at level ${level}`, () => {
    const { world, first, second } = heldAt(level);
    const { notices } = world.replica.stack;
    notices.logsWarnings = () => true;
    world.do("queue.purge", { queue });
    world.push({ queue });
    const later = world.pop(queue, 1, owner(1));
    world.do("queue.nack", { queue, leases: second, uncounted: true });
    world.advance(world.stats(queue).leaseMs);
    const dropped = level === 5 ? first : [];
    assert.deepEqual(
      world.peek(queue).map(({ task }) => task),
      [...first, ...second, ...later].slice(dropped.length).map(({ task }) => task),
    );
    assert.deepEqual(
      notices.warnings.map(({ task, what }) => [task, what]),
      dropped.map(({ task }) => [task, "is dropped after a purge"]),
    );
  });

test("a cancelled task stays gone when its holder is lost", () => {
  const { world, first, second } = heldAt(4);
  for (const { task } of first) world.do("queue.cancel", { queue, task });
  world.advance(world.stats(queue).leaseMs);
  assert.equal(world.stats(queue).waiting, second.length);
});

test("below feature level 4 a purge leaves no mark", () => {
  const { world } = heldAt(3);
  const { digest } = world.replica.state;
  world.do("queue.purge", { queue });
  assert.equal(world.replica.state.digest, digest);
});
