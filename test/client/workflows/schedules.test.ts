/** Schedules that start runs, on every transport. test/node/schedules.test.ts covers due times. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as z from "zod";
import { must } from "../../../src/base/assert.ts";
import { FatalError, workflow } from "../../../src/index.ts";
import { pluck, until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";
import { workshop } from "./workshop.ts";

const past = "2020-02-29T12:00:00.000Z";
const never = { at: "2999-01-01" };

for (const way of ways)
  suite(`workflow schedules, ${way}`, () => {
    const here = suiteWorld(way);

    test("a schedule starts a run at its due time, even before any worker exists", async () => {
      const input = z.object({ due: z.string() });
      const reports = here.db.workflows(workflow("report", { input, version: 3 }));
      await reports.schedules.create("s", { due: "?" }, { at: past, placeholder: "?" });
      await until(async () => (await reports.list()).length > 0);
      const [run, ...others] = await reports.list();
      assert.deepEqual([run?.version, others], [3, []]);
      await using _ = reports.work((_ctx, { due }) => Promise.resolve(due));
      assert.equal(await reports.result(must(run).id), past);
      const seen = await reports.schedules.get("s");
      assert.deepEqual([seen.workflow, seen.firings, seen.value], ["report", 1, { due: "?" }]);
      await assert.rejects(reports.schedules.create("s", {} as never, never), /due: Invalid/);
    });

    test("a schedule needs no input, and run() starts a run with the worker's version", async () => {
      const { schedules } = here.db.workflows("sweep");
      const sweeps = here.db.workflows(workflow("sweep", { version: 2 }));
      await using _ = sweeps.work((ctx, input) => Promise.resolve([ctx.version, typeof input]));
      await sweeps.result((await sweeps.start()).id);
      assert.equal(await schedules.create("{shop}s", undefined, never), true);
      assert.equal((await schedules.get("{shop}s")).value, undefined);
      const { id = "" } = await schedules.run("{shop}s");
      assert.match(id, /^\{shop\}/);
      assert.deepEqual(await sweeps.result(id), [2, "undefined"]);
      assert.deepEqual(pluck(await schedules.list(), "schedule"), ["{shop}s"]);
      assert.equal(await schedules.delete("{shop}s"), true);
    });
  });

suite("workflow schedules that skip overlaps", () => {
  test("a run prevents firings while it waits or restarts, and each of its ends allows one", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      const how = await ctx.waitFor("end");
      if (how === "restart") await ctx.restart(null);
      if (how === "fail") await ctx.step("fail", () => Promise.reject(new FatalError("no")));
    });
    const { runs } = w;
    await runs.schedules.create("s", null, { every: "1s", overlap: "skip" });
    await w.clock.advance("3s");
    const firings: number[] = [];
    for (const act of [
      ...["restart", "done", "fail"].map((how) => (id: string) => runs.signal(id, "end", how)),
      (id: string) => runs.cancel(id),
      (id: string) => runs.remove(id),
    ]) {
      await act(must((await runs.schedules.get("s")).unfinished));
      await w.clock.advance("3s");
      firings.push((await runs.schedules.get("s")).firings);
    }
    assert.deepEqual(firings, [1, 2, 3, 4, 5]);
  });
});
