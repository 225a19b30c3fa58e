/** A disk that fails permanently (P1, P7) or is full (P8). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Issued, NodeSimulation } from "../../simulator/node-simulation.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { recordsOf } from "../../simulator/node-state.ts";
import { codeOf, fill, keyOf, set, startNode } from "./node-world.ts";

suite("P1, P7: a log that cannot be made durable", () => {
  for (const [syncMs, on] of [
    [0, "sync"],
    [20, "sync"],
    [0, "write"],
    [20, "write"],
  ] as const) {
    test(`EIO on a log ${on} stops the node without acknowledging, and a restart recovers (sync: ${syncMs} ms)`, async () => {
      await using simulation = await startNode({ syncMs });
      await fill(simulation, 40);
      // Waits until the log has sealed itself and is idle.
      await simulation.clock.advanceSettled(2_500);
      simulation.files.fail({ on, path: /wal\/0/, code: "EIO" });
      const hit = [simulation.issue(0, set(1)), simulation.issue(1, set(2))];
      if (syncMs > 0) await simulation.clock.advanceSettled(1);
      const behind = simulation.issue(0, set(3));
      await simulation.clock.advanceSettled(200);
      for (const one of hit) assert.equal(codeOf(one), "UNKNOWNOUTCOME");
      assert.ok(["UNKNOWNOUTCOME", "STOPPED"].includes(codeOf(behind)), codeOf(behind));
      assert.match(must(simulation.fatal).message, /EIO/);
      assert.equal(simulation.node.condition, "stopped");
      assert.equal(codeOf(simulation.issue(0, set(4))), "STOPPED");
      assert.equal(await simulation.clock.drive(simulation.node.checkpoint()), false);
      // Acknowledged records can be read until the process ends.
      assert.equal(recordsOf(must(simulation.node.partitions[0])).size, 20);
      await simulation.die("kill");
      assert.ok(await simulation.open());
      await fill(simulation, 10);
    });
  }

  test("a checkpoint in progress ends cleanly when the log fails", async () => {
    await using simulation = await startNode();
    await fill(simulation, 100, 300);
    const checkpoint = simulation.node.checkpoint();
    simulation.files.fail({ on: "sync", path: /wal\/0/, code: "EIO" });
    simulation.issue(0, set(1));
    await simulation.clock.advanceSettled(500);
    assert.equal(await checkpoint, false);
    await simulation.clock.drive(simulation.node.stop());
    await simulation.die("kill");
    assert.ok(await simulation.open());
  });

  for (const [on, path] of [
    ["write", /\.run$/],
    ["sync", /\.run$/],
    ["write", /manifest/],
    ["sync", /manifest/],
    ["rename", /manifest$/],
  ] as const) {
    test(`EIO on ${on} of ${path.source} fails only that checkpoint, and the next one succeeds`, async () => {
      await using simulation = await startNode();
      await fill(simulation, 100);
      simulation.files.fail({ on, path, code: "EIO", times: 2 });
      assert.equal(await simulation.clock.drive(simulation.node.checkpoint()), false);
      await fill(simulation, 10);
      assert.equal(await simulation.clock.drive(simulation.node.checkpoint()), true);
      assert.equal(simulation.fatal, undefined);
      simulation.verify();
      await simulation.die("kill");
      assert.ok(await simulation.open());
    });
  }
});

/** Writes more than the log's segments can hold, while no new segment can be created. */
async function outgrowSegments(simulation: NodeSimulation): Promise<Issued[]> {
  simulation.files.fail({ on: "write", path: /spare-.*tmp/, code: "ENOSPC", times: Infinity });
  const issued = [];
  for (let i = 0; i < 60; i++) {
    issued.push(simulation.issue(0, set(i, 3_000)));
    await simulation.clock.advanceSettled(20);
  }
  return issued;
}

