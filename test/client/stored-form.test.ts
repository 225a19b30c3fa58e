/** What is stored of a value with a schema. Random cases are in `true-values.test.ts`. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { suite, test } from "node:test";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { must } from "../../src/base/assert.ts";
import { minLevel } from "../../src/base/feature-level.ts";
import { detached } from "../../src/machines/owner.ts";
import { withChecksum } from "../../src/protocol/request-id-spelling.ts";
import { open, queue, type Truba, VirtualClock } from "../../src/index.ts";
import { refusal } from "../support/checks.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, suiteWorld, ways } from "./ways.ts";

async function stored(schema: StandardSchemaV1, value: unknown): Promise<unknown> {
  return JSON.parse(Buffer.from(await queue("q", { schema }).values.encode(value)).toString());
}

class Note {
  readonly #data: object;
  constructor(data: object) {
    this.#data = data;
  }
  has(name: string): boolean {
    return name in this.#data;
  }
}

const withOtherKeys = (all: object) =>
  Object.fromEntries(Object.entries(all).map(([key, item]) => [`_${key}`, item]));
const named = z.object({ name: z.string() });
const user = { name: "ann", hash: "secret" };

suite("the stored form of a value", () => {
  const cases: Record<string, readonly [StandardSchemaV1, given: unknown, stored?: unknown]> = {
    "a computed member is not stored": [
      named.transform((u) => ({ ...u, size: u.name.length })),
      user,
      { name: "ann" },
    ],
    "an output that is not an object still drops a member": [
      named.transform(({ name }) => name),
      user,
      { name: "ann" },
    ],
    "a member of another option of a union is dropped": [
      z.union([z.object({ hash: z.string(), admin: z.boolean() }), named]),
      user,
      { name: "ann" },
    ],
    "an empty object drops everything": [z.object({}), user, {}],
    "an asynchronous schema drops a member": [
      named.refine(async () => true),
      user,
      { name: "ann" },
    ],
    "a schema that changes its argument drops a member": [
      z.preprocess((given: Partial<typeof user>) => (delete given.hash, given), z.any()),
      user,
      { name: "ann" },
    ],
    "a loose object keeps all": [
      z.looseObject({ n: z.number().default(1) }),
      user,
      { ...user, n: 1 },
    ],
    "a member that only a check needs is kept": [
      z.object({ a: z.string(), again: z.string() }).transform(({ a }) => ({ a })),
      { a: "x", again: "x" },
    ],
    "an optional member that an instance hides is kept": [
      z
        .object({ id: z.number(), text: z.string().optional() })
        .transform(({ id, text }) => ({ id, note: new Note({ text }) })),
      { id: 1, text: "t" },
    ],
    "an object that is passed on unread is kept": [
      z.object({ raw: z.any().transform((raw: object) => new Note(raw)) }),
      { raw: user },
    ],
    "an object that a check has looked into is kept": [
      z
        .object({ raw: z.custom<typeof user>((raw) => Object(raw).name) })
        .transform(({ raw }) => [raw]),
      { raw: user },
    ],
    "the entries of a Map are kept": [
      z.record(z.string(), z.string()).transform((all) => new Map(Object.entries(all))),
      user,
    ],
    "a transformed default is not stored, and another is": [
      v.object({
        cents: v.pipe(
          v.optional(v.number(), 5),
          v.transform((n) => n * 100),
        ),
        n: v.optional(v.number(), 1),
      }),
      {},
      { n: 1 },
    ],
    "a default that JSON lacks is not stored": [
      z.object({ big: z.bigint().default(1n), tags: z.set(z.string()).default(new Set()) }),
      {},
    ],
    "a member named __proto__ stays a member": [
      z.object({ any: z.any() }),
      JSON.parse('{"any":{"__proto__":1},"x":1}'),
      JSON.parse('{"any":{"__proto__":1}}'),
    ],
  };
  for (const [title, [schema, given, expected = given]] of Object.entries(cases))
    test(title, async () => assert.deepEqual(await stored(schema, given), expected));

  test("the time is stored as a default, and always refused as a computed member", async () => {
    for (let round = 0; round < 20; round++) {
      const timed = z.object({
        at: z.number().default(Date.now),
        on: z.coerce.date().default(() => new Date()),
      });
      assert.deepEqual(Object.keys((await stored(timed, {})) as object), ["at", "on"]);
      const unstable = [
        named.transform((given) => ({ ...given, at: Date.now() })),
        z.object({ at: z.date().default(() => new Date()) }),
        z
          .object({ made_at: z.number().default(Date.now) })
          .transform((given) => ({ at: given.made_at })),
      ];
      for (const schema of unstable)
        await assert.rejects(
          stored(schema, { name: "" }),
          /generates the member "at" .* your own code/,
        );
    }
  });

  test("a member that an instance may or may not keep is refused", async () => {
    const schema = type({ name: "string" }).pipe((given) => new Note(given));
    await assert.rejects(stored(schema, user), /does not read the member "hash"/);
    assert.deepEqual(await stored(schema, { name: "ann" }), { name: "ann" });
  });

  test("the number of checks does not grow with the size of a value", async () => {
    let checksCount = 0;
    const row = named.transform(({ name }) => ({ title: name }));
    const schema = z
      .record(z.string(), row)
      .refine(() => ++checksCount)
      .transform(withOtherKeys);
    const given = Object.fromEntries(Array.from({ length: 2_000 }, (_, at) => [`k${at}`, user]));
    assert.doesNotMatch(JSON.stringify(await stored(schema, given)), /secret/);
    assert.ok(checksCount <= 4, `${checksCount} checks`);
  });
});

const payment = z.object({ cents: z.number(), id: z.string().default(randomUUID) });

test("a schedule refuses a generated default, and its firings get a constant one", async () => {
  await using db = await open({ memory: true });
  const every = { every: "1d" } as const;
  for (const make of [randomUUID, Date.now]) {
    const schema = z.object({ id: z.any().default(make) });
    const owners = [
      db.queue("default", { schema }),
      db.sessions("k", { record: schema }),
      db.workflows("w", { input: schema }),
    ];
    for (const { schedules } of owners)
      await assert.rejects(schedules.create("s", {}, every), /"id" .* all its firings would share/);
  }
  const tasks = db.queue("default", { schema: z.object({ count: z.number().default(10) }) });
  await tasks.schedules.create("s", {}, every);
  await tasks.schedules.run("s");
  assert.deepEqual((await tasks.pop())?.value, { count: 10 });
});

const hanging = z.any().refine((value) => value !== "hang" || new Promise(() => {}));

test("every write ends at its timeout if its schema hangs, and later writes succeed", async () => {
  const clock = new VirtualClock();
  await using db = await open({ memory: true, clock });
  const schema = hanging;
  const [tasks, sessions] = [db.queue("default", { schema }), db.sessions("k", { record: schema })];
  const runs = db.workflows("w", { input: schema, signals: { go: schema } });
  await sessions.create();
  const session = await sessions.new("first");
  const writes: ((value: string) => Promise<unknown>)[] = [
    (value) => tasks.push(value),
    (value) => tasks.pushMany([value]),
    (value) => tasks.pushEach([{ value }]),
    (value) => tasks.schedules.create("s", value, { every: "1d" }),
    (value) => db.atomic((group) => void group.queue("default", { schema }).push(value)),
    (value) => db.records({ schema }).set("key", value),
    (value) => db.document("d", schema).put(value),
    (value) => sessions.new(value),
    (value) => sessions.start(value),
    (value) => sessions.signal(session.id, value),
    (value) => runs.start(value),
    (value) => runs.start(value, { id: "r" }),
    (value) => runs.signal("r", "go", value),
  ];
  for (const write of writes) {
    const hung = refusal(write("hang"));
    await clock.advance("31s");
    assert.match((await hung).message, /schema has not answered within 30000 ms/, String(write));
    await Promise.all([write("fine"), clock.advance(0)]);
  }
});

test("a task whose schema hangs at its delivery fails, and frees its handler", async () => {
  const clock = new VirtualClock();
  await using db = await open({ memory: true, clock });
  await db.queue("default").pushMany(['"hang"', '"fine"']);
  const seen: unknown[] = [];
  const onError = (error: unknown) => void seen.push((error as Error).message);
  db.queue("default", { schema: hanging }).work({ onError }, ({ value }) => seen.push(value));
  await clock.advance(30_500);
  assert.match(
    seen.join(),
    /^the value's asynchronous schema has not answered within 30000 ms,fine/,
  );
});

for (const way of ways)
  suite(`a repeated write whose schema generates a default, ${way}`, () => {
    const world = suiteWorld(way);
    const writes: Record<
      string,
      (db: Truba, cents: number, requestId: string) => Promise<unknown>
    > = {
      push: (db, cents, requestId) =>
        db.queue("default", { schema: payment }).push({ cents }, { requestId }),
      pushEach: (db, cents, requestId) =>
        db.queue("default", { schema: payment }).pushEach([{ value: { cents } }], { requestId }),
      set: (db, cents, requestId) =>
        db.records({ schema: payment }).set("key", { cents }, { requestId }),
      session: (db, cents, requestId) =>
        db.sessions("k", { record: payment }).start({ cents }, { requestId }),
      start: (db, cents, requestId) =>
        db.workflows("w", { input: payment }).start({ cents }, { requestId }),
      atomic: async (db, cents, requestId) =>
        (
          await db.atomic((group) => group.queue("default", { schema: payment }).push({ cents }), {
            requestId,
          })
        ).value,
    };
    for (const [name, write] of Object.entries(writes))
      test(`${name} gives the first response, and refuses another value`, async () => {
        await world.db.sessions("k").create();
        const [first, second] = await Promise.all([1, 2].map(() => write(world.db, 5, name)));
        assert.deepEqual([second, await write(await world.other(), 5, name)], [first, first]);
        assert.equal((await refusal(write(world.db, 6, name))).code, "REQUESTREUSED");
      });

    test("a put of a document is refused, since its repeat would differ", async () => {
      const put = world.db.document("d", payment).put({ cents: 5 }, { requestId: "put" });
      await assert.rejects(put, /generates the member "id" anew for each repeat/);
    });
  });

test("before the upgrade has finished, a repeat with another default is refused and not applied", async (t) => {
  const node = await TestNode.start({ maxLevel: minLevel });
  const db = await clientOf(node, "over RESP");
  t.after(() => db.close().then(() => node.stop()));
  const tasks = db.queue("default", { schema: payment });
  const push = () => tasks.push({ cents: 5 }, { requestId: "order-17" });
  await push();
  assert.equal((await refusal(push())).code, "REQUESTREUSED");
  const request = { queue: "default", payload: Buffer.from("x") };
  const context = { owner: detached, requestId: withChecksum("order-18", 1) };
  const early = await refusal(node.node.requests.call("queue.push", request, context));
  assert.deepEqual([early.code, must(await tasks.count()).waiting], ["NOTSUPPORTED", 1]);
});
