/** An application that commits a row and a job together, in a new database of its own. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "pg";
import { must } from "../../../src/base/assert.ts";
import type { Contender, JobQueue } from "./job-queues.ts";
import { type Setup, value } from "./libraries.ts";

/** Milliseconds from just before COMMIT, for each job. */
export interface Delays {
  readonly handled: number[];
  /** Empty if the library does not report completions. */
  readonly completed: number[];
}

export class Application implements AsyncDisposable {
  readonly #setup: Setup;
  readonly #url: string;
  readonly #folder: string;
  readonly #clients: Client[] = [];
  readonly #producers: Client[] = [];
  #queue: JobQueue | undefined;
  #enqueued = 0;
  #handled = 0;
  #handledAt = 0;
  #completedAt = 0;
  #onAllHandled = (): void => {};

  private constructor(setup: Setup) {
    this.#setup = setup;
    this.#url = setup.server.url.replace(/\/postgres(?=\?|$)/, "/turn");
    this.#folder = join(setup.server.folder, "turn");
  }

  static async start(setup: Setup, contender: Contender): Promise<Application> {
    await setup.server.sql("CREATE DATABASE turn");
    const it = new Application(setup);
    const observer = await it.#connect();
    await observer.query("CREATE TABLE orders (id bigserial PRIMARY KEY, body text NOT NULL)");
    while (it.#producers.length < setup.producers) it.#producers.push(await it.#connect());
    it.#queue = await contender.start({
      url: it.#url,
      folder: it.#folder,
      observer,
      handled: () => {
        it.#handledAt = performance.now();
        if (++it.#handled === it.#enqueued) it.#onAllHandled();
      },
      completed: () => void (it.#completedAt = performance.now()),
    });
    // Opens the pools and fills the caches of each connection.
    await it.rate(10 * setup.producers);
    return it;
  }

  /** Jobs a second, until the last completion is in the database. */
  async rate(jobs: number): Promise<number> {
    const start = performance.now();
    let left = jobs;
    const produce = async (tx: Client): Promise<void> => {
      while (left-- > 0) await this.#commitOne(tx);
    };
    await Promise.all(this.#producers.map(produce));
    await this.#drained();
    return (jobs * 1_000) / (performance.now() - start);
  }

  async delays(seconds: number): Promise<Delays> {
    const delays: Delays = { handled: [], completed: [] };
    await sleep(100);
    const end = performance.now() + seconds * 1_000;
    for (let job = 0; performance.now() < end; job++) {
      const start = await this.#commitOne(must(this.#producers[0]));
      await this.#allHandled();
      // The pauses vary, so that they do not fall into step with a library's polling.
      await sleep(30 + ((job * 17) % 41));
      await this.#drained();
      delays.handled.push(this.#handledAt - start);
      if (this.#completedAt > start) delays.completed.push(this.#completedAt - start);
    }
    return delays;
  }

  /** Truba only: pushes in a transaction that stays open, then completes `jobs` later jobs. */
  async holdAndPass(jobs: number): Promise<void> {
    const open = await this.#connect();
    await open.query("BEGIN");
    await must(this.#queue).enqueue(open, 0);
    const text = "SELECT count(truba.push('jobs', $1::text)) FROM generate_series(1, 1000)";
    for (let passed = 0; passed < jobs; passed += 1_000) {
      this.#enqueued += 1_000;
      await must(this.#producers[0]).query(text, [value(passed)]);
    }
    await this.#drained();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue?.close();
    await Promise.all(this.#clients.map((client) => client.end()));
    await this.#setup.server.sql("DROP DATABASE turn");
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #connect(): Promise<Client> {
    const client = new Client(this.#url);
    await client.connect();
    this.#clients.push(client);
    return client;
  }

  /** Resolves with the time just before COMMIT was sent. */
  async #commitOne(tx: Client): Promise<number> {
    const number = ++this.#enqueued;
    await tx.query("BEGIN");
    await tx.query("INSERT INTO orders (body) VALUES ($1)", [value(number)]);
    await must(this.#queue).enqueue(tx, number);
    const start = performance.now();
    await tx.query("COMMIT");
    return start;
  }

  async #allHandled(): Promise<void> {
    if (this.#handled < this.#enqueued)
      await new Promise<void>((resolve) => (this.#onAllHandled = resolve));
  }

  async #drained(): Promise<void> {
    await this.#allHandled();
    while (!(await must(this.#queue).isDrained())) await sleep(1);
    if (this.#handled !== this.#enqueued)
      throw new Error(`${this.#handled} handlers ran for ${this.#enqueued} jobs`);
  }
}
