/** Durations, definitions, and schemas of three libraries. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { TrubaError } from "../../src/base/errors.ts";
import {
  json,
  queue,
  type QueueDefinition,
  records,
  session,
} from "../../src/client/definitions.ts";
import type { RawIn } from "../../src/client/values.ts";
import type { QueueOptions } from "../../src/client/queues/queue-settings.ts";
import { type Duration, durationMs } from "../../src/client/duration.ts";
import type { ParsedValue } from "../../src/client/values.ts";
import { slotOf } from "../../src/slots/slots.ts";

function isBadValue(error: unknown): boolean {
  return error instanceof TrubaError && error.code === "BADVALUE";
}

// The grammar of durations is tested in test/base/time/duration.test.ts.
test("a duration is a number of milliseconds or a string with units", () => {
  const good: readonly Duration[] = [0, 1_500, 1.4, "1.5s", "1d12h"];
  assert.deepEqual(
    good.map((each) => durationMs(each, "x")),
    [0, 1_500, 1, 1_500, 129_600_000],
  );
  const refusal = { code: "BADVALUE", message: /^my delay is / };
  for (const bad of ["", "30", "-1s", "1w", "Infinitys", -1, NaN, Infinity, 2 ** 53])
    assert.throws(() => durationMs(bad as Duration, "my delay"), refusal);
});

/** The same schema in each library. `when` is transformed on reading. */
const libraries = {
  zod: z.object({
    to: z.string(),
    lines: z.array(z.object({ n: z.number() })),
    when: z.coerce.date(),
  }),
  valibot: v.object({
    to: v.string(),
    lines: v.array(v.object({ n: v.number() })),
    when: v.pipe(
      v.string(),
      v.transform((text) => new Date(text)),
    ),
  }),
  arktype: type({ to: "string", lines: type({ n: "number" }).array(), when: "string.date.parse" }),
};

suite("schemas (Standard Schema)", () => {
  for (const [name, schema] of Object.entries(libraries)) {
    const { values } = queue("typed", { schema });
    const good = { to: "ann", lines: [{ n: 1 }, { n: 2 }], when: "2026-01-02T03:04:05.000Z" };

    test(`${name}: a value is stored as JSON and transformed by the schema on reading`, async () => {
      const bytes = await values.encode(good);
      assert.deepEqual(JSON.parse(new TextDecoder().decode(bytes)), good);
      const read = (await values.decode(bytes)) as unknown as { when: Date };
      assert.deepEqual(read, { ...good, when: new Date(good.when) });
    });

    test(`${name}: an invalid value is rejected with the path of the invalid field`, () => {
      const bad = { ...good, lines: [{ n: 1 }, { n: "two" as unknown as number }] };
      assert.throws(
        () => values.encode(bad),
        (error) =>
          isBadValue(error) &&
          /queue "typed"/.test((error as Error).message) &&
          /lines(\[1\]|\.1)\.n/.test((error as Error).message),
      );
      assert.throws(() => values.decode(new TextEncoder().encode("{}")), isBadValue);
      assert.throws(() => values.decode(new TextEncoder().encode("{")), isBadValue);
      assert.throws(() => values.decode(Uint8Array.of(0x22, 0xff, 0x22)), isBadValue);
    });
  }

  test("a schema may be asynchronous", async () => {
    const { values } = records({
      schema: z.string().refine(async (text) => Promise.resolve(text !== "no")),
    });
    assert.equal(await values.decode(await values.encode("yes")), "yes");
    await assert.rejects(async () => values.encode("no"), isBadValue);
  });

  test("encode rejects dates, functions and bigints, which would not survive JSON", () => {
    const { values } = queue("dates", { schema: z.object({ at: z.date() }) });
    assert.throws(() => values.encode({ at: new Date() }), /at: .*date/i);
    const any = queue("any", { schema: z.any() }).values;
    assert.throws(() => any.encode(1n), isBadValue);
    assert.throws(() => any.encode(undefined), isBadValue);
    assert.throws(() => any.encode(() => 1), isBadValue);
  });

  test("without a schema, bytes are kept, strings become UTF-8 and other values become JSON", () => {
    const { values } = queue("raw");
    assert.deepEqual([...(values.encode("é") as Uint8Array)], [0xc3, 0xa9]);
    const bytes = Uint8Array.of(1, 2);
    assert.equal(values.encode(bytes), bytes);
    for (const value of [{ to: "ann" }, [1], 7, false, null])
      assert.equal(String(Buffer.from(values.encode(value) as Uint8Array)), JSON.stringify(value));
    for (const value of [new Map(), new ArrayBuffer(1), NaN, undefined as never])
      assert.throws(() => values.encode(value), /the value is .*, which JSON does not have/);
  });
});

