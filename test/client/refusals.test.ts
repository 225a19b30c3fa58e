/** A table of invalid calls with their error codes and messages, the same on every transport. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { type ErrorCode, TrubaError } from "../../src/base/errors.ts";
import { queue, records, session } from "../../src/client/definitions.ts";
import type { Group } from "../../src/client/group.ts";
import type { Truba } from "../../src/client/truba.ts";
import { engineLog } from "../support/engine.ts";
import { noTasks, suiteWorld, ways } from "./ways.ts";

const schema = z.object({ tags: z.array(z.string()) });
const misfit = { tags: ["a", 7 as never] };
const steps = session("steps", { record: schema });
const cron = "@daily";
const scattered = (group: Group): void => {
  for (let i = 0; i < 6; i++) group.queue(`q${i}`).push("x");
};

function table(db: Truba): readonly (readonly [() => Promise<unknown>, ErrorCode, RegExp?])[] {
  const jobs = db.queue("default");
  const full = db.queue("full");
  const missing = db.queue("missing");
  const all = db.records();
  const runs = db.workflows("order");
  const absent = db.document("absent");
  const schedule = (options?: object, value = "") =>
    jobs.schedules.create("s", value, options as object);
  return [
    [() => missing.push("x"), "NOQUEUE"],
    [() => missing.consume().next(), "NOQUEUE"],
    [() => full.create({ ifAbsent: false }), "QUEUEEXISTS"],
    [
      () => db.queue("full", { priorities: { min: 1, max: 9 } }).create(),
      "QUEUEEXISTS",
      /includes 0,/,
    ],
    [() => full.push("a", { priority: 1 }), "PRIORITYOUTOFRANGE", /call create\(\)/],
    [() => full.alter({ priorities: { min: 1, max: 9 } }), "BADPRIORITYRANGE", /includes 0,/],
    [() => full.alter({ order: "highest" }), "BADVALUE", /^order .* gains priorities/],
    [() => full.pushMany(["a", "b"]), "QUEUEFULL"],
    [() => full.pushMany(["a", "long"]), "PAYLOADTOOLARGE"],
    [() => jobs.pushMany(Array<string>(5_001).fill("")), "BADVALUE", /5001 values.*5000/],
    [() => db.queue(queue("default", { schema })).push(misfit), "BADVALUE", /tags\[1\]/],
    [() => jobs.push("a", { delay: NaN }), "BADVALUE", /delay is NaN/],
    [() => jobs.push("a", { expiry: -1 }), "BADVALUE", /expiry is -1/],
    [() => jobs.push("a", { at: "tomorrow" }), "BADVALUE", /at is "tomorrow"/],
    [
      () => jobs.push("a", { at: new Date(), delay: 1 }),
      "BADVALUE",
      /either a delay or an absolute time \(at\), not both/,
    ],
    [() => jobs.push("a", { group: "" }), "BADVALUE", /group is 0 bytes/],
    [() => jobs.push("a", { traceparent: "x" }), "BADVALUE", /traceparent is "x"/],
    [() => jobs.pop({ wait: "soon" as never }), "BADVALUE", /wait is "soon"/],
    [() => jobs.alter({ concurrency: 0 }), "BADVALUE", /concurrency is 0/],
    [() => jobs.alter({ rate: 5 as never }), "BADVALUE", /write it as/],
    [() => jobs.cancel(NaN), "BADVALUE", /task is NaN/],
    [() => jobs.move(1, { delay: 0 }), "NOTASK"],
    [() => jobs.move(1, { to: "far" }), "CROSSSLOT"],
    [() => full.events().next(), "NOEVENTS", /the keep option/],
    [() => full.result(1), "NOEVENTS"],

    [() => schedule(), "BADVALUE", /one of cron, every and at/],
    [() => schedule({ cron, timezone: "UTC" }), "BADVALUE", /timeZone/],
    [() => schedule({ cron: 5 }), "BADVALUE", /^cron is/],
    [() => schedule({ cron: "1,".repeat(300) }), "BADVALUE", /at most 512/],
    [() => schedule({ at: new Date(NaN) }), "BADVALUE", /^at is/],
    [() => schedule({ cron, catchUp: true }), "BADVALUE", /none, one, all/],
    [() => schedule({ cron }, "x".repeat(65_537)), "TOOLARGE"],
    [() => jobs.schedules.get("s"), "NOSCHEDULE"],

    [() => db.sessions("missing").new(), "NOKIND"],
    [() => db.sessions(steps).new(misfit), "BADVALUE", /tags\[1\]/],
    [() => db.sessions(steps).get("nonsense"), "BADSESSION"],
    [() => db.sessions(steps).list({ createdBefore: new Date(NaN) }), "BADVALUE"],

    [() => runs.get("missing"), "NORUN", /"missing" of workflow "order"/],
    [() => runs.result("missing"), "NORUN"],
    [() => runs.signal("missing", "approved"), "NORUN"],
    [() => runs.start(1, { id: "x".repeat(65) }), "BADVALUE", /at most 64 bytes/],
    [() => runs.start("x".repeat(1_000_000)), "TOOLARGE"],
    [() => runs.list({ after: "order-7" }), "BADVALUE", /a run's cursor/],

    [() => all.set("missing", "x", { ifPresent: true }), "NOTFOUND"],
    [() => all.set("key", "x", { ifAbsent: true }), "EXISTS"],
    [() => all.set("key", "x", { ifVersion: 999 }), "VERSIONCONFLICT"],
    [() => all.delete("key", { ifVersion: 999 }), "VERSIONCONFLICT"],
    [() => all.set("x".repeat(513), "x"), "BADKEY"],
    [() => db.records(records({ schema })).set("key", misfit), "BADVALUE"],
    [() => db.atomic(scattered), "CROSSSLOT", /queue q0 \(slot \d+\), queue q1 \(slot \d+\)/],

    [() => absent.patch("[{}]"), "BADPATCH"],
    [() => absent.patch("{"), "BADJSON"],
    [() => absent.get(), "NODOCUMENT"],
    [() => absent.history(), "NODOCUMENT"],
    [() => absent.status(), "NODOCUMENT"],
    [() => absent.conflicts(), "NODOCUMENT"],
    [() => db.document("no name").put(1), "BADDOCUMENTNAME"],
  ];
}

for (const way of ways)
  suite(`rejected calls, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [steps], partitions: 4 });

    test("each invalid call rejects with its error code and changes nothing", async () => {
      const { db } = here;
      await db.queue(queue("full", { maxSize: 1, maxPayload: 3 })).create();
      const { version } = await db.records().set("key", "old");
      for (const [call, code, message = /./] of table(db)) {
        const error = await call().catch((thrown: unknown) => thrown);
        assert.ok(error instanceof TrubaError, call.toString());
        assert.equal(error.code, code, call.toString());
        assert.match(error.message, message);
      }
      for (const name of ["default", "full"])
        assert.deepEqual(await db.queue(name).count(), noTasks);
      assert.equal((await db.records().get("key"))?.version, version);
    });

    if (engineLog() === undefined)
      test("the tx option is rejected without a PostgreSQL log, and the transaction is not used", async () => {
        const tx = { query: () => assert.fail("the transaction was used") };
        const refused = { code: "NOTSUPPORTED", message: /tx needs a log in PostgreSQL/ };
        await assert.rejects(here.db.queue("default").push("a", { tx }), refused);
        await assert.rejects(here.db.queue("default").pushMany(["a"], { tx }), refused);
        await assert.rejects(here.db.sessions(steps).start(undefined, { tx }), refused);
        assert.deepEqual(await here.db.queue("default").count(), noTasks);
      });

    test("consume and work throw synchronously on invalid options", () => {
      const jobs = here.db.queue("default");
      assert.throws(() => jobs.consume({ prefetch: 0 }), /prefetch is 0/);
      assert.throws(() => jobs.work({ concurrency: 1.5 }, () => {}), /concurrency is 1\.5/);
    });
  });
