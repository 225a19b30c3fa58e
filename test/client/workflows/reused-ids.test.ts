import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";
import { workshop } from "./workshop.ts";

const say: WorkflowFunction = (ctx, text) => ctx.step("s", ({ emit }) => emit(text));

describe("the events of an id that is used again", () => {
  for (const end of ["keep", "remove", "delete"])
    test(`after ${end}, an old number gives missed and then the whole new run`, async () => {
      await using w = await workshop(workflow("w", { keep: "1m" }));
      await w.deploy(say);
      await w.start("old");
      await w.deploy();
      if (end === "keep") await w.clock.advance("2m");
      else await (end === "remove" ? w.runs.remove("r") : w.runs.delete());
      await w.deploy(say);
      await w.start("new");
      const read = [1, 2, 0, 3].map((after) => w.follow(after));
      const { lastEvent } = await w.after();
      const all = ["4 s/1/4 new", "5 s/1/4 commit", "end"];
      assert.deepEqual(read, [["3 missed 1", ...all], ["3 missed 1", ...all], all, all]);
      assert.equal(lastEvent, 5);
    });

  test("missed counts only the run's own events, also after a run without any", async () => {
    await using w = await workshop(workflow("w", { keepBytes: 0 }));
    await w.deploy((ctx, text) => (text === null ? ctx.sleep("1s") : say(ctx, text)));
    for (const text of ["first", null, "second", "third"]) {
      await w.runs.remove("r");
      await w.start(text);
    }
    await w.runs.start("newer", { id: "{r}2" });
    await w.after("6s");
    const read = [0, 2, 7].map((after) => w.follow(after));
    await w.after();
    assert.deepEqual(read.map(String), ["8 missed 2,end", "8 missed 2,end", "8 missed 1,end"]);
  });

  test("an id in another slot still begins at 1", async () => {
    await using w = await workshop();
    await w.deploy(say);
    for (const id of ["a", "b"]) {
      await w.runs.start("text", { id });
      await w.clock.advance(0);
      assert.equal((await w.runs.get(id)).lastEvent, 2, id);
      await w.runs.remove(id);
    }
  });

  for (const way of ways)
    test(`a reader that pauses while its run is replaced skips nothing, ${way}`, async () => {
      await using node = await TestNode.start();
      await using db = await clientOf(node, way);
      const runs = db.workflows("w");
      await runs.start("old", { id: "r" });
      await new Promise<void>((said) => {
        runs.work({ onError() {} }, async (ctx, text) => {
          await say(ctx, text);
          await ctx.step("said", () => said());
          if (text === "old") await ctx.waitFor("never");
        });
      });
      const read = [];
      for await (const { type, value } of runs.events("r")) {
        read.push(value ?? type);
        if (value !== "old") continue;
        await runs.remove("r");
        await runs.start("new", { id: "r" });
        await runs.result("r");
      }
      assert.deepEqual(read, ["old", "commit", "missed", "new", "commit"]);
    });
});
