/** What a worker holds beyond its running tasks, and when it gives that back. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { limits } from "../../../src/base/limits.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { Caller } from "../../../src/client/caller.ts";
import { queue } from "../../../src/client/definitions.ts";
import { open, VirtualClock } from "../../../src/index.ts";
import { Gate, until } from "../../support/checks.ts";
import { upTo } from "../../support/numbered.ts";
import { notThroughGateway } from "../../support/tested-node.ts";
import { simulatedPair } from "../simulated-pair.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

type Jobs = Awaited<ReturnType<Awaited<ReturnType<typeof simulatedPair>>["jobs"]>>;

const small = (count: number): string[] => upTo(count).map(String);

async function scene(payloads: readonly string[]) {
  const pair = await simulatedPair(1);
  const { clock } = pair;
  const jobs = await pair.jobs();
  if (payloads.length > 0) await clock.drive(jobs.pushMany(payloads));
  return {
    ...pair,
    jobs,
    count: () => clock.drive(jobs.count()),
    entries: () => pair.server.node.partitions.reduce((sum, each) => sum + each.position, 0),
    /** Starts a default worker, and resolves 50 ms after its first slow handler has begun. */
    async turnSlowAfter(quickCount: number): Promise<void> {
      const slow = new Gate();
      let started = 0;
      jobs.work(async () => {
        if (++started <= quickCount) return;
        slow.open();
        await delay(clock, 5_000);
      });
      await clock.drive(slow.opened);
      await clock.advanceSettled(50);
    },
  };
}

suite("a default worker", () => {
  test(
    "Q60: shares log entries among quick tasks",
    notThroughGateway("it has no log"),
    async () => {
      await using here = await scene(small(1_000));
      const before = here.entries();
      const seen: string[] = [];
      here.jobs.work((task) => void seen.push(task.text()));
      await here.clock.advanceSettled(3_000);
      assert.deepEqual(seen, small(1_000));
      assert.ok(here.entries() - before <= 50, `${here.entries() - before} entries`);
    },
  );

  for (const [handlerMs, most] of [
    [10, 6],
    [70, 1],
  ] as const)
    test(`Q60: holds ${most} if a handler takes ${handlerMs} ms`, async () => {
      await using here = await scene(small(200));
      here.jobs.work(() => delay(here.clock, handlerMs));
      await here.clock.advanceSettled(1_000);
      const { leased } = await here.count();
      assert.ok(leased <= most && leased >= most - 2, `${leased} are leased`);
    });

  test("Q60: keeps its size limit when the payloads suddenly grow", async () => {
    const clock = new VirtualClock(0);
    await using db = await open({ memory: true, clock });
    const jobs = db.queue("default");
    await jobs.pushMany(small(40));
    jobs.work((task) => task.bytes().length > 2 && delay(clock, 30));
    await clock.advance(1);
    // Each push leads to a pop of its own.
    for (const _ of upTo(9)) await jobs.push(Buffer.alloc(limits.prefetchMaxBytes / 4));
    await clock.advance(1);
    assert.deepEqual(await jobs.count(), { ...noTasks, leased: 4, waiting: 5 });
    await clock.advance("1s");
    assert.deepEqual(await jobs.count(), noTasks);
  });

  test("Q62: gives the rest back uncounted when its handlers turn slow", async () => {
    await using here = await scene(small(600));
    await here.turnSlowAfter(200);
    assert.equal((await here.count()).leased, limits.prefetchMaxCount);
    await here.clock.advanceSettled(150);
    assert.deepEqual(await here.count(), { ...noTasks, waiting: 399, leased: 1 });
    assert.equal((await here.clock.drive(here.jobs.pop()))?.deliveries, 1);
  });

  for (const [settings, prefetches] of [
    [{ maxDeliveries: 3 }, true],
    [{ maxDeliveries: 2 }, false],
    [{ maxDeliveries: 1, maxLosses: 2 }, true],
    [{ maxLosses: 1 }, false],
    [{ concurrency: 50 }, false],
    [{ rate: { max: 1_000, per: "1h" } }, false],
  ] as const)
    test(`Q61: prefetches ${prefetches ? "" : "nothing "}with ${JSON.stringify(settings)} set on the server`, async () => {
      await using here = await scene(small(20));
      await here.clock.drive(here.jobs.alter(settings));
      await here.turnSlowAfter(12);
      assert.equal((await here.count()).leased, prefetches ? 8 : 1);
      const before = here.entries();
      await here.clock.advanceSettled(1_000);
      assert.ok(here.entries() - before < 5, "it repeats empty pops");
    });
});

