/**
 * The memory that each kind of item needs while its value of 1,000 bytes is on disk: the growth of
 * the data that a node counts towards its limit. docs/operations/memory.md has the results.
 *
 *     node --import tsx bench/item-memory.ts [--count 100000] [--only PATTERN]
 */
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Task, type Truba, connect, queue, session } from "../src/index.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import { ServerProcess, anyPort } from "../test/support/processes/program.ts";
import { times } from "./harness/large-values.ts";

const { values } = parseArgs({
  options: { count: { type: "string", default: "100000" }, only: { type: "string", default: "" } },
});
const count = Number(values.count);
const queuesCount = Math.ceil(count / 4_000);
const value = "v".repeat(1_000);
const hex = (bytes: number): string => randomBytes(bytes).toString("hex");
const traced = () => ({ traceparent: `00-${hex(16)}-${hex(8)}-01` });
const outageError = (id: number | string) =>
  new Error(`POST /v1/orders/${id}/mail failed with status 503`);
const idsInMessages = { "its id": (task: number) => task, "fresh UUIDs": () => randomUUID() };

const items: Readonly<Record<string, (db: Truba, index: number) => Promise<unknown>>> = {
  "task of a long queue": (db) => db.queue("q").push(value),
  "task of a short queue": (db, index) => db.queue(`q${index % queuesCount}`).push(value),
  "traced task": (db) => db.queue("q").push(value, traced()),
  "task that expires": (db) => db.queue("q").push(value, { expiry: "1h" }),
  "traced task that expires": (db) => db.queue("q").push(value, { ...traced(), expiry: "1h" }),
  "task with a priority of its own": (db, index) =>
    db.queue("ranked").push(value, { priority: 1_800_000_000_000 + index }),
  "delayed task": (db) => db.queue("q").push(value, { delay: "1h" }),
  "task with a dedup id": (db, index) => db.queue("q").push(value, { dedup: `id${index}` }),
  "task with a group": (db, index) => db.queue("q").push(value, { group: `id${index}` }),
  "task with a key": (db, index) => db.queue("q").push(value, { key: `id${index}` }),
  record: (db, index) => db.records().set(`id${index}`, value),
  "record that expires": (db, index) => db.records().set(`id${index}`, value, { expiry: "1h" }),
  session: (db) => db.sessions("kind").new(value),
};

for (const [name, add] of Object.entries(items))
  await measure(name, (db) => times(count, (index) => add(db, index)));
for (const [ids, idOf] of Object.entries(idsInMessages))
  for (const [name, failures] of Object.entries({
    "task that failed once": { queue: "q", times: 1, dead: false },
    "dead task after one failure": { queue: "q", times: 1, dead: true },
    "dead letter after one failure": { queue: "lettered", times: 1, dead: true },
    "dead task after ten failures": { queue: "q", times: 10, dead: true },
  }))
    await measure(`${name}, with ${ids}`, (db) => failTasks(db, failures, idOf));
await measure("failed session", failSessions);

async function failTasks(
  db: Truba,
  failures: { queue: string; times: number; dead: boolean },
  idOf: (task: number) => number | string,
): Promise<void> {
  const tasks = db.queue(failures.queue);
  await times(count, () => tasks.push(value));
  const fail = (task: Task<unknown>) => {
    const end = failures.dead ? { dead: true } : { delay: 3_600_000 + randomInt(3_600_000) };
    return task.nack({
      reason: outageError(idOf(task.task)),
      ...(task.deliveries === failures.times && end),
    });
  };
  for (let some = await tasks.popMany(500); some.length > 0; some = await tasks.popMany(500))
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

async function measure(name: string, fill: (db: Truba) => Promise<void>): Promise<void> {
  if (!new RegExp(values.only).test(name)) return;
  await using node = await ServerProcess.start({ http: anyPort });
  await using db = await connect(node.address, { timeout: "1m" });
  await db.queue(queue("q", { maxDeliveries: 10 })).create();
  await db.queue(queue("ranked", { priorities: "any" })).create();
  await db.queue(queue("lettered", { deadLetter: true })).create();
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
  console.log(`${name}: ${Math.round(((await dataBytes()) - before) / count)} bytes`);
}
