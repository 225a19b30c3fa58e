/** What a worker's tasks cost in log entries, and that reused buffers do not change them. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { RequestBuffer } from "../../../src/client/resp/request-buffer.ts";
import { RespChannel } from "../../../src/client/resp/resp-channel.ts";
import { RespLink } from "../../../src/client/resp/resp-link.ts";
import { RespSubscription } from "../../../src/client/resp/resp-subscription.ts";
import { Gate } from "../../support/checks.ts";
import { upTo } from "../../support/numbered.ts";
import { notThroughGateway } from "../../support/tested-node.ts";
import { valueOf } from "../../values/value-world.ts";
import { simulatedPair } from "../simulated-pair.ts";
import { world } from "../ways.ts";

/** Works on the payloads one at a time. Returns those seen, and the number of entries written. */
async function work(payloads: readonly Buffer[], givesBack: (count: number) => boolean) {
  await using pair = await simulatedPair(1);
  const jobs = await pair.jobs();
  const pushes = [];
  // Each push is written while the socket may still hold the one before it.
  for (const payload of payloads) {
    pushes.push(jobs.push(payload));
    await pair.clock.settle();
  }
  await pair.clock.drive(Promise.all(pushes));
  const entries = () => pair.server.node.partitions.reduce((sum, each) => sum + each.position, 0);
  const before = entries();
  const seen: Uint8Array[] = [];
  jobs.work(
    { prefetch: 1 },
    (task) => void (givesBack(seen.push(task.bytes())) && task.nack({ delay: 0 })),
  );
  await pair.clock.advanceSettled(5_000);
  return { seen, entries: entries() - before };
}

suite("a worker without prefetching", () => {
  const small = upTo(20).map((number) => valueOf(number, 10));

  test(
    "needs one entry for an acknowledgement and the next pop",
    notThroughGateway("it has no log"),
    async () => {
      const { seen, entries } = await work(small, () => false);
      assert.deepEqual(seen, small);
      // The network sometimes splits the two requests.
      assert.ok(entries < 1.25 * small.length, `${entries} entries`);
    },
  );

  test("gets a task that it has given back before the next one", async () => {
    assert.deepEqual((await work(small, (count) => count === 1)).seen, [small[0], ...small]);
  });

  test("keeps the bytes of all its tasks, whatever their sizes", async () => {
    const sizes = [400_000, 4_095, 4_096, 70_000, 131_000, 131_072, 60_000, 300_000, 100];
    const payloads = sizes.map((bytes) => valueOf(bytes, bytes));
    const { seen } = await work(payloads, () => false);
    assert.ok(Buffer.concat(seen).equals(Buffer.concat(payloads)));
  });
});

test("a worker's acknowledgements and credit leave before its next slice of handlers", async (t) => {
  await using here = await world("over RESP");
  const jobs = here.db.queue("default");
  const prefetch = limits.handlerSliceMaxCount + 1;
  await jobs.pushMany(upTo(prefetch));
  // Time stands still, so only the count ends a slice.
  const nowMs = new SystemClock().monotonicMs();
  const time = t.mock.method(SystemClock.prototype, "monotonicMs", () => nowMs);
  const writes = t.mock.method(RequestBuffer.prototype, "take");
  let count = 0;
  const lastWritten = await new Promise<string>((resolve) => {
    jobs.work({ prefetch }, () => {
      if (count === 0) writes.mock.resetCalls();
      if (++count === prefetch) resolve(String(writes.mock.calls.at(-1)?.result));
    });
  });
  time.mock.restore();
  assert.match(lastWritten, /QUEUE\.ACK/);
  assert.match(lastWritten, /SUBSCRIPTION\.CREDIT/);
});

test("the start of a large burst leaves before the turn ends", async (t) => {
  await using pair = await simulatedPair(1);
  const jobs = await pair.jobs();
  const writes = t.mock.method(RequestBuffer.prototype, "take");
  const pushes = upTo(5).map(() => jobs.push(Buffer.alloc(limits.clientFlushBytes / 2)));
  assert.equal(writes.mock.callCount(), 2);
  await pair.clock.drive(Promise.all(pushes));
});

test("single tasks share a request for credit, and a burst still reaches all handlers", async (t) => {
  await using pair = await simulatedPair(1);
  const jobs = await pair.jobs();
  const credits = t.mock.method(RespSubscription.prototype, "credit");
  const gate = new Gate();
  let running = 0;
  jobs.work({ concurrency: 32, prefetch: 32 }, async (task) => {
    running++;
    if (task.text() === "slow") await gate.opened;
    running--;
  });
  for (const _ of upTo(40)) {
    await pair.clock.drive(jobs.push("quick"));
    await pair.clock.advanceSettled(50);
  }
  assert.ok(credits.mock.callCount() <= 3, `${credits.mock.callCount()} requests`);
  await pair.clock.drive(jobs.pushMany(upTo(40).map(() => "slow")));
  await pair.clock.advanceSettled(500);
  assert.equal(running, 32);
  gate.open();
});

test("a default worker acknowledges a part of its window while it works on the rest", async (t) => {
  await using pair = await simulatedPair(1);
  const jobs = await pair.jobs();
  await pair.clock.drive(jobs.pushMany(upTo(1_000).map(String)));
  const calls = t.mock.method(RespChannel.prototype, "call");
  jobs.work(() => {});
  await pair.clock.advanceSettled(5_000);
  const counts = calls.mock.calls.flatMap(({ arguments: [verb, request] }) =>
    verb === "queue.ack" && request !== undefined && "leases" in request
      ? request.leases.length
      : [],
  );
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    1_000,
  );
  assert.ok(Math.max(...counts) <= limits.prefetchMaxCount / 2, counts.join());
});

test("awaiting a run's result needs no request after the result has arrived", async (t) => {
  await using here = await world("over RESP");
  const runs = here.db.workflows("w");
  await using _worker = runs.work((ctx) => ctx.step("s", () => 7));
  const writes = t.mock.method(RespLink.prototype, "write");
  for (const _ of upTo(3)) assert.equal(await runs.result((await runs.start()).id), 7);
  const names = writes.mock.calls.map(({ arguments: [words] }) => words[0]);
  assert.ok(names.includes("WORKFLOW.WATCH") && !names.includes("SUBSCRIPTION.CLOSE"));
});
