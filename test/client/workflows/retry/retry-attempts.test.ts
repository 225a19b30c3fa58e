/** Retries of calls that have only attempts in their history. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { hanging, workshop } from "../workshop.ts";
import { sampleWorld } from "../stored-workflow.ts";

suite("a retry of calls between two attempts", () => {
  test("gives new keys to calls of one name that an old worker has made in another order", async () => {
    await using opened = await sampleWorld();
    const { world, db } = opened;
    const runs = db.workflows("w");
    await world.call("workflow.define", { workflow: "w" });
    const { id } = await runs.start();
    const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
    const { session, epoch } = must(sessions[0]);
    const failure = {
      event: "attempt",
      untilMs: 2,
      error: { name: "Error", message: "no answer" },
    };
    const facts = { type: "step", event: "done", occurrence: 1, startedAtMs: 1, atMs: 1, rules: 2 };
    const records = [
      { name: "bob" },
      { name: "pay", ...failure },
      { name: "ann" },
      { name: "pay", occurrence: 2, ...failure },
    ].map((event) => Buffer.from(JSON.stringify({ ...facts, ...event })));
    await world.call("workflow.turn", { session, epoch, seen: 0, records, next: "waiting" });
    await runs.retry(id, { from: "bob" });
    const keys: string[] = [];
    runs.work((ctx) =>
      Promise.all(
        ["ann", "bob"].map(async (person) => {
          await ctx.step(person, () => {});
          await ctx.step("pay", ({ key }) => keys.push(`${person} ${key.split(".").at(-1)}`));
        }),
      ),
    );
    await world.clock.advance("1s");
    assert.deepEqual(keys, ["ann 1-1", "bob 2-1"]);
  });

  test("keeps the key of a step that an old worker may have started after going back", async () => {
    await using opened = await sampleWorld();
    const { world, db } = opened;
    const runs = db.workflows("w");
    await world.call("workflow.define", { workflow: "w" });
    const { id } = await runs.start();
    const oldTurn = async (next: "waiting" | "release", ...events: object[]) => {
      const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
      const { session, epoch } = must(sessions[0]);
      const facts = { type: "step", event: "done", occurrence: 1, atMs: 1, rules: 2 };
      const records = events.map((event) => Buffer.from(JSON.stringify({ ...facts, ...event })));
      await world.call("workflow.turn", { session, epoch, seen: 0, records, next });
    };
    const error = { name: "Error", message: "no answer" };
    await oldTurn("waiting", { name: "load", value: 1 }, { name: "pay", event: "error", error });
    await runs.retry(id, { from: "load" });
    await oldTurn("release", { name: "load", value: 2 });
    runs.work((ctx) => ctx.step("load", () => 3).then(() => ctx.step("pay", ({ key }) => key)));
    await world.clock.advance("1s");
    assert.match(String((await runs.get(id)).result), /pay\.1$/);
  });

  test("lists the stopped calls of a scope that it reopens", async () => {
    await using w = await workshop();
    await w.db.queue("q").create();
    await w.deploy((run) =>
      run.scope("s", { timeout: "1s" }, (ctx) =>
        Promise.all([ctx.task("ship", "q", ""), ctx.step("pay", hanging)]),
      ),
    );
    await w.start();
    await w.after("1m");
    const { calls } = await w.runs.retry("r", { dryRun: true });
    assert.deepEqual(calls.map(({ name }) => name).sort(), ["pay", "ship"]);
  });
});

for (const hasUndo of [true, false])
  test(`for an old worker, going back ${hasUndo ? "first cancels a failed child with" : "at once replaces a failed child without"} undos`, async () => {
    await using opened = await sampleWorld();
    const { world, db } = opened;
    const runs = db.workflows("w");
    const ran: string[] = [];
    await world.call("workflow.define", { workflow: "w" });
    db.workflows("c").work({ onError() {} }, async (ctx, hotel) => {
      const undo = () => ran.push(`undo ${String(hotel)}`);
      await ctx.step("hotel", () => ran.push(String(hotel)), hasUndo ? { undo } : {});
      throw new Error("no flight");
    });
    const child = { workflow: "c", id: "{r}c" };
    const startAsOldWorker = async (hotel: string, seen: number) => {
      await world.clock.advance(0);
      const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
      const { session, epoch } = must(sessions[0]);
      await world.call("workflow.start", { ...child, input: `"${hotel}"`, parent: session });
      const call = { type: "child", name: "trip", occurrence: 1 };
      const begun = { ...call, event: "begun", child, atMs: 1, rules: 2 };
      const records = [Buffer.from(JSON.stringify(begun))];
      await world.clock.advance(0);
      await world.call("workflow.turn", { session, epoch, seen, records, next: "waiting" });
    };
    await runs.start(0, { id: "r" });
    await startAsOldWorker("ritz", 1);
    await runs.retry("r", { from: "trip" });
    await startAsOldWorker("savoy", 2);
    assert.deepEqual(ran, ["ritz", hasUndo ? "undo ritz" : "savoy"]);
    if (!hasUndo) return;
    // The old worker fails the run with the child's cancel, and a plain retry then replaces it.
    await runs.signal("r", "wake");
    await world.clock.advance(0);
    const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
    const { session, epoch } = must(sessions[0]);
    const data = JSON.stringify({ name: "TrubaError", message: "cancelled" });
    await world.call("workflow.turn", { session, epoch, seen: 3, next: "failed", data });
    await runs.retry("r");
    await startAsOldWorker("savoy", 4);
    assert.deepEqual(ran, ["ritz", "undo ritz", "savoy"]);
  });
