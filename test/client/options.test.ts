/** Calls from plain JavaScript: errors name misspelt options and missing arguments. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import { queue, records, session } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { refusal } from "../checks.ts";
import { closedPort } from "../resources.ts";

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