suite("a worker with prefetch", () => {
  test("Q63: takes no task for which another worker has a free handler", async () => {
    await using here = await scene([]);
    const workers = upTo(3).map(() =>
      here.jobs.work({ prefetch: 9 }, () => delay(here.clock, 5_000)),
    );
    await here.clock.advanceSettled(100);
    await here.clock.drive(here.jobs.pushMany(small(5)));
    await here.clock.advanceSettled(100);
    assert.deepEqual(
      workers.map(({ inHand }) => inHand),
      [1, 1, 1],
    );
    assert.equal((await here.count()).leased, 5);
  });

  test("Q66: does not start a task that has expired meanwhile", async () => {
    await using here = await scene([]);
    await here.clock.drive(here.jobs.pushMany(small(3), { expiry: "1s" }));
    let started = 0;
    here.jobs.work({ prefetch: 3 }, () => delay(here.clock, ++started * 2_000));
    await here.clock.advanceSettled(3_000);
    assert.deepEqual([started, await here.count()], [1, noTasks]);
  });

  test("Q67: yields and acknowledges between handlers that await nothing", async () => {
    await using db = await open({ memory: true });
    const jobs = db.queue(queue("jobs", { keep: "1h" }));
    await jobs.create();
    const [first] = await jobs.pushMany(small(20));
    let started = 0;
    jobs.work({ prefetch: 20 }, () => {
      started++;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, limits.handlerSliceMs + 1);
    });
    await jobs.result(first?.task ?? 0);
    assert.ok(started < 10, `${started} have started before the first was acknowledged`);
  });
});

const replace = (jobs: Jobs) => jobs.push("new", { key: "1", ifExists: "replace" });
const places = [
  ...ways.map((way) => ({ way, title: way as string, options: {} })),
  { way: "over RESP", title: "through a gateway", options: { gateway: true } } as const,
];

for (const { way, title, options } of places)
  suite(`a recall, ${title}`, () => {
    const here = suiteWorld(way, options);

    /** Runs task "0" and prefetches "1" and "2", while another client acts. Returns what has run. */
    async function runBeside(
      act: (jobs: Jobs) => Promise<unknown>,
      counts: Partial<typeof noTasks>,
    ) {
      const jobs = await here.queue(queue("jobs", { lease: "1h" }));
      for (const key of small(3)) await jobs.push(key, { key });
      const gate = new Gate();
      const seen: string[] = [];
      await using _worker = jobs.work({ prefetch: 3 }, (task) => {
        seen.push(task.text());
        return gate.opened;
      });
      const has = async (expected: object) =>
        isDeepStrictEqual(await jobs.count(), { ...noTasks, ...expected });
      try {
        await until(() => seen.length === 1 && has({ leased: 3 }), "all are held");
        await act((await here.other()).queue(jobs.name));
        await until(() => has(counts), "the recall is answered");
      } finally {
        gate.open();
      }
      await until(() => has({ ...counts, leased: 0 }), "the worker is idle");
      return seen;
    }

    test("Q64: a pause returns the prefetched tasks", async () => {
      assert.deepEqual(await runBeside((jobs) => jobs.pause(), { leased: 1, waiting: 2 }), ["0"]);
    });

    test("Q65: a purge drops them", async () => {
      assert.deepEqual(await runBeside((jobs) => jobs.purge(), { leased: 1 }), ["0"]);
    });

    test("Q64: a push replaces one of them", async () => {
      assert.deepEqual(await runBeside(replace, { leased: 3 }), ["0", "2", "new"]);
    });

    test("Q62: a consumer that has given the rest back can acknowledge its task", async (t) => {
      const jobs = await here.queue(queue("jobs", { lease: "1h" }));
      await jobs.pushMany(small(3));
      await using consumer = jobs.consume();
      const { value: first } = await consumer.next();
      await until(async () => (await jobs.count()).waiting === 2, "the others are back");
      const call = Reflect.get(Caller.prototype, "call");
      async function slowly(this: Caller, ...given: Parameters<typeof call>) {
        await sleep(50);
        return call.apply(this, given);
      }
      t.mock.method(Caller.prototype, "call", slowly, { times: 1 });
      await first?.ack();
    });

    test("Q65: a purge spares the task that a consumer has yielded, even if that goes back uncounted", async () => {
      const jobs = await here.queue(queue("jobs", { lease: "1h" }));
      await jobs.pushMany(small(5));
      await using consumer = jobs.consume();
      const { value: first } = await consumer.next();
      await jobs.purge();
      await until(async () => (await jobs.count()).leased === 1, "the others are gone");
      await first?.nack({ uncounted: true });
      // A later delivery is not purged, although it returns unstarted.
      await until(async () => (await jobs.count()).leased === 1, "it is delivered again");
      consumer.close();
      await until(async () => (await jobs.count()).waiting === 1, "it waits");
    });
  });

test("Q62: a default consumer gives the rest back while its loop is slow", async () => {
  await using here = await scene(small(100));
  const consumer = here.jobs.consume();
  const leased: number[] = [];
  for (const quickCount of [0, 0, 20]) {
    for (let done = 0; done < quickCount; done++)
      void (await here.clock.drive(consumer.next())).value?.ack();
    const { value: slow } = await here.clock.drive(consumer.next());
    for (const waitMs of [30, 500]) {
      await here.clock.advanceSettled(waitMs);
      leased.push((await here.count()).leased);
    }
    void slow?.ack();
  }
  assert.deepEqual(leased, [16, 1, 1, 1, 16, 1]);
});
