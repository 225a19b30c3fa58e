/** Writes the data that feature level 4 added, apart from the runs of stored-runs.ts. */
import { randomUUID } from "node:crypto";
import { limits } from "../../../src/base/limits.ts";
import { large } from "./level-3.ts";
import type { Release } from "./runs.ts";
import { type Writer, traceparent, years } from "./writer.ts";

const profile = (name: string): string[] =>
  [
    ["NAME", name, "METADATA", `{"of":"${name} é"}`],
    ["MAXDELIVERIES", "7", "BACKOFF", "1h", "BACKOFFMAX", "2h"],
    ["KEEPDONE", "yes", "KEEPDONEFOR", years, "KEEPDONECOUNT", "50"],
    ["KEEPDEAD", "yes", "KEEPDEADFOR", years, "KEEPDEADCOUNT", "50"],
  ].flat();

export async function writeLevel4(writer: Writer, part: string): Promise<void> {
  await batches(writer, `${part}-batches`);
  await deaths(writer, `${part}-deaths`);
  await deadLetter(writer, `${part}-letters`);
  await dedupRules(writer, `${part}-dedup`);
  await wideBundles(writer, `${part}-wide`);
  await schedules(writer, `${part}-timed`);
  const keepFailed = ["KEEPFAILED", years, "KEEPFAILEDCOUNT", "50"];
  await writer.call("WORKFLOW.DEFINE", `${part}.failed`, ...keepFailed, "ALTER");
}

/**
 * Moves the finished runs to disk now, by finishing a large one in the partition of each key. Its
 * removal leaves a base for event numbers, and a small run then waits for the next move.
 */
export async function offloadRuns({ db }: Release, keys: readonly string[]): Promise<void> {
  const runs = db.workflows("filler");
  const worker = runs.work(async (ctx, bytes) => {
    await ctx.step("emit", ({ emit }) => emit("filling"));
    return "x".repeat(Number(bytes));
  });
  const finish = async (id: string, bytes: number): Promise<unknown> =>
    runs.result((await runs.start(bytes, { id })).id);
  for (const key of keys) {
    await finish(key, limits.offloadBatchRatio * limits.referenceMinBytes);
    await runs.remove(key);
  }
  await finish(randomUUID(), 1);
  await worker.stop();
}

/** Leaves done tasks with results, purged ones whose events share rows, and gained priorities. */
async function batches(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue, "KEEP", "30d", "KEEPVALUES", "yes", "MAXEVENTS", "500");
  const purged = Array.from({ length: 2 * limits.bundleEventsCount }, (_, n) => `${n}`);
  await writer.call("QUEUE.PUSHBATCH", queue, `${purged.length}`, ...purged);
  await writer.call("QUEUE.PURGE", queue);
  await writer.call("QUEUE.ALTER", queue, "MAXSIZE", "5", "TYPE", "priority");
  // The third batch is cut short, because the queue is full.
  await writer.once((n) => [["QUEUE.PUSHBATCH", queue, "2", `${n}`, large("b"), ...profile("b")]]);
  const held = [await writer.pop(queue), await writer.pop(queue)];
  const leases = held.flatMap(({ task, lease }) => [task, lease]);
  await writer.once(() => [["QUEUE.ACKMANY", queue, ...leases, "RESULTS", "2", "1", large("r")]]);
  await writer.call("QUEUE.PUSH", queue, "urgent", "PRIORITY", "-1", ...profile("urgent"));
  writer.reads.push(
    ["QUEUE.STATS", queue],
    ["QUEUE.PEEK", queue, "STATE", "any", "COUNT", "100"],
    ["QUEUE.EVENTS", queue, "COUNT", "500"],
    ...held.map(({ task }) => ["QUEUE.TASK", queue, task]),
  );
}

