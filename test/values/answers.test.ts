/** Answers that wait for values from disk, while apply goes on. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { SimulatedFileHandle } from "../../simulator/simulated-file-handle.ts";
import { must } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import { detached } from "../../src/machines/owner.ts";
import { plainSet } from "../../src/machines/records/record-encoding.ts";
import { RecordOperation } from "../../src/machines/records/record-request.ts";
import { pluck } from "../support/checks.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

const cached = { values: { minBytes: 512 } };
const record = (key: string) => new RecordOperation().at(Buffer.from(key));

suite("answers with values on disk", () => {
  test("a value becomes a reference from the threshold on, and its row stays small", async () => {
    const world = await ValueWorld.open();
    await world.call("record.set", { key: "small", value: valueOf(1, 511) });
    const { state } = must(world.node.partitions[0]);
    const before = state.liveBytes;
    const large = valueOf(2, 512);
    await world.call("record.set", { key: "large", value: large });
    await world.call("queue.push", { queue: "q", payload: large });
    const { session } = await world.call("session.new", { kind: "job", data: large });
    await world.call("session.signal", { session, data: large });
    assert.equal(world.status.liveBytes, 4 * 512);
    assert.ok(state.liveBytes - before < 512);
    assert.equal((await world.call("queue.stats", { queue: "q" })).payloadBytes, 512);
  });

  test("a result and a kept payload are live until their event expires", async () => {
    const world = await ValueWorld.open();
    await world.call("queue.alter", { queue: "q", keepMs: 60_000, keepValues: true });
    await world.push([1]);
    const { task, lease } = must((await world.call("queue.pop", { queue: "q" })).tasks[0]);
    await world.call("queue.ack", { queue: "q", leases: [{ task, lease }], result: valueOf(2) });
    await world.turnOver();
    await world.restart();
    const { payload, result } = await world.call("queue.task", { queue: "q", task });
    assert.deepEqual([payload, result, world.status.liveBytes], [valueOf(1), valueOf(2), 2_000]);
    await world.clock.advanceSettled(70_000);
    assert.equal(world.status.files, 0);
  });

  test("writes are applied and answered while a pop waits for its read", async (t) => {
    const world = await ValueWorld.open();
    await world.push([1]);
    const blockingReads = t.mock.method(SimulatedFileHandle.prototype, "readSync");
    world.readMs = 120_000;
    const startMs = world.clock.monotonicMs();
    const popping = world.host.call("queue.pop", { queue: "q" });
    await world.set([2, 3]);
    assert.ok(world.clock.monotonicMs() - startMs < 1_000);
    assert.deepEqual(pluck((await world.clock.drive(popping)).tasks, "payload"), [valueOf(1)]);
    assert.deepEqual([blockingReads.mock.callCount(), world.host.fatal], [0, undefined]);
  });

  test("a replay reads no value for the pops in the log", async () => {
    const world = await ValueWorld.open();
    await world.push([1, 2]);
    await world.call("queue.pop", { queue: "q" });
    await world.restart();
    assert.equal(world.status.readBytes, 0);
  });

  test("new values are answered from the cache, also after EXPIRE, and leave it with their rows", async () => {
    const world = await ValueWorld.open(cached);
    await world.set(upTo(300));
    await world.execute(record("7").expire({ ms: 1e9, isMoment: false, flags: 0 }));
    assert.deepEqual(await world.damagedOf(upTo(300)), []);
    assert.deepEqual([world.status.hits, world.status.misses], [300, 0]);
    await world.delete(upTo(300));
    assert.ok(world.status.cacheBytes <= 65_536);
  });

  test("a push to a long queue is not cached, and a pop reads ahead in one read", () =>
    withLimits({ valueCachedQueueBytes: 2_000 }, async () => {
      const world = await ValueWorld.open(cached);
      await world.push(upTo(20));
      world.reads.length = 0;
      for (const number of upTo(20))
        assert.deepEqual(pluck((await world.call("queue.pop", { queue: "q" })).tasks, "payload"), [
          valueOf(number),
        ]);
      assert.deepEqual([world.status.misses, world.reads.length], [1, 1]);
    }));

  test("at most two reads run at once", async () => {
    const world = await ValueWorld.open();
    await world.set(upTo(200));
    await world.turnOver();
    world.readMs = 100;
    world.reads.length = 0;
    for (const number of upTo(200)) void world.host.call("record.get", { key: `${number}` });
    await world.clock.advanceSettled(150);
    assert.equal(world.reads.length, 4);
  });

  test("P8: waiters get no more work while too many bytes wait to be read", () =>
    withLimits({ valuePendingMaxBytes: 1_000 }, async () => {
      const world = await ValueWorld.open();
      // An unanswered pop still claims a task, so two tasks would leave none for the second pop.
      await world.push([1, 2, 3]);
      world.readMs = 500;
      const pop = () => world.host.call("queue.pop", { queue: "q", waitMs: 60_000 });
      void pop();
      await world.clock.advanceSettled(10);
      const second = pop();
      await world.clock.advanceSettled(10);
      assert.equal((await world.call("queue.count", { queue: "q" })).leased, 1);
      assert.deepEqual(pluck((await world.clock.drive(second)).tasks, "payload"), [valueOf(2)]);
    }));

  test("a clean stop answers a waiting pop, and a failure gives it an unknown outcome", async () => {
    const world = await ValueWorld.open();
    await world.push([1, 2]);
    world.readMs = 500;
    const first = world.host.call("queue.pop", { queue: "q" });
    // The ports close after the drain, so the answer must come first.
    const answer = await world.clock.drive(Promise.race([first, world.node.drain()]));
    assert.deepEqual(pluck(answer?.tasks ?? [], "payload"), [valueOf(1)]);
    await world.clock.drive(world.host.stop());
    await world.start();
    const second = world.host.call("queue.pop", { queue: "q" });
    await world.clock.advanceSettled(10);
    world.node.fail(new Error("the disk has failed"));
    await assert.rejects(second, { code: "UNKNOWNOUTCOME" });
  });

  test("a search finds text in values on disk, and keeps to its count", async () => {
    const world = await ValueWorld.open();
    for (const number of upTo(9))
      await world.call("queue.push", {
        queue: "q",
        payload: Buffer.from(`${number}`.padEnd(600) + (number % 3 === 1 ? "needle" : "")),
      });
    const search = { queue: "q", match: "needle", count: 2, previewBytes: 1 };
    const first = await world.call("queue.peek", search);
    const second = await world.call("queue.peek", { ...search, after: must(first.next) });
    assert.deepEqual(
      [first, second].map(({ tasks }) => pluck(tasks, "payload").join()),
      ["1,4", "7"],
    );
    assert.equal(second.next, undefined);
  });

  test("INCR works at any threshold, and refuses a referenced value without reading it", async () => {
    const world = await ValueWorld.open({ values: { minBytes: 1, cacheBytes: 0 } });
    await world.call("record.set", { key: "n", value: Buffer.from("-9223372036854775808") });
    assert.deepEqual(await world.execute(record("n").increment(1n)), {
      kind: "integer",
      value: -9_223_372_036_854_775_807n,
    });
    await world.set([1]);
    await assert.rejects(world.execute(record("1").increment(1n)), /not an integer/);
    assert.equal(world.status.misses, 0);
  });

  test("P5: the limit on a group's reads gives the same result in a replay", () =>
    withLimits({ answerMaxBytes: 1_500 }, async () => {
      const world = await ValueWorld.open();
      await world.set([1]);
      const get = { verb: "record.get", request: { key: "1" } } as const;
      const group = world.node.requests.atomic([get, get, { ...get, verb: "record.delete" }], {
        owner: detached,
      });
      await assert.rejects(world.clock.drive(group), /TOOLARGE/);
      await world.restart();
      assert.deepEqual(await world.damagedOf([1]), []);
    }));
});

/** Adding the polynomial of CRC-32 changes the bytes, but not their checksum. */
const twin = Buffer.from(
  valueOf(1).map((byte, at) => byte ^ ([0x41, 0x06, 0x71, 0xdb, 0x01][at] ?? 0)),
);
const setIfEqual = (equalTo: Buffer, key = "1") =>
  record(key)
    .set(valueOf(2))
    .with({ ...plainSet, condition: "equal", equalTo, expiryMs: 1e9 });
