/** The pushes of one tick share a request, and behave as if each had its own. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { Caller, type WriteOptions } from "../../../src/client/caller.ts";
import { queue } from "../../../src/client/definitions.ts";
import type { ParsedValue } from "../../../src/client/values.ts";
import type { Queue } from "../../../src/client/queues/queue.ts";
import { connect } from "../../../src/embedded/connect.ts";
import type { Channel } from "../../../src/protocol/channel.ts";
import { LossyProxy } from "../lossy-proxy.ts";
import { TestNode } from "../test-node.ts";
import { suiteWorld, ways } from "../ways.ts";

type Jobs = Queue<unknown, ParsedValue>;

const narrow = queue("narrow", { maxSize: 3, maxPayload: 4 });

async function textsIn(jobs: Jobs): Promise<Map<number, string>> {
  const tasks = await jobs.popMany(100);
  return new Map(tasks.map((seen) => [seen.task, seen.text()]));
}

async function checkMixedOutcomes(jobs: Jobs): Promise<void> {
  const texts = ["too large", "a", "b", "large", "c", "d", "larger", "e"];
  const outcomes = await Promise.allSettled(texts.map((text) => jobs.push(text)));
  const alone = (text: string) => jobs.push(text).catch((error: unknown) => error);
  const expected: unknown[] = [];
  for (const text of texts) expected.push(/^[abc]$/.test(text) ? text : await alone(text));
  const stored = await textsIn(jobs);
  assert.deepEqual(
    outcomes.map((one): unknown => ("value" in one ? stored.get(one.value.task) : one.reason)),
    expected,
  );
  assert.deepEqual([...stored.values()], ["a", "b", "c"]);
}

async function placeOrder(jobs: Jobs): Promise<unknown> {
  try {
    return await jobs.push("a");
  } catch (error) {
    return error;
  }
}

for (const way of ways)
  describe(`pushes of one tick, ${way}`, () => {
    const here = suiteWorld(way);

    test("each push gets the outcome that it would get alone", async () => {
      await checkMixedOutcomes(await here.queue(narrow));
    });

    test("each push keeps its own group", async () => {
      const jobs = await here.queue(queue("grouped"));
      const groups = ["a", "é b", "a", "two\nlines", "c"];
      await Promise.all(groups.map((group) => jobs.push(group, { group })));
      const tasks = await jobs.peek();
      assert.deepEqual(
        tasks.map((task) => [task.group, task.text()]),
        groups.map((group) => [group, group]),
      );
    });

    test("each push gets an error of its own, with the stack of its caller", async () => {
      const jobs = here.db.queue("missing");
      const errors = await Promise.all([placeOrder(jobs), placeOrder(jobs)]);
      assert.notEqual(errors[0], errors[1]);
      for (const error of errors) {
        assert(error instanceof TrubaError && error.code === "NOQUEUE");
        assert.match(error.stack ?? "", /placeOrder/);
      }
    });

    test("the program may reuse its bytes after each call", async () => {
      const jobs = await here.queue(queue("jobs"));
      const bytes = Buffer.alloc(1);
      await Promise.all(["a", "b"].map((text) => jobs.push(bytes.fill(text))));
      assert.deepEqual([...(await textsIn(jobs)).values()], ["a", "b"]);
    });

    // Over HTTP, concurrent requests use several connections, and have no order.
    if (way === "over HTTP") return;

    test("pushes keep their order among other calls", async () => {
      const jobs = await here.queue(queue("jobs"));
      await Promise.all([
        jobs.push("purged"),
        jobs.push("purged"),
        jobs.purge(),
        jobs.push("a"),
        jobs.push("b", { key: "b" }),
        jobs.push("c"),
        jobs.pushEach([{ value: "d" }]),
        jobs.pushMany(["e"]),
        jobs.push("f", { key: "f" }),
        jobs.push("g"),
        jobs.push("delayed", { delay: "1h" }),
        jobs.push("delayed", { delay: "1h" }),
        jobs.push("h"),
      ]);
      assert.equal([...(await textsIn(jobs)).values()].join(""), "abcdefgh");
    });
  });

test("P3: a batch whose response is lost takes effect once, with the same outcomes", async (t) => {
  const node = await TestNode.start();
  t.after(() => node.stop());
  await using proxy = await LossyProxy.before(node.address);
  await using db = await connect(proxy.address);
  await db.queue(narrow).create();
  proxy.loseAnswerTo("QUEUE.PUSHBATCH");
  await checkMixedOutcomes(db.queue(narrow));
  assert.equal(proxy.lost, 1);
});

/** A caller whose channel notes the number of pushes in each request, and answers on demand. */
function scriptedCaller() {
  const sent: (number | "close")[] = [];
  const pending: ((error?: Error) => void)[] = [];
  const channel = {
    serverNowMs: () => 0,
    close: () => sent.push("close"),
    call(_verb: string, { payloads }: { payloads?: unknown[] }) {
      const count = payloads?.length ?? 1;
      sent.push(count);
      return new Promise((resolve, reject) =>
        pending.push((error) => (error ? reject(error) : resolve({ task: 1, count }))),
      );
    },
  };
  const world = { clock: new VirtualClock(), random: new SeededRandom(1), timeoutMs: 5_000 };
  const caller = new Caller({ ...world, channel: channel as unknown as Channel });
  const push = (count: number, fields = {}, options: WriteOptions = {}): void => {
    for (let i = 0; i < count; i++)
      void caller.call("queue.push", { queue: "a", payload: Buffer.of(1), ...fields }, options);
  };
  return { caller, sent, pending, push };
}

test("only pushes with the same queue and options share a request, which precedes a close", () => {
  const { caller, sent, push } = scriptedCaller();
  push(2);
  push(3, { queue: "b" });
  push(4, { queue: "b", priority: 1 });
  push(9, { payload: Buffer.alloc(limits.pushBatchMaxBytes / 8) });
  void caller.close();
  assert.deepEqual(sent, [2, 3, 4, 8, 1, "close"]);
});

test("pushes of different groups share a request", () => {
  const { caller, sent, push } = scriptedCaller();
  for (const group of ["a", "b", "c", "two\nlines", "d", undefined])
    push(2, group ? { group } : {});
  void caller.close();
  assert.deepEqual(sent.slice(0, -1), [6, 2, 2, 2]);
});

test("a push with a signal, an id, a trace or a large payload is sent alone and at once", () => {
  const { sent, push } = scriptedCaller();
  push(2, {}, { signal: new AbortController().signal });
  push(2, {}, { requestId: "own" });
  push(2, { dedup: "same" });
  push(2, { traceparent: `00-${"1".repeat(32)}-${"1".repeat(16)}-01` });
  push(2, { payload: Buffer.alloc(limits.batchedPushMaxBytes + 1) });
  assert.equal(sent.join(""), "1".repeat(10));
});

test("each push of a batch counts towards the limit of writes in flight", async () => {
  const { sent, pending, push } = scriptedCaller();
  push(2 * limits.clientWritesMaxCount);
  await nextTurn();
  const batchesCount = limits.clientWritesMaxCount / limits.pushBatchMaxCount;
  assert.equal(sent.length, batchesCount);
  pending[0]?.();
  await nextTurn();
  assert.equal(sent.length, batchesCount + 1);
});
