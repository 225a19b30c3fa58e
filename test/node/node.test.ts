/** A node's lifecycle: turns, errors, draining, stopping, its identity, and its lock. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { maxLevel } from "../../src/base/feature-level.ts";
import { dataDirectory, NodeSimulation } from "../../simulator/node-simulation.ts";
import { codeOf, fill, keyOf, openDirectly, set, startNode } from "./node-world.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { pluck } from "../support/checks.ts";
import { byRound } from "../support/round.ts";
import { PlainLogDisk } from "../../src/base/files/plain-log-disk.ts";

suite("one turn serves all partitions", () => {
  test("an idle node commits a single operation immediately, with one sync", async () => {
    await using simulation = await startNode({ partitions: 4 });
    const { batches } = simulation.node.wal.statistics;
    const one = simulation.issue(0, set(1));
    await simulation.clock.settle();
    assert.equal(codeOf(one), "record");
    assert.equal(simulation.node.wal.statistics.batches, batches + 1);
  });

  test("the operations of all partitions in one turn share one sync", async () => {
    await using simulation = await startNode({ partitions: 4 });
    let syncs = 0;
    simulation.files.onOperation = ({ kind }) => {
      if (kind === "sync") syncs++;
    };
    const issued = Array.from({ length: 40 }, (_, i) => simulation.issue(i % 4, set(i)));
    await simulation.clock.settle();
    assert.deepEqual(new Set(issued.map(codeOf)), new Set(["record"]));
    assert.equal(syncs, 1);
  });

  test("the next batch fills while a slow disk syncs the previous one", async () => {
    await using simulation = await startNode({ partitions: 1, syncMs: 20 });
    await fill(simulation, 30);
    await simulation.clock.advanceSettled(1_000);
    const before = simulation.node.partitions[0]?.position ?? 0;
    for (let i = 0; i < 60; i++) {
      simulation.issue(0, set(i));
      await simulation.clock.advanceSettled(1);
    }
    await simulation.clock.advanceSettled(100);
    simulation.verify();
    const batches = must(simulation.node.partitions[0]).position - before;
    assert.ok(batches >= 2 && batches <= 6, `${batches} batches of 60 operations in 60 ms`);
  });

  test("an operation submitted while the log writes its seal is not forgotten", async () => {
    await using simulation = await startNode({ partitions: 1, syncMs: 20 });
    await fill(simulation, 30);
    await simulation.clock.advanceSettled(950);
    for (let i = 0; i < 150; i++) {
      await simulation.clock.advanceSettled(7);
      const one = simulation.issue(0, set(i));
      await simulation.clock.advanceSettled(i % 3 === 0 ? 1_500 : 60);
      assert.equal(codeOf(one), "record", `operation ${i}`);
    }
  });
});

suite("the emergency stop when the log commits nothing", () => {
  test("a slow sync after a long idle period does not trigger the emergency stop", async () => {
    await using simulation = await startNode({ partitions: 1, syncMs: 900 });
    await fill(simulation, 8);
    await simulation.clock.advanceSettled(30_000);
    for (let i = 0; i < 5; i++) {
      await simulation.clock.advanceSettled(100_000);
      const one = simulation.issue(0, set(i));
      await simulation.clock.advanceSettled(3_000);
      assert.equal(codeOf(one), "record");
    }
    assert.equal(simulation.fatal, undefined);
  });

  test("continuous load does not trigger the emergency stop", () =>
    withLimits(byRound({ short: { confirmSilenceMaxMs: 6_000 }, long: {} }), async () => {
      await using simulation = await startNode({ partitions: 1, syncMs: 30 });
      for (let i = 0; i < byRound({ short: 900, long: 9_000 }); i++) {
        simulation.issue(0, set(i % 10));
        await simulation.clock.advanceSettled(10);
      }
      assert.equal(simulation.fatal, undefined);
      await simulation.clock.advanceSettled(100);
      simulation.verify();
    }));

  test("a log without a thread of its own outlasts a busy thread pool", async () => {
    const latency = { writeMs: 0 };
    const simulation = new NodeSimulation({
      seed: 1,
      partitions: 1,
      segmentBytes: 65_536,
      latencyMs: ({ kind }) => (kind === "write" ? latency.writeMs : 0),
    });
    simulation.files.openLogDisk = async () => new PlainLogDisk(simulation.files, "pool");
    await simulation.open();
    latency.writeMs = 90_000;
    const one = simulation.issue(0, set(1));
    await simulation.clock.advanceSettled(80_000);
    latency.writeMs = 0;
    await simulation.clock.advanceSettled(20_000);
    assert.deepEqual([simulation.fatal, codeOf(one)], [undefined, "record"]);
    await simulation.die("kill");
  });

  test("P7: a node whose disk hangs stops and reports why", async () => {
    const latency = { syncMs: 20 };
    const simulation = new NodeSimulation({
      seed: 1,
      partitions: 1,
      segmentBytes: 65_536,
      latencyMs: ({ kind }) => (kind === "sync" ? latency.syncMs : 0),
    });
    await simulation.open();
    await fill(simulation, 16);
    await simulation.clock.advanceSettled(1_000);
    latency.syncMs = 100_000_000;
    const one = simulation.issue(0, set(1));
    await simulation.clock.advanceSettled(59_000);
    assert.equal(codeOf(one), "open");
    await simulation.clock.advanceSettled(4_000);
    assert.equal(codeOf(one), "UNKNOWNOUTCOME");
    assert.match(must(simulation.fatal).message, /no write was confirmed for \d+ ms/);
    await simulation.die("kill");
  });
});

suite("drain, stop, start", () => {
  for (const syncMs of [0, 20]) {
    test(`P1: a drain completes pending operations and rejects new ones (sync of ${syncMs} ms)`, async () => {
      await using simulation = await startNode({ syncMs });
      await fill(simulation, 20);
      const inHand = Array.from({ length: 50 }, (_, i) => simulation.issue(i % 2, set(i)));
      const draining = simulation.node.drain();
      const late = simulation.issue(0, set(99));
      assert.equal(codeOf(late), "SHUTTINGDOWN");
      await simulation.clock.drive(draining);
      assert.deepEqual(new Set(inHand.map(codeOf)), new Set(["record"]));
      await simulation.stop();
      assert.ok(await simulation.open());
    });
  }

  test("P7: a stop without a drain reports a correct outcome for every operation in flight", async () => {
    for (const syncMs of [0, 20]) {
      await using simulation = await startNode({ syncMs });
      await fill(simulation, 20);
      await simulation.clock.advanceSettled(1_000);
      const inHand = Array.from({ length: 10 }, (_, i) => simulation.issue(i % 2, set(100 + i)));
      simulation.clock.runReady();
      const behind = simulation.issue(0, set(200));
      await simulation.clock.drive(simulation.node.stop());
      simulation.reconcile();
      for (const one of inHand) assert.notEqual(codeOf(one), "open");
      assert.equal(codeOf(behind), "STOPPED");
      await simulation.die("kill");
      assert.ok(await simulation.open());
    }
  });

  test("a stop ends a checkpoint in progress and unlocks the data directory", async () => {
    await using simulation = await startNode();
    await fill(simulation, 200, 300);
    const checkpoint = simulation.node.checkpoint();
    await simulation.stop();
    await checkpoint;
    assert.ok(await simulation.open());
  });
});

suite("the data directory's lock and identity", () => {
  test("rejects a second process on the same data directory", async () => {
    const simulation = await startNode();
    await assert.rejects(openDirectly(simulation), { code: "DATALOCKED" });
    await simulation.stop();
    const other = await openDirectly(simulation);
    await simulation.clock.drive(other.stop());
  });

  test("keeps the stored identity, and rejects only options that contradict it", async () => {
    const simulation = await startNode();
    const { identity } = simulation.node;
    await simulation.stop();
    for (const [option, value] of [
      ["partitions", 3],
      ["replicationFactor", 5],
      ["clusterName", "Other"],
      ["name", "other"],
    ] as const) {
      await assert.rejects(openDirectly(simulation, { [option]: value }), {
        code: "BADCONFIG",
        message: new RegExp(`${option} is .* cannot (be changed|change it) to ${value}`),
      });
    }
    const node = await openDirectly(simulation, { partitions: 2, replicationFactor: 1 });
    assert.equal(JSON.stringify(node.identity), JSON.stringify(identity));
    await simulation.clock.drive(node.stop());
  });

  test("P7: rejects an identity file with a flipped bit anywhere", async () => {
    const simulation = await startNode();
    await simulation.stop();
    const path = `${dataDirectory}/node.json`;
    const size = simulation.files.contents(path).length;
    for (let bit = 0; bit < size * 8; bit += 3) {
      simulation.files.flipBit(path, bit >> 3, bit & 7);
      await assert.rejects(openDirectly(simulation), {
        code: "DATADAMAGED",
        message: /node\.json/,
      });
      simulation.files.flipBit(path, bit >> 3, bit & 7);
    }
    const node = await openDirectly(simulation);
    await simulation.clock.drive(node.stop());
  });

  test("an interrupted first start can be repeated with different options", async () => {
    const simulation = new NodeSimulation({ seed: 1, partitions: 2, segmentBytes: 65_536 });
    simulation.files.failAfter(12);
    assert.equal(await simulation.open(), false);
    await simulation.die("kill");
    assert.ok(!simulation.files.existsSync(`${dataDirectory}/node.json`));
    assert.ok(simulation.files.existsSync(`${dataDirectory}/node.json.new`));
    const node = await openDirectly(simulation, { partitions: 5, name: "another" });
    assert.equal(node.partitions.length, 5);
    assert.equal(node.identity.name, "another");
    await simulation.clock.drive(node.stop());
    assert.ok(!simulation.files.existsSync(`${dataDirectory}/node.json.new`));
  });

  test("a node that keeps its feature level has the highest one after a killed first start", async () => {
    for (let operations = 0, hasStarted = false; !hasStarted; operations++) {
      const simulation = new NodeSimulation({ seed: 1, partitions: 2, segmentBytes: 65_536 });
      simulation.files.failAfter(operations);
      hasStarted = await simulation.open();
      simulation.files.failAfter(Infinity);
      await simulation.die("kill");
      const node = await openDirectly(simulation, { keepsLevel: true, partitions: 2 });
      assert.deepEqual(pluck(node.partitions, "level"), [maxLevel, maxLevel], `${operations}`);
      await simulation.clock.drive(node.stop());
    }
  });

  test("a key with a tag and the same key without it are different records", async () => {
    await using simulation = await startNode();
    const tagged = `${keyOf(1)}${Buffer.from("tag").toString("hex")}`;
    const operation = { ...set(1), value: Buffer.from("x"), condition: "nx" } as const;
    const both = [keyOf(1), tagged].map((key) => simulation.issue(0, { ...operation, key }));
    await simulation.clock.settle();
    assert.deepEqual(
      both.map(({ outcome }) => outcome?.kind === "record" && outcome.status),
      ["created", "created"],
    );
  });
});
