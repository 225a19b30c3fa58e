/** Workers announce rules 3, and a run that lacks such a worker is reported. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { WorkflowFunction } from "../../../src/index.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { finishUpgrade } from "../../../src/node/upgrade.ts";
import { takenKind } from "../../../src/protocol/workflow-names.ts";
import { workflowStatuses } from "../../../src/server/status/backlog.ts";
import { nameOn, SpreadWorld } from "../spread-world.ts";

const declined = () => Promise.reject(Object.assign(new Error("declined"), { status: 402 }));

/** Only rules 3 give the code the error's `status`. */
const code: WorkflowFunction = async (ctx) => {
  await ctx.step("pay", declined, { attempts: 1 }).catch(() => {});
  return ctx.waitFor("go");
};

suite("the rules that a worker announces", () => {
  test("a run that only older workers wait for is reported, and goes on with a new one", () =>
    SpreadWorld.run("abcd", async (world) => {
      const lacks = (host: string) => must(world.member(host).node.partitions[0]).isAbsent;
      const gateway = must(world.hosts.find(lacks));
      const runs = (await world.connect(gateway)).db.workflows("w");
      const worker = runs.work(code);
      const { id } = await runs.start(null, { id: nameOn(0) });
      await world.pass(500);
      await worker.stop();

      const taken: unknown[] = [];
      new LocalChannel(world.member(gateway).node, world.clock, async () => {}).sessions(
        { kinds: [takenKind("w", 1)], credit: 2 },
        { items: (items) => taken.push(...items.map(({ run }) => run?.id)), ended() {} },
      );
      await runs.signal(id, "go", 7);
      await runs.start(null, { id: `{${id}}plain` });
      const reported = () =>
        workflowStatuses(world.member(world.leaderOf(0)).node)[0]?.needNewerWorker;
      assert.deepEqual([(await runs.get(id)).warning, reported()], [undefined, undefined]);
      await world.pass(limits.newerWorkerWarningMs + 100);
      assert.deepEqual(taken, [`{${id}}plain`]);
      assert.match(must((await runs.get(id)).warning), /0\.7\.0 or newer.*update the library/);
      assert.equal(reported(), 1);

      runs.work(code);
      assert.equal(await runs.result(id), 7);
      assert.deepEqual([(await runs.get(id)).warning, reported()], [undefined, undefined]);
    }));

  test("a worker announces them when the upgrade is finished, and keeps its running steps", () => {
    const setup = { maxLevel: 3 };
    const play = async (world: SpreadWorld): Promise<void> => {
      setup.maxLevel = 4;
      for (const host of world.hosts) await world.restart(host, "stop", 0);
      await world.pass(3_000);
      const runs = (await world.connect("a")).db.workflows("w");
      let starts = 0;
      runs.work({ concurrency: 1 }, async (ctx) => {
        await ctx.step("slow", () => (starts++, world.pass(8_000)));
        return code(ctx, null);
      });
      const { id } = await runs.start();
      await world.until(() => starts > 0);
      const { node } = world.member("a");
      assert.equal(node.requests.level, 3);
      await finishUpgrade(node);
      await world.pass(9_000);
      await runs.signal(id, "go", 7);
      assert.deepEqual([await runs.result(id), starts], [7, 1]);
      assert.equal(world.whoGot("SESSION.SUBSCRIBE"), "aa");
    };
    return SpreadWorld.run("abc", play, setup);
  });
});
