/** The runs of a group execute one at a time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FatalError, type RunOptions } from "../../../src/index.ts";
import { workshop } from "./workshop.ts";

/** Each run notes its input, and then waits for a signal that says how to end. */
async function withGroup() {
  const w = await workshop();
  await w.deploy(async (ctx, name) => {
    await ctx.step("begin", () => w.ran.push(name), {
      undo: () => w.ran.push(`undo ${String(name)}`),
    });
    const how = await ctx.waitFor("end");
    if (how === "restart") await ctx.restart(`${String(name)}2`);
    if (how === "child") await ctx.child("c", "w", "child");
    if (how !== "fail") return;
    await ctx.step("fail", () => {
      w.ran.push(`fail ${String(name)}`);
      throw new FatalError("no");
    });
  });
  const settled = async (request: Promise<unknown>) => (
    await request,
    await w.clock.advance(0),
    w.ran.splice(0)
  );
  return {
    ...w,
    settled,
    add: (name: string, options?: RunOptions) =>
      settled(w.runs.start(name, { id: `{g}${name}`, group: "g", ...options })),
    end: (name: string, how = "done") => settled(w.runs.signal(`{g}${name}`, "end", how)),
  };
}

suite("groups of runs", () => {
  test("a run keeps its turn while it waits or restarts, and each end passes the turn on", async () => {
    await using w = await withGroup();
    assert.deepEqual(await w.add("a"), ["a"]);
    for (const name of "bcde") assert.deepEqual(await w.add(name), []);
    assert.deepEqual(await w.end("e", "child"), []);
    const { state, waitsFor, group, dueAtMs } = await w.runs.get("{g}e");
    assert.deepEqual([state, waitsFor, group, dueAtMs], ["waiting", "group", "g", undefined]);
    assert.deepEqual(await w.settled(w.runs.start("other", { group: "h" })), ["other"]);
    assert.deepEqual(await w.settled(w.runs.start("free", { id: "{g}free" })), ["free"]);
    assert.deepEqual(await w.settled(w.clock.advance("30d")), []);
    assert.deepEqual(await w.end("a", "restart"), ["a2"]);
    assert.deepEqual(await w.end("a"), ["b"]);
    assert.deepEqual(await w.end("b", "fail"), ["fail b", "c"]);
    assert.deepEqual(await w.settled(w.runs.cancel("{g}c")), ["undo c", "d"]);
    assert.deepEqual(await w.settled(w.runs.remove("{g}d")), ["e", "child"]);
  });

  test("a failed run that is retried, taken back or cancelled comes next", async () => {
    await using w = await withGroup();
    for (const name of "abcde") await w.add(name);
    for (const name of "abc") await w.end(name, "fail");
    const requests = [
      w.runs.retry("{g}a"),
      w.runs.retry("{g}b", { from: "fail" }),
      w.runs.cancel("{g}c"),
    ];
    assert.deepEqual(await w.settled(Promise.all(requests)), []);
    assert.deepEqual(await w.end("d"), ["fail a", "fail b", "undo c", "e"]);
    await w.end("e");
    assert.deepEqual(await w.settled(w.runs.retry("{g}a")), ["fail a"]);
  });

  test("a waiting run can be cancelled, removed or time out, and keeps its delay", async () => {
    await using w = await withGroup();
    for (const name of "abc") await w.add(name);
    await w.add("d", { timeout: "1s" });
    await w.add("e", { delay: "1m" });
    await w.add("f");
    await Promise.all([w.runs.cancel("{g}b"), w.runs.remove("{g}c")]);
    assert.deepEqual(await w.settled(w.clock.advance("1s")), []);
    assert.equal((await w.runs.list({ state: "cancelled" })).length, 2);
    assert.deepEqual(await w.end("a"), []);
    assert.deepEqual(await w.settled(w.clock.advance("59s")), ["e"]);
  });

  test("a generated id gets the group as its tag, and any other id must have it", async () => {
    await using w = await withGroup();
    const refused = w.db.atomic((group) => {
      group.workflows("w").start("undone", { group: "g" });
      group.records().check("{g}x", 7);
    });
    await assert.rejects(refused, { code: "EXECABORT" });
    for (const options of [{}, { requestId: "once" }])
      assert.match((await w.runs.start("a", { group: "g", ...options })).id, /^\{g\}./);
    assert.deepEqual(await w.settled(w.clock.advance(0)), ["a"]);
    await assert.rejects(w.add("a", { id: "a" }), /id is "a".*begin it with \{g\}/);
    await assert.rejects(w.runs.start("a", { group: "a}b" }), /group is "a\}b"/);
  });

  test("the runs of a schedule with a group do not overlap", async () => {
    await using w = await withGroup();
    const options = { cron: "* * * * *", group: "g" };
    await assert.rejects(
      w.runs.schedules.create("sync", "s", options),
      /must be "sync".*name with \{g\}/,
    );
    await w.runs.schedules.create("{g}sync", "s", options);
    assert.deepEqual(await w.settled(w.clock.advance("3m")), ["s"]);
    const [first, ...others] = await w.runs.list();
    assert.equal(others.length, 2);
    assert.deepEqual(await w.settled(w.runs.signal(String(first?.id), "end")), ["s"]);
  });
});
