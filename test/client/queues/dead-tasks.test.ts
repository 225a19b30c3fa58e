/** `onDead`, `keepDead` and `isLast` in the library, and the node's log of deaths. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Caller } from "../../../src/client/caller.ts";
import {
  FatalError,
  type QueueOptions,
  VirtualClock,
  json,
  open,
  queue,
} from "../../../src/index.ts";
import { until } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

const onError = (): void => {};
const fatal = (): never => {
  throw new FatalError("no");
};

for (const way of ways)
  suite(`dead tasks, ${way}`, () => {
    const here = suiteWorld(way);

    for (const settings of [{ keepDead: { count: 0 } }, { deadLetter: true }] as const)
      test(`Q52: onDead gets the value and the last error, with ${Object.keys(settings)[0]}`, async () => {
        const schema = json<{ text: string }>();
        const name = `mails-${Object.keys(settings)[0]}`;
        const jobs = here.db.queue(
          queue(name, { schema, maxDeliveries: 2, keep: "1h", ...settings }),
        );
        await jobs.create();
        const { task: number } = await jobs.push({ text: "x".repeat(600) }, { key: "k" });
        const waiting = assert.rejects(jobs.result(number), /is dead: last: true/);
        const seen: unknown[] = [];
        await using worker = jobs.work(
          {
            backoff: { first: 1 },
            onError,
            onDead: (task, error) =>
              seen.push(task.task, task.key, task.value.text.length, String(error)),
          },
          (task) => {
            seen.push(task.isLast);
            throw new RangeError(`last: ${task.isLast}`);
          },
        );
        await until(() => seen.length > 2, "the hook has run");
        await worker.stop();
        assert.deepEqual(seen, [false, true, number, "k", 600, "RangeError: last: true"]);
        await until(async () => (await jobs.count()).dead === 0, "the task is removed");
        await waiting;
        await assert.rejects(jobs.result({ key: "k" }), /is dead: last: true/);
        await jobs.create({ alter: true });
        assert.equal((await jobs.stats()).onDead, true);
      });

    for (const step of way === "in process" ? [] : ["start", "done"])
      test(`closing the database during a hook's write "${step}" leaves no lease`, async (t) => {
        const jobs = await here.queue(queue("closing"));
        await jobs.push("a");
        await (await jobs.pop())?.nack({ dead: true });
        const other = await here.other();
        let closed: Promise<void> | undefined;
        const call = Reflect.get(Caller.prototype, "call");
        async function slowly(this: Caller, ...given: Parameters<typeof call>) {
          if (closed !== undefined || Reflect.get(given[1], "step") !== step)
            return call.apply(this, given);
          // A start has a slow response, and an end a slow request.
          const response = step === "start" && (await call.apply(this, given));
          closed = other.close();
          await sleep(20);
          return response || call.apply(this, given);
        }
        t.mock.method(Caller.prototype, "call", slowly);
        const seen: string[] = [];
        const onDead = (task: { text(): string }) => seen.push(task.text());
        other.queue(jobs.name).work({ onDead }, fatal);
        await until(() => closed !== undefined, "the write has begun");
        await closed;
        await jobs.push("b");
        await using worker = jobs.work({ onDead, onError }, fatal);
        await until(() => seen.includes("b"), "a later hook has run");
        await worker.stop();
        assert.deepEqual(seen, ["a", "b"]);
        assert.equal((await jobs.peek({ state: "dead" }))[0]?.awaitsOnDead, undefined);
      });

    test("workers that start later share the hooks of earlier deaths", async () => {
      const jobs = await here.queue(queue("earlier", { schema: json<number>(), lease: "1h" }));
      const values = [...Array(300).keys()];
      await jobs.pushMany(values);
      await Promise.all((await jobs.popMany(300)).map((task) => task.nack({ dead: true })));
      const seen: number[] = [];
      const workers = [1, 4].map((concurrency) =>
        jobs.work({ concurrency, onDead: ({ value }) => seen.push(value) }, fatal),
      );
      await until(() => seen.length >= 300, "all hooks have run");
      await Promise.all(workers.map((worker) => worker.stop()));
      assert.deepEqual(
        seen.toSorted((a, b) => a - b),
        values,
      );
      const dead = await jobs.peek({ state: "dead", count: 300 });
      assert.deepEqual(new Set(dead.map((task) => task.awaitsOnDead)), new Set([undefined]));
    });
  });

async function virtual(settings: QueueOptions) {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const warn = (_: object, text: string) => void lines.push(text);
  const logger = { debug() {}, info() {}, warn, error: warn };
  const db = await open({ memory: true, clock, logger });
  const jobs = db.queue(queue("jobs", settings));
  await jobs.create();
  const nap = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  return { clock, lines, jobs, nap, [Symbol.asyncDispose]: () => db.close() };
}

suite("onDead over time", () => {
  test("a hook that throws or times out is reported, repeated, and finally given up", async () => {
    await using here = await virtual({ keepDead: { count: 0 } });
    const errors: string[] = [];
    const onDead = () => (errors.length < 5 ? Promise.reject(new Error("down")) : here.nap(1_100));
    here.jobs.work(
      { timeout: "1s", onDead, onError: (error) => errors.push((error as Error).message) },
      fatal,
    );
    const { task } = await here.jobs.push("a");
    await here.clock.advance("10m");
    const subject = `task ${task} of queue "jobs"`;
    const reasons = [...Array<string>(4).fill("down"), "the handler took longer than 1000 ms"];
    assert.deepEqual(errors, [
      "no",
      ...reasons.map((why) => `onDead failed for ${subject}: ${why}`),
    ]);
    assert.deepEqual(here.lines, [
      `${subject} no longer waits for onDead: it was started 5 times, and has thrown 5 times`,
    ]);
    assert.deepEqual(await here.jobs.count(), noTasks);
  });

  test("a slow hook keeps its lease, leaves other deaths to other workers, and delays stop", async () => {
    await using here = await virtual({});
    const { jobs, clock } = here;
    const seen: string[] = [];
    const start = (name: string) =>
      jobs.work(
        {
          onDead: (task) => (
            seen.push(name + task.text()),
            task.text() === "2" && here.nap(300_000)
          ),
        },
        fatal,
      );
    await jobs.pushMany(["1", "2", "3"]);
    for (const task of await jobs.popMany(3)) await task.nack({ dead: true });
    const first = start("a");
    await clock.advance("1s");
    start("b");
    await clock.advance("1s");
    void first.stop().then(() => seen.push("stopped"));
    await clock.advance("4m");
    assert.deepEqual(seen, ["a1", "a2", "b3"]);
    await clock.advance("2m");
    assert.deepEqual(seen, ["a1", "a2", "b3", "stopped"]);
  });

  test("a closed worker gives up its hung hook, and a paused one starts none", async () => {
    await using here = await virtual({});
    const { jobs, clock } = here;
    const hung = jobs.work({ onError, onDead: () => new Promise(() => {}) }, fatal);
    await jobs.push("a");
    await clock.advance("1s");
    let count = 0;
    const other = jobs.work({ onDead: () => count++ }, fatal);
    other.pause();
    hung.close();
    await clock.advance("1m");
    assert.equal(count, 0);
    other.resume();
    await clock.advance("1s");
    assert.equal(count, 1);
  });

  test("a worker that waits for its queue misses no death", async () => {
    await using here = await virtual({ keepDead: { count: 0 } });
    const { jobs, clock } = here;
    await jobs.delete();
    let count = 0;
    jobs.work({ onError, onDead: () => count++ }, fatal);
    await clock.advance("1m");
    await jobs.create();
    await jobs.pushMany(["a", "b"]);
    await clock.advance("1m");
    assert.deepEqual([count, await jobs.count()], [2, noTasks]);
  });
});

test("the node logs the deaths that no handler has seen, at a bounded rate", async () => {
  await using here = await virtual({ maxDeliveries: 1, lease: "3s" });
  const { jobs, clock, lines } = here;
  const [first] = await jobs.pushMany(Array<string>(500).fill("a"));
  await (await jobs.pop())?.nack({ delay: 0, reason: "seen" });
  for (let round = 0; round < 5; round++) {
    await jobs.popMany(100);
    await clock.advance("3s");
  }
  assert.deepEqual(lines, [
    `task ${Number(first?.task) + 1} of queue "jobs" is dead, like 99 more: the lease ended`,
    `task ${Number(first?.task) + 401} of queue "jobs" is dead, like 98 more: the lease ended`,
  ]);
});

test("a wrong keepDead or onDead is refused by name", async () => {
  await using here = await virtual({ deadLetter: true });
  for (const keepDead of [
    {},
    5,
    true,
    "7d",
    { for: "soon" },
    { age: 5 },
    { count: -1 },
    { count: 5 },
  ])
    await assert.rejects(here.jobs.alter({ keepDead } as never), {
      code: "BADVALUE",
      message: /keepDead/,
    });
  assert.throws(() => here.jobs.work({ onDead: 5 as never }, fatal), /onDead/);
  assert.throws(() => queue("jobs", { onDead() {} } as never), /onDead/);
});
