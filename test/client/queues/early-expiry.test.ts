/** A task that would expire before it is due. Pushes in SQL transactions are tested with the inbox. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { workshop } from "../workflows/workshop.ts";

const never = { delay: "1d", expiry: "1h" } as const;
const message = /expiry is 1h and counts from the push, but the task is due in 1d/;

suite("a task that could never run", () => {
  test("Q72: every kind of push refuses it, and stores nothing", async () => {
    await using w = await workshop();
    const jobs = w.db.queue("default");
    await jobs.push("old", { key: "k", delay: 3_599_999, expiry: "1h" });
    for (const push of [
      () => jobs.push("x", { ...never, key: "k", ifExists: "replace", dedup: "d" }),
      () => jobs.push("x", { at: w.clock.wallMs() + 86_400_000, expiry: "1h" }),
      () => jobs.pushMany(["x", "y"], never),
      () =>
        jobs.pushEach([
          ...Array.from({ length: limits.pushPartMaxCount }, () => ({ value: "x" })),
          { value: "y", ...never },
        ]),
      () => w.db.atomic((group) => void group.queue("default").push("x", never)),
    ])
      await assert.rejects(push(), { message }, String(push));
    await assert.rejects(jobs.push("x", { delay: "1h", expiry: "1h" }), { code: "BADVALUE" });
    await w.deploy((ctx) => ctx.task("remind", "default", "x", never));
    assert.match((await w.start()).error?.message ?? "", message);
    await jobs.push("new", { dedup: "d", at: "2020-01-01", expiry: "2h" });
    await w.clock.advance(3_599_999);
    assert.equal((await jobs.popMany(9)).map((task) => task.text()).join(), "old,new");
  });

  test("Q72: a move beyond its expiry is refused", async () => {
    await using w = await workshop();
    const jobs = w.db.queue("default");
    const { task } = await jobs.push("x", { expiry: "1h" });
    await w.clock.advance("40m");
    const refusal = { code: "BADVALUE", message: /expiry in 20m, but would be due in 30m/ };
    for (const time of [{ delay: "30m" }, { at: w.clock.wallMs() + 1_800_000 }] as const)
      await assert.rejects(jobs.move(task, time), refusal);
    assert.equal((await jobs.count()).waiting, 1);
    await jobs.move(task, { delay: "19m" });
  });
});
