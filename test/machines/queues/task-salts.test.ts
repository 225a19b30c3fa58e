/** The salts in the idempotency keys of tasks. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { without } from "../../../src/base/present.ts";
import { uidOf } from "../../../src/protocol/task-uid.ts";
import { slotOfAscii } from "../../../src/slots/slots.ts";
import { pluck } from "../../support/checks.ts";
import { ask, codeOf, newWorld } from "./queue-world.ts";

const queue = "jobs";

const push = (name: string) => ask("queue.push", { queue: name, payload: Buffer.of(1) });

suite("the salts of tasks", () => {
  test("a task from before the upgrade keeps the key that a client of an older node computes", () => {
    const world = newWorld();
    world.push({ queue });
    const early = world.popOne(queue);
    assert.equal(uidOf(slotOfAscii(queue), without(early, "uid")), early.uid);
    world.nack(queue, early);
    world.step({ verb: "upgrade" });
    world.replica.moment.seed = 0xabc;
    const task = world.push({ queue });
    world.restart();
    assert.deepEqual(pluck(world.pop(queue, 2), "uid"), [
      early.uid,
      `00000abc-${world.now}-${task}`,
    ]);
  });

  test("a failed group leaves no salt behind", () => {
    const world = newWorld();
    world.step({ verb: "upgrade" });
    assert.equal(codeOf(world.group(push(queue), push("missing"))), "aborted 1 NOQUEUE");
    world.replica.moment.seed = 7;
    world.push({ queue });
    world.restart();
    assert.match(world.popOne(queue).uid ?? "", /^00000007-/);
  });

  test("a delivery has no idempotencyKey, which makes a worker of version 0.8.0 store results", () => {
    const world = newWorld();
    world.step({ verb: "upgrade" });
    world.push({ queue });
    assert.equal(world.popOne(queue).idempotencyKey, undefined);
  });
});
