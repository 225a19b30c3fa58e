/**
 * One seed on a database, with the clients and the checks of the cluster simulation. With an
 * asynchronous standby acknowledged writes may vanish, so the clients' histories are not judged.
 */
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { markOfToken } from "../../src/log/database/database-token.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { recordLimits } from "../cluster/swarm.ts";
import { Trace } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";
import { Workload } from "../cluster/workloads/workload.ts";
import { LivingDrills } from "../living/living-drills.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { cacheAllValues, drawValueLimits, requireValues } from "../values/value-audit.ts";
import { InboxWorkload } from "./inbox-workload.ts";
import { drainLimits } from "../cluster/workloads/state-drain.ts";
import { DatabaseCluster } from "./database-cluster.ts";
import { drawDatabaseSwarm } from "./database-swarm.ts";

export type DatabaseReport = DatabaseCluster["counts"] &
  InboxWorkload["counts"] &
  Pick<
    SeedReport,
    "seed" | "hash" | "events" | "virtualMs" | "reads" | "writes" | "undecided" | "violation"
  >;

/** The virtual time limit for each step of the final phase. */
const stepMaxMs = 120_000;

export async function runDatabaseSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<DatabaseReport> {
  const random = new SeededRandom(seed);
  const drawn = drawDatabaseSwarm(random);
  const swarm = { ...drawn, limits: { ...drawValueLimits(seed), ...drawn.limits } };
  const time = new SimulatedClock();
  const trace = new Trace(() => time.monotonicMs(), onLine);
  trace.say("fault", -1, `seed ${seed}: ${JSON.stringify(swarm)}`);
  const cluster = new DatabaseCluster({ time, random, trace, swarm });
  const workload = new Workload({
    random: new SeededRandom(random.u32()),
    clock: time,
    cluster,
    trace: (line, partition = -1) => trace.say("client", partition, line),
    records: recordLimits(262_144),
    kinds: swarm.kinds,
  });
  const inbox = new InboxWorkload(cluster, new SeededRandom(random.u32()));
  const playAll = async (): Promise<number> => {
    const drained = { ...swarm.limits, ...drainLimits };
    const undecided = await withLimits(drained, () => play(cluster, workload, inbox));
    await withLimits(swarm.limits, () => new LivingDrills(cluster, random, "database").play(2));
    return undecided;
  };
  const verdict = await playAll().then(
    (undecided) => ({ undecided, violation: undefined }),
    (error: unknown) => ({ undecided: 0, violation: describe(error) }),
  );
  const { hash, events } = trace;
  return {
    seed,
    hash,
    events,
    virtualMs: time.monotonicMs(),
    ...cluster.counts,
    ...workload.counts,
    ...inbox.counts,
    ...verdict,
  };
}

/** Returns the number of keys whose history was too long to judge. */
async function play(
  cluster: DatabaseCluster,
  workload: Workload,
  inbox: InboxWorkload,
): Promise<number> {
  cluster.start();
  workload.start();
  inbox.start();
  await cluster.pass(cluster.swarm.safetyMs);
  cluster.heal();
  inbox.drain();
  await untilRecovered(cluster);
  const nodes = () => cluster.machines.flatMap(({ node }) => node ?? []);
  const world = { nodes, pass: (ms: number) => cluster.pass(ms) };
  await checkInbox(cluster, inbox, () => cacheAllValues(world));
  let isStopped = false;
  void workload.stop().then(() => (isStopped = true));
  await until(cluster, "every operation is answered", () => isStopped);
  await until(cluster, "all nodes have caught up", () => isConverged(cluster));
  await cacheAllValues(world);
  await until(cluster, "all states are equal", () => isConverged(cluster));
  const undecided = cluster.weather.isSynchronous ? workload.check().undecided : 0;
  must(cluster.machines[0]).die("wipe");
  await until(cluster, "a node with an empty disk has the same state", () => isConverged(cluster));
  await requireValues(world);
  await until(cluster, "the database has compacted its values", () => isCompacted(cluster));
  return undecided;
}

/** Waits until the final checks can trust every node of a healed cluster. Throws Violation. */
export async function untilRecovered(cluster: DatabaseCluster): Promise<void> {
  await until(cluster, "the last pause or cut has ended", () => cluster.activeFaultsCount === 0);
  await until(cluster, "all nodes serve the database's log", () => allServe(cluster));
}

async function checkInbox(
  cluster: DatabaseCluster,
  inbox: InboxWorkload,
  cacheValues: () => Promise<void>,
): Promise<void> {
  const { database } = cluster;
  await until(cluster, "the inbox holds only rows that cannot be accepted", () => inbox.isDrained);
  const { ends } = database;
  const hasAll = ({ id, position, log }: Partition): boolean =>
    log.leadingTerm > 0 && position >= must(ends[id]);
  await until(
    cluster,
    "a node has applied the pushes of the inbox",
    () => cluster.nodeOn(0)?.partitions.every(hasAll) === true,
  );
  await cacheValues();
  inbox.check(must(cluster.nodeOn(0)));
  inbox.clean();
  await until(cluster, "no refusal of the inbox stays in the state", () => inbox.isClean);
  inbox.stop();
}

/**
 * After a failover or restore, a node keeps the lost entries until its next response from the
 * database. Its position may even be beyond the end of the log, so only the mark identifies it.
 */
function allServe({ machines, database }: DatabaseCluster): boolean {
  return machines.every(({ node }) =>
    node?.partitions.every(
      ({ id, ledTerm, position, log }) =>
        ledTerm > 0 &&
        database.tables(id).entries[position]?.mark === markOfToken(log.status().token),
    ),
  );
}

function isCompacted({ database, machines }: DatabaseCluster): boolean {
  return machines.some(({ node }) =>
    node?.partitions.every(({ id, stack, checkpointer }) => {
      const slackBytes = checkpointer.checkpointBytes + limits.databaseCheckpointBytes;
      return (database.tables(id).kept?.bytes ?? 0) <= 2 * stack.values.liveBytes + slackBytes;
    }),
  );
}

function isConverged({ machines, database }: DatabaseCluster): boolean {
  const first = machines[0]?.node;
  return machines.every(({ node }) =>
    node?.partitions.every(
      ({ id, position, digest, idle }) =>
        idle &&
        position === database.tables(id).entries.length - 1 &&
        digest === first?.partitions[id]?.digest,
    ),
  );
}

async function until(cluster: DatabaseCluster, goal: string, holds: () => boolean): Promise<void> {
  for (let waitedMs = 0; !holds(); waitedMs += 100) {
    if (waitedMs > stepMaxMs) throw new Violation(-1, `liveness: timed out waiting until ${goal}`);
    await cluster.pass(100);
  }
}
