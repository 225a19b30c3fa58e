/** A handler that rejects much of its work, or all of it, in virtual time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Deliveries } from "../../src/delivery/deliveries.ts";
import type { Reply } from "../../src/delivery/endpoint.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { sampleWorld } from "../client/workflows/stored-workflow.ts";
import { keepAlive } from "../support/node-builder.ts";

type Answer = number | Pick<Reply, "status" | "retryAfter">;

/** A handler with the default settings. */
async function scene(source: "queue" | "kind", answer: (text: string) => Answer, attempts = 2) {
  const alive = keepAlive();
  const opened = await sampleWorld();
  const { db } = opened;
  const { clock, node } = opened.world;
  const tasks = db.queue("work", { maxDeliveries: attempts });
  const sessions = db.sessions("work", { repeats: attempts });
  await Promise.all([tasks.create(), sessions.create()]);
  const seen = { requests: 0, done: 0, secondAttempts: 0 };
  const post = async ({ body }: { body: Buffer }): Promise<Reply> => {
    const given = answer(/"text":"(\w+)"/.exec(body.toString())?.[1] ?? "");
    seen.requests++;
    if (body.includes('"attempt":2,')) seen.secondAttempts++;
    await delay(clock, 5);
    if (given === 200) seen.done++;
    const reply = typeof given === "number" ? { status: given } : given;
    return { ...reply, body: Buffer.from('{"delete":true}') };
  };
  const settings = { name: "work", keys: [], timeoutMs: 30_000, concurrency: 16, delayMs: 1_000 };
  const deliveries = new Deliveries(
    { clock, random: new SeededRandom(1), logger: silentLogger },
    new LocalChannel(node, clock, () => Promise.resolve()),
    [
      {
        ...settings,
        source,
        silenceMs: 30_000,
        maxRepeats: attempts,
        endpoint: { post, close() {} },
      },
    ],
  );
  deliveries.run();
  return {
    clock,
    seen,
    status: () => deliveries.status()[0],
    async add(count: number, text: string, options = {}): Promise<void> {
      const texts = Array<string>(count).fill(text);
      if (source === "queue") await tasks.pushMany(texts, options);
      else await Promise.all(texts.map((each) => sessions.start(each)));
    },
    deadCount: async () =>
      (await tasks.count()).dead + (await sessions.list({ state: "dead", count: 1_000 })).length,
    async [Symbol.asyncDispose]() {
      await Promise.all([deliveries.stop(0), clock.advance(10)]);
      await opened[Symbol.asyncDispose]();
      alive[Symbol.dispose]();
    },
  };
}

