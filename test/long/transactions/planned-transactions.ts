/** The application of transaction-rounds.ts. A seed and a number determine each transaction. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, Pool, type PoolClient } from "pg";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { errorText } from "../../../src/base/errors.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { Truba } from "../../../src/index.ts";

export const plainQueues = ["{a}jobs", "{b}jobs", "{c}jobs", "{d}jobs"];
export const lateQueue = "late";
export const smallQueue = "{small}jobs";
export const sessionKind = "orders";

/** Each row of `orders` must become one task or session of its target. */
export const applicationSql = `
CREATE TABLE orders (label text PRIMARY KEY, target text, bytes int, by_trigger boolean);
CREATE FUNCTION push_order() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM truba.push(NEW.target, rpad(NEW.label, NEW.bytes));
  RETURN NULL;
END $$;
CREATE TRIGGER push_order AFTER INSERT ON orders
  FOR EACH ROW WHEN (NEW.by_trigger) EXECUTE FUNCTION push_order()`;

const ways = ["push", "pushMany", "start", "function", "trigger"] as const;

export interface Plan {
  readonly way: (typeof ways)[number];
  readonly target: string;
  /** One label for each row. A task's value is its label, padded with spaces to `bytes`. */
  readonly labels: readonly string[];
  readonly bytes: number;
  readonly commits: boolean;
  readonly isSynchronous: boolean;
  readonly openMs: number;
}

export function planOf({ seed, number }: { seed: number; number: number }): Plan {
  const random = new SeededRandom(new SeededRandom(seed).u32() + number);
  const way = pick(random, ways);
  const queues = [...plainQueues, ...plainQueues, lateQueue, smallQueue];
  return {
    way,
    target: way === "start" ? sessionKind : pick(random, queues),
    labels: (way === "pushMany" ? ["a", "b", "c"] : [""]).map((letter) => `${number}${letter}`),
    // Enough large values that a long round triggers checkpoints.
    bytes: chance(random, 0.2) ? 50_000 : 16,
    commits: number % 3 !== 0,
    isSynchronous: chance(random, 0.75),
    openMs: number % 100 === 50 ? 1_000 + randomBelow(random, 2_000) : 0,
  };
}

/** Inserts the rows and pushes their values. */
export async function write(db: Truba, tx: Pick<Client, "query">, plan: Plan): Promise<unknown> {
  const { way, target, labels, bytes } = plan;
  const insert = "INSERT INTO orders SELECT unnest($1::text[]), $2, $3, $4";
  await tx.query(insert, [labels, target, bytes, way === "trigger"]);
  const values = labels.map((label) => label.padEnd(bytes));
  const value = must(values[0]);
  if (way === "push") return db.queue(target).push(value, { tx });
  if (way === "pushMany") return db.queue(target).pushMany(values, { tx });
  if (way === "start") return db.sessions(target).start(value, { tx });
  if (way === "function") return tx.query("SELECT truba.push($1, $2::text)", [target, value]);
  return undefined;
}

/** Runs transactions on a pool of connections. */
export class Producer {
  readonly #db: Truba;
  readonly #pool: Pool;
  readonly #seed: number;

  constructor(db: Truba, { url, seed }: { url: string; seed: number }) {
    this.#db = db;
    this.#seed = seed;
    this.#pool = new Pool({ connectionString: url })
      .on("error", () => {})
      .on("connect", (client) => client.on("error", () => {}));
  }

  /** Resolves with "COMMIT" or "ROLLBACK" once the database has confirmed it, or with an error. */
  async run(number: number): Promise<string> {
    const plan = planOf({ seed: this.#seed, number });
    const tx = await this.#begin();
    if (tx === undefined) return "the producer is closed";
    try {
      if (!plan.isSynchronous) await tx.query("SET LOCAL synchronous_commit = off");
      await write(this.#db, tx, plan);
      if (plan.openMs > 0) await sleep(plan.openMs);
      const { command } = await tx.query(plan.commits ? "COMMIT" : "ROLLBACK");
      tx.release();
      return command;
    } catch (error) {
      tx.release(true);
      return errorText(error);
    }
  }

  close(): Promise<void> {
    return this.#pool.end();
  }

  /** Waits for the database, so that an outage uses up no transactions. */
  async #begin(): Promise<PoolClient | undefined> {
    while (!this.#pool.ending) {
      let tx: PoolClient | undefined;
      try {
        tx = await this.#pool.connect();
        await tx.query("BEGIN");
        return tx;
      } catch {
        tx?.release(true);
        await sleep(50);
      }
    }
    return undefined;
  }
}
