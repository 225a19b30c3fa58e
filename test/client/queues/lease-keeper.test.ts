/** The requests of the lease keeper, on a scripted channel. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { type ErrorCode, TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { Caller } from "../../../src/client/caller.ts";
import type { Channel, SendReclaim } from "../../../src/protocol/channel.ts";
import { LeaseKeeper } from "../../../src/client/queues/lease-keeper.ts";
import type { NackFields } from "../../../src/client/queues/settlement-batches.ts";
import type { DeliveredTask, Lease } from "../../../src/protocol/verbs/requests.ts";
import { pluck } from "../../support/checks.ts";

const hourMs = 3_600_000;

function scripted() {
  const clock = new VirtualClock();
  const sent: object[] = [];
  const answers: ((response: object) => void)[] = [];
  const call = (verb: string, request: { queue: string; leases: Lease[] }) => {
    const { queue: _, leases, ...fields } = request;
    sent.push({ verb, tasks: pluck(leases, "task"), ...fields });
    return new Promise((resolve) => answers.push(resolve));
  };
  const channel = { call, serverNowMs: () => 0 } as unknown as Channel;
  const caller = new Caller({ channel, clock, random: new SeededRandom(1), timeoutMs: hourMs });
  const keeper = new LeaseKeeper(caller, "q");
  return {
    clock,
    keeper,
    sent,
    hold: (task: number) =>
      keeper.hold({ task, lease: 10 + task, leaseEndsAtMs: hourMs } as DeliveredTask, undefined),
    disconnect: () => keeper.disconnected({ reclaim: call as unknown as SendReclaim }),
    refuse: (code: ErrorCode) => {
      must(answers.shift())(Promise.reject(new TrubaError(code, "refused")));
      return clock.advance(0);
    },
    /** Answers the oldest open request, and lets the pause before a repeat pass. */
    answer: (lost: number[] = []) => {
      must(answers.shift())({ lost });
      return clock.advance(limits.reclaimRetryMs);
    },
  };
}

const reclaimOf = (...tasks: number[]) => ({ verb: "queue.reclaim", tasks });

suite("Q28: a second disconnect during a reclaim", () => {
  test("a reclaim is repeated if its answer may come from the connection that was lost", async () => {
    const { keeper, sent, hold, disconnect, answer } = scripted();
    const [kept, gone] = [hold(1), hold(2)];
    disconnect();
    disconnect();
    assert.deepEqual(sent, [reclaimOf(1, 2)]);
    await answer();
    assert.deepEqual(sent, [reclaimOf(1, 2), reclaimOf(1, 2)]);
    assert.ok(keeper.isReclaiming(kept));
    await answer([2]);
    assert.deepEqual([sent.length, keeper.isReclaiming(kept)], [2, false]);
    assert.deepEqual([kept.fate, gone.fate], ["held", "lost"]);
  });

  test("a task that arrived between the disconnects gets a reclaim of its own", async () => {
    const { keeper, sent, hold, disconnect, answer } = scripted();
    const early = hold(1);
    disconnect();
    const late = hold(2);
    disconnect();
    await answer();
    await answer();
    assert.deepEqual(sent, [reclaimOf(1), reclaimOf(2), reclaimOf(1)]);
    assert.deepEqual([keeper.isReclaiming(early), keeper.isReclaiming(late)], [true, false]);
  });
});

suite("the batching of settlements", () => {
  const usual: NackFields = { reason: "failed", stack: "at a:1", delayMs: 5 };
  const others = { stack: "at b:2", reason: "other", delayMs: 6, dead: true, uncounted: true };
  for (const [field, value] of Object.entries(others))
    test(`nacks that differ only in ${field} are sent apart, and equal ones together`, async () => {
      const { clock, keeper, sent, hold } = scripted();
      const other = { ...usual, [field]: value };
      for (const [index, fields] of [usual, other, usual].entries())
        void keeper.nack(hold(index + 1), fields);
      await clock.advance(0);
      assert.deepEqual(sent, [
        { verb: "queue.nack", tasks: [1, 3], ...usual },
        { verb: "queue.nack", tasks: [2], ...other },
      ]);
    });
});

suite("the batching of results", () => {
  const results = [1, limits.batchedResultMaxBytes].map((bytes) => Buffer.alloc(bytes));
  const together = { verb: "queue.ackmany", tasks: [1, 2], results };
  const apart = results.map((result, at) => ({ verb: "queue.ack", tasks: [at + 1], result }));

  async function acknowledged(given = results) {
    const script = scripted();
    const acks = given.map((result, at) => script.keeper.ack(script.hold(at + 1), result));
    const codes = Promise.all(acks.map((ack) => ack.catch(({ code }) => code)));
    await script.clock.advance(0);
    return { ...script, codes };
  }

  test("small results share a request, and each gets its own outcome", async () => {
    const result = Buffer.alloc(limits.batchedResultMaxBytes + 1);
    const { sent, answer, codes } = await acknowledged([...results, result]);
    assert.deepEqual(sent, [together, { verb: "queue.ack", tasks: [3], result }]);
    await answer([2]);
    await answer();
    assert.deepEqual(await codes, [undefined, "LEASELOST", undefined]);
  });

  for (const code of ["MEMORYFULL", "DISKFULL", "TOOLARGE"] as const)
    test(`results are sent apart after ${code}`, async () => {
      const { sent, refuse, answer, codes } = await acknowledged();
      await refuse(code);
      assert.deepEqual(sent, [together, ...apart]);
      await answer();
      await answer();
      assert.deepEqual(await codes, [undefined, undefined]);
    });

  test("results are sent apart if a full disk follows a lost response", async () => {
    const { clock, sent, refuse, answer, codes } = await acknowledged();
    await refuse("UNKNOWNOUTCOME");
    await clock.advance(limits.clientRetryMaxMs);
    await refuse("DISKFULL");
    assert.deepEqual(sent, [together, together, ...apart]);
    await answer([1]);
    await answer();
    assert.deepEqual(await codes, ["UNKNOWNOUTCOME", undefined]);
  });
});

test("a fatal error is stored without its reason if a full disk follows a lost response", async () => {
  const { clock, keeper, sent, hold, refuse, answer } = scripted();
  const death = keeper.nack(hold(1), { dead: true, reason: "fatal" });
  await clock.advance(0);
  await refuse("UNKNOWNOUTCOME");
  await clock.advance(limits.clientRetryMaxMs);
  await refuse("DISKFULL");
  assert.deepEqual(sent.slice(2), [{ verb: "queue.nack", tasks: [1], dead: true }]);
  await answer();
  await death;
});