/** Leaves two dead tasks with similar failures. The hook of `reported` has run, the other's not. */
async function deaths(writer: Writer, queue: string): Promise<void> {
  const policies = ["MAXLOSSES", "3", "KEEPDEAD", years, "KEEPDEADCOUNT", "50"];
  await writer.call("QUEUE.CREATE", queue, ...policies);
  await writer.once(() => [["QUEUE.ONDEAD", queue]]);
  for (const key of ["reported", "unreported"]) {
    await writer.call("QUEUE.PUSH", queue, key, "KEY", key, ...profile("mail"));
    const { task, lease } = await writer.pop(queue);
    const failure = ["REASON", `the mail of task ${task} was refused`, "STACK", "at send (a:1)"];
    const traits = ["TRAITS", '{"class":"FatalError"}'];
    await writer.call("QUEUE.NACK", queue, task, lease, "DEAD", ...failure, ...traits);
    writer.reads.push(["QUEUE.TASK", queue, "KEY", key]);
  }
  const { task, lease } = await writer.firstTask("QUEUE.DEATHS", queue);
  for (const step of ["start", "done"]) await writer.call("QUEUE.REPORT", queue, step, task, lease);
  writer.reads.push(["QUEUE.STATS", queue], ["QUEUE.DEATHS", queue]);
}

/** Leaves a dead letter, of which its former queue keeps a copy for the hook. */
async function deadLetter(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue, "DEADLETTER", `{${queue}}.dead`, "ONDEAD", "yes");
  await writer.call("QUEUE.PUSH", queue, large("letter"));
  const { task, lease } = await writer.pop(queue);
  await writer.call("QUEUE.NACK", queue, task, lease, "DEAD");
  writer.reads.push(["QUEUE.DEATHS", queue], ["QUEUE.PEEK", `{${queue}}.dead`]);
}

/** Leaves the ids `until-end`, of a delayed task, and `timed`, of a done one; and a long key. */
async function dedupRules(writer: Writer, queue: string): Promise<void> {
  const push = (payload: string, ...more: string[]) => ["QUEUE.PUSH", queue, payload, ...more];
  await writer.call("QUEUE.CREATE", queue);
  await writer.once(() => [push("done", "DEDUP", "timed", "DEDUPFOR", "30d", "DEDUPEXTEND")]);
  const { task, lease } = await writer.pop(queue);
  await writer.call("QUEUE.ACK", queue, task, lease);
  const rule = ["DEDUP", "until-end", "DEDUPUNTILEND", "DEDUPREPLACE", "DELAY", years];
  await writer.once((n) => [push(`${n}`, ...rule)]);
  const key = "k".repeat(limits.taskKeyMaxBytes);
  await writer.call(...push("long key", "KEY", key, "DELAY", years));
  writer.reads.push(["QUEUE.PEEK", queue, "STATE", "any"], ["QUEUE.TASK", queue, "KEY", key]);
}

/** Leaves bundles whose tasks have a name, an expiry and a trace context. */
async function wideBundles(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue);
  const payloads = Array.from({ length: 100 }, (_, n) => large(`${n % 10}`));
  const options = ["EXPIRE", years, "TRACEPARENT", traceparent, "NAME", "wide"];
  for (let count = 0; count < limits.bundleAfterTasks + 200; count += payloads.length)
    await writer.call("QUEUE.PUSHMANY", queue, `${payloads.length}`, ...payloads, ...options);
  writer.reads.push(
    ["QUEUE.COUNT", queue],
    ["QUEUE.PEEK", queue, "STATE", "waiting", "NEWEST", "COUNT", "3"],
  );
}

/** Leaves two schedules that have fired at once, and whose tasks have not ended. */
async function schedules(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue);
  for (const [name, ...timing] of [
    ["skip", "EVERY", years, "MAXLOSSES", "3"],
    ["coalesce", "CRON", "0 2 29 2 *", "FIXEDTIMES", "TIMEZONE", "Europe/Berlin"],
  ] as const) {
    const options = [...timing, "OVERLAP", name, "IMMEDIATELY", "PAYLOAD", name, ...profile(name)];
    await writer.once(() => [["SCHEDULE.CREATE", name, "QUEUE", queue, ...options]]);
    writer.reads.push(["SCHEDULE.GET", name, "QUEUE", queue]);
  }
  writer.reads.push(["QUEUE.PEEK", queue, "STATE", "any"]);
}
