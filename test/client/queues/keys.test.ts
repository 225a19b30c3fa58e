/** Task keys (docs/guides/duplicates.md) through the library: in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { json, queue, type Queue } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

const definition = queue("jobs", {
  schema: json<string>(),
  result: json<string>(),
  keepValues: true,
});
const key = "REQUEST ключ";
const replacing = { key, ifExists: "replace" } as const;

async function killAll(jobs: Queue<string, string>): Promise<void> {
  for (let tasks = await jobs.popMany(1_000); tasks.length > 0; tasks = await jobs.popMany(1_000))
    await Promise.all(tasks.map((task) => task.nack({ dead: true })));
}

for (const way of ways)
  suite(`keys and searches, ${way}`, () => {
    const here = suiteWorld(way);

    test("a task is found, moved, revived and cancelled by its key", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push("a", { key, delay: "1d" });
      assert.deepEqual(await jobs.push("b", { key }), { task, duplicate: true });
      await jobs.move({ key }, { delay: 0 });
      await killAll(jobs);
      const found = await jobs.task({ key });
      assert.deepEqual(
        [found?.task, found?.state, found?.key, found?.value],
        [task, "dead", key, "a"],
      );
      await jobs.push("c", { key });
      await assert.rejects(jobs.revive({ key }), {
        code: "EXISTS",
        message: /already has the key/,
      });
      assert.equal(await jobs.cancel({ key }), true);
      assert.equal(await jobs.revive({ key }), 1);
      assert.equal((await jobs.pop())?.key, key);
      assert.equal(await jobs.task({ key: "other" }), undefined);
    });

    test("Q31: no revive delivers a value that a push has replaced, and its result says so", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push("old", replacing);
      await killAll(jobs);
      await jobs.push("new", replacing);
      await must(await jobs.pop()).ack();
      assert.deepEqual([await jobs.revive(), await jobs.revive({ match: "old" })], [0, 0]);
      await assert.rejects(jobs.result(task), { message: /is cancelled: replaced$/ });
    });

    test("Q34: the result of a key follows its replacements, and fails if it is cancelled", async () => {
      const jobs = await here.queue(definition);
      await jobs.push("a", { key });
      const first = must(await jobs.pop());
      await first.progress(1);
      let result: Promise<unknown> | undefined;
      await new Promise((onProgress) => (result = jobs.result({ key }, { onProgress })));
      for (const value of ["b", "c"]) await jobs.push(value, replacing);
      await first.nack();
      const worker = jobs.work(({ value }) => `did ${value}`);
      assert.deepEqual([await result, await jobs.result({ key })], ["did c", "did c"]);
      await worker.stop();
      await jobs.push("d", { key });
      await jobs.cancel({ key });
      await assert.rejects(jobs.result({ key }), { code: "TASKFAILED", message: /cancelled$/ });
    });

    test("keys work in an atomic group, and a refusal undoes all of it", async () => {
      const jobs = await here.queue(definition);
      await jobs.push("a", { key });
      const change = (moved: string) =>
        here.db.atomic((group) => {
          const own = group.queue({ ...definition, name: jobs.name });
          own.cancel({ key });
          own.push("b", { key: "next" });
          own.move({ key: moved }, { delay: "1h" });
        });
      await assert.rejects(change("typo"), {
        code: "EXECABORT",
        message: /no task with the key "typo"/,
      });
      assert.deepEqual(pluck(await jobs.peek({ state: "any" }), "key"), [key]);
      await change("next");
      assert.deepEqual(await jobs.count(), { ...noTasks, delayed: 1 });
    });

    test("Q37: a done task has its value and result until keepValues is turned off", async () => {
      const jobs = await here.queue(definition);
      await using _worker = jobs.work(({ value }) => `did ${value}`);
      await jobs.result((await jobs.push("a")).task);
      await here.db.queue(queue(jobs.name, { keep: "1h" })).create({ alter: true });
      await jobs.result((await jobs.push("b")).task);
      const done = await jobs.peek({ state: "done" });
      assert.deepEqual(
        done.map((task) => [task.value, task.text(), task.result]),
        [["a", '"a"', "did a"]],
      );
      const { value: event } = await jobs.events({ after: 0 }).next();
      assert.deepEqual([event.value, event.result], ["a", "did a"]);
    });

    test("Q36: peek and revive search beyond one slice, and a repeated revive changes nothing", async () => {
      const jobs = await here.queue(definition);
      const filler = "x".repeat(2_000);
      const pushed = await jobs.pushMany(
        Array.from({ length: 1_500 }, (_, i) => (i % 700 === 0 ? "needle" : filler)),
      );
      await killAll(jobs);
      const needles = [0, 700, 1_400].map((at) => pushed[at]?.task);
      assert.deepEqual(
        pluck(await jobs.peek({ match: "needle", newest: true, count: 2 }), "task"),
        [needles[2], needles[1]],
      );
      const revive = () => jobs.revive({ match: "needle", requestId: `revive-${jobs.name}` });
      assert.equal(await revive(), 3);
      assert.deepEqual(pluck(await jobs.peek(), "task"), needles);
      await (await jobs.pop())?.nack({ dead: true });
      assert.equal(await revive(), 3);
      assert.deepEqual(await jobs.count(), { ...noTasks, waiting: 2, dead: 1_498 });
    });

    test("Q33: a revive continues after a whole batch of tasks that it must skip", async () => {
      const jobs = await here.queue(definition);
      const pushKeys = async () => {
        for (const half of [0, 1])
          await here.db.atomic((group) => {
            for (let i = 0; i < 550; i++)
              group.queue(jobs.name).push('"a"', { key: `${half} ${i}` });
          });
      };
      await pushKeys();
      await jobs.push("without a key");
      await killAll(jobs);
      await pushKeys();
      assert.equal(await jobs.revive(), 1);
    });

    test("wrong keys and options are refused by name", async () => {
      const jobs = await here.queue(definition);
      const calls = [
        [
          () => jobs.push("a", { key: "k".repeat(1_025) }),
          /key is 1025 bytes; it must be 1 to 1024/,
        ],
        [() => jobs.push("a", { key: "\ud800" }), /valid Unicode/],
        [() => jobs.push("a", { ifExists: "replace" }), /requires a key/],
        [() => jobs.pushMany(["a"], { key }), /a key names one task/],
        [() => jobs.cancel("user-7" as never), /or \{ key \}/],
        [() => jobs.cancel({ key: undefined } as never), /or \{ key \}/],
        [() => jobs.revive({ key, match: "a" }), /at most one of/],
        [() => jobs.revive({ match: "" }), /match is 0 bytes/],
      ] as const;
      for (const [call, message] of calls)
        await assert.rejects(call, { code: "BADVALUE", message });
      assert.deepEqual(await jobs.count(), noTasks);
    });
  });
