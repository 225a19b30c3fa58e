/**
 * Runs three `truba serve` processes on one PostgreSQL under load, and kills nodes and the
 * database. Clients of every node push numbered tasks. Workers acknowledge each task and push its
 * number to a second queue in one atomic group. At the end, that queue must hold every acknowledged
 * number exactly once.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { type Truba, TrubaError, connect, queue } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { ServerProcess, fourPartitions } from "../../support/processes/program.ts";
import { PostgresServer, urlOf } from "../../support/postgres/postgres-server.ts";
import { untilDigestsAgree } from "../../support/processes/client.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

export interface RoundsOptions {
  /** The number of rounds. Each kills one node and then the database. */
  readonly rounds: number;
  /** How long one node is paused. `--dead-after` is two thirds of this, at least a second. */
  readonly stopMs: number;
  /** The number of pushes through each node between two faults. */
  readonly pushes: number;
  readonly say: (line: string) => void;
}

const tags = ["a", "b", "c", "d"];
/** Large enough that long rounds trigger checkpoints. */
const payloadBytes = 4_096;

class Load {
  readonly acknowledged = new Set<number>();
  /** The number of acknowledged pushes through each node. */
  readonly pushed = [0, 0, 0];
  readonly slowestMs = [0, 0, 0];
  pushes = true;
  works = true;
  #next = 0;

  async push(db: Truba, node: number, tag: string): Promise<void> {
    while (this.pushes) {
      const number = this.#next++;
      const startMs = performance.now();
      await db
        .queue(`{${tag}}todo`)
        .push(String(number).padEnd(payloadBytes))
        .then(() => {
          this.acknowledged.add(number);
          this.pushed[node] = must(this.pushed[node]) + 1;
        }, refused);
      this.slowestMs[node] = Math.max(must(this.slowestMs[node]), performance.now() - startMs);
    }
  }

  async work(db: Truba, tag: string): Promise<void> {
    const step = async (): Promise<void> => {
      const tasks = await db.queue(`{${tag}}todo`).popMany(32, { wait: "100ms", lease: "5s" });
      if (tasks.length === 0) return;
      await db.atomic((group) => {
        for (const task of tasks) {
          group.ack(task);
          group.queue(queue(`{${tag}}done`)).push(task.text().trim());
        }
      });
    };
    while (this.works) await step().catch(refused);
  }

  /** Waits for `count` more pushes through each of the nodes. */
  async progress(count: number, nodes = [0, 1, 2]): Promise<void> {
    const before = [...this.pushed];
    await eventually(
      () => nodes.every((node) => must(this.pushed[node]) >= must(before[node]) + count),
      () => `pushes went from ${before.join(", ")} to ${this.pushed.join(", ")} only`,
      60_000,
    );
  }

  /** Returns the duration of the slowest push through the other nodes while the victim is down. */
  async pauseMs(victim: number, count: number, fault: () => Promise<unknown>): Promise<number> {
    const others = [0, 1, 2].filter((node) => node !== victim);
    this.slowestMs.fill(0);
    await fault();
    await this.progress(count, others);
    return Math.round(Math.max(...others.map((node) => must(this.slowestMs[node]))));
  }
}

