/** A partition without a majority does not disturb a client's work in the other partitions. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { Truba } from "../../src/client/truba.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { RunningWork } from "./running-work.ts";
import { nameOn, partitions, SpreadWorld } from "./spread-world.ts";

/** Chooses two nodes whose loss stops the first partition, but not all partitions. */
function planOutage(world: SpreadWorld) {
  const holders = (partition: number): string[] =>
    world.hosts.filter((host) => world.member(host).node.partitions[partition]?.isAbsent === false);
  const [survivor = "", ...down] = holders(0);
  const serving = partitions.filter((at) => !down.every((host) => holders(at).includes(host)));
  assert.ok(serving.length > 0);
  return {
    survivor,
    down,
    gateway: must(world.hosts.find((host) => !holders(0).includes(host))),
    tags: serving.map((partition) => nameOn(partition)),
    async begin(): Promise<void> {
      for (const host of down) world.kill(host);
      await world.pass(6_000);
    },
    async end(): Promise<void> {
      await Promise.all(down.map((host) => world.resume(host)));
      await world.pass(3_000);
    },
  };
}

suite("a partition without a majority", () => {
  const clients = {
    remote: async (world: SpreadWorld, host: string) => (await world.connect(host)).db,
    "in-process": async (world: SpreadWorld, host: string) =>
      new Truba(new LocalChannel(world.member(host).node, world.clock, async () => {}), world),
  };
  for (const [name, at] of [
    ["remote", "survivor"],
    ["remote", "gateway"],
    ["in-process", "survivor"],
  ] as const)
    test(`aborts only its own work of the ${name} worker at a ${at}, whatever else is refused`, () =>
      SpreadWorld.run("abcde", async (world) => {
        const outage = planOutage(world);
        const db = await clients[name](world, outage[at]);
        const lost = nameOn(0);
        const tags = [lost, ...outage.tags];
        const work = await RunningWork.start(db, { tags, until: (holds) => world.until(holds) });
        await outage.begin();
        world.whoGot("SUBSCRIPTION.LEAVE");
        await assert.rejects(db.queues(), { code: "NOQUORUM" });
        assert.deepEqual(work.aborted.sort(), [`session ${lost}`, `step ${lost}`, `task ${lost}`]);
        assert.deepEqual(work.started.sort(), work.names);
        assert.equal(world.whoGot("SUBSCRIPTION.LEAVE"), "");
      }));

  test("lets new workers and schedules use the others, and gets their workflow when it returns", () =>
    SpreadWorld.run("abcde", async (world) => {
      const outage = planOutage(world);
      const tag = must(outage.tags[0]);
      const { db } = await world.connect(outage.gateway);
      await db.sessions("orders").create();
      await outage.begin();
      const handled: unknown[] = [];
      const codes: unknown[] = [];
      const imports = db.workflows("imports");
      const onError = (error: unknown) => void codes.push((error as { code: string }).code);
      imports.work({ onError }, (ctx, input) => ctx.step("load", () => handled.push(input)));
      db.sessions("orders").handle({ onError }, () => (handled.push("session"), { delete: true }));
      await world.pass(1_000);
      await imports.start("run", { id: `{${tag}}1` });
      await db.sessions("orders").start("x", { tag });
      await db.workflows(workflow("nightly")).schedules.create(tag, null, { cron: "0 3 * * *" });
      await world.until(() => handled.length === 2);
      await outage.end();
      await imports.start("late run", { id: `{${nameOn(0)}}1` });
      await world.until(() => handled.length === 3);
      assert.deepEqual(codes, ["NOQUORUM"]);
    }));

  test("gets the results of its runs' tasks when it returns, and delays no other run", () =>
    SpreadWorld.run("abcde", async (world) => {
      const outage = planOutage(world);
      const tag = must(outage.tags[0]);
      const { db } = await world.connect(outage.gateway);
      const calls = db.queue(`{${tag}}calls`);
      const runs = db.workflows(workflow("asking"));
      const ended: string[] = [];
      await calls.create();
      runs.work({ onError() {} }, async (ctx) => {
        await ctx.task("ask", calls.name, "q");
        await ctx.step("end", () => ended.push(ctx.id));
      });
      for (const id of [nameOn(0), tag]) await runs.start(null, { id });
      await world.pass(1_000);
      await outage.begin();
      let askedCount = 0;
      calls.work(() => {
        askedCount++;
      });
      await world.pass(1_000);
      assert.deepEqual([ended, askedCount], [[tag], 2]);
      await world.pass(10_000);
      await outage.end();
      await world.until(() => ended.length === 2);
      assert.equal(askedCount, 2);
    }));

  test("is avoided by new runs and sessions that name no id or tag", () =>
    SpreadWorld.run("abcde", async (world) => {
      const outage = planOutage(world);
      const { db } = await world.connect(outage.gateway);
      const { requests } = world.member(outage.gateway).node;
      await db.sessions("orders").create();
      await outage.begin();
      const starts = Array.from({ length: 20 }, () => [
        db.workflows(workflow("imports")).start(null),
        db.sessions("orders").start(),
        requests.call("session.new", { kind: "orders" }, { owner: requests.openOwner() }),
      ]);
      await Promise.all(starts.flat());
      await outage.end();
      assert.equal((await db.workflows("imports").list()).length, 20);
      assert.equal((await db.sessions("orders").list()).length, 40);
    }));

  test("does not let its retried writes use up the client's capacity", () =>
    withLimits({ clientWritesMaxCount: 8 }, () =>
      SpreadWorld.run("abcde", async (world) => {
        const outage = planOutage(world);
        const { db } = await world.connect(outage.gateway);
        await outage.begin();
        for (let i = 0; i < 16; i++)
          db.records()
            .set(nameOn(0), "x")
            .catch(() => {});
        const written = db
          .records()
          .set(must(outage.tags[0]), "x")
          .then(() => "written");
        assert.equal(await Promise.race([written, world.pass(3_000)]), "written");
      }),
    ));
});