suite("P8: a full disk", () => {
  test("below the disk reserve a node rejects writes and serves reads, then resumes automatically", async () => {
    await using simulation = await startNode();
    await fill(simulation, 20);
    const room = simulation.files.capacityBytes;
    simulation.files.capacityBytes = limits.diskReserveBytes;
    await simulation.clock.advanceSettled(1_500);
    const refused = simulation.issue(0, set(1));
    assert.equal(codeOf(refused), "DISKFULL");
    assert.ok(refused.outcome?.kind === "error" && must(refused.outcome.retryAfterMs) > 0);
    assert.equal(recordsOf(must(simulation.node.partitions[0])).size, 10);
    await simulation.clock.advanceSettled(200_000);
    assert.equal(simulation.fatal, undefined);
    simulation.files.capacityBytes = room;
    await simulation.clock.advanceSettled(1_500);
    const taken = simulation.issue(0, set(1));
    await simulation.clock.settle();
    assert.equal(codeOf(taken), "record");
  });

  test("a node that starts on a full disk rejects writes immediately and serves reads", async () => {
    await using simulation = await startNode();
    await fill(simulation, 20);
    await simulation.stop();
    const room = simulation.files.capacityBytes;
    simulation.files.capacityBytes = limits.diskReserveBytes;
    assert.ok(await simulation.open());
    assert.equal(codeOf(simulation.issue(0, set(1))), "DISKFULL");
    assert.equal(recordsOf(must(simulation.node.partitions[0])).size, 10);
    simulation.files.capacityBytes = room;
    await simulation.clock.advanceSettled(1_500);
    assert.equal(simulation.node.condition, "serving");
  });

  test("a record expires on a full disk, using the disk reserve", async () => {
    await using simulation = await startNode({ partitions: 1 });
    simulation.issue(0, set(1, 10, 2_000));
    await simulation.clock.settle();
    simulation.files.capacityBytes = limits.diskReserveBytes;
    await simulation.clock.advanceSettled(1_500);
    assert.equal(codeOf(simulation.issue(0, set(2))), "DISKFULL");
    const { records } = must(simulation.node.partitions[0]).stack;
    assert.equal(records.count, 1);
    await simulation.clock.advanceSettled(10_000);
    assert.equal(records.count, 0);
  });

  test("writes that wait for a new segment after ENOSPC commit when space is available", async () => {
    const simulation = await startNode({ partitions: 1 });
    const issued = await outgrowSegments(simulation);
    const codes = issued.map(codeOf);
    assert.equal(simulation.fatal, undefined, String(simulation.fatal?.stack));
    assert.ok(codes.includes("record") && codes.includes("DISKFULL"), codes.join(" "));
    assert.ok(
      codes.every((code) => ["record", "DISKFULL", "open"].includes(code)),
      codes.join(" "),
    );
    await simulation.clock.advanceSettled(120_000);
    assert.equal(simulation.fatal, undefined);
    simulation.files.clearFaults();
    await simulation.clock.advanceSettled(5_000);
    assert.ok(issued.every((one) => codeOf(one) !== "open"));
    const next = simulation.issue(0, set(1));
    await simulation.clock.settle();
    assert.equal(codeOf(next), "record");
    simulation.verify();
    await simulation.stop();
    assert.ok(await simulation.open());
    await simulation.stop();
  });

  test("a stop does not wait for disk space, and fails the writes that were waiting", async () => {
    const simulation = await startNode({ partitions: 1 });
    const issued = await outgrowSegments(simulation);
    const waiting = issued.filter((one) => codeOf(one) === "open");
    await simulation.clock.drive(simulation.node.drain().then(() => simulation.node.stop()));
    for (const one of waiting)
      assert.ok(["UNKNOWNOUTCOME", "STOPPED"].includes(codeOf(one)), codeOf(one));
    assert.ok(issued.every((one) => codeOf(one) !== "open"));
    simulation.files.clearFaults();
    await simulation.die("kill");
    assert.ok(await simulation.open());
    await simulation.stop();
  });

  test("a single node that dies between a checkpoint and its trim still trims later", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes: 32_768 });
    await fill(simulation, 10);
    await simulation.clock.advanceSettled(2_500);
    simulation.files.fail({ on: "write", path: /wal\/0/, code: "EIO" });
    await simulation.clock.drive(simulation.node.checkpoint());
    await simulation.clock.advanceSettled(2_500);
    simulation.files.clearFaults();
    await simulation.die("kill");
    assert.ok(await simulation.open());
    for (let i = 0; i < 120; i++) {
      simulation.issue(0, set(i % 7, 2_000));
      await simulation.clock.advanceSettled(50);
    }
    const { liveSegments } = simulation.node.wal;
    assert.ok(liveSegments <= limits.checkpointSegmentsCount, `${liveSegments} segments`);
  });

  test("a checkpoint that fails with ENOSPC is retried, and then the log is trimmed", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes: 32_768 });
    simulation.files.fail({
      on: "write",
      path: /\.run$|manifest/,
      code: "ENOSPC",
      times: Infinity,
    });
    for (let i = 0; i < 60; i++) {
      simulation.issue(0, set(i % 7, 2_000));
      await simulation.clock.advanceSettled(50);
    }
    assert.ok(simulation.node.wal.liveSegments > 3, `${simulation.node.wal.liveSegments} segments`);
    assert.equal(simulation.node.condition, "serving");
    simulation.files.clearFaults();
    // The node must retry without any request from a client.
    await simulation.clock.advanceSettled(5_000);
    assert.ok(
      simulation.node.wal.liveSegments <= 2,
      `${simulation.node.wal.liveSegments} segments`,
    );
    simulation.verify();
    assert.ok(recordsOf(must(simulation.node.partitions[0])).has(keyOf(6)));
  });
});
