import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type Group, queue } from "../../../src/index.ts";
import { failing, workshop } from "./workshop.ts";

for (const [where, name] of [
  ["the run's partition", "{r}mails"],
  ["another partition", "{s}mails"],
] as const)
  describe(`ctx.atomic on ${where}`, () => {
    test("an atomic group is applied once across replays", async () => {
      await using w = await workshop();
      const places = await Promise.all([w.db.where("r"), w.db.where(name)]);
      assert.equal(places[0].partition === places[1].partition, name === "{r}mails");
      await w.db.queue(name).create();
      await w.deploy(async (ctx) => {
        for (const text of ["a", "b"]) {
          await ctx.atomic("mail", (group) => group.queue(name).push(text));
          await ctx.sleep("1d");
        }
      });
      await w.start();
      assert.equal((await w.after("2d")).state, "done");
      assert.deepEqual(
        (await w.db.queue(name).peek()).map((task) => task.text()),
        ["a", "b"],
      );
    });

    test("a rejected or invalid atomic group throws immediately and applies nothing", async () => {
      await using w = await workshop();
      await w.db.queue(name).create();
      const key = `${name}-key`;
      const faults: ((group: Group) => unknown)[] = [
        (group) => group.records().check(key, 7),
        (group) => group.records().set(key, new Uint8Array(2_000_000)),
        (group) => [group.records().set("a", ""), group.records().set("b", "")],
        failing("bug"),
        () => Promise.resolve(),
      ];
      await w.deploy(async (ctx) => {
        const codes: unknown[] = [];
        for (const fault of faults)
          await ctx
            .atomic("bad", (group) => (group.queue(name).push("x"), fault(group)))
            .catch((error: Error & { code?: string }) => codes.push(error.code ?? error.message));
        return codes;
      });
      const codes = ["NOTFOUND", "TOOLARGE", "CROSSSLOT", "bug", "BADVALUE"];
      assert.deepEqual((await w.start()).result, codes);
      assert.deepEqual(await w.db.queue(name).peek(), []);
    });

    test("an atomic group is retried while its queue is full", async () => {
      await using w = await workshop();
      const mails = w.db.queue(queue(name, { maxSize: 1 }));
      await mails.create();
      await mails.push("first");
      await w.deploy((ctx) => ctx.atomic("mail", (group) => group.queue(name).push("second")));
      assert.equal((await w.start()).state, "waiting");
      await mails.purge();
      assert.equal((await w.after("1s")).state, "done");
      assert.equal((await mails.stats()).waiting, 1);
    });
  });
