/** The cost of large values and sustained writes: buffers, checkpoint rounds and new segments. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import type { NodeSimulation } from "../../simulator/node-simulation.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { set, startNode } from "./node-world.ts";

const segmentBytes = 1_048_576;
const valueBytes = 50_000;

/**
 * Writes `count` values, one per millisecond. Returns the greatest log length, in segments, seen
 * between two writes. An instantaneous checkpoint round has trimmed the log by then.
 */
async function write(simulation: NodeSimulation, count: number, keyOf: (at: number) => number) {
  let mostSegments = 0;
  for (let at = 0; at < count; at++) {
    simulation.issue(0, { ...set(keyOf(at)), value: Buffer.alloc(valueBytes, at) });
    await simulation.clock.advanceSettled(1);
    mostSegments = Math.max(mostSegments, simulation.node.wal.liveSegments);
  }
  await simulation.clock.advanceSettled(100);
  simulation.reconcile();
  return mostSegments;
}

/** Counts the bytes that are later written to files whose path contains `part`. */
function bytesWritten({ files }: NodeSimulation, part: string): { bytes: number } {
  const written = { bytes: 0 };
  files.onOperation = ({ kind, path, length = 0 }) => {
    if (kind === "write" && path.includes(part)) written.bytes += length;
  };
  return written;
}

suite("large writes", () => {
  for (const syncMs of [0, 5]) {
    test(`batches reuse their buffers without corrupting values (sync of ${syncMs} ms)`, async () => {
      await using simulation = await startNode({ partitions: 1, segmentBytes, syncMs });
      const { log } = must(simulation.node.partitions[0]);
      const buffers = new Set<ArrayBufferLike>();
      const append = log.append.bind(log);
      log.append = (batch) => {
        buffers.add(batch.buffer);
        return append(batch);
      };
      await write(simulation, 200, (at) => at % 5);
      assert.ok(buffers.size <= 8, `${buffers.size} buffers for 10 MB`);
      simulation.verify();
    });
  }

  test("full batches that wait for a slow disk keep their buffers", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes: 2 ** 24, syncMs: 5 });
    await write(simulation, 10, (at) => at);
    for (let at = 0; at < 400; at++) {
      simulation.issue(0, set(at, valueBytes));
      if (at % 20 === 0) await simulation.clock.advanceSettled(1);
    }
    await simulation.clock.advanceSettled(100);
    simulation.verify();
  });

  test("new rows trigger one checkpoint round each time the log reaches two segments", async () => {
    await using simulation = await startNode({ partitions: 4, segmentBytes, syncMs: 3 });
    for (let at = 0; at < 11; at++) {
      const mostSegments = await write(simulation, 20, (key) => 20 * at + key);
      assert.ok(mostSegments <= limits.checkpointSegmentsCount + 1);
    }
    // Each round frees one of the eleven segments.
    assert.equal(simulation.node.checkpoints.completed, 10);
  });

  test("many small entries of all partitions start one round, although the log is short", async () => {
    await using simulation = await startNode({ partitions: 2, segmentBytes });
    await withLimits({ checkpointEntriesCount: 100 }, async () => {
      const rounds = [];
      for (let batch = 0; batch < 3; batch++) {
        for (let at = 0; at < 60; at++) {
          simulation.issue(at % 2, set(at));
          await simulation.clock.advanceSettled(1);
        }
        await simulation.clock.advanceSettled(3_000);
        rounds.push(simulation.node.checkpoints.completed);
      }
      assert.deepEqual(rounds, [0, 1, 1]);
    });
  });

  test("overwritten rows are checkpointed later, and written once without a merge", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes });
    await write(simulation, 200, (at) => at % 50);
    const runs = bytesWritten(simulation, ".run");
    // 2.5 MB of rows: a round is due when five segments are full.
    assert.equal(await write(simulation, 400, (at) => at % 50), 5);
    assert.ok(runs.bytes < 0.55 * 400 * valueBytes, `${runs.bytes} bytes of runs`);
    // The files hold each row once.
    const checkpointBytes = simulation.node.partitions[0]?.checkpointer.checkpointBytes ?? 0;
    assert.equal(Math.floor(checkpointBytes / valueBytes), 50);
  });

  test("the log length is bounded, however much is overwritten", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes });
    const mostSegments = await write(simulation, 500, (at) => at % 150);
    assert.equal(mostSegments, limits.checkpointSegmentsMaxCount - 1);
  });

  test("a busy log recycles its segments, and an idle log releases its extra spares", async () => {
    await using simulation = await startNode({ partitions: 1, segmentBytes });
    await write(simulation, 300, (at) => at % 50);
    const zeros = bytesWritten(simulation, ".tmp");
    await write(simulation, 200, (at) => at % 50);
    assert.ok(zeros.bytes < segmentBytes, `${zeros.bytes} bytes of new files`);
    await simulation.clock.drive(simulation.node.checkpoint());
    await simulation.clock.advanceSettled(10_000);
    assert.ok(simulation.node.wal.statistics.spareSegments > 2);
    await simulation.clock.advanceSettled(limits.walIdleAfterMs);
    assert.equal(simulation.node.wal.statistics.spareSegments, 2);
  });
});
