import { suite, test } from "node:test";
import assert from "node:assert/strict";

import { BeanstalkdDecoder } from "../../bench/harness/brokers/beanstalkd.ts";
import { BULK, bulksInFlight, payloadText } from "../../bench/harness/brokers/broker.ts";
import { inFlight } from "../../bench/harness/callers.ts";
import {
  MEMORY_TARGET,
  QUEUE_TARGETS,
  queueCells,
  SESSIONS_TARGET,
} from "../../bench/harness/queues/queue-cells.ts";
import type { QueueMemoryResult } from "../../bench/harness/queues/queue-memory.ts";
import {
  type Finding,
  findings,
  type QueueResults,
} from "../../bench/harness/queues/queue-report.ts";
import { BROKERS, type BrokerName, chooseServers, STORES } from "../../bench/harness/servers.ts";
import type { Run } from "../../bench/harness/table.ts";

const nothing: QueueResults = { cells: [], memory: [] };

function run(perSecond: number, other = 0): Run {
  return { perSecond, cpu: { server: 90, client: 70, other } };
}

function memoryOf(broker: "truba" | "bullmq", megabytes: number, tasks: number): QueueMemoryResult {
  return {
    broker,
    tasks,
    emptyBytes: 0,
    loadSeconds: 1,
    loadedBytes: megabytes * 2 ** 20,
    peakBytes: 0,
    diskBytes: 0,
    restartSeconds: 2,
    restartNoisy: false,
    restartedBytes: 0,
  };
}

function found(results: Partial<QueueResults>, word: string): Finding {
  const finding = findings({ ...nothing, ...results }, QUEUE_TARGETS).find(({ what }) =>
    what.includes(word),
  );
  assert.ok(finding, word);
  return finding;
}

function sessionsVerdict(...runs: Run[]): string {
  const cells = queueCells();
  for (const { name, samples } of cells)
    samples.truba = name === SESSIONS_TARGET.cell ? runs : [run(100)];
  return found({ cells }, SESSIONS_TARGET.cell).verdict;
}

function bothMemories(trubaMegabytes: number): QueueMemoryResult[] {
  const { tasks } = MEMORY_TARGET;
  return [memoryOf("truba", trubaMegabytes, tasks), memoryOf("bullmq", 600, tasks)];
}

const silent = (): void => {};

suite("the queue benchmark's cells", () => {
  test("every target names a cell that both compared systems run", () => {
    const cells = queueCells();
    const brokersOf = (name: string): readonly BrokerName[] | undefined =>
      cells.find((cell) => cell.name === name)?.brokers;
    for (const { cell, of, to } of QUEUE_TARGETS)
      for (const name of [of, to])
        assert.ok(
          brokersOf(cell)?.some((one) => one === name),
          cell,
        );
    assert.ok(brokersOf(SESSIONS_TARGET.cell)?.includes("truba"));
  });

  test("brokers run only queue cells, and record stores only record cells", () => {
    assert.throws(() => chooseServers("rabbitmq", STORES, silent), /no server "rabbitmq"/);
    assert.throws(() => chooseServers("truba,bare", BROKERS, silent), /no server "bare"/);
  });
});

suite("the queue benchmark's load generator", () => {
  test("keeps at most the given number of calls in flight, and makes each call once", async () => {
    const seen: number[] = [];
    let now = 0;
    let most = 0;
    await inFlight(100, 7, async (index) => {
      most = Math.max(most, ++now);
      seen.push(index);
      await new Promise((resolve) => setImmediate(resolve));
      now--;
    });
    assert.equal(most, 7);
    assert.deepEqual(
      seen.toSorted((a, b) => a - b),
      Array.from({ length: 100 }, (_, i) => i),
    );
  });

  test("splits a count into batches without gaps, with a smaller last batch", async () => {
    const bulks: [number, number][] = [];
    await bulksInFlight(2 * BULK + 1, async (from, size) => bulks.push([from, size]));
    assert.deepEqual(bulks, [
      [0, BULK],
      [BULK, BULK],
      [2 * BULK, 1],
    ]);
  });

  test("stops at the first failure", async () => {
    const failing = inFlight(10, 2, async (index) => {
      if (index === 3) throw new Error("lost");
    });
    await assert.rejects(failing, /lost/);
  });

  test("generates payloads of the requested length", () => {
    for (const bytes of [1, 100, 128]) assert.equal(Buffer.byteLength(payloadText(bytes)), bytes);
  });
});

suite("the beanstalkd reply decoder", () => {
  test("decodes replies split at any byte, including bodies with line breaks", () => {
    const bytes = Buffer.from(
      "USING bench\r\nINSERTED 12\r\nRESERVED 12 6\r\na\r\nb\r\n\r\nDELETED\r\nOK 0\r\n\r\n",
    );
    for (const size of [1, 2, 3, 7, bytes.length]) {
      const decoder = new BeanstalkdDecoder();
      const replies = [];
      for (let at = 0; at < bytes.length; at += size)
        replies.push(...decoder.push(Buffer.from(bytes.subarray(at, at + size))));
      assert.deepEqual(
        replies.map(({ words, body }) => [words.join(" "), body?.toString()]),
        [
          ["USING bench", undefined],
          ["INSERTED 12", undefined],
          ["RESERVED 12 6", "a\r\nb\r\n"],
          ["DELETED", undefined],
          ["OK 0", ""],
        ],
      );
    }
  });

  test("a body without a length is refused", () => {
    assert.throws(() => new BeanstalkdDecoder().push(Buffer.from("RESERVED 1 x\r\n")), /no reply/);
  });
});

suite("the queue benchmark's verdicts", () => {
  test("reports a target as not measured when its cell did not run", () => {
    for (const { verdict } of findings(nothing, QUEUE_TARGETS))
      assert.equal(verdict, "not measured");
  });

  test("compares sessions with a third of the push rate, in quiet rounds only", () => {
    assert.equal(sessionsVerdict(run(33), run(1, 31)), "met");
    assert.equal(sessionsVerdict(run(32.9)), "missed");
    assert.equal(sessionsVerdict(run(99_000, 31)), "disturbed");
  });

  test("compares memory with BullMQ's in the same run", () => {
    const { tasks } = MEMORY_TARGET;
    assert.equal(found({ memory: bothMemories(300) }, "RSS").verdict, "met");
    assert.equal(found({ memory: bothMemories(301) }, "RSS").verdict, "missed");
    const alone = found({ memory: [memoryOf("truba", 346, tasks)] }, "RSS");
    assert.equal(alone.verdict, "not measured");
    const bullmq = memoryOf("bullmq", 600, tasks);
    const few = found({ memory: [memoryOf("truba", 1, tasks - 1), bullmq] }, "RSS");
    assert.equal(few.verdict, "not measured");
    assert.equal(found({ memory: bothMemories(1) }, "kill -9").verdict, "met");
    const slow = { ...memoryOf("truba", 1, tasks), restartSeconds: 3.1 };
    assert.equal(found({ memory: [slow, bullmq] }, "kill -9").verdict, "missed");
    const disturbed = { ...memoryOf("truba", 1, tasks), restartNoisy: true };
    assert.equal(found({ memory: [disturbed, bullmq] }, "kill -9").verdict, "disturbed");
  });
});
