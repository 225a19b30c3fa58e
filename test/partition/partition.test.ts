/** An operation's path through one partition, and the leader's own proposals. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { keyOf, set } from "../node/node-world.ts";
import { foreignBatch, writeDelete } from "./foreign-batch.ts";
import { logClockTickMs } from "../../src/partition/log-clock.ts";
import { pluck } from "../support/checks.ts";
import { PartitionWorld } from "./partition-world.ts";

suite("batching operations", () => {
  test("an idle partition sends a single operation immediately as its own batch", async () => {
    const world = await PartitionWorld.open();
    for (let i = 0; i < 3; i++) {
      const tag = await world.send(set(i));
      assert.deepEqual(world.answer(tag), { kind: "record", status: "created", version: i + 1 });
    }
    assert.deepEqual(world.batchSizes, [1, 1, 1]);
    assert.deepEqual(pluck(world.batches, "sequence"), [2, 3, 4]);
  });

  test("a busy partition batches all accumulated operations in call order", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    const tags = Array.from({ length: 500 }, (_, i) => world.issue(set(i)));
    await world.run();
    assert.equal(world.batches.length, 0);
    assert.equal(world.answers.length, 0);
    world.partition.seal();
    await world.run();
    assert.deepEqual(world.batchSizes, [500]);
    assert.deepEqual(pluck(world.answers, "tag"), tags);
  });

  test("a batch is sealed when it holds 8,192 operations", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    for (let i = 0; i < 2 * limits.batchMaxOperations + 7; i++) world.issue(set(i, 1));
    assert.deepEqual(world.batchSizes, [limits.batchMaxOperations, limits.batchMaxOperations]);
    world.sealing = true;
    await world.send(set(1));
    assert.equal(must(world.batches[2]).operations.length, 8);
    assert.equal(world.answers.length, 2 * limits.batchMaxOperations + 8);
  });

  test("a batch is sealed when it holds 1 MiB", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    for (let i = 0; i < 9; i++) world.issue(set(i, 262_144));
    assert.deepEqual(world.batchSizes, [4, 4]);
    world.issue(set(99, limits.valueMaxBytes));
    assert.equal(world.batches.length, 3);
    await world.run();
    assert.equal(world.answers.length, 10);
  });
});

suite("each operation gets one response, matched by writer and sequence", () => {
  test("another writer's batch settles no local operation, whatever its sequence number", async () => {
    const world = await PartitionWorld.open();
    world.log.append(foreignBatch({ writer: 2, sequence: 1 }, writeDelete));
    const tag = world.issue(set(5));
    world.log.append(foreignBatch({ writer: 2, sequence: 2 }, writeDelete));
    await world.run();
    assert.equal(world.answers.length, 1);
    assert.deepEqual(world.answer(tag), { kind: "record", status: "created", version: 3 });
    assert.equal(world.partition.number, 3);
  });

  test("P7: when the log fails, sent operations get UNKNOWNOUTCOME and unsent ones get STOPPED", async () => {
    const world = await PartitionWorld.open();
    const first = await world.send(set(1));
    const inFlight = [world.issue(set(2)), world.issue(set(3))];
    world.partition.seal();
    const gathered = world.issue(set(4));
    world.log.fail(new Error("the disk is gone"));
    world.partition.end("fail");
    await world.run();
    assert.equal(world.answer(first).kind, "record");
    for (const tag of inFlight) assert.deepEqual(world.codeOf(tag), "UNKNOWNOUTCOME");
    assert.equal(world.codeOf(gathered), "STOPPED");
    assert.deepEqual([world.load.bytes, world.load.operations], [0, 0]);
    assert.ok(world.partition.idle);
  });

  test("P7: an operation committed but not applied at a stop gets exactly one response", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    const tag = world.issue(set(1));
    world.partition.seal();
    // Lets the log commit, but does not run the partition's turn.
    world.clock.runReady();
    const before = world.answers.length;
    world.partition.end("fail");
    await world.run();
    assert.equal(world.answers.length, 1);
    assert.ok(before === 1 || world.codeOf(tag) === "UNKNOWNOUTCOME");
  });

  test("P7: a batch that fails midway still responds to all of its operations", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    const done = world.issue(set(1));
    const writer = world.partition.open();
    writer.begin(99, undefined);
    writer.end();
    world.partition.enqueue(world, 77);
    const behind = world.issue(set(2));
    world.partition.seal();
    await assert.rejects(world.run(), { code: "DATAVERSION", message: /code 99/ });
    assert.equal(world.answer(done).kind, "record");
    assert.equal(world.codeOf(77), "UNKNOWNOUTCOME");
    assert.equal(world.codeOf(behind), "UNKNOWNOUTCOME");
  });
});

suite("log time and deadlines", () => {
  test("batch timestamps never go back, whatever the wall clock does", async () => {
    const world = await PartitionWorld.open();
    for (let i = 0; i < 200; i++) {
      await world.send(set(i));
      world.clock.jumpWall(((i * 7_919) % 4_000_000) - 2_000_000);
      await world.clock.advanceSettled((i * 31) % 50);
    }
    const times = world.batches.map(({ timestamp }) => timestamp);
    assert.deepEqual(
      times,
      times.toSorted((a, b) => a - b),
    );
    const passed = must(times.at(-1)) - must(times[0]);
    assert.ok(Math.abs(passed - world.clock.monotonicMs()) <= world.clock.monotonicMs() / 16 + 50);
  });

  test("after a restart, log time resumes at the later of the last timestamp and the wall clock", async () => {
    const world = await PartitionWorld.open();
    await world.send(set(1));
    const last = world.partition.timestamp;
    world.stop();
    world.clock.jumpWall(-3_600_000);
    const second = await PartitionWorld.open(world, 2);
    await second.send(set(2));
    assert.equal(second.partition.timestamp, last);
    second.stop();
    second.clock.jumpWall(2 * 3_600_000);
    const third = await PartitionWorld.open(second, 3);
    await third.send(set(3));
    assert.equal(third.partition.timestamp, third.clock.wallMs());
  });

  test("P4: the leader proposes `due` once for each deadline, and never early", async () => {
    const world = await PartitionWorld.open();
    world.issue(set(1, 10, 5_000));
    await world.send(set(2, 10, 9_000));
    const start = world.partition.timestamp;
    const dueTimes = (): number[] =>
      world.batches
        .filter(({ operations }) => operations.some(({ operation }) => operation.kind === "due"))
        .map(({ timestamp }) => timestamp - start);
    await world.clock.advanceSettled(4_990);
    assert.deepEqual(dueTimes(), []);
    assert.equal(world.partition.stack.records.count, 2);
    await world.clock.advanceSettled(20);
    assert.equal(dueTimes().length, 1);
    assert.ok(must(dueTimes()[0]) >= 5_000 && must(dueTimes()[0]) <= 5_010, String(dueTimes()));
    assert.equal(world.partition.stack.records.count, 1);
    await world.clock.advanceSettled(20_000);
    assert.equal(dueTimes().length, 2);
    assert.ok(must(dueTimes()[1]) >= 9_000 && must(dueTimes()[1]) <= 9_010, String(dueTimes()));
    assert.equal(world.partition.stack.records.count, 0);
  });

  test("P4: after the wall clock jumps ahead, deadlines fire only after a 100 ms grace period", async () => {
    const world = await PartitionWorld.open();
    await world.send(set(1, 10, 16_000));
    world.clock.jumpWall(24 * 3_600_000);
    // The next regular check notices the jump, and a grace period of 100 ms follows.
    await world.clock.advanceSettled(logClockTickMs + 99);
    assert.equal(world.partition.stack.records.count, 1);
    await world.clock.advanceSettled(2);
    assert.equal(world.partition.stack.records.count, 0);
  });

  test("P4: correcting a fast clock changes durations by at most 1/16, even across a restart", async () => {
    for (const restarts of [false, true]) {
      const first = await PartitionWorld.open();
      first.clock.jumpWall(86_400_000);
      await first.clock.advanceSettled(2_000);
      await first.send(set(1, 10, 16_000));
      first.clock.jumpWall(-86_400_000);
      const world = restarts ? await PartitionWorld.open(first, 2) : first;
      await world.clock.advanceSettled(15_900);
      assert.equal(world.partition.stack.records.count, 1);
      await world.clock.advanceSettled(1_300);
      assert.equal(world.partition.stack.records.count, 0);
    }
  });

  test("P4: log time is persisted while ahead of the wall clock, so a restart resets no long delay", async () => {
    const first = await PartitionWorld.open();
    first.clock.jumpWall(86_400_000);
    await first.clock.advanceSettled(2_000);
    await first.send(set(1, 10, 3_600_000));
    first.clock.jumpWall(-86_400_000);
    await first.clock.advanceSettled(1_800_000);
    first.stop();
    const second = await PartitionWorld.open(first, 2);
    await second.clock.advanceSettled(1_800_000);
    assert.equal(second.partition.stack.records.count, 1);
    await second.clock.advanceSettled(360_000);
    assert.equal(second.partition.stack.records.count, 0);
  });

  test("the leader proposes several `due` operations when more rows are due than one can handle", async () => {
    const world = await PartitionWorld.open();
    const count = 2 * limits.dueMaxRows + 100;
    for (let i = 0; i < count; i++) world.issue(set(i, 1, 1_000));
    await world.run();
    await world.clock.advanceSettled(1_100);
    assert.equal(world.partition.stack.records.count, 0);
    const due = world.batches.filter(
      ({ operations }) => must(operations[0]).operation.kind === "due",
    );
    assert.equal(due.length, 3);
  });

  test("P7: unsent operations fail with DISKFULL when the disk becomes full", async () => {
    const world = await PartitionWorld.open();
    world.sealing = false;
    const tag = world.issue(set(1));
    const outcome = { kind: "error", code: "DISKFULL", text: "full" } as const;
    world.partition.setRefusal({ outcome, admits: undefined });
    assert.equal(world.codeOf(tag), "DISKFULL");
  });

  test("a partition proposes nothing while it rejects operations, and resumes afterwards", async () => {
    const world = await PartitionWorld.open();
    await world.send(set(1, 10, 1_000));
    world.partition.setRefusal({
      outcome: { kind: "error", code: "DISKFULL", text: "full" },
      admits: undefined,
    });
    await world.clock.advanceSettled(5_000);
    assert.equal(world.batches.length, 1);
    world.partition.setRefusal(undefined);
    world.issue(set(2));
    await world.clock.advanceSettled(10);
    assert.equal(world.partition.stack.records.count, 1);
  });
});

suite("P5: digests", () => {
  test("the leader proposes a digest check every 65,536 operations", async () => {
    const world = await PartitionWorld.open();
    const every = limits.digestEveryOperations;
    for (let i = 0; i < 2 * every + 600; i++) {
      world.issue(set(i % 1_000, 1));
      if (i % 256 === 0) await world.run();
    }
    await world.run();
    const digests = world.batches.filter(({ operations }) =>
      operations.some(({ operation }) => operation.kind === "digest"),
    );
    assert.equal(digests.length, 2);
    assert.equal(world.partition.number, 2 * every + 602);
  });
});

suite("P1, P5: stop and start again", () => {
  for (const checkpoint of [false, true]) {
    test(`a restart ${checkpoint ? "from a checkpoint" : "from the log alone"} restores the operation number, log time and digest`, async () => {
      const world = await PartitionWorld.open();
      for (let i = 0; i < 300; i++)
        world.issue(set(i % 50, i), i % 3 === 0 ? `id-${i}` : undefined);
      await world.run();
      if (checkpoint) assert.ok(await world.clock.drive(world.partition.checkpointer.run()));
      for (let i = 0; i < 40; i++)
        world.issue({ kind: "delete", key: keyOf(i), version: undefined });
      await world.run();
      world.stop();
      const again = await PartitionWorld.open(world, 2);
      for (const field of ["number", "timestamp"] as const)
        assert.equal(again.partition[field], world.partition[field], field);
      assert.equal(again.partition.state.digest, world.partition.state.digest);
      assert.equal(again.partition.stack.once.count, 100);
      assert.equal(world.log.status().first > 1, checkpoint);
      const repeated = await again.send(set(0, 0), "id-0");
      assert.deepEqual(again.answer(repeated), { kind: "record", status: "created", version: 1 });
    });
  }
});
