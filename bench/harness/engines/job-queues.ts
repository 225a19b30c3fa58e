/** Each library as a queue of transactional jobs, with a worker whose handler does nothing. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "pg";
import { type Peers, openBuilt, value } from "./libraries.ts";

export interface Turn {
  readonly url: string;
  readonly folder: string;
  /** A connection for the benchmark's own queries. */
  readonly observer: Client;
  /** Called at the end of each handler. */
  readonly handled: () => void;
  /** Called when a completion is in the database, by the libraries that report it. */
  readonly completed: () => void;
}

export interface JobQueue {
  enqueue(tx: Client, number: number): Promise<unknown>;
  /** Whether the completion of every delivered job is in the database. */
  isDrained(): Promise<boolean>;
  close(): Promise<unknown>;
}

export interface Contender {
  readonly name: string;
  start(turn: Turn): Promise<JobQueue>;
}

export const truba: Contender = {
  name: "Truba",
  async start({ url, folder, handled, completed }) {
    const db = await openBuilt(folder, url);
    const jobs = db.queue("jobs");
    await jobs.create();
    let unrecorded = 0;
    jobs.work({ concurrency: 24, prefetch: 1_000 }, (task) => {
      unrecorded++;
      // A return would send the same acknowledgement, without reporting when it is durable.
      void task.ack().then(() => {
        unrecorded--;
        completed();
      });
      handled();
    });
    return {
      enqueue: (tx, number) => jobs.push(value(number), { tx }),
      isDrained: async () => unrecorded === 0,
      close: () => db.close(),
    };
  },
};

/** The application's transactions alone. */
export const ceiling: Contender = {
  name: "no job (ceiling)",
  start: async ({ handled }) => ({
    enqueue: async () => handled(),
    isDrained: async () => true,
    close: async () => {},
  }),
};

export function peerQueues(peers: Peers | undefined): Contender[] {
  if (peers === undefined) return [];
  return [
    { name: "pg-boss", start: (turn) => startBoss(peers, turn) },
    { name: "graphile-worker", start: (turn) => startGraphile(peers, turn) },
  ];
}

async function startBoss({ Boss }: Peers, { url, observer, handled }: Turn): Promise<JobQueue> {
  const boss = new Boss({ connectionString: url });
  await boss.start();
  await boss.createQueue("jobs");
  // Ten staggered workers poll every 50 ms between them.
  for (let worker = 0; worker < 10; worker++) {
    const options = { batchSize: 1_000, pollingIntervalSeconds: 0.5, priority: false };
    await boss.work("jobs", options, async (jobs) => jobs.forEach(handled));
    await sleep(50);
  }
  return {
    enqueue: (tx, number) => {
      const db = { executeSql: (text: string, values: unknown[]) => tx.query(text, values) };
      return boss.send("jobs", { value: value(number) }, { db });
    },
    isDrained: () => isEmpty(observer, "pgboss.job WHERE name = 'jobs' AND state < 'completed'"),
    close: () => boss.stop({ graceful: false }),
  };
}

async function startGraphile({ graphile }: Peers, turn: Turn): Promise<JobQueue> {
  const runner = await graphile.run({
    connectionString: turn.url,
    concurrency: 24,
    maxPoolSize: 25,
    noHandleSignals: true,
    logger: new graphile.Logger(() => () => {}),
    taskList: { jobs: turn.handled },
  });
  runner.events.on("job:complete", turn.completed);
  const text = "SELECT 1 FROM graphile_worker.add_job('jobs', $1::json)";
  return {
    enqueue: (tx, number) => tx.query(text, [JSON.stringify({ value: value(number) })]),
    isDrained: () => isEmpty(turn.observer, "graphile_worker._private_jobs"),
    close: () => runner.stop(),
  };
}

async function isEmpty(observer: Client, rows: string): Promise<boolean> {
  return (await observer.query(`SELECT 1 FROM ${rows} LIMIT 1`)).rowCount === 0;
}
