/** A reader gets what the writer meant, or an error: random values and schemas on every surface. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import * as fc from "fast-check";
import { must } from "../../src/base/assert.ts";
import { hasCode } from "../../src/base/errors.ts";
import { json, queue, type Truba, type WorkflowFunction } from "../../src/index.ts";
import { until } from "../support/checks.ts";
import { byRound, seedOfRound } from "../support/round.ts";
import {
  anyValues,
  generated,
  libraries,
  type Sample,
  secret,
  shapedValues,
} from "./random-schemas.ts";
import { ways, world } from "./ways.ts";

type Schema = StandardSchemaV1 | undefined;
interface Written {
  /** What two readers have got. */
  readonly reads: readonly unknown[];
  /** What a reader without the schema sees. */
  readonly stored: unknown;
}
type Surface = (db: Truba, name: string, schema: Schema, value: never) => Promise<Written>;

const twice = async (read: () => Promise<unknown>) => [await read(), await read()];

async function created(db: Truba, name: string, options: { schema?: Schema; result?: Schema }) {
  const tasks = db.queue(name, options);
  await tasks.create();
  return tasks;
}

async function deliveries(tasks: Awaited<ReturnType<typeof created>>): Promise<Written> {
  const stored = must((await tasks.peek())[0]).text();
  const read = async () => {
    await using task = must(await tasks.pop());
    return task.value;
  };
  return { reads: await twice(read), stored };
}

/** Runs the code until it has ended. A failed run rejects with its own error code. */
async function finished(runs: ReturnType<Truba["workflows"]>, code: WorkflowFunction) {
  await using _ = runs.work({ onError() {} }, code);
  await runs.result("r").catch((error: Error) => {
    throw Object.assign(error, { code: (error.cause as { error?: { code: string } }).error?.code });
  });
}

/** What the code has read before a sleep, and in its replay afterwards. */
async function readByRun(
  runs: ReturnType<Truba["workflows"]>,
  read: WorkflowFunction,
): Promise<Written> {
  const reads: unknown[] = [];
  await using _ = runs.work({ onError() {}, cacheRuns: 0 }, async (ctx, input) => {
    reads.push(await read(ctx, input));
    await ctx.step("first", () => {});
    await ctx.waitFor("end");
  });
  await until(async () => (await runs.get("r")).state === "waiting" && reads.length > 0);
  await runs.signal("r", "end");
  await runs.result("r");
  assert.ok(reads.length > 1, "the run was not replayed");
  return { reads, stored: await runs.get("r") };
}

const surfaces: Record<string, Surface> = {
  async task(db, name, schema, value) {
    const tasks = await created(db, name, { schema });
    await tasks.push(value);
    return deliveries(tasks);
  },
  async "task of a list"(db, name, schema, value) {
    const tasks = await created(db, name, { schema });
    await tasks.pushEach([{ value }]);
    return deliveries(tasks);
  },
  async "task of an atomic group"(db, name, schema, value) {
    const tasks = await created(db, name, { schema });
    await db.atomic((group) => void group.queue(name, { schema }).push(value));
    return deliveries(tasks);
  },
  async "task of a schedule"(db, name, schema, value) {
    const tasks = await created(db, name, { schema });
    await tasks.schedules.create("s", value, { every: "100d" });
    await tasks.schedules.run("s");
    return deliveries(tasks);
  },
  async "result of a task"(db, name, schema, result) {
    const tasks = db.queue(name, { result: schema, keep: "1h" });
    await tasks.create();
    const { task } = await tasks.push("");
    await must(await tasks.pop()).ack({ result });
    const stored = await db.queue(name, { result: json() }).result(task);
    return { reads: await twice(() => tasks.result(task)), stored };
  },
  async record(db, name, schema, value) {
    const records = db.records({ schema });
    await records.set(name, value);
    const stored = must(await db.records().get(name)).text();
    return { reads: await twice(async () => (await records.get(name))?.value), stored };
  },
  async session(db, name, schema, value) {
    const sessions = db.sessions(name, { record: schema });
    await sessions.create();
    const session = await sessions.new(value);
    const reads = [session.records[0], (await sessions.get(session.id)).records[0]];
    const { records } = await db.sessions(name, { record: json() }).get(session.id);
    await session.delete();
    return { reads, stored: records };
  },
  async "input of a run"(db, name, input, value) {
    const runs = db.workflows(name, { input });
    await runs.start(value, { id: "r" });
    assert.equal((await runs.start(value, { id: "r" })).created, false);
    return readByRun(runs, async (_, given) => given);
  },
  async signal(db, name, schema, value) {
    const runs = db.workflows(name, { signals: { go: schema ?? json(), end: json() } });
    await runs.signal("r", "go", value, { start: null });
    return readByRun(runs, (ctx) => ctx.waitFor("go"));
  },
  async "result of a run"(db, name, result, value) {
    const runs = db.workflows(name, { result });
    await runs.start(null, { id: "r" });
    await finished(runs, () => value);
    return { reads: await twice(() => runs.result("r")), stored: await runs.get("r") };
  },
  async "result of a run's task"(db, name, result, value) {
    await using _ = (await created(db, name, { result })).work({ onError() {} }, () => value);
    const runs = db.workflows(name);
    await runs.start(null, { id: "r" });
    const reads: unknown[] = [];
    await finished(
      runs,
      async (ctx) => void reads.push(await ctx.task("t", queue(name, { result }), "")),
    );
    return { reads, stored: await runs.get("r") };
  },
  async document(db, name, schema, value) {
    const document = db.document(name, schema ?? json());
    await document.put(value);
    const stored = (await db.document(name).get()).value;
    return { reads: await twice(async () => (await document.get()).value), stored };
  },
};

