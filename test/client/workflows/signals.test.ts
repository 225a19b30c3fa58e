import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as z from "zod";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { pluck, refusal } from "../../support/checks.ts";
import { workshop } from "./workshop.ts";

const waitAnHour: WorkflowFunction = async (ctx) =>
  (await ctx.waitFor("ok", { timeout: "1h" })) ?? "timeout";

describe("a sleep", () => {
  test("a sleep occupies no worker, and keeps its deadline when a deploy changes its duration", async () => {
    await using w = await workshop();
    const worker = await w.deploy((ctx) => ctx.sleep("3d"));
    assert.deepEqual([(await w.start()).state, worker?.inHand], ["waiting", 0]);
    await w.deploy((ctx) => ctx.sleep("1s"));
    await w.runs.signal("r", "wakes it");
    assert.equal((await w.after(3 * 86_400_000 - 1)).state, "waiting");
    assert.equal((await w.after(1)).state, "done");
  });

  test("a sleep until a date ends at that date, or immediately if the date has passed", async () => {
    await using w = await workshop();
    const date = new Date(w.clock.wallMs() + 60_000);
    await w.deploy((ctx) => ctx.sleep(new Date(0)).then(() => ctx.sleep(date)));
    assert.equal((await w.start()).dueAtMs, date.getTime());
    assert.equal((await w.after("1m")).state, "done");
  });
});

describe("waitFor", () => {
  test("waitFor returns the oldest unused signal of that name, even one sent earlier", async () => {
    await using w = await workshop();
    await w.start();
    await w.runs.signal("r", "other", 0);
    for (const value of [1, null, undefined]) await w.runs.signal("r", "n", value);
    await w.deploy(async (ctx) => {
      for (;;) w.ran.push(await ctx.waitFor("n"));
    });
    assert.deepEqual(
      [pluck((await w.after()).signals, "name"), w.ran],
      [["other"], [1, null, true]],
    );
  });

  for (const [sent, expected] of [
    ["59m", "yes"],
    ["61m", "timeout"],
  ] as const)
    test(`a one-hour waitFor returns "${expected}" for a signal after ${sent}, even if the worker is late`, async () => {
      await using w = await workshop();
      await w.deploy(waitAnHour);
      await w.start();
      await w.deploy();
      await w.after(sent);
      await w.runs.signal("r", "ok", "yes");
      await w.after("1d");
      await w.deploy(waitAnHour);
      assert.equal((await w.after()).result, expected);
    });

  test("waitFor receives a signal immediately while a slow step runs in parallel", async () => {
    await using w = await workshop();
    await w.deploy(async (ctx) => {
      const slow = ctx.step("slow", () => w.pause(5_000));
      w.ran.push(await ctx.waitFor("ok", { timeout: "2s" }));
      await slow;
    });
    await w.start();
    await w.after("1s");
    await w.runs.signal("r", "ok", "yes");
    await w.after();
    assert.deepEqual(w.ran, ["yes"]);
  });

  test("waitFor with a list returns the earliest signal and leaves the others unused", async () => {
    await using w = await workshop();
    await w.start();
    for (const name of ["b", "a"]) await w.runs.signal("r", name, name.toUpperCase());
    await w.deploy(async (ctx) => [await ctx.waitFor(["a", "b"]), await ctx.waitFor("a")]);
    assert.deepEqual((await w.after()).result, [{ name: "b", value: "B" }, "A"]);
    assert.equal((await refusal(w.runs.signal("r", "a"))).code, "RUNSTATE");
  });

  test("waitFor ignores and reports a signal that fails its schema", async () => {
    await using w = await workshop(workflow("w", { signals: { ok: z.number() } }));
    await w.deploy((ctx) => ctx.waitFor("ok"));
    await w.start();
    assert.match(
      (await refusal(w.runs.signal("r", "ok", "text"))).message,
      /schema of signal "ok"/,
    );
    assert.match(
      (await refusal(w.runs.signal("r", "okay", 1))).message,
      /no signal "okay"; it has ok/,
    );
    await w.db.workflows("w").signal("r", "ok", "text");
    const { state, steps = [] } = await w.after();
    assert.deepEqual([state, pluck(steps[0]?.errors ?? [], "message")], ["waiting", w.errors]);
    assert.equal(w.errors.length, 1);
    await w.runs.signal("r", "ok", 7);
    assert.equal((await w.after()).result, 7);
  });
});

