/** A node that was filled while its workers were away drains by itself, with default settings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { open, queue, VirtualClock, workflow, type WorkflowFunction } from "../../../src/index.ts";

const input = "x".repeat(400_000);
const value = "y".repeat(100_000);
const jobs = queue("jobs");

async function emptyNode() {
  const clock = new VirtualClock();
  const db = await open({
    memory: true,
    clock,
    maxMemory: "16MiB",
    logger: silentLogger,
    partitions: 4,
  });
  return { clock, db, [Symbol.asyncDispose]: () => db.close() };
}

async function fill(add: () => Promise<unknown>): Promise<number> {
  let count = 0;
  await assert.rejects(
    async () => {
      for (; count < 100; count++) await add();
    },
    { code: "MEMORYFULL" },
  );
  return count;
}

const shapes: Record<string, WorkflowFunction> = {
  grandchildren: (ctx) => ctx.child("c", "middle", value),
  "a fan-out": (ctx) => Promise.all([1, 2, 3].map((at) => ctx.child(`c${at}`, "leaf", value))),
  "tasks on other partitions": (ctx) => ctx.task("t", jobs, value),
  "results between sleeps": async (ctx) => {
    for (let at = 0; at < 2; at++) {
      await ctx.sleep("2s");
      await ctx.step("s", () => value);
    }
  },
};

for (const [shape, code] of Object.entries(shapes))
  test(`P8: a full node finishes all runs with ${shape}`, async () => {
    await using node = await emptyNode();
    const { db, clock } = node;
    await db.queue(jobs).create();
    const runs = db.workflows(workflow("w"));
    const count = await fill(() => runs.start(input));
    db.queue(jobs).work(() => value);
    db.workflows(workflow("middle")).work((ctx) => ctx.child("c", "leaf", value));
    db.workflows(workflow("leaf")).work(async (ctx) => {
      for (const name of ["a", "b"]) await ctx.step(name, () => 1);
    });
    let finished = 0;
    runs.work(async (ctx, given) => {
      await code(ctx, given);
      await ctx.step("end", () => finished++);
    });
    await clock.advance("30s");
    assert.equal(finished, count);
    await runs.start(input);
  });

test("P8: a full node finishes all sessions that add records before they end", async () => {
  await using node = await emptyNode();
  const sessions = node.db.sessions("k");
  await sessions.create();
  const count = await fill(() => sessions.start(input));
  let finished = 0;
  sessions.handle({ concurrency: 4 }, async (session) => {
    if (session.records.length < 3) {
      await session.append(value);
      return { sleep: "1s" };
    }
    finished++;
    return { delete: true };
  });
  await node.clock.advance("30s");
  assert.equal(finished, count);
});
