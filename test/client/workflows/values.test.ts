import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import * as z from "zod";
import { WorkflowValue } from "../../../src/client/workflows/definition.ts";
import {
  acceptedOutput,
  changeBySchema,
} from "../../../src/client/workflows/runner/calls/schema-change.ts";
import { workflow, type WorkflowFunction } from "../../../src/index.ts";
import { hanging, workshop } from "./workshop.ts";

describe("values that the code gets without a step", () => {
  test("now, uuid and an input's default are durable before the first step starts", async () => {
    await using w = await workshop(workflow("w", { input: z.string().default(randomUUID) }));
    const code: WorkflowFunction = async (ctx, input) => {
      const values = [ctx.now(), ctx.uuid(), ctx.uuid(), input];
      await ctx.step("a", (step) => w.ran.push(values) === 1 && hanging(step));
      await ctx.sleep("1m");
      return [...values, ctx.uuid(), ctx.now()];
    };
    const { createdAtMs } = await w.start();
    await w.after("1h");
    (await w.deploy(code))?.close();
    await w.after("1h");
    await w.deploy(code);
    await w.deploy();
    await w.after("1h");
    await w.deploy(code);
    const result = (await w.after()).result as unknown[];
    assert.deepEqual(w.ran, [result.slice(0, 4), result.slice(0, 4)]);
    assert.deepEqual([result[0], result[5]], [createdAtMs + 3_600_000, w.clock.wallMs()]);
    assert.equal(new Set(result.slice(1, 5).map((id) => z.uuidv4().parse(id))).size, 4);
  });

  test("an input, a signal and a child's result keep their first output when their schema would differ", async () => {
    let isOver = false;
    const schema = z
      .object({ id: z.string().default(randomUUID), at: z.coerce.date() })
      .refine(() => !isOver);
    await using w = await workshop(workflow("w", { input: schema, signals: { go: schema } }));
    const kid = workflow("kid", { result: schema });
    w.db.workflows(kid).work(async () => ({ at: 3 }));
    await w.deploy(async (ctx, input) => {
      w.ran.push([input, await ctx.waitFor("go"), await ctx.child("kid", kid)]);
      await ctx.sleep("1h");
    });
    await w.start({ at: 1 });
    await w.runs.signal("r", "go", { at: 2 });
    await w.after();
    isOver = true;
    assert.equal((await w.after("1h")).state, "done");
    assert.deepEqual(w.ran, [w.ran[0], w.ran[0]]);
    assert.deepEqual(
      (w.ran[1] as { at: Date }[]).map(({ at }) => at.getTime()),
      [1, 2, 3],
    );
  });

  test("isLong turns true at half of the history, at the same call whatever the later limit", async () => {
    await using w = await workshop(workflow("w", { maxBytes: 100_000 }));
    const code: WorkflowFunction = async (ctx) => {
      let pages = 0;
      for (; !ctx.isLong; pages++) await ctx.step("page", () => "x".repeat(20_000));
      w.ran.push(pages);
      await ctx.sleep("1h");
    };
    await w.deploy(code);
    await w.start();
    await w.deploy(code, { as: workflow("w") });
    assert.deepEqual([(await w.after("1h")).state, w.ran, w.warnings], ["done", [3, 3], []]);
  });
});

const replayed = async (json: unknown, first: z.ZodType, later = first, maxBytes = 1_000) => {
  const stored = JSON.stringify({
    change: await changeBySchema(new WorkflowValue(first, "x"), json, maxBytes),
  });
  return acceptedOutput(new WorkflowValue(later, "x"), json, JSON.parse(stored).change);
};

describe("the stored change of a schema", () => {
  const plain: unknown[] = [
    undefined,
    null,
    0,
    "a",
    [],
    [1],
    [1, [2]],
    {},
    { a: 1, b: {} },
    { b: [], a: 1 },
    JSON.parse('{"__proto__":{"a":1},"length":2}'),
  ];

  test("any output of plain data and dates is rebuilt from any value, with its order", async () => {
    for (const json of plain)
      for (const output of [...plain, new Date(5), { a: undefined }, [undefined, new Date(0)]]) {
        const rebuilt = await replayed(
          json,
          z.unknown().transform(() => output),
          z.never(),
        );
        assert.deepEqual([rebuilt, JSON.stringify(rebuilt)], [output, JSON.stringify(output)]);
      }
  });

  test("today's schema supplies instances, new members and changes that are too large", async () => {
    const shape = { url: z.string().transform((text) => new URL(text)), n: z.number().default(1) };
    const [first, later] = [
      z.object(shape),
      z.object({ ...shape, n: z.number().default(2), added: z.number().default(3) }),
    ];
    const url = new URL("app:x");
    assert.deepEqual(await replayed({ url: url.href }, first, later), { url, n: 1, added: 3 });
    assert.deepEqual(await replayed({ url: url.href }, first, later, 10), { url, n: 2, added: 3 });
    await assert.rejects(replayed({ url: url.href }, first, z.never()), { code: "BADVALUE" });
  });
});
