/** Workflows in a spread cluster, through nodes that have no replica of the run's partition. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { workflow } from "../../../src/index.ts";
import { pluck, refusal } from "../../support/checks.ts";
import { correctPrice } from "../../support/going-back.ts";
import { nameOn, SpreadWorld } from "../spread-world.ts";

const id = nameOn(0, "run");
const quiet = { onError() {} };

/**
 * Connects a client that can reach only a node without partition 0, which must forward requests.
 */
async function gatewayClient(world: SpreadWorld) {
  const lacks = (host: string): boolean => must(world.member(host).node.partitions[0]).isAbsent;
  const gateway = must(world.hosts.find(lacks));
  for (const host of world.hosts) if (host !== gateway) world.network.partition("client", host);
  return (await world.connect(gateway)).db;
}

suite("a workflow in a spread cluster", () => {
  test("a run with a signal, a child and a cross-partition group survives the loss of its leader", () =>
    SpreadWorld.run("abcd", async (world) => {
      const db = await gatewayClient(world);
      const mails = db.queue(nameOn(1));
      await mails.create();
      const shipping = workflow("shipping");
      const orders = db.workflows("order");
      const ran: string[] = [];
      db.workflows(shipping).work(quiet, (ctx) => ctx.step("pack", () => ran.push("pack")));
      orders.work(quiet, async (ctx) => {
        await ctx.step("charge", () => ran.push("charge"));
        const by = await ctx.waitFor("approved");
        await ctx.atomic("mail", (group) => group.queue(mails.name).push("mail"));
        return [by, await ctx.child("ship", shipping)];
      });
      await orders.start(undefined, { id });
      const result = orders.result(id);
      await world.pass(500);
      assert.equal((await orders.get(id)).state, "waiting");
      world.kill(world.leaderOf(0));
      await orders.signal(id, "approved", "ann");
      assert.deepEqual(await result, ["ann", 2]);
      assert.deepEqual(ran, ["charge", "pack"]);
      assert.equal((await mails.count()).waiting, 1);
      assert.deepEqual(pluck(await orders.list(), "state"), ["done"]);
    }));

  for (const lost of [0, 1])
    test(`replies and events survive the loss of the ${lost === 0 ? "run" : "queue"}'s leader`, () =>
      SpreadWorld.run("abcd", async (world) => {
        const db = (
          await world.connect(must(world.hosts.find((host) => host !== world.leaderOf(lost))))
        ).db;
        const tasks = db.queue(nameOn(1));
        await tasks.create();
        const runs = db.workflows("w");
        runs.work(quiet, async (ctx) => {
          await ctx.step("before", ({ emit }) => emit("before"));
          const result = await ctx.task("t", tasks.name, "question");
          await ctx.step("after", ({ emit }) => emit(result));
        });
        await runs.start(undefined, { id });
        const values: unknown[] = [];
        for await (const { number, type, value = type } of runs.events(id)) {
          values.push(value);
          if (number !== 2) continue;
          const task = must(await tasks.pop({ wait: "5s" }));
          await world.pass(100);
          await task.ack({ result: "answer" });
          world.kill(world.leaderOf(lost));
        }
        assert.deepEqual(values, ["before", "commit", "answer", "commit"]);
      }));

  test("a run goes back by a plan that its former leader has made", () =>
    SpreadWorld.run("abcd", async (world) => {
      await correctPrice(await gatewayClient(world), {
        id,
        async until(condition) {
          await world.pass(500);
          assert.ok(await condition());
        },
        meanwhile: () => world.kill(world.leaderOf(0)),
      });
      const [gateway = ""] = world.whoGot("WORKFLOW.RETRY");
      assert.ok(world.member(gateway).node.partitions[0]?.isAbsent);
    }));

  test("cancel aborts a running step after a leader change", () =>
    SpreadWorld.run("abcd", async (world) => {
      const runs = (await gatewayClient(world)).workflows("w");
      const seen: string[] = [];
      runs.work(quiet, async (ctx) => {
        await ctx.step("first", () => {}, { undo: () => seen.push("undone") });
        await ctx.step("slow", ({ signal }) => {
          seen.push("began");
          return new Promise((_, reject) => signal.addEventListener("abort", reject));
        });
      });
      await runs.start(undefined, { id });
      const ended = refusal(runs.result(id));
      await world.until(() => seen.length > 0);
      world.kill(world.leaderOf(0));
      await world.until(() => world.leaderOf(0) !== "");
      await runs.cancel(id);
      // This is far shorter than the worker's polling interval, so only a notice can abort the
      // step.
      await world.pass(500);
      assert.deepEqual(seen, ["began", "undone"]);
      const { node } = world.member(world.whoGot("WORKFLOW.CANCEL"));
      assert.ok(node.partitions[0]?.isAbsent);
      assert.deepEqual((await ended).cause, { state: "cancelled" });
    }));
});
