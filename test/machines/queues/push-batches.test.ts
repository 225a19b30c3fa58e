/** Several pushes in one operation, each of which may be refused. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ask, QueueWorld } from "./queue-world.ts";

const queue = "jobs";

test("one refused push of a batch aborts an atomic group", () => {
  const world = new QueueWorld();
  world.step({ verb: "upgrade" });
  world.create({ queue, maxSize: 2, maxPayloadBytes: 1 });
  const push = (...texts: string[]): string => {
    const payloads = texts.map((text) => Buffer.from(text));
    const outcome = world.group(ask("queue.pushbatch", { queue, payloads }));
    return outcome.kind === "aborted" ? outcome.code : "applied";
  };
  assert.equal(push("a", "large"), "PAYLOADTOOLARGE");
  assert.equal(push("a", "b", "c"), "QUEUEFULL");
  assert.equal(push("a", "b"), "applied");
  assert.equal(world.peek(queue).length, 2);
});

test("each push of a batch may have a group of its own, also after a skipped payload", () => {
  const world = new QueueWorld();
  world.step({ verb: "upgrade" });
  world.create({ queue, maxPayloadBytes: 1 });
  const payloads = ["a", "large", "b"].map((text) => Buffer.from(text));
  const push = (fields: object) => world.do("queue.pushbatch", { queue, payloads, ...fields });
  push({ groups: "x\ny\né" });
  assert.deepEqual(
    world.peek(queue).map(({ group }) => group),
    ["x", "é"],
  );
  const long = "x".repeat(129);
  for (const groups of ["x\ny", "x\ny\nz\n", "x\n\nz", `x\ny\n${long}`])
    assert.throws(() => push({ groups }), { code: "BADVALUE", message: /groups/ });
  assert.throws(() => push({ groups: "x\ny\nz", group: "x" }), { code: "BADVALUE" });
});