for (const source of ["queue", "kind"] as const)
  suite(`rejected work of a ${source} steps aside`, () => {
    for (const status of source === "queue" ? [410, 429, 502, 503] : [429])
      test(`good work behind 1,000 that get ${status} is posted within two minutes`, async () => {
        await using it = await scene(source, (text) => (text === "bad" ? status : 200));
        await it.add(1_000, "bad");
        await it.add(100, "good");
        await it.clock.advance("2m");
        assert.equal(it.seen.done, 100);
        // The rejected work returns meanwhile, and must not hold up new work again.
        for (let i = 1; i <= 20; i++) {
          await it.add(1, "good");
          await it.clock.advance("10s");
          assert.equal(it.seen.done, 100 + i);
        }
        assert.equal(it.seen.secondAttempts > 0, status !== 429);
      });

    test("30 minutes of 503 use up no attempt, and cause at most 20 requests a second", async () => {
      let status = 503;
      await using it = await scene(source, () => status);
      await it.add(50, "any");
      await it.clock.advance("30m");
      assert.deepEqual([it.seen.secondAttempts, it.status()?.up], [0, false]);
      assert.ok(it.seen.requests <= 20 * 1_800);
      status = 200;
      await it.clock.advance("15s");
      assert.equal(it.seen.done, 50);
    });

    if (source === "queue")
      test("a large backlog is done within five minutes after a long outage", async () => {
        let status = 502;
        await using it = await scene(source, () => status);
        await it.add(3_000, "any");
        await it.clock.advance("8m");
        status = 200;
        await it.clock.advance("301s");
        assert.equal(it.seen.done, 3_000);
      });

    for (const status of source === "queue" ? [503, 504] : [])
      test(`attempts that count after ${status} follow the backoff of their task`, async () => {
        await using it = await scene(source, (text) => (text === "bad" ? status : 200));
        await it.add(1, "bad", { maxDeliveries: 12, backoff: { first: "1s", max: "1s" } });
        for (let i = 0; i < 40; i++) {
          await it.add(1, "good");
          await it.clock.advance(500);
        }
        assert.equal(await it.deadCount(), 1);
      });

    for (const outage of [502, 504])
      test(`a minute of ${outage} kills little of a backlog whose work has a single attempt`, async () => {
        let status = outage;
        await using it = await scene(source, () => status, 1);
        await it.add(500, "any");
        await it.clock.advance("1m");
        status = 200;
        await it.clock.advance("1m");
        const deadCount = await it.deadCount();
        assert.deepEqual([it.seen.requests, it.seen.done + deadCount], [500, 500]);
        // Those in flight when it began, and one for each probe.
        assert.ok(deadCount <= 2 * 16 + 16, `${deadCount} are dead`);
      });

    test("a large backlog causes at most 20 requests a second too", async () => {
      await using it = await scene(source, () => 429);
      await it.add(1_000, "any");
      await it.clock.advance("30s");
      assert.ok(it.seen.requests <= 2 * 16 + 20 * 30, `${it.seen.requests} requests`);
    });

    test("under a rate limit, unlucky work does not wait long after the backlog has gone", async () => {
      let second = { number: 0, count: 0 };
      let earlyCount = 0;
      await using it = await scene(source, (text) => {
        const number = Math.floor(it.clock.monotonicMs() / 1_000);
        if (number !== second.number) second = { number, count: 0 };
        if (++second.count > 8) return 429;
        if (text === "early") earlyCount++;
        return 200;
      });
      // With 5 more each second, the handler needs 40 s to catch up.
      await it.add(120, "early");
      for (let ms = 0; ms < 50_000; ms += 200) {
        await it.add(1, "later");
        await it.clock.advance(200);
      }
      assert.equal(earlyCount, 120);
    });

    test("the work that one outage has delayed uses up no attempt in the next", async () => {
      let status = 502;
      await using it = await scene(source, () => status);
      await it.add(300, "any");
      for (const next of [200, 502, 200]) {
        await it.clock.advance("20s");
        status = next;
      }
      await it.clock.advance("2m");
      assert.deepEqual([it.seen.secondAttempts, it.seen.done], [0, 300]);
    });

    test("after ten minutes of Retry-After, all work is done within three more", async () => {
      let answer: Answer = { status: 429, retryAfter: "10" };
      await using it = await scene(source, () => answer);
      await it.add(100, "any");
      await it.clock.advance("10m");
      answer = 200;
      await it.clock.advance("3m");
      assert.equal(it.seen.done, 100);
    });

    test("good work behind much that always gets Retry-After is posted in the end", async () => {
      const deferred = { status: 429, retryAfter: "5" };
      await using it = await scene(source, (text) => (text === "bad" ? deferred : 200));
      await it.add(30, "bad");
      await it.clock.advance("1s");
      await it.add(10, "good");
      await it.clock.advance("15m");
      assert.equal(it.seen.done, 10);
    });

    test("work that always gets Retry-After does not take every probe", async () => {
      const deferred = { status: 429, retryAfter: "60" };
      await using it = await scene(source, (text) => (text === "bad" ? deferred : 200));
      await it.add(1, "bad");
      await it.clock.advance("1s");
      await it.add(100, "good");
      await it.clock.advance("55s");
      assert.equal(it.seen.requests, 1);
      await it.clock.advance("70s");
      assert.equal(it.seen.done, 100);
    });
  });
