import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { smallestShare } from "../../../src/base/partition-share.ts";
import { ActivityRing } from "../../../src/machines/queues/health/activity-ring.ts";
import { counters } from "../../../src/machines/queues/health/counters.ts";
import { defaultRules } from "../../../src/machines/queues/rows/queue-rules.ts";
import { QueueState } from "../../../src/machines/queues/queue.ts";
import { HeapMeter } from "../../../src/state/heap-meter.ts";

/** Adds `n` tasks to each queue in interval `n`, and reads the first queue's history. */
function record({ queuesCount, intervalsCount }: { queuesCount: number; intervalsCount: number }) {
  const moment = { number: 0, timestamp: 0, position: 0, seed: 0 };
  const ring = new ActivityRing(moment, { shareOf: smallestShare });
  const row = { name: Buffer.from("q"), createdAtMs: 0, paused: false, rules: defaultRules };
  const queues = Array.from(
    { length: queuesCount },
    (_, number) => new QueueState({ ...row, number }, new HeapMeter()),
  );
  for (let n = 0; n < intervalsCount; n++) {
    for (const queue of queues) ring.count(queue, counters.added, n);
    moment.timestamp += limits.activityIntervalMs;
  }
  const { added } = ring.read(must(queues[0]), { sinceMs: 0, nowMs: moment.timestamp }).tasks;
  return { added, bytes: ring.bytes };
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);

suite("the ring of queue activity", () => {
  test("the ring keeps an hour, and stops growing after it", () => {
    const { bytes } = record({ queuesCount: 3, intervalsCount: 361 });
    assert.deepEqual(record({ queuesCount: 3, intervalsCount: 5_000 }), {
      added: range(4_640, 5_000),
      bytes,
    });
  });

  test("a full ring reports only the intervals that it has whole", () => {
    assert.deepEqual(record({ queuesCount: 1_000, intervalsCount: 100 }), {
      added: range(35, 100),
      bytes: 56 * smallestShare(limits.queueActivityMaxRows),
    });
  });
});
