/** Compares the tasks and sessions of transaction-rounds.ts with the application's table. */
import assert from "node:assert/strict";
import { bytes as asBytes } from "../../../src/client/definitions.ts";
import { must } from "../../../src/base/assert.ts";
import type { Truba } from "../../../src/index.ts";
import { lateQueue, plainQueues, planOf, sessionKind, smallQueue } from "./planned-transactions.ts";
import { sql } from "../../support/postgres/postgres-server.ts";

/** Each task of the small queue is moved here in the group that acknowledges it. */
export const movedQueue = "{small}moved";

/**
 * Matches the errors of a transaction whose process or database was killed. PgBouncer says "server
 * conn crashed" if its read from the database fails, and "server connection closed" for a write.
 */
const interrupted =
  /application was killed|Connection terminated|not queryable|ECONNRESET|EPIPE|server conn crashed|server connection closed|postmaster exit/;

export interface Counts {
  readonly committed: number;
  readonly rolledBack: number;
  /** Transactions without a reported outcome. The table shows whether they committed. */
  readonly interrupted: number;
  /** Transactions confirmed with `synchronous_commit = off`, and lost in a database kill. */
  readonly undone: number;
  readonly tasks: number;
}

/** No task has been consumed or has a dedup key, so every task that was ever created is counted. */
export async function checkTasks(
  db: Truba,
  { url, seed, outcomes }: { url: string; seed: number; outcomes: ReadonlyMap<number, string> },
): Promise<Counts> {
  const text = "SELECT string_agg(concat_ws(' ', label, target, bytes), ',') FROM orders";
  const rows = new Set((await sql(url, text)).split(","));
  const tasks = await readTasks(db);
  const seen = new Set<string>();
  const faults: string[] = [];
  for (const task of tasks) {
    if (!rows.has(task)) faults.push(`a task without a committed row: ${task}`);
    else if (seen.has(task)) faults.push(`a second task for one row: ${task}`);
    seen.add(task);
  }
  for (const row of rows) if (!seen.has(row)) faults.push(`a row without a task: ${row}`);
  const counts = { committed: 0, rolledBack: 0, interrupted: 0, undone: 0, tasks: tasks.length };
  for (const [number, outcome] of outcomes) {
    const { labels, target, bytes, commits, isSynchronous } = planOf({ seed, number });
    const isStored = rows.has(`${labels[0]} ${target} ${bytes}`);
    if (isStored && !commits) faults.push(`transaction ${number} survived its rollback`);
    if (outcome === "COMMIT" && isStored) counts.committed++;
    else if (outcome === "COMMIT" && !isSynchronous) counts.undone++;
    else if (outcome === "ROLLBACK" && !commits) counts.rolledBack++;
    else if (interrupted.test(outcome)) counts.interrupted++;
    else faults.push(`transaction ${number} ended with ${outcome}; stored: ${isStored}`);
  }
  assert.ok(faults.length === 0, `${faults.length} faults:\n${faults.slice(0, 20).join("\n")}`);
  return counts;
}

/** Returns each task and session as "label target bytes". */
async function readTasks(db: Truba): Promise<string[]> {
  const found: string[] = [];
  const add = (target: string, value: Uint8Array): void => {
    found.push(`${Buffer.from(value).toString().trimEnd()} ${target} ${value.length}`);
  };
  for (const name of [...plainQueues, lateQueue, movedQueue]) {
    const before = found.length;
    for (let after: number | undefined = 0; after !== undefined;) {
      const tasks: Peeked = await db.queue(name).peek({ state: "waiting", count: 100, after });
      for (const task of tasks) add(name === movedQueue ? smallQueue : name, task.bytes());
      after = tasks.at(-1)?.task;
    }
    const all = { waiting: found.length - before, delayed: 0, leased: 0, dead: 0 };
    assert.deepEqual({ ...(await db.queue(name).count()) }, all, `the counts of ${name}`);
  }
  const sessions = db.sessions(sessionKind, { record: asBytes() });
  let page = await sessions.list({ steps: true });
  while (page.length > 0) {
    for (const { records } of page) add(sessionKind, Buffer.concat(records));
    page = await sessions.list({ steps: true, after: must(page.at(-1)).session });
  }
  return found;
}

type Peeked = readonly { readonly task: number; bytes(): Uint8Array }[];
