/**
 * The library in this process beside SQLite, the usual choice for one process. better-sqlite3 12
 * runs with a write-ahead log and `synchronous = FULL`, so that both answer after the sync. Both in
 * turns in one run, on one disk. SQLite is not among the development dependencies, since it is
 * compiled or downloaded as it is installed:
 *
 *     npm run build && npm install --no-save better-sqlite3@12
 *     node --import tsx bench/embedded.ts [--rounds 7] [--seconds 1] [--dir DIR]
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { loadLibrary } from "../test/support/build.ts";
import { keyOf } from "../test/support/numbered.ts";
import { callsPerSecond } from "./harness/callers.ts";
import { describeMachine, spread } from "./harness/measure.ts";
import { machineReport } from "./harness/table.ts";

interface Statement {
  run(...values: unknown[]): unknown;
  get(...values: unknown[]): unknown;
}

interface Sqlite {
  pragma(text: string): unknown;
  exec(text: string): unknown;
  prepare(text: string): Statement;
  close(): void;
}

/** One system under measurement; each step resolves or returns once it is durable. */
interface Contender {
  set(number: number): Promise<unknown> | undefined;
  /** A task from its push to its acknowledgement. */
  task(number: number): Promise<unknown> | undefined;
  close(): Promise<unknown> | undefined;
}

const keys = 100_000;
const valueBytes = 128;
const hurry = 64;

const key = (number: number) => keyOf(number % keys);
/** SQLite skips unchanged values. */
const value = (number: number) => String(number).padStart(valueBytes, "x");

async function openTruba(directory: string): Promise<Contender> {
  const { open } = await loadLibrary();
  const db = await open(join(directory, "truba"));
  const records = db.records();
  const tasks = db.queue("tasks");
  await tasks.create();
  return {
    set: (number) => records.set(key(number), value(number)),
    async task(number) {
      await tasks.push(value(number));
      const task = await tasks.pop();
      await task?.ack();
    },
    close: () => db.close(),
  };
}

function openSqlite(directory: string): Contender {
  const Database = createRequire(import.meta.url)("better-sqlite3") as new (file: string) => Sqlite;
  const db = new Database(join(directory, "sqlite.db"));
  db.pragma("journal_mode = WAL");
  db.pragma("synchronous = FULL");
  db.exec(`
    CREATE TABLE records (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID;
    CREATE TABLE tasks (id INTEGER PRIMARY KEY, priority INTEGER NOT NULL DEFAULT 0, lease_ends INTEGER NOT NULL DEFAULT 0, payload TEXT);
    CREATE INDEX next ON tasks (priority, id);
  `);
  const set = db.prepare("INSERT OR REPLACE INTO records VALUES (?, ?)");
  const push = db.prepare("INSERT INTO tasks (payload) VALUES (?)");
  const pop = db.prepare(`
    UPDATE tasks SET lease_ends = ? WHERE id = (
      SELECT id FROM tasks WHERE lease_ends < ? ORDER BY priority, id LIMIT 1
    ) RETURNING id, payload
  `);
  const ack = db.prepare("DELETE FROM tasks WHERE id = ?");
  return {
    set(number) {
      set.run(key(number), value(number));
      return undefined;
    },
    task(number) {
      push.run(value(number));
      const now = performance.timeOrigin + performance.now();
      const { id } = pop.get(now + 30_000, now) as { id: number };
      ack.run(id);
      return undefined;
    },
    close() {
      db.close();
      return undefined;
    },
  };
}

const cells: readonly { name: string; inFlight: number; step: "set" | "task" }[] = [
  { name: "set 128 B, one at a time", inFlight: 1, step: "set" },
  { name: `set 128 B, ${hurry} in flight`, inFlight: hurry, step: "set" },
  { name: "push, pop and ack, one task after the other", inFlight: 1, step: "task" },
];

function show(of: readonly number[], digits: number): string {
  const { median, min, max } = spread(of);
  return [median, min, max].map((each) => each.toFixed(digits)).join(" / ");
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "7" },
      seconds: { type: "string", default: "1" },
      dir: { type: "string", default: tmpdir() },
    },
  });
  const directory = mkdtempSync(join(values.dir, "truba-embedded-"));
  console.log(machineReport(describeMachine(directory)));
  const both = { truba: await openTruba(directory), sqlite: openSqlite(directory) };
  // Counted over all rounds, so that no value is set twice.
  const steps = { truba: 0, sqlite: 0 };
  try {
    for (const { name, inFlight, step } of cells) {
      const rates = { truba: [] as number[], sqlite: [] as number[], ratio: [] as number[] };
      // The first round warms both up.
      for (let round = 0; round <= Number(values.rounds); round++) {
        const order =
          round % 2 === 0 ? (["truba", "sqlite"] as const) : (["sqlite", "truba"] as const);
        const now = { truba: 0, sqlite: 0 };
        for (const which of order)
          now[which] = await callsPerSecond({ seconds: Number(values.seconds), inFlight }, () =>
            both[which][step](steps[which]++),
          );
        if (round === 0) continue;
        rates.truba.push(now.truba);
        rates.sqlite.push(now.sqlite);
        rates.ratio.push(now.truba / now.sqlite);
      }
      console.log(
        `${name}: truba ${show(rates.truba, 0)}, sqlite ${show(rates.sqlite, 0)} a second; ratio ${show(rates.ratio, 2)} (median / least / most)`,
      );
    }
  } finally {
    await both.truba.close();
    await both.sqlite.close();
    rmSync(directory, { recursive: true });
  }
}

await main();
