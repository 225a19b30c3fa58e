/** A worker outlasts the deletion of its queue or workflow. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { TrubaError } from "../../../src/base/errors.ts";
import { FatalError, queue } from "../../../src/index.ts";
import { Gate, until } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

for (const way of ways)
  suite(`a deleted queue, ${way}`, () => {
    const here = suiteWorld(way);

    for (const sort of ["tasks", "batches"])
      test(`a worker of ${sort} reports each deletion once, and goes on in the new queue`, async () => {
        const jobs = await here.queue(queue("jobs"));
        const [seen, codes]: [string[], string[]] = [[], []];
        const onError = (error: unknown): void => void codes.push((error as TrubaError).code);
        await using _ =
          sort === "tasks"
            ? jobs.work({ onError }, (task) => void seen.push(task.text()))
            : jobs.workBatches({ onError, size: 5, wait: 1 }, (tasks) => {
                for (const task of tasks) seen.push(task.text());
              });
        for (const round of [1, 2]) {
          await jobs.push(`${round}`);
          await until(async () => seen.length === round && (await jobs.count()).leased === 0);
          await jobs.delete();
          await until(() => codes.length === round);
          await jobs.create();
        }
        await jobs.push("3");
        await until(() => seen.length === 3);
        assert.deepEqual([seen.join(), codes.join()], ["1,2,3", "NOQUEUE,NOQUEUE"]);
      });

    for (const prefetch of [3, 10])
      test(`held tasks of the old queue neither start nor settle new ones, with prefetch ${prefetch}`, async () => {
        const jobs = await here.queue(queue("jobs"));
        const [gate, seen] = [new Gate(), [] as string[]];
        await using worker = jobs.work({ concurrency: 2, prefetch, onError() {} }, (task) => {
          seen.push(task.text());
          return gate.opened;
        });
        await jobs.pushMany(["old 1", "old 2", "old 3"]);
        await until(async () => worker.inHand === 2 && (await jobs.count()).leased === 3);
        await jobs.delete();
        await jobs.create();
        await jobs.pushMany(["new 1", "new 2", "new 3"]);
        gate.open();
        await until(() => seen.includes("new 3"));
        await worker.stop();
        assert.deepEqual(seen, ["old 1", "old 2", "new 1", "new 2", "new 3"]);
        assert.deepEqual(await jobs.count(), noTasks);
      });

    test("onDead misses no death in the new queue", async () => {
      const jobs = await here.queue(queue("jobs", { keepDead: { count: 0 } }));
      const dead: string[] = [];
      const gate = new Gate();
      await using _ = jobs.work(
        { onError() {}, onDead: (task) => (dead.push(task.text()), gate.opened) },
        () => Promise.reject(new FatalError("no")),
      );
      await jobs.push("old");
      await until(() => dead.length === 1);
      await jobs.delete();
      await jobs.create();
      await jobs.push("new");
      // The first hook still runs, so nothing reads the deaths of the new queue yet.
      await until(async () => (await jobs.count()).dead === 1).finally(() => gate.open());
      await until(() => dead.length === 2);
    });

    test("a worker of a deleted workflow runs the next start", async () => {
      const runs = here.db.workflows("export");
      await using _ = runs.work(async () => "done");
      assert.equal(await runs.result((await runs.start()).id), "done");
      await runs.delete();
      assert.equal(await runs.result((await runs.start()).id), "done");
    });
  });
