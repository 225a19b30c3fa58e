/** The scenario of simulator/deaths/ under kills of real processes. This process is the producer. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { JournalLine, QueuePlan } from "../../../simulator/deaths/job-workers.ts";
import { DeathScenario } from "../../../simulator/deaths/scenario.ts";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { loadLibrary } from "../../support/build.ts";
import { PostgresServer } from "../../support/postgres/postgres-server.ts";
import { ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { Supervisor } from "./supervisor.ts";
import type { Assignment } from "./worker-program.ts";

export const targets = ["server", "shared", "postgres"] as const;

interface DeathRound {
  readonly target: (typeof targets)[number];
  readonly kills: number;
  readonly seed: number;
}

const lease = 5_000;
/**
 * A task survives five losses, and runs alone after three. So the kills would have to hit it three
 * more times in a row, and a dead good task is always a violation.
 */
const queues: readonly QueuePlan[] = [
  {
    name: "images",
    settings: { lease, maxDeliveries: 1, maxLosses: 5, keepDead: { count: 0 } },
    work: { concurrency: 8 },
  },
  {
    name: "mail",
    settings: { lease, maxDeliveries: 2, maxLosses: 5, keepDead: { for: 1_000 } },
    work: { concurrency: 4, prefetch: 16 },
  },
  {
    name: "imports",
    settings: { lease, maxDeliveries: 6, keepDead: { count: 3 } },
    work: { concurrency: 8 },
  },
  {
    name: "orders",
    settings: { lease, maxDeliveries: 1, maxLosses: 5, deadLetter: "{orders}.dead" },
    work: { concurrency: 8 },
  },
];

/**
 * Every third kill hits the server, the directory's owner, or PostgreSQL. With PostgreSQL each
 * worker is a node too. Resolves with a summary.
 */
export async function deathRound({ target, kills, seed }: DeathRound): Promise<string> {
  const { connect, open } = await loadLibrary();
  const random = new SeededRandom(seed);
  using place = new TemporaryDirectory();
  const [data, journal] = [join(place.path, "data"), join(place.path, "journal")];
  writeFileSync(journal, "");
  await using server = target === "server" ? await ServerProcess.start() : undefined;
  await using postgres = target === "postgres" ? await PostgresServer.create() : undefined;
  const options = postgres ? { log: postgres.url } : { shared: true };
  const assignmentOf = (name: string): Assignment => ({
    database: server?.address ?? [postgres ? join(place.path, name) : data, options],
    queues,
    journal,
  });
  await using workers = new Supervisor(["first", "second"].map(assignmentOf));
  await using db = await (server
    ? connect(server.address)
    : open(data, { logger: silentLogger, ...(postgres ? options : { shared: "client" }) }));
  const scenario = new DeathScenario({
    db,
    clock: new SystemClock({ keepsAlive: true }),
    random,
    queues,
    patienceMs: 180_000,
    journal: () =>
      readFileSync(journal, "utf8")
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line) as JournalLine),
    // No fault outlasts the library's own retries.
    persist: (send) => send(),
  });
  await scenario.createQueues();
  const node = server ?? postgres;
  for (let round = 0; round < kills; round++) {
    await scenario.pushMix(must(queues[round % queues.length]), { hasPoison: round % 7 === 2 });
    await sleep(randomBelow(random, 400));
    if (round % 3 < 2) await workers.kill((pids) => pids[round % 2]);
    else if (node === undefined) await workers.kill(() => recordedOwner(data)?.pid);
    else await node.kill().then(() => node.start());
    await sleep(randomBelow(random, 1_500));
  }
  await scenario.judge({ isCalm: false, mayBeLost: false });
  await scenario.judgeKeptTasks();
  assert.deepEqual(workers.failures, []);
  const { jobs, crashes, survivors, deadJobs, hooksRepeated, deadRemoved } = scenario.counts;
  return `${kills} kills, ${jobs} tasks, ${crashes} crashes beside ${survivors} good tasks; ${deadJobs} dead tasks reached onDead, ${hooksRepeated} again after a loss; keepDead removed ${deadRemoved}`;
}
