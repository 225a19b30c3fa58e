/** Calls from plain JavaScript: errors name misspelt options and missing arguments. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import { connect } from "../../src/embedded/connect.ts";
import { queue, records, session, json } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { refusal, until } from "../support/checks.ts";
import { closedPort } from "../support/resources.ts";
import { noTasks, suiteWorld, ways } from "./ways.ts";

/** An object as untyped JavaScript sees it. */
type Anything = Record<string, (...given: unknown[]) => unknown>;
const untyped = (value: unknown): Anything => value as Anything;

/** Returns calls with a misspelt option, each with the intended name. */
async function misspeltCalls(db: Truba): Promise<readonly (readonly [string, () => unknown])[]> {
  const all = untyped(db);
  const jobs = untyped(db.queue("default"));
  const kind = untyped(db.sessions("steps"));
  const values = untyped(db.records());
  const doc = untyped(db.document("default"));
  const owned = untyped(await db.sessions("steps").new());
  await db.queue("default").push("x");
  const task = await db.queue("default").pop();
  const key = crypto.randomUUID();
  const nobody = `127.0.0.1:${await closedPort()}`;
  const misspelt = { signla: 1 };
  const inGroup = (record: (group: Anything) => unknown): unknown =>
    db.atomic((group) => void record(untyped(group)));
  return [
    ["delay", () => jobs["push"]?.("x", { delayMs: 3_600_000 })],
    ["requestId", () => jobs["push"]?.("x", { request_id: "a" })],
    ["ifAbsent", () => jobs["create"]?.({ ifAbsnt: true })],
    ["lease", () => jobs["alter"]?.({ leaseMs: 1_000 })],
    ["requestId", () => jobs["alter"]?.({}, { requestID: "a" })],
    ["wait", () => jobs["pop"]?.({ waitMs: 10 })],
    ["lease", () => jobs["popMany"]?.(2, { leases: "1m" })],
    ["prefetch", () => jobs["consume"]?.({ prefech: 2 })],
    ["concurrency", () => jobs["work"]?.({ concurency: 8 }, () => {})],
    ["first", () => jobs["work"]?.({ backoff: { frist: 1 } }, () => {})],
    ["state", () => jobs["peek"]?.({ states: "dead" })],
    ["state", () => jobs["purge"]?.({ State: "dead" })],
    ["task", () => jobs["revive"]?.({ tasks: 1 })],
    ...["count", "stats", "pause", "resume", "delete"].map(
      (name) => ["signal", () => jobs[name]?.(misspelt)] as const,
    ),
    ["delay", () => untyped(task)["nack"]?.({ delayMs: 1 })],
    ["detached", () => kind["new"]?.("x", { detachd: true })],
    ["concurrency", () => kind["handle"]?.({ concurrent: 2 }, () => {})],
    ["state", () => kind["list"]?.({ stat: "dead" })],
    ["signal", () => kind["get"]?.("a", misspelt)],
    ["signal", () => kind["revive"]?.("a", misspelt)],
    ["signal", () => kind["kinds"]?.(misspelt)],
    ["signal", () => kind["closeKind"]?.(misspelt)],
    ["signal", () => owned["append"]?.("x", misspelt)],
    ["signal", () => owned["replace"]?.("x", misspelt)],
    ["signal", () => owned["touch"]?.(misspelt)],
    ["signal", () => owned["store"]?.(0, misspelt)],
    ["signal", () => owned["delete"]?.(misspelt)],
    ["ifVersion", () => values["set"]?.(key, "x", { ifVersoin: 1 })],
    ["signal", () => values["get"]?.(key, misspelt)],
    ["ifVersion", () => values["delete"]?.(key, { ifversion: 1 })],
    ["at", () => doc["get"]?.({ att: 1 })],
    ["dryRun", () => doc["patch"]?.([], { dryrun: true })],
    ["ifHash", () => doc["put"]?.({}, { ifhash: "none" })],
    ["count", () => doc["history"]?.({ counts: 1 })],
    ["count", () => doc["conflicts"]?.({ counts: 1 })],
    ["signal", () => doc["status"]?.(misspelt)],
    ["signal", () => doc["evict"]?.("a", misspelt)],
    ["signal", () => doc["subscribe"]?.(misspelt)],
    ["after", () => all["queues"]?.({ afer: "a" })],
    ["after", () => all["documents"]?.({ afer: "a" })],
    ["requestId", () => all["atomic"]?.(() => {}, { requestid: "a" })],
    [
      "priority",
      () => inGroup((group) => untyped(group["queue"]?.("default"))["push"]?.("x", { priorty: 1 })),
    ],
    ["delay", () => inGroup((group) => group["nack"]?.(task, { delayMs: 1 }))],
    [
      "ifAbsent",
      () => inGroup((group) => untyped(group["records"]?.())["set"]?.(key, "x", { ifAbsnt: true })),
    ],
    ["lease", () => untyped({ queue })["queue"]?.("jobs", { leaseMs: 600_000 })],
    ["min", () => untyped({ queue })["queue"]?.("jobs", { priorities: { mn: 0, max: 1 } })],
    ["silence", () => untyped({ session })["session"]?.("steps", { silent: "1s" })],
    ["schema", () => untyped({ records })["records"]?.({ scheme: {} })],
    ["timeout", () => untyped({ connect })["connect"]?.(nobody, { timeuot: 1 })],
    ["authorities", () => untyped({ connect })["connect"]?.(nobody, { tls: { authority: "" } })],
    ["token", () => untyped({ connectHttp })["connectHttp"]?.(`http://${nobody}`, { tokn: "" })],
  ];
}