/** Rejects if a write is lost or applied twice, or if digests differ. */
export async function playRounds({
  rounds,
  stopMs,
  pushes,
  say,
}: RoundsOptions): Promise<{ tasks: number; pauseMs: number }> {
  using directory = new TemporaryDirectory();
  await using primary = await PostgresServer.create();
  await using standby = await primary.standby();
  await standby.set("wal_retrieve_retry_interval", "100ms");
  await primary.set("wal_keep_size", "512MB");
  await primary.set("synchronous_standby_names", "*");
  const deadAfter = `${Math.max(1_000, Math.round((stopMs * 2) / 3))}ms`;
  const flags = ["--log", urlOf([standby.port, primary.port]), "--dead-after", deadAfter];
  const ports = await Promise.all([freePort(), freePort(), freePort()]);
  const nodes: ServerProcess[] = [];
  const clients: Truba[] = [];
  const dataOf = (node: number): string => join(directory.path, String(node));
  const start = async (node: number): Promise<void> => {
    nodes[node] = await ServerProcess.start({
      data: dataOf(node),
      listen: `127.0.0.1:${ports[node]}`,
      flags: [...fourPartitions, ...flags],
    });
  };
  const load = new Load();
  try {
    await Promise.all([0, 1, 2].map(start));
    const lanes: Promise<void>[] = [];
    for (const [node, { address }] of nodes.entries()) {
      const db = await connect(address, { discover: false });
      clients.push(db);
      for (const tag of tags) {
        for (const name of ["todo", "done"]) await db.queue(`{${tag}}${name}`).create();
        lanes.push(load.push(db, node, tag), load.work(db, tag));
      }
    }
    const pauses: number[] = [];
    for (let round = 0; round < rounds; round++) {
      const victim = round % 3;
      await load.progress(pushes);
      pauses.push(await load.pauseMs(victim, pushes, () => must(nodes[victim]).end("SIGKILL")));
      if (round % 2 === 0) rmSync(dataOf(victim), { recursive: true });
      await start(victim);
      await load.progress(pushes);
      await primary.kill();
      await primary.start();
      say(
        `round ${round + 1}: killed a node (the others paused ${pauses.at(-1)} ms), then the database`,
      );
    }
    await load.progress(pushes);
    must(nodes[1]).signal("SIGSTOP");
    pauses.push(await load.pauseMs(1, pushes, () => sleep(stopMs)));
    must(nodes[1]).signal("SIGCONT");
    say(`stopped a node for ${stopMs} ms (the others paused ${pauses.at(-1)} ms)`);
    await load.progress(pushes);
    await primary.stop();
    await standby.sql("SELECT pg_promote()");
    await load.progress(pushes);
    const stored = await standby.sql("SELECT count(*) FROM truba.checkpoints WHERE position > 0");
    say(`promoted the synchronous standby; ${stored} partitions have a checkpoint there`);
    await judge(must(clients[0]), load, lanes);
    await mustAgree(nodes);
    return { tasks: load.acknowledged.size, pauseMs: Math.max(...pauses) };
  } finally {
    load.pushes = false;
    load.works = false;
    await Promise.all(nodes.map((node) => node.end("SIGKILL")));
    await Promise.all(clients.map((db) => db.close()));
  }
}

/** Checks the results. `lanes` alternates between producers and workers. */
async function judge(db: Truba, load: Load, lanes: readonly Promise<void>[]): Promise<void> {
  load.pushes = false;
  await Promise.all(lanes.filter((_, index) => index % 2 === 0));
  const done: number[] = [];
  for (const tag of tags) {
    const isEmpty = async (): Promise<boolean> => {
      const { waiting, leased, delayed } = await db.queue(`{${tag}}todo`).count();
      return waiting + leased + delayed === 0;
    };
    await eventually(isEmpty, () => `tasks of ${tag} are left`, 60_000);
    for (const text of await waitingTexts(db, `{${tag}}done`)) done.push(Number(text));
  }
  load.works = false;
  await Promise.all(lanes);
  const distinct = new Set(done);
  assert.equal(done.length - distinct.size, 0, "tasks were done twice");
  assert.deepEqual(
    [...load.acknowledged].filter((number) => !distinct.has(number)),
    [],
    "tasks are lost",
  );
}

async function mustAgree(nodes: readonly ServerProcess[]): Promise<void> {
  await untilDigestsAgree(nodes.map(({ port }) => port));
  for (const { stdout, stderr } of nodes)
    assert.doesNotMatch(stdout + stderr, /has lost|replicas have diverged/);
}

async function refused(error: unknown): Promise<void> {
  if (!(error instanceof TrubaError)) throw error;
  await sleep(20);
}