const statusOf = (outcome: object): unknown => Reflect.get(outcome, "status");

suite("IFEQ with values on disk", () => {
  for (const [where, options] of Object.entries({ "on disk": {}, "in the cache": cached }))
    test(`P5: it tells a value ${where} from another with its checksum, also in a replay`, async () => {
      assert.equal(checksum(twin), checksum(valueOf(1)));
      const world = await ValueWorld.open(options);
      for (const key of ["1", "long".repeat(100)]) {
        await world.call("record.set", { key, value: valueOf(1) });
        await world.turnOver();
        world.readMs = 5;
        assert.equal(statusOf(await world.execute(setIfEqual(twin, key))), "conflict");
        assert.equal(
          statusOf(await world.execute(record(key).delete(undefined, { value: twin }))),
          "missing",
        );
        world.node
          .routeOf(0)
          .submitAtomic(
            { count: 1, operations: () => [setIfEqual(twin, key)] },
            { settle() {} },
            0,
          );
        await world.rest();
        await world.restart();
        assert.equal(statusOf(await world.execute(setIfEqual(valueOf(1), key))), "updated");
      }
    });

  test("it compares a value of its own entry", async () => {
    const world = await ValueWorld.open();
    const operations = [record("1").set(valueOf(1)), setIfEqual(twin), setIfEqual(valueOf(1))];
    const outcomes = await world.clock.drive(
      Promise.all(operations.map((each) => world.node.routeOf(0).execute(each))),
    );
    assert.deepEqual(
      [...outcomes.map(statusOf), world.status.misses],
      ["created", "conflict", "updated", 0],
    );
  });

  test("length and checksum decide if the value is damaged", async () => {
    const world = await ValueWorld.open();
    await world.set([1]);
    await world.turnOver();
    world.flip(1);
    assert.equal(statusOf(await world.execute(setIfEqual(valueOf(3)))), "conflict");
    assert.equal(statusOf(await world.execute(setIfEqual(valueOf(1)))), "updated");
    assert.equal(world.status.damaged, 0);
  });

  test("a checkpoint waits for the entry whose value is being read", async () => {
    const world = await ValueWorld.open();
    await world.set([1]);
    world.readMs = 500;
    const writing = world.node.routeOf(0).execute(setIfEqual(valueOf(1)));
    await world.clock.advanceSettled(10);
    await world.clock.drive(Promise.all([world.node.checkpoint(), writing]));
    const { checkpointer, position } = must(world.node.partitions[0]);
    assert.equal(checkpointer.position, position);
  });

  test("a node stops while an entry and a checkpoint wait, and applies the entry at its start", async () => {
    const world = await ValueWorld.open();
    await world.set([1]);
    world.readMs = 500;
    const writing = assert.rejects(world.node.routeOf(0).execute(setIfEqual(valueOf(1))), {
      code: "UNKNOWNOUTCOME",
    });
    await world.clock.advanceSettled(10);
    await world.clock.drive(Promise.all([world.node.checkpoint(), world.node.stop(), writing]));
    await world.start();
    assert.deepEqual((await world.call("record.get", { key: "1" })).value, valueOf(2));
  });
});