suite("arguments from untyped JavaScript", () => {
  test("every method rejects an unknown option and suggests the intended one", async () => {
    await using db = await open({ memory: true, sessions: [session("steps")] });
    for (const [meant, call] of await misspeltCalls(db)) {
      const { code, message } = await refusal(call);
      assert.equal(code, "BADVALUE", call.toString());
      assert.match(
        message,
        new RegExp(`is not an option of .*; did you mean ${meant}\\?$`),
        call.toString(),
      );
    }
    const text = (await refusal(() => untyped(db.records())["set"]?.("a", "x", { ttl: 60 })))
      .message;
    assert.equal(
      text,
      '"ttl" is not an option of set; valid options: ifAbsent, ifPresent, ifVersion, expiry, signal, requestId',
    );
    assert.equal((await db.queue("default").count()).waiting, 0, "nothing was done");
  });

  test("open rejects an unknown option with BADCONFIG", async () => {
    const wrong = untyped({ open });
    const { code, message } = await refusal(() => wrong["open"]?.({ memory: true, partition: 4 }));
    assert.deepEqual(
      [code, message],
      ["BADCONFIG", '"partition" is not an option of open; did you mean partitions?'],
    );
  });

  test("the error for a missing name, key, handler or task names the argument", async () => {
    await using db = await open({ memory: true, sessions: [session("steps")] });
    const all = untyped(db);
    const named: readonly (readonly [RegExp, () => unknown])[] = [
      [/the name of a queue is undefined/, () => all["queue"]?.()],
      [/the name of a queue is null/, () => all["queue"]?.(null)],
      [/the kind of a session is undefined/, () => all["sessions"]?.()],
      [/the name of a document is undefined/, () => all["document"]?.()],
      [/the callback of atomic is undefined/, () => all["atomic"]?.()],
      [/the key of a record is undefined/, () => untyped(db.records())["get"]?.()],
      [/the key of a record is undefined/, () => untyped(db.records())["set"]?.(undefined, "x")],
      [/the key of a record is undefined/, () => untyped(db.records())["delete"]?.()],
      [/the id of a session is undefined/, () => untyped(db.sessions("steps"))["get"]?.()],
      [/the handler of work is an object/, () => untyped(db.queue("default"))["work"]?.({})],
      [
        /the handler of handle is undefined/,
        () => untyped(db.sessions("steps"))["handle"]?.({}, undefined),
      ],
      [/undefined is not a task/, () => db.atomic((group) => void untyped(group)["ack"]?.())],
      [
        /undefined is not a session/,
        () => db.atomic((group) => void untyped(untyped(group)["session"]?.())["touch"]?.()),
      ],
      [/the options of push are 5/, () => untyped(db.queue("default"))["push"]?.("x", 5)],
    ];
    for (const [text, call] of named) assert.match((await refusal(call)).message, text);
  });

  test("an option set to undefined is treated as omitted", async () => {
    await using db = await open({ memory: true });
    await untyped(db.queue("default"))["push"]?.("x", { delay: undefined, delayMs: undefined });
    assert.equal((await db.queue("default").count()).waiting, 1);
  });
});

/** They need a value: see missing-values.test.ts. */
const guards = /^(tx|if(Version|Absent|Present|Hash)|dryRun)$/;

