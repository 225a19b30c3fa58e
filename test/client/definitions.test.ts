/** The settings and schedules that definitions name, on every transport. See also deploys.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../src/base/assert.ts";
import type { WithSchedules } from "../../src/client/named-settings.ts";
import { json, queue, session } from "../../src/client/definitions.ts";
import type { QueueOptions } from "../../src/client/queues/queue-settings.ts";
import type { SchemaOrNone } from "../../src/client/values.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import type { ScheduleInfo } from "../../src/protocol/results/schedule-results.ts";
import { pluck, refusal, until } from "../support/checks.ts";
import { suiteWorld, ways } from "./ways.ts";

type Carts = ReturnType<typeof session<undefined>>;
type Declared = WithSchedules<object>["schedules"];

const nightly = { cron: "0 3 * * *" };
const quiet = { onError() {} };
const names = async (of: { schedules: { list(): Promise<readonly ScheduleInfo[]> } }) =>
  pluck(await of.schedules.list(), "schedule");

for (const way of ways)
  suite(`definitions ${way}`, () => {
    const here = suiteWorld(way);

    test("create applies the settings that a definition names, and leaves the others", async () => {
      const { db } = here;
      await db.queue("sms", { lease: "1m", maxSize: 5, keepValues: true }).create();
      const next = db.queue("sms", {
        rate: { max: 2, per: "1m" },
        maxSize: null,
        keepValues: false,
      });
      assert.equal(await next.create(), false);
      await db.queue("sms", { schema: json() }).create();
      const { leaseMs, maxSize, rate, ratePeriodMs, keepValues } = await next.stats();
      assert.deepEqual(
        [leaseMs, maxSize, rate, ratePeriodMs, keepValues],
        [60_000, null, 2, 60_000, undefined],
      );
    });

    test("a result schema turns results on, but does not replace a declared keep", async () => {
      const { db } = here;
      const keepOf = async (name: string, options?: QueueOptions<undefined, SchemaOrNone>) => {
        await db.queue(name, options).create();
        return (await db.queue(name).stats()).keepMs;
      };
      assert.equal(await keepOf("new-results"), undefined);
      assert.equal(await keepOf("new-results", { result: json() }), 3_600_000);
      assert.equal(await keepOf("long-results", { keep: "7d" }), 604_800_000);
      assert.equal(await keepOf("long-results", { result: json() }), 604_800_000);
    });

    test("keepDead and deadLetter replace each other", async () => {
      const kept = here.db.queue("dying", { keepDead: { count: 5 } });
      for (const each of [kept, here.db.queue("dying", { deadLetter: true }), kept]) {
        await each.create();
        const { deadLetter, keepDeadCount } = await each.stats();
        const expected = each === kept ? [null, 5] : ["{dying}.dead", undefined];
        assert.deepEqual([deadLetter, keepDeadCount], expected);
      }
    });

    test("create and work add priorities; only create refuses a queue that cannot have them", async () => {
      const { db } = here;
      await db.queue("ranked").create();
      const ranked = db.queue("ranked", { priorities: { min: 0, max: 5 } });
      await ranked.create();
      await ranked.push({}, { priority: 5 });
      const done: unknown[] = [];
      const wider = db.queue("ranked", { priorities: { min: 0, max: 9 } });
      await using _first = wider.work(({ priority }) => void done.push(priority));
      await until(() => done.length === 1);
      await _first.stop();
      await wider.push({}, { priority: 9 });
      const reversed = db.queue("ranked", { priorities: "any", order: "highest" });
      await assert.rejects(reversed.create(), { code: "QUEUEEXISTS" });
      await using _second = reversed.work(({ priority }) => void done.push(priority));
      await until(() => done.length === 2);
    });

    test("a worker takes no task before its rate applies, also in a queue that is created anew", async () => {
      const plain = (await here.other()).queue("calls");
      const fill = async () => {
        await plain.create();
        await plain.pushMany([{}, {}, {}, {}, {}]);
      };
      await fill();
      let count = 0;
      const rated = here.db.queue("calls", { rate: { max: 2, per: "1h" } });
      await using _worker = rated.work({ concurrency: 5, ...quiet }, () => count++);
      for (const expected of [2, 4]) {
        await until(async () => count >= expected && (await plain.count()).leased === 0);
        assert.deepEqual([count, (await plain.count()).waiting], [expected, 3]);
        // The node may apply both at once, so that the queue is never seen missing.
        if (expected === 2)
          await Promise.all([plain.delete(), way === "over HTTP" || plain.create()]).then(fill);
      }
    });

    test("each way to use a session kind applies its settings", async () => {
      const { db } = here;
      await db.sessions("carts", { delay: "1m" }).create();
      const uses = [
        (defined: Carts) => db.sessions(defined).create(),
        (defined: Carts) => db.sessions(defined).start({}, { after: "1h" }),
        async (defined: Carts) => (await db.sessions(defined).new({})).delete(),
        (defined: Carts) =>
          db.atomic((group) => void group.sessions(defined).start({}, { after: "1h" })),
      ];
      const stored = async () =>
        (await db.sessions("carts").kinds()).find((k) => k.kind === "carts");
      for (const [repeats, use] of uses.entries()) {
        await use(session("carts", { repeats }));
        const { maxRepeats, delayMs } = must(await stored());
        assert.deepEqual([maxRepeats, delayMs], [repeats, 60_000]);
      }
      await using _handling = db.sessions("carts", { repeats: 9 }).handle(() => ({ delete: true }));
      await until(async () => (await stored())?.maxRepeats === 9);
    });

    test("the set of schedules is exact, and those from schedules.create stay", async () => {
      const { db } = here;
      const targets = [
        (schedules?: Declared) => db.queue("digests", { schedules }),
        (schedules?: Declared) => db.sessions("digests", { schedules }),
        (schedules?: Declared) => db.workflows("digests", { schedules }),
      ];
      for (const targetOf of targets) {
        const apply = async (schedules?: Declared) => {
          const target = targetOf(schedules);
          await ("create" in target ? target.create() : target.start());
          return names(target);
        };
        assert.deepEqual(await apply({ digest: nightly, tidy: nightly }), ["digest", "tidy"]);
        await targetOf().schedules.create("for-ann", {}, nightly);
        assert.deepEqual(await apply({ daily: nightly, tidy: nightly }), [
          "daily",
          "for-ann",
          "tidy",
        ]);
        assert.deepEqual(await apply(undefined), ["daily", "for-ann", "tidy"]);
        assert.deepEqual(await apply({}), ["for-ann"]);
        await assert.rejects(targetOf().schedules.run("tidy"), { code: "NOSCHEDULE" });
        assert.equal(await targetOf().schedules.delete("tidy"), false);
      }
    });

    test("a declared schedule has its value and settings, and several can fire at once", async () => {
      const now = { every: "1h", immediately: true } as const;
      const schedules = {
        first: { ...now, value: { to: "né" }, priority: 2n ** 60n, name: "mail" },
        second: { ...now, value: { to: "bob" } },
      };
      const schema = z.object({ to: z.string() });
      const mails = here.db.queue("mails", { schema, priorities: "any", schedules });
      await mails.create();
      const tasks = (await mails.peek()).map(({ value, priority, name }) => [
        value.to,
        priority,
        name,
      ]);
      assert.deepEqual(tasks, [
        ["bob", 0, undefined],
        ["né", 2n ** 60n, "mail"],
      ]);
    });

    test("a refused definition names its schedule, and changes nothing", async () => {
      const { db } = here;
      await db.queue("strict", { schedules: { old: nightly } }).create();
      const schema = z.object({ to: z.string() });
      const cases: [object, RegExp][] = [
        [{ schedules: { new: { cron: "0 25 * * *" } } }, /schedule "new" of queue "strict": .*25/],
        [{ schedules: { new: {} } }, /schedule "new" of queue "strict": .*cron/],
        [{ schema, schedules: { new: { ...nightly, value: { to: 7 } } } }, /schedule "new".*to/],
        [{ schema, schedules: { new: nightly } }, /schedule "new"/],
        [
          { maxPayload: 2, schedules: { a: nightly, new: { ...nightly, value: "long" } } },
          /4 bytes/,
        ],
      ];
      for (const [options, message] of cases) {
        const strict = db.queue("strict", { lease: "1h", ...options });
        assert.match((await refusal(strict.create())).message, message);
        await assert.rejects(strict.work(quiet, () => {}).finished(), { message });
        assert.deepEqual([await names(strict), (await strict.stats()).leaseMs], [["old"], 30_000]);
      }
    });

    test("deleting a queue or closing a kind removes its declared schedules", async () => {
      const { db } = here;
      const options = { schedules: { tidy: nightly } };
      for (const target of [db.queue("passing", options), db.sessions("passing", options)]) {
        await target.create();
        await ("closeKind" in target ? target.closeKind() : target.delete());
        assert.deepEqual(await names(target), []);
        await target.create();
        assert.deepEqual(await names(target), ["tidy"]);
      }
    });

    test("a definition that is copied under another name applies to that name", async () => {
      const { db } = here;
      await Promise.all(["template", "copy"].map((name) => db.queue(name).create()));
      await db.queue({ ...queue("template", { maxSize: 3 }), name: "copy" }).create();
      const sizes = ["template", "copy"].map(
        async (name) => (await db.queue(name).stats()).maxSize,
      );
      assert.deepEqual(await Promise.all(sizes), [null, 3]);
    });

    test("a schedule whose names exceed the key of its row is refused", async () => {
      const long = here.db.queue("q".repeat(250));
      await long.create();
      const message = /257 characters together; the limit is 248/;
      await assert.rejects(long.schedules.create("nightly", {}, nightly), { message });
      await assert.rejects(long.schedules.pause("nightly"), { code: "NOSCHEDULE" });
      assert.equal(await long.schedules.delete("nightly"), false);
    });
  });

test("schedules of a wrong shape are refused where they are defined", () => {
  for (const define of [queue, session, workflow] as ((name: string, options: object) => unknown)[])
    for (const [schedules, message] of [
      [[nightly], /it must be an object/],
      [new Map([["a", nightly]]), /it must be an object/],
      [{ a: "0 3 * * *" }, /the options of schedule "a"/],
      [{ a: { cronn: "0 3 * * *" } }, /"cronn" is not an option of schedule "a".*cron/],
      [{ "a b": nightly }, /the name of a schedule/],
    ] as [never, RegExp][])
      assert.throws(() => define("x", { schedules }), { code: "BADVALUE", message });
});