/** These must refuse it, and no other may. A run stores its first output. */
function mustRefuse(surface: string, { isLossy, hasGenerated, isUnstable }: Sample): boolean {
  if (isLossy || (hasGenerated && surface === "task of a schedule")) return true;
  return isUnstable && surface !== "input of a run" && surface !== "signal";
}

function withoutNumbers(value: unknown): unknown {
  if (typeof value === "string") return value.startsWith(`${generated}-`) ? generated : value;
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  if (Array.isArray(value)) return value.map(withoutNumbers);
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [name, withoutNumbers(part)]),
  );
}

for (const way of ways)
  suite(`random values ${way}`, () => {
    const numRuns = byRound({ short: way === "in process" ? 6 : 1, long: 60 });
    let count = 0;

    async function tryAll(schema: Schema, sample: Sample): Promise<void> {
      await using here = await world(way);
      for (const [surface, write] of Object.entries(surfaces)) {
        const writing = write(here.db, `v${++count}`, schema, sample.given as never);
        const isUnasked = schema === undefined && surface === "result of a run's task";
        if (isUnasked && sample.isLossy) assert.deepEqual((await writing).reads, [undefined]);
        else if (mustRefuse(surface, sample))
          await assert.rejects(
            writing,
            (error) => /BADVALUE|TASKFAILED/.test(String(Object(error).code)),
            surface,
          );
        else {
          const { reads, stored } = await writing;
          assert.deepEqual(withoutNumbers(reads[0]), sample.expected, surface);
          for (const read of reads) assert.deepEqual(read, reads[0], surface);
          assert.ok(
            !JSON.stringify(stored).includes(secret),
            `${surface}: ${JSON.stringify(stored)}`,
          );
        }
      }
    }

    for (const [library, schemaOf] of Object.entries(libraries))
      test(`a value with a schema of ${library} is read back true, or refused`, (t) =>
        fc.assert(
          fc.asyncProperty(shapedValues, (sample) => tryAll(schemaOf(sample.shape), sample)),
          { seed: seedOfRound(t), numRuns, endOnFailure: true },
        ));

    test("an object without a schema is read back true, or refused", (t) =>
      fc.assert(
        fc.asyncProperty(anyValues, ({ given, expected, ...facts }) =>
          tryAll(undefined, { given: [given], expected: [expected], ...facts }),
        ),
        { seed: seedOfRound(t), numRuns, endOnFailure: true },
      ));
  });

for (const [library, schemaOf] of Object.entries(libraries))
  test(`many more values with schemas of ${library} are stored without their dropped members`, (t) => {
    const property = fc.property(shapedValues, (sample) => {
      const { values } = queue("q", { schema: schemaOf(sample.shape) });
      const encode = () => values.encode(sample.given) as Uint8Array;
      if (mustRefuse("task", sample))
        return assert.throws(encode, (error) => hasCode(error, "BADVALUE"));
      const bytes = encode();
      assert.deepEqual(withoutNumbers(values.decode(bytes)), sample.expected);
      assert.deepEqual(values.decode(bytes), values.decode(bytes));
      assert.doesNotMatch(Buffer.from(bytes).toString(), new RegExp(secret));
    });
    fc.assert(property, { seed: seedOfRound(t), numRuns: byRound({ short: 150, long: 5_000 }) });
  });
