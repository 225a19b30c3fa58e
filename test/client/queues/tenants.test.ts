/** `groupConcurrency` and `workBatches` on each transport. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { json, queue } from "../../../src/index.ts";
import { Gate, eventually, pluck, until } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);
const schema = json<number>();

for (const way of ways)
  suite(`tenants and batches, ${way}`, () => {
    const here = suiteWorld(way);

    test("Q99: two workers share a group's limit, and a small group does not wait", async () => {
      const jobs = await here.queue(queue("fair", { schema, groupConcurrency: 3 }));
      await jobs.pushMany(numbers(40), { group: "large" });
      await jobs.push(0, { group: "small" });
      const started: string[] = [];
      const gate = new Gate();
      let [running, most] = [0, 0];
      const work = (each: typeof jobs) =>
        each.work({ concurrency: 8 }, async ({ group = "" }) => {
          started.push(group);
          most = Math.max(most, (running += Number(group === "large")));
          await gate.opened.then(() => sleep(1));
          running -= Number(group === "large");
        });
      await using _one = work(jobs);
      await using _two = work((await here.other()).queue(jobs.name, { schema }));
      await until(() => started.length === 4);
      assert.deepEqual(started.toSorted(), ["large", "large", "large", "small"]);
      await jobs.alter({ groupConcurrency: 5 });
      await until(() => started.length === 6);
      gate.open();
      await until(() => started.length === 41);
      assert.equal(most, 5);
    });

    test("Q101: a deploy adds the option to a busy queue, and its rollback removes it", async () => {
      const jobs = await here.queue(queue("serial", { schema }));
      await jobs.pushMany([1, 2, 3, 4], { group: "g" });
      const stuck = await jobs.pop();
      const fair = here.db.queue(jobs.name, { schema, groupConcurrency: 2 });
      await fair.create({ alter: true });
      const beside = await fair.popMany(9);
      await jobs.create({ alter: true });
      await stuck?.ack();
      const blocked = await jobs.popMany(9);
      await beside[0]?.ack();
      const values = [beside, blocked, await jobs.popMany(9)].map((tasks) => pluck(tasks, "value"));
      assert.deepEqual(values, [[2], [], [3]]);
    });

    test("Q102: a backlog is handled in full calls, whose results go to their tasks", async () => {
      const jobs = await here.queue(queue("rows", { schema, result: schema }));
      const pushed = await jobs.pushMany(numbers(60));
      const sizes: number[] = [];
      await using _worker = jobs.workBatches({ size: 20, wait: "1h" }, (tasks) => {
        sizes.push(tasks.length);
        return tasks.map(({ value }) => 2 * value);
      });
      const results = await Promise.all(pushed.map(({ task }) => jobs.result(task)));
      assert.deepEqual([sizes, results], [[20, 20, 20], numbers(60).map((each) => 2 * each)]);
    });

    test("the tasks of runs take turns by group, and get their results from a batch", async () => {
      const definition = queue("of-runs", { schema, result: schema, groupConcurrency: 2 });
      const jobs = here.db.queue(definition);
      await jobs.create();
      const runs = here.db.workflows("tenant-run");
      await using _runner = runs.work((ctx) =>
        Promise.all([1, 2, 3, 4].map((n) => ctx.task(`t${n}`, definition, n, { group: "g" }))),
      );
      const { id } = await runs.start(0);
      await eventually(async () => (await jobs.count()).waiting === 4);
      const calls: number[][] = [];
      await using _worker = jobs.workBatches({ size: 2, wait: "1h" }, (tasks) => {
        calls.push(pluck(tasks, "value"));
        return tasks.map(({ value }) => -value);
      });
      assert.deepEqual(await runs.result(id), [-1, -2, -3, -4]);
      assert.equal(calls.join(" "), "1,2 3,4");
    });

    test("Q103: a task that fails its whole call is the only one that dies", async () => {
      const jobs = await here.queue(queue("rows", { schema, maxDeliveries: 3 }));
      await jobs.pushMany(numbers(30));
      const stored: number[] = [];
      const options = { size: 10, wait: 20, backoff: { first: 1 }, onError() {} };
      await using _worker = jobs.workBatches(options, (tasks) => {
        const values = pluck(tasks, "value");
        if (values.includes(13)) throw new Error("bad row");
        stored.push(...values);
      });
      await eventually(async () => stored.length === 29 && (await jobs.count()).dead === 1);
      await eventually(async () => (await jobs.count()).leased === 0);
      assert.deepEqual(await jobs.count(), { ...noTasks, dead: 1 });
      assert.deepEqual(pluck(await jobs.peek({ state: "dead" }), "value"), [13]);
    });
  });