describe("two waits for one signal", () => {
  const codes: Record<string, WorkflowFunction> = {
    "a wait that has lost a race": async (ctx) => {
      await Promise.race([ctx.waitFor("m"), ctx.sleep("1h")]);
      return ctx.waitFor("m");
    },
    "waits that were made together": (ctx) => Promise.all([ctx.waitFor("m"), ctx.waitFor("m")]),
    "one item of a map": (run) =>
      run.map("all", [1, 2], { concurrency: 2 }, (ctx) => ctx.waitFor("m")),
    "a wait whose branch goes on": (ctx) =>
      Promise.all([
        ctx.waitFor("m").then(() => ctx.sleep("1s")),
        ctx.sleep("1h").then(() => ctx.waitFor("m")),
      ]),
  };
  for (const [what, code] of Object.entries(codes)) {
    const warns = what.includes("lost");
    test(`the worker ${warns ? "warns" : "does not warn"} if the signal goes to ${what}`, async () => {
      await using w = await workshop();
      await w.deploy(code);
      await w.start();
      await w.after("2h");
      await w.runs.signal("r", "m");
      assert.equal((await w.after()).state, "waiting");
      assert.match(w.warnings.join(), warns ? /signal "m" .* lost a race.* timeout/ : /^$/);
    });
  }
});

describe("restart", () => {
  test("restart keeps the id and unused signals, clears the history and uses the current version", async () => {
    await using w = await workshop();
    await w.start(0);
    for (const value of [1, 2]) await w.runs.signal("r", "add", value);
    await w.deploy(
      async (ctx, sum: number) => {
        await ctx.step("note", () => w.ran.push(ctx.version));
        const more = (await ctx.waitFor("add")) as number;
        return more === 0 ? sum : ctx.restart(sum + more);
      },
      { as: workflow("w", { version: 2 }) },
    );
    const result = w.runs.result("r");
    const { restarts, input, steps = [] } = await w.after();
    assert.deepEqual([restarts, input, steps.length, w.ran], [2, 3, 2, [1, 2, 2]]);
    assert.equal((await w.runs.start(0, { id: "r" })).created, false);
    await w.runs.signal("r", "add", 0);
    assert.equal(await result, 3);
  });
});

test("a signal reaches a wait by the name that get shows, also with schemas and after a replay", async () => {
  const contract = workflow("w", { signals: { signed: z.string(), declined: z.string() } });
  await using w = await workshop(contract);
  const contracts = w.db.workflows(contract);
  contracts.work({ cacheRuns: 0 }, (ctx) =>
    ctx.map("sign", ["ann", "bob"], { key: String }, async (item) => [
      await item.waitFor(["declined", "signed"]),
      await item.waitFor("signed"),
      await item.waitFor("signed"),
    ]),
  );
  await w.start();
  for (const name of [
    "sign/bob/signed",
    "sign/bob/signed",
    "sign/bob/signed#2",
    "signed",
    "signed",
    "signed#2",
  ]) {
    await contracts.signal(
      "r",
      (name === "signed#2" ? "sign/ann/signed#2" : name) as "signed",
      name,
    );
    await w.after();
  }
  assert.deepEqual((await w.after()).result, [
    [{ name: "signed", value: "signed" }, "signed", "signed#2"],
    [{ name: "signed", value: "sign/bob/signed" }, "sign/bob/signed", "sign/bob/signed#2"],
  ]);
  await assert.rejects(contracts.signal("r", "sign/bob/signed", 1 as never), { code: "BADVALUE" });
  await assert.rejects(contracts.signal("r", "bob/signed" as "signed", ""), /has no signal/);
});

test("a signal whose own name has slashes keeps its type and its schema", async () => {
  const definition = workflow("w", { signals: { "a/b/c": z.number(), c: z.string() } });
  await using w = await workshop(definition);
  const runs = w.db.workflows(definition);
  runs.work((ctx) => ctx.waitFor("a/b/c"));
  await w.start();
  await runs.signal("r", "a/b/c", 1);
  assert.equal((await w.after()).result, 1);
});