/** Calls with `null` for each option that the method's error lists as valid, except the guards. */
async function withNulls<T>(call: (options: never) => T, given = {}): Promise<T> {
  const { message } = await refusal(() => call({ "?????????": 1 } as never));
  const names = message.split("valid options: ")[1]?.split(", ") ?? assert.fail(message);
  const nulls = names.filter((name) => !guards.test(name)).map((name) => [name, null]);
  return call({ ...Object.fromEntries(nulls), ...given } as never);
}

for (const way of ways)
  suite(`odd options, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [session("steps")] });

    test("null means not given, for the other options of a queue's calls", async () => {
      const jobs = here.db.queue(await withNulls((nulls) => queue("nulls", nulls)));
      assert.equal(await withNulls((nulls) => jobs.create(nulls), { ifAbsent: null }), true);
      for (const _ of [1, 2, 3]) await withNulls((nulls) => jobs.push("x", nulls));
      assert.equal((await withNulls((nulls) => jobs.peek(nulls))).length, 3);
      const task = await withNulls((nulls) => jobs.pop(nulls));
      await task?.extend(null as never);
      await withNulls((nulls) => task?.nack(nulls));
      const aborted: boolean[] = [];
      await using _worker = await withNulls((nulls) =>
        jobs.work(nulls, async (_, { signal }) => {
          await setTimeout(10);
          aborted.push(signal.aborted);
        }),
      );
      await until(() => aborted.length >= 3);
      assert.deepEqual(aborted, [false, false, false]);
      await withNulls((nulls) => jobs.schedules.create("s", "x", nulls), { cron: "@yearly" });
    });

    test("null means not given for records, sessions, runs, documents and groups", async () => {
      const { db } = here;
      assert.equal((await withNulls((nulls) => db.records().set("k", "v", nulls))).created, true);
      await withNulls((nulls) => db.atomic((group) => void group.records().set("k", "w", nulls)));
      assert.equal(await withNulls((nulls) => db.records().delete("k", nulls)), true);
      await withNulls((nulls) => db.sessions("steps").start("x", nulls));
      assert.equal((await withNulls((nulls) => db.sessions("steps").list(nulls))).length, 1);
      const runs = db.workflows(workflow("order"));
      for (const _ of [1, 2]) await withNulls((nulls) => runs.start(1, nulls));
      assert.equal((await withNulls((nulls) => runs.list(nulls))).length, 2);
      await withNulls((nulls) => db.document("d").put([1], nulls));
      assert.deepEqual((await withNulls((nulls) => db.document("d").get(nulls))).value, [1]);
    });

    test("null stays a value where it removes a setting or is a task's result", async () => {
      const jobs = await here.queue(queue("kept", { maxSize: 5, result: json() }));
      await jobs.alter({ maxSize: null });
      assert.equal((await jobs.stats()).maxSize, null);
      const { task } = await jobs.push("x");
      await (await jobs.pop())?.ack({ result: null });
      assert.equal(await jobs.result(task), null);
    });

    test("P9: an integer may stand for text, and its digits for the integer", async () => {
      const jobs = await here.queue(queue("loose", { priorities: "any", maxSize: "9" as never }));
      await jobs.push("x", { dedup: 17, priority: "-5" } as never);
      assert.equal((await jobs.push("x", { dedup: "17" })).duplicate, true);
      const [task] = await jobs.peek({ count: "1", state: "WAITING" } as never);
      assert.deepEqual([task?.priority, (await jobs.stats()).maxSize], [-5, 9]);
      const set = (ifAbsent: number) => here.db.records().set("loose", "v", { ifAbsent } as never);
      await set(1);
      await set(0);
      await assert.rejects(set(1), { code: "EXISTS" });
    });

    test("an option of the wrong type fails with its name, and a held task stays held", async () => {
      const jobs = await here.queue(queue("typed"));
      await jobs.push("held");
      const task = (await jobs.pop()) ?? assert.fail();
      const push = (options: never) => jobs.push("x", options);
      for (const [call, options] of [
        [push, { requestId: 17 }],
        [push, { signal: new AbortController() }],
        [push, { delay: true }],
        [push, { expiry: [5] }],
        [push, { dedup: {} }],
        [push, { priority: "high" }],
        [(given: never) => task.nack(given), { dead: "yes" }],
        [(given: never) => jobs.work(given, () => {}), { onError: "log" }],
        [(given: never) => here.db.document("d").put(1, given), { until: "finally" }],
      ] as const) {
        const { code, message } = await refusal(() => call(options as never));
        assert.deepEqual([code, message.split(" ")[0]], ["BADVALUE", ...Object.keys(options)]);
      }
      await task.ack();
      assert.deepEqual(await jobs.count(), noTasks);
    });
  });
