/**
 * Runs transactions that insert rows and push them, while instances and the database are killed. A
 * third of the transactions roll back. One instance is a `truba serve`, and two are embedded in
 * applications. At the end each committed row must have exactly one task, and no other task may
 * exist.
 *
 * A round kills one instance, kills and wipes another, pauses one until it counts as dead, and
 * kills the database. The seed fixes the transactions and the faults, but not their timing.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { type Truba, TrubaError, queue, session } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { untilDigestsAgree } from "../../support/processes/client.ts";
import {
  applicationSql,
  lateQueue,
  plainQueues,
  planOf,
  sessionKind,
  smallQueue,
  write,
} from "./planned-transactions.ts";
import { PostgresServer, sql } from "../../support/postgres/postgres-server.ts";
import {
  EmbeddedInstance,
  type ProducingInstance,
  ServedInstance,
  waitMaxMs,
} from "./producing-instances.ts";
import { type Counts, checkTasks, movedQueue } from "./transaction-check.ts";
import { committed } from "../../support/postgres/transactions.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

export interface TransactionRoundsOptions {
  readonly seed: number;
  readonly transactions: number;
  readonly rounds: number;
  readonly say: (line: string) => void;
}

const deadAfterMs = 1_000;
const lanesPerInstance = 4;
const instanceFaults = ["killed", "killed and emptied", "stopped"] as const;

/** Rejects when tasks and rows differ, when the inbox does not drain, or when digests differ. */
export async function playTransactionRounds(options: TransactionRoundsOptions): Promise<Counts> {
  const { seed, say } = options;
  using directory = new TemporaryDirectory();
  await using server = await PostgresServer.create();
  const { url } = server;
  const at = (name: string) => ({ folder: join(directory.path, name), url, deadAfterMs, seed });
  await using served = new ServedInstance(at("server"));
  await using first = new EmbeddedInstance("application 1", at("1"));
  await using second = new EmbeddedInstance("application 2", at("2"));
  const instances = [served, first, second];
  for (const instance of instances) await instance.start();
  const { db } = served;
  await server.sql(applicationSql);
  for (const name of [...plainQueues, movedQueue]) await db.queue(name).create();
  await db.queue(queue(smallQueue, { maxSize: 8, maxDeliveries: 1_000 })).create();
  await db.sessions(session(sessionKind)).create();

  using load = new Load(instances, db);
  const faults = new Faults(options, { server, url, db, instances, load });
  for (let round = 1; round <= options.rounds; round++) {
    await faults.playRound(round);
    if (round === Math.ceil(options.rounds / 2))
      await eventually(() =>
        db
          .queue(lateQueue)
          .create()
          .then(() => true, refused),
      );
  }
  await load.finish(options.transactions);
  await drain(server, db);
  const counts = await checkTasks(db, { url: server.url, seed, outcomes: load.outcomes });
  const ports = await Promise.all(instances.map((instance) => instance.listen()));
  await untilDigestsAgree(ports);
  for (const instance of instances) await kill(instance);
  const stored = await server.sql("SELECT count(*) FROM truba.checkpoints WHERE position > 0");
  say(`${stored} checkpoints are in the database`);
  return counts;
}

/** Runs the numbered transactions through all instances, up to the released count. */
class Load implements Disposable {
  readonly outcomes = new Map<number, string>();
  #begun = 0;
  #released = 0;
  #isOver = false;

  constructor(instances: readonly ProducingInstance[], db: Truba) {
    void this.#consume(db);
    for (const instance of instances)
      for (let lane = 0; lane < lanesPerInstance; lane++) void this.#lane(instance);
  }

  release(count: number): void {
    this.#released = Math.floor(count);
  }

  untilBegun(count: number): Promise<void> {
    const what = (): string => `${this.#begun} transactions have begun, not ${count}`;
    return eventually(() => this.#begun >= Math.floor(count), what, waitMaxMs);
  }

  finish(count: number): Promise<void> {
    this.release(count);
    const what = (): string => `${this.outcomes.size} transactions have ended, not ${count}`;
    return eventually(() => this.outcomes.size === count, what, waitMaxMs);
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
  }

  /** Consumes slowly, so that the small queue is often full. */
  async #consume(db: Truba): Promise<void> {
    while (!this.#isOver) {
      await moveSmallTasks(db).catch(refused);
      await sleep(100);
    }
  }

  async #lane(instance: ProducingInstance): Promise<void> {
    while (!this.#isOver) {
      if (instance.canRun && this.#begun < this.#released) {
        const number = this.#begun++;
        this.outcomes.set(number, await instance.run(number));
      } else await sleep(10);
    }
  }
}

interface Parts {
  readonly server: PostgresServer;
  readonly url: string;
  readonly db: Truba;
  readonly instances: readonly ProducingInstance[];
  readonly load: Load;
}

