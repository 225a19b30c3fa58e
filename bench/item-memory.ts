/**
 * The memory that each kind of item needs while its value of 1,000 bytes is on disk: the growth of
 * the data that a node counts towards its limit. docs/operations/memory.md has the results.
 *
 *     node bench/item-memory.ts [--count 100000] [--only PATTERN] [--quick]
 */
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { limits } from "../src/base/limits.ts";
import { type PushOptions, type Task, type Truba, connect, queue, session } from "../src/index.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import { ServerProcess, anyPort } from "../test/support/processes/program.ts";
import { positive } from "./harness/flags.ts";
import { times } from "./harness/large-values.ts";
import { progress, report } from "./harness/report.ts";
import { grouped } from "./harness/table.ts";

interface Failures {
  readonly times: number;
  readonly dead: boolean;
  /** The id in an error's message, if not the task's. */
  readonly idOf?: () => string;
}

const { values: flags } = parseArgs({
  options: {
    count: { type: "string" },
    only: { type: "string", default: "" },
    quick: { type: "boolean", default: false },
  },
});
const count = positive("count", flags.count ?? (flags.quick ? "5000" : "100000"));
/** For runs and repeated failures, which take longer to make. */
const slowCount = Math.ceil(count / 5);
const queuesCount = Math.ceil(count / 4_000);
const value = "v".repeat(1_000);
const hex = (bytes: number): string => randomBytes(bytes).toString("hex");
const traced = () => ({ traceparent: `00-${hex(16)}-${hex(8)}-01` });
const outageError = (id: number | string) =>
  new Error(`POST /v1/orders/${id}/mail failed with status 503`);

const table = [["Item", "Bytes"]];
await each("a record with a short key", (db, at) => db.records().set(`id${at}`, value));
await each("a record that expires", (db, at) =>
  db.records().set(`id${at}`, value, { expiry: "1h" }),
);
await tasks("a plain task in a long queue", () => ({}));
await tasks("the same, with a name and overrides", () => ({ name: "mail", maxDeliveries: 3 }));
await tasks("the same, with an expiry", () => ({ expiry: "1h" }));
await tasks("the same, with a trace context", traced);
await each("any other waiting task", (db, at) => db.queue(`q${at % queuesCount}`).push(value));
await tasks("a task with a key", (at) => ({ key: `id${at}` }));
await tasks("a task with a dedup id", (at) => ({ dedup: `id${at}` }));
await tasks("a delayed task", () => ({ delay: "1h" }));
await tasks("a task with a priority of its own", (at) => ({ priority: 1.8e12 + at }), "ranked");
await tasks("a task in a group of its own", (at) => ({ group: `id${at}` }));
await tasks("a task in one large group", () => ({ group: "id" }));
await tasks("the same, with `groupConcurrency`", () => ({ group: "id" }), "fair");
await failed("a task that failed once", { times: 1, dead: false });
await failed("a dead task after one failure", { times: 1, dead: true });
await failed("a dead task after ten failures", { times: 10, dead: true });
await failed("the same, if each error message has a new UUID", {
  times: 10,
  dead: true,
  idOf: () => randomUUID(),
});
await each("a session", (db) => db.sessions("kind").new(value));
await measure("a session after a failure", failSessions);
await measure("a sleeping run, with its input of 128 bytes", sleepingRuns, slowCount);
await measure("a finished run of five steps with large results", finishedRuns, slowCount);
report({ rounds: 1, tables: [table] });

function each(name: string, add: (db: Truba, index: number) => Promise<unknown>): Promise<void> {
  return measure(name, (db) => times(count, (index) => add(db, index)));
}

function tasks(name: string, optionsOf: (index: number) => PushOptions, into = "q"): Promise<void> {
  return each(name, (db, index) => db.queue(into).push(value, optionsOf(index)));
}

function failed(name: string, failures: Failures): Promise<void> {
  const tasksCount = failures.times === 1 ? count : slowCount;
  return measure(name, (db) => failTasks(db, tasksCount, failures), tasksCount);
}

async function failTasks(db: Truba, tasksCount: number, failures: Failures): Promise<void> {
  const failing = db.queue("q");
  await times(tasksCount, () => failing.push(value));
  const fail = (task: Task<unknown>) => {
    const end = failures.dead ? { dead: true } : { delay: 3_600_000 + randomInt(3_600_000) };
    return task.nack({
      reason: outageError(failures.idOf?.() ?? task.task),
      ...(task.deliveries === failures.times && end),
    });
  };
  for (let some = await failing.popMany(500); some.length > 0; some = await failing.popMany(500))
    await Promise.all(some.map(fail));
}

async function failSessions(db: Truba): Promise<void> {
  const sessions = db.sessions("kind");
  let failedCount = 0;
  await times(count, () => sessions.start(value));
  await using _ = sessions.handle({ concurrency: 64, onError() {} }, ({ id }) => {
    failedCount++;
    throw outageError(id);
  });
  const isDone = (): boolean => failedCount >= count;
  while (!isDone()) await sleep(100);
}

async function sleepingRuns(db: Truba): Promise<void> {
  const runs = db.workflows("reminder");
  await using _ = runs.work({ concurrency: 64 }, (ctx) => ctx.sleep("30d"));
  await times(slowCount, (index) => runs.start("x".repeat(126), { id: `id${index}` }));
  while ((await runs.list({ state: "running", count: 1 })).length > 0) await sleep(100);
}

async function finishedRuns(db: Truba): Promise<void> {
  const runs = db.workflows("order");
  await using _ = runs.work({ concurrency: 64 }, async (ctx) => {
    for (const name of ["a", "b", "c", "d", "e"]) await ctx.step(name, () => value);
  });
  await times(slowCount, async (index) => {
    await runs.result((await runs.start(index, { id: `id${index}` })).id);
  });
  // The last histories move to disk within this time.
  await sleep(limits.offloadEveryMs + 2_000);
}

async function measure(
  name: string,
  fill: (db: Truba) => Promise<void>,
  itemsCount = count,
): Promise<void> {
  if (!new RegExp(flags.only).test(name)) return;
  progress(name);
  await using node = await ServerProcess.start({ http: anyPort });
  await using db = await connect(node.address, { timeout: "1m" });
  await db.queue(queue("q", { maxDeliveries: 10 })).create();
  await db.queue(queue("fair", { groupConcurrency: 4 })).create();
  await db.queue(queue("ranked", { priorities: "any" })).create();
  await times(queuesCount, (index) => db.queue(`q${index}`).create());
  await db.sessions(session("kind", { repeats: 1 })).create();
  const dataBytes = async (): Promise<number> => {
    // The node counts its data once a second.
    await sleep(1_500);
    const status = (await (await fetch(`${node.url}/v1/status`)).json()) as NodeStatus;
    return status.memoryLimit.dataBytes;
  };
  const before = await dataBytes();
  await fill(db);
  table.push([name, grouped(((await dataBytes()) - before) / itemsCount)]);
}
