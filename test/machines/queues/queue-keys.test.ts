import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { reworded } from "../../../src/machines/error-wording.ts";
import { Slab } from "../../../src/state/slab.ts";
import { pluck } from "../../support/checks.ts";
import { RestlessClock } from "../../state/restless-clock.ts";
import { QueueWorld, ask, changed, codeOf, counted, newWorld, pictureOf } from "./queue-world.ts";

const queue = "jobs";
const key = "user-7";
const keeping = { queue, key } as const;
const replacing = { queue, key, ifExists: "replace" } as const;
const payload = Buffer.from("x");

const byKey = (world: QueueWorld) => world.queues.read("queue.task", { queue, key });
const kill = (world: QueueWorld) =>
  world.do("queue.nack", { queue, leases: [world.popOne(queue)], dead: true });

suite("task keys", () => {
  test("a key finds its task after memory is compacted", async () => {
    const slab = new Slab();
    const world = new QueueWorld(slab);
    world.create({ queue });
    const kept = new Map<string, number>();
    const keys = Array.from({ length: 2_000 }, (_, n) => `ключ-${n}`);
    for (const own of keys)
      kept.set(own, world.push({ queue, key: own, payload: "x".repeat(4_000) }));
    for (const own of keys.filter((_, n) => n % 50 !== 0)) {
      world.do("queue.cancel", { queue, key: own });
      kept.delete(own);
    }
    for (let count = 0; count < 20; count++) world.popOne(queue);
    const bytes = slab.memoryBytes;
    await world.replica.state.compact(new RestlessClock(1));
    assert.ok(slab.memoryBytes < bytes);
    for (const [own, task] of kept) {
      assert.equal(world.push({ queue, key: own }), task);
      assert.deepEqual(world.do("queue.cancel", { queue, key: own }), changed(true));
    }
  });

  test("Q30: a key is taken for as long as its task exists, and only in its queue", () => {
    const world = newWorld();
    const task = world.push({ ...keeping, delayMs: 86_400_000 });
    const push = () => world.do("queue.push", { ...keeping, payload });
    assert.notEqual(world.push({ queue: "default", key }), task);
    for (const pass of [
      () => world.advance(3_600_000),
      () => world.restart(),
      () => world.advance(86_400_000),
    ]) {
      pass();
      assert.deepEqual(push(), { kind: "pushed", task, duplicate: true });
    }
    const held = world.popOne(queue);
    assert.deepEqual([held.key, push()], [key, { kind: "pushed", task, duplicate: true }]);
    world.ack(queue, held);
    assert.ok(world.push(keeping) > task);
  });

  test("Q30: an expired task frees its key before its row is removed", () => {
    const world = newWorld();
    world.push({ ...keeping, payload: "old", expiryMs: 10 });
    world.pass(10);
    world.push({ ...keeping, payload: "new" });
    assert.deepEqual(world.drain(queue), ["new"]);
  });

  test("Q30: keys whose hashes collide stay distinct", () => {
    const world = new QueueWorld(new Slab());
    // Among this many, about ten pairs share their 30 bits.
    const count = 150_000;
    const pushes = Array.from({ length: count }, (_, i) =>
      ask("queue.push", { queue: "default", payload, key: Math.imul(i, 0x9e3779b1).toString(36) }),
    );
    world.replica.apply(world.now, pushes);
    assert.deepEqual(world.counts("default"), [count, 0, 0, 0]);
  });

  test("Q31: a replacement restarts the delay, fits a full queue, and never leaves it empty", () => {
    const world = newWorld({ maxSize: 1, keepMs: 60_000 });
    const old = world.push({ ...keeping, payload: "old", delayMs: 5_000 });
    world.advance(4_000);
    world.push({ ...replacing, payload: "new", delayMs: 5_000 });
    world.advance(4_999);
    const { events } = world.queues.read("queue.events", { queue, after: 0 });
    assert.deepEqual(
      events.map((each) => [each.type, each.task, each.key, each.reason]),
      [["cancelled", old, key, "replaced"]],
    );
    assert.deepEqual(world.drain(queue), []);
    world.advance(1);
    assert.deepEqual(world.drain(queue), ["new"]);
  });

  test("Q31: a refused or undone replacement changes nothing", () => {
    const world = newWorld({ keepMs: 60_000 });
    const task = world.push(keeping);
    const before = pictureOf(world.replica);
    const refused = ask("queue.push", { ...replacing, payload, priority: 1 });
    assert.equal(codeOf(world.step(refused)), "PRIORITYOUTOFRANGE");
    assert.equal(
      codeOf(world.group(ask("queue.push", { ...replacing, payload }), refused)),
      "aborted 1 PRIORITYOUTOFRANGE",
    );
    assert.deepEqual([pictureOf(world.replica), byKey(world).task], [before, task]);
  });

  for (const group of [{}, { group: "g" }])
    test(`Q32: the replacement of a leased task follows it however that ends, with ${JSON.stringify(group)}`, () => {
      for (const end of ["ack", "nack", "dead", "lease", "cancel"]) {
        const world = newWorld();
        world.push({ ...keeping, ...group, payload: "first" });
        const held = world.popOne(queue);
        for (const text of ["second", "third"])
          world.push({ ...replacing, ...group, payload: text, delayMs: 5 });
        world.advance(10);
        world.restart();
        assert.deepEqual([world.counts(queue), byKey(world).waitsFor], [[0, 1, 1, 0], held.task]);
        if (end === "ack") world.ack(queue, held);
        else if (end === "lease") world.advance(30_000);
        else if (end === "cancel") world.do("queue.cancel", { queue, task: held.task });
        else world.do("queue.nack", { queue, leases: [held], dead: end === "dead" });
        assert.deepEqual(
          [world.drain(queue), world.counts(queue)],
          [["third"], [0, 0, 0, +(end === "dead")]],
          end,
        );
      }
    });

  test("Q32: a replacement keeps its time by the wall clock, and a move does not unblock it", () => {
    const world = newWorld();
    world.push(keeping);
    const held = world.popOne(queue);
    world.push(replacing);
    const atMs = world.now + 60_000;
    world.do("queue.move", { ...keeping, atMs });
    assert.deepEqual(
      [byKey(world).waitsFor, world.queues.nextWallClockDue()],
      [held.task, Infinity],
    );
    world.ack(queue, held);
    assert.deepEqual([byKey(world).waitsFor, world.queues.nextWallClockDue()], [undefined, atMs]);
  });

  for (const deadLetter of [null, "{jobs}.dead"])
    test(`Q33: death frees the key, and only its newest dead task returns, with deadLetter ${deadLetter}`, () => {
      const world = newWorld({ deadLetter });
      const [, newer] = ["older", "newer"].map((text) => {
        const task = world.push({ ...keeping, payload: text });
        kill(world);
        return task;
      });
      assert.deepEqual([byKey(world).task, byKey(world).state], [newer, "dead"]);
      const live = world.push({ ...keeping, payload: "live" });
      const refusal = world.do("queue.revive", keeping);
      assert.deepEqual(refusal, {
        kind: "error",
        code: "EXISTS",
        text: `["keyTaken","jobs","user-7",${live}]`,
      });
      assert.match(
        reworded(refusal).text,
        /^task \d+ of queue "jobs" already has the key "user-7"/,
      );
      assert.equal(codeOf(world.do("queue.move", { queue, task: newer ?? 0 })), "EXISTS");
      assert.deepEqual(
        [world.do("queue.revive", { queue }), world.drain(queue)],
        [counted(0), ["live"]],
      );
      assert.deepEqual(
        [world.do("queue.revive", { queue }), world.drain(queue)],
        [counted(1), ["newer"]],
      );
    });

  test("Q34: cancel by key removes the leased task and its replacement", () => {
    const world = newWorld();
    world.push(keeping);
    world.popOne(queue);
    world.push(replacing);
    assert.deepEqual(
      [world.do("queue.cancel", keeping), world.counts(queue)],
      [changed(true), [0, 0, 0, 0]],
    );
    assert.deepEqual(world.do("queue.cancel", keeping), changed(false));
    assert.equal(codeOf(world.do("queue.move", keeping)), "NOTASK");
  });

  test("Q34, Q37: a key finds its last result and value until the event expires, and then nothing is left", () => {
    const world = newWorld({ keepMs: 60_000, keepValues: true, maxSize: 1 });
    // The queue's counter of events stays.
    const rows = world.replica.state.rows + 1;
    const { bytes } = world.replica.state.heap;
    let startedAtMs = 0;
    for (const text of ["first", "last"]) {
      world.push({ ...keeping, payload: text });
      world.do("queue.nack", { queue, leases: [world.popOne(queue)], reason: "busy" });
      world.pass(1_000);
      const leases = [world.popOne(queue)];
      startedAtMs = world.now;
      world.pass(500);
      world.do("queue.ack", { queue, leases, result: Buffer.from(`${text} result`) });
    }
    world.restart();
    const found = byKey(world);
    assert.deepEqual(
      [
        found.state,
        String(found.payload),
        String(found.result),
        found.startedAtMs,
        found.endedAtMs,
        pluck(found.failures ?? [], "reason"),
      ],
      ["done", "last", "last result", startedAtMs, world.now, ["busy"]],
    );
    assert.equal(world.stats(queue).done, 2);
    world.advance(61_000);
    assert.throws(() => byKey(world), { code: "NOTASK", message: /with the key "user-7"/ });
    assert.deepEqual([world.replica.state.rows, world.replica.state.heap.bytes], [rows, bytes]);
  });
});