function typeFor(priorities: QueueOptions["priorities"] & {}): string | undefined {
  return queue("q", { priorities }).settings.implementation;
}

/** `true` if A and B are the same type. Otherwise the assignment does not compile. */
type Same<A, B> = [A, B] extends [B, A] ? true : false;
type TypesOf<D> = D extends QueueDefinition<infer In, infer Out> ? [In, Out] : never;

suite("definitions", () => {
  test("a queue definition infers its input and output types from its schema", () => {
    const ofZod = queue("q", { schema: z.object({ n: z.number().default(1) }) });
    const zodTypes: Same<TypesOf<typeof ofZod>, [{ n?: number | undefined }, { n: number }]> = true;
    const ofValibot = queue("q", { schema: v.pipe(v.string(), v.transform(Number)) });
    const valibotTypes: Same<TypesOf<typeof ofValibot>, [string, number]> = true;
    const ofArktype = queue("q", { schema: type("string.numeric.parse") });
    const arktypeTypes: Same<TypesOf<typeof ofArktype>, [string, number]> = true;
    const raw = queue("q");
    const rawTypes: Same<TypesOf<typeof raw>, [RawIn, ParsedValue]> = true;
    const dated = queue("q", { schema: json<{ at: Date; all?: Date[] }>() });
    const datedTypes: Same<TypesOf<typeof dated>[1], { at: string; all?: string[] }> = true;
    assert.ok(datedTypes);
    assert.deepEqual([zodTypes, valibotTypes, arktypeTypes, rawTypes], [true, true, true, true]);
  });

  test("the priorities option selects the fifo, range or priority implementation", () => {
    assert.equal(queue("q").settings.implementation, "fifo");
    assert.equal(typeFor("any"), "priority");
    assert.equal(typeFor({ min: 0, max: 9 }), "range");
    assert.equal(typeFor({ min: 0, max: 65_535 }), "range");
    assert.equal(typeFor({ min: 0, max: 65_536 }), "priority");
    assert.equal(typeFor({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), "priority");
    assert.throws(() => typeFor({ min: 0.5, max: 2 }), isBadValue);
  });

  test("deadLetter: true names a dead-letter queue in the same slot", () => {
    for (const name of ["emails", "mail{eu}", "{a}b"]) {
      const dead = queue(name, { deadLetter: true }).settings.deadLetter;
      assert.ok(typeof dead === "string" && dead !== name && dead.endsWith(".dead"));
      assert.equal(slotOf(Buffer.from(dead)), slotOf(Buffer.from(name)), `${dead} of ${name}`);
    }
    for (const name of ["a}b", "{}x", "a}{b"])
      assert.throws(() => queue(name, { deadLetter: true }), isBadValue);
  });

  test("a definition converts durations to milliseconds and leaves omitted settings unset", () => {
    assert.deepEqual(queue("q", { lease: "2s", dedupWindow: "1m", maxDeliveries: 3 }).settings, {
      implementation: "fifo",
      leaseMs: 2_000,
      dedupMs: 60_000,
      maxDeliveries: 3,
    });
    assert.deepEqual(session("s", { delay: "1s", silence: "1m", repeats: 0, number: 7 }).settings, {
      number: 7,
      delayMs: 1_000,
      maxRepeats: 0,
      silenceMs: 60_000,
    });
    assert.throws(() => session("s", { spread: "soon" as "1s" }), /spread of session kind "s"/);
  });
});