/** Each fault has an equal share of the transactions: before it, during it and in its recovery. */
class Faults {
  readonly #options: TransactionRoundsOptions;
  readonly #parts: Parts;
  readonly #random: SeededRandom;
  /** The instances in start order. The oldest reads the inbox. */
  #byAge: readonly ProducingInstance[];
  #played = 0;

  constructor(options: TransactionRoundsOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#byAge = parts.instances;
    this.#random = new SeededRandom(options.seed);
  }

  async playRound(round: number): Promise<void> {
    const { seed, transactions, say } = this.#options;
    const { server, url, db } = this.#parts;
    const told: string[] = [];
    // This transaction stays open while the others must reach their queues.
    await committed(this.#parts, async (tx) => {
      await write(db, tx, planOf({ seed, number: transactions + round }));
      const left = [...instanceFaults];
      while (left.length > 0) {
        const [fault] = left.splice(randomBelow(this.#random, left.length), 1);
        told.push(await this.#hitInstance(must(fault)));
      }
    });
    await this.#untilBusy();
    await server.kill();
    await server.start();
    await eventually(() => sql(url, "SELECT 1").then(Boolean, () => false));
    this.#played++;
    say(`round ${round}: ${told.join("; ")}; killed the database`);
  }

  async #hitInstance(fault: (typeof instanceFaults)[number]): Promise<string> {
    const { instances, load } = this.#parts;
    const drawn = pick(this.#random, instances);
    const oldest = must(this.#byAge[0]);
    const victim = chance(this.#random, 0.75) ? oldest : drawn;
    const staysOut = chance(this.#random, 0.5) || fault === "stopped";
    await this.#untilBusy();
    if (fault === "stopped") victim.signal("SIGSTOP");
    else await kill(victim);
    if (fault === "killed and emptied") rmSync(victim.folder, { recursive: true });
    load.release(this.#share(0.8));
    if (staysOut) await Promise.all([this.#untilOthersProgress(), sleep(2 * deadAfterMs)]);
    if (fault === "stopped") victim.signal("SIGCONT");
    else {
      await victim.start();
      this.#byAge = [...this.#byAge.filter((other) => other !== victim), victim];
    }
    load.release(this.#share(1));
    this.#played++;
    return `${fault} ${victim.name}${victim === oldest ? " (the oldest)" : ""}`;
  }

  /** The number of transactions up to this fraction of the current fault's share. */
  #share(fraction: number): number {
    const { transactions, rounds } = this.#options;
    return (transactions * (this.#played + fraction)) / (rounds * (instanceFaults.length + 1));
  }

  async #untilBusy(): Promise<void> {
    const { load } = this.#parts;
    load.release(this.#share(0.6));
    await load.untilBegun(this.#share(0.1 + randomBelow(this.#random, 30) / 100));
  }

  /** Every row committed so far must be pushed or refused, the victim's claims included. */
  async #untilOthersProgress(): Promise<void> {
    const { server, load } = this.#parts;
    await load.untilBegun(this.#share(0.8));
    await eventually(
      async () => (await inboxRows(server, "error IS NULL")) === 0,
      () => "the other instances do not empty the inbox",
      waitMaxMs,
    );
  }
}

async function kill(instance: ProducingInstance): Promise<void> {
  assert.doesNotMatch(await instance.kill(), /has lost|replicas have diverged/);
}

/** Frees space in the small queue. Exactly one task is pushed for each acknowledged task. */
async function moveSmallTasks(db: Truba): Promise<void> {
  const tasks = await db.queue(smallQueue).popMany(8, { lease: "5s" });
  if (tasks.length === 0) return;
  await db.atomic((group) => {
    for (const task of tasks) {
      group.ack(task);
      group.queue(queue(movedQueue)).push(task.bytes());
    }
  });
}

/** Fails when the number of rows in the inbox stops falling. */
async function drain(server: PostgresServer, db: Truba): Promise<void> {
  for (let left = await inboxRows(server); left > 0; left = await inboxRows(server)) {
    const hasFallen = async (): Promise<boolean> => (await inboxRows(server)) < left;
    await eventually(hasFallen, () => `${left} rows stay in the inbox`, waitMaxMs);
  }
  await eventually(
    async () => Object.values(await db.queue(smallQueue).count()).every((count) => count === 0),
    () => "tasks stay in the small queue",
  );
}

/** Counts inbox rows after a pause, because each call starts a database process. */
async function inboxRows(server: PostgresServer, where = "true"): Promise<number> {
  await sleep(100);
  return Number(await server.sql(`SELECT count(*) FROM truba.inbox WHERE ${where}`));
}

function refused(error: unknown): false {
  if (!(error instanceof TrubaError)) throw error;
  return false;
}
