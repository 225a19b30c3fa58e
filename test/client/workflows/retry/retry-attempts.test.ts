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

for (const isOld of [true, false])
  test(`a dry run ${isOld ? "warns of" : "lists no"} lost undos in the child of ${isOld ? "an old" : "a new"} worker`, async () => {
    await using opened = await sampleWorld();
    const { world, db } = opened;
    const runs = db.workflows("w");
    await world.call("workflow.define", { workflow: "w" });
    db.workflows("c").work({ onError() {} }, async (ctx) => {
      await ctx.step("hotel", () => {}, { undo() {} });
      throw new Error("no flight");
    });
    await runs.start(0, { id: "r" });
    await world.clock.advance(0);
    const { sessions } = await world.call("session.take", { kinds: ["workflow w"] });
    const { session, epoch } = must(sessions[0]);
    const child = { workflow: "c", id: "{r}c" };
    await world.call("workflow.start", { ...child, parent: session });
    const call = { type: "child", name: "trip", occurrence: 1, ...(!isOld && { cause: -1 }) };
    const begun = { ...call, event: "begun", child, atMs: 1, rules: 2 };
    const records = [Buffer.from(JSON.stringify(begun))];
    await world.clock.advance(0);
    await world.call("workflow.turn", { session, epoch, seen: 1, records, next: "waiting" });
    const { calls } = await runs.retry("r", { from: "trip", dryRun: true });
    assert.equal(must(calls.find(({ name }) => name === "hotel")).losesUndo === true, isOld);
  });
