/**
 * Truba through its own client, over one connection. Like the server, the client is measured from
 * the compiled build, without a loader.
 */

import type * as library from "../../../src/index.ts";
import { loadLibrary } from "../../../test/support/build.ts";
import { inFlight } from "../callers.ts";
import {
  type Broker,
  HANDLERS,
  IN_FLIGHT,
  type JobData,
  type Jobs,
  PREFETCH,
  type Tasks,
  bulksInFlight,
  crash,
  payloadText,
} from "./broker.ts";

type Library = typeof library;

export class TrubaBroker implements Broker {
  readonly #library: Library;
  readonly #address: string;
  readonly #db: library.Truba;

  private constructor(library: Library, address: string, db: library.Truba) {
    this.#library = library;
    this.#address = address;
    this.#db = db;
  }

  /** `program` is the server's path; the client is loaded from the same build. */
  static async connect(port: number, program: string): Promise<TrubaBroker> {
    const shipped = await loadLibrary(program);
    const address = `127.0.0.1:${port}`;
    return new TrubaBroker(shipped, address, await shipped.connect(address));
  }

  async make(queue: string): Promise<void> {
    await this.#db.queue(queue).create();
  }

  push(tasks: Tasks): Promise<number> {
    const one = this.#pusher(tasks);
    return inFlight(tasks.count, IN_FLIGHT, one);
  }

  /** A Truba bulk is just several pushes in one event loop turn. */
  pushBulk(tasks: Tasks): Promise<number> {
    const one = this.#pusher(tasks);
    return bulksInFlight(tasks.count, (_from, size) =>
      Promise.all(Array.from({ length: size }, one)),
    );
  }

  async consume(queue: string, count: number): Promise<number> {
    const start = performance.now();
    const consumer = this.#db.queue(queue).consume({ prefetch: PREFETCH });
    let taken = 0;
    let acknowledged = 0;
    await new Promise<void>((resolve, reject) => {
      const done = (): void => {
        if (++acknowledged === count) resolve();
      };
      const take = async (): Promise<void> => {
        for await (const task of consumer) {
          task.ack().then(done, reject);
          if (++taken === count) break;
        }
      };
      take().catch(reject);
    });
    return performance.now() - start;
  }

  async work(queue: string, count: number): Promise<number> {
    const start = performance.now();
    const worker = await new Promise<library.Worker<Uint8Array>>((resolve, reject) => {
      let handled = 0;
      const started = this.#db
        .queue(queue)
        .work({ concurrency: HANDLERS, onError: reject }, async () => {
          if (++handled === count) resolve(started);
        });
    });
    // Resolves when the last acknowledgement is answered.
    await worker.stop();
    return performance.now() - start;
  }

  async jobs(name: string, handle: (data: JobData) => void): Promise<Jobs> {
    const definition = this.#library.queue(name, { schema: this.#library.json<JobData>() });
    const db = await this.#library.connect(this.#address);
    const worker = db
      .queue(definition)
      .work({ concurrency: HANDLERS, onError: crash }, async ({ value }) => handle(value));
    const queue = this.#db.queue(definition);
    return {
      push: (data) => queue.push(data),
      async stop() {
        await worker.stop();
        await db.close();
      },
    };
  }

  async sessions(count: number, bytes: number): Promise<number> {
    const sessions = this.#db.sessions("bench");
    const record = Buffer.from(payloadText(bytes));
    return inFlight(count, IN_FLIGHT, async () => {
      const session = await sessions.new();
      await session.append(record);
      await session.delete();
    });
  }

  async popOne(queue: string): Promise<void> {
    const task = await this.#db.queue(queue).pop();
    if (task === undefined) throw new Error(`queue ${queue} is empty`);
    await task.ack();
  }

  close(): Promise<void> {
    return this.#db.close();
  }

  #pusher({ queue, bytes }: Tasks): () => Promise<unknown> {
    const payload = Buffer.from(payloadText(bytes));
    const tasks = this.#db.queue(queue);
    return () => tasks.push(payload);
  }
}
