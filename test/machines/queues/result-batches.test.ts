/** The acknowledgement of several tasks with a result for each. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { QueueWorld, settled } from "./queue-world.ts";

const queue = "jobs";

test("ackmany stores each result with its task, and skips that of a lost lease", () => {
  const world = new QueueWorld();
  world.step({ verb: "upgrade" });
  world.create({ queue });
  const results = ["first", "lost", "", "last"].map((text) => Buffer.from(text));
  world.do("queue.pushmany", { queue, payloads: results });
  const leases = world.pop(queue, 4);
  world.do("queue.nack", { queue, leases: leases.slice(1, 2) });
  assert.throws(
    () => world.do("queue.ackmany", { queue, leases, results: results.slice(1) }),
    /results has 3 items/,
  );
  assert.deepEqual(world.do("queue.ackmany", { queue, leases, results }), {
    ...settled(3),
    lost: [leases[1]?.task],
  });
  assert.deepEqual(
    leases.map(({ task }) => world.queues.read("queue.task", { queue, task }).result?.toString()),
    ["first", undefined, "", "last"],
  );
});
