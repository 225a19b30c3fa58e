/** One seed: a cluster, its clients and its faults, from the first start to the last comparison. */
import type { SimulationError } from "../node-state.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { LivingDrills } from "../living/living-drills.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { cacheAllValues, drawValueLimits, requireValues } from "../values/value-audit.ts";
import { Violation } from "./violation.ts";
import { drainLimits } from "./workloads/state-drain.ts";
import { Backups } from "./backups.ts";
import { ClientClock } from "./workloads/client-clock.ts";
import { clientSwarm } from "./workloads/client-processes.ts";
import { type DeathCounts, DeathWorkload } from "./workloads/death-workload.ts";
import { Cluster } from "./cluster.ts";
import { drawDocuments } from "./workloads/document-shape.ts";
import { Drills } from "./drills.ts";
import { AttemptsWorkload, attemptsSwarm } from "./workloads/attempts-workload.ts";
import { HandlerWorkload, handlerSwarm } from "./workloads/handler-workload.ts";
import { Liveness } from "./checkers/liveness.ts";
import { requireLogTurnover } from "./checkers/log-turnover.ts";
import { PartialFailure } from "./checkers/partial-failure.ts";
import { FeatureUse } from "./workloads/feature-use.ts";
import { withLimits } from "./small-limits.ts";
import { Steadiness } from "./checkers/steadiness.ts";
import { drawSwarm, recordLimits } from "./swarm.ts";
import type { FaultName, Swarm } from "./swarm.ts";
import { Trace } from "./trace.ts";
import type { TraceLine } from "./trace.ts";
import { WorkflowWorkload, workflowSwarm } from "./workloads/workflow-workload.ts";
import { Workload } from "./workloads/workload.ts";

/** The report of a run. */
export interface SeedReport {
  readonly seed: number;
  readonly swarm: Swarm;
  /** A hash of all events, in order. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly messages: number;
  readonly deaths: number;
  readonly elections: number;
  readonly snapshots: number;
  readonly configurations: number;
  readonly reads: number;
  readonly writes: number;
  /** Acknowledged document patches. */
  readonly patches: number;
  /** Complete backups; upgrades that were finished. */
  readonly backups: number;
  readonly upgrades: number;
  /** Keys whose history was too long to decide whether it is linearizable. */
  readonly undecided: number;
  /** With the option `deaths`. */
  readonly tasks?: DeathCounts | undefined;
  readonly faults: ReadonlyMap<FaultName, number>;
  /** The violation, and its partition (-1: none). */
  readonly violation: { readonly text: string; readonly partition: number } | undefined;
}

export interface RunOptions {
  /** Receives every trace line. */
  readonly onLine?: ((line: TraceLine) => void) | undefined;
  /** Modifies the configuration drawn from the seed. */
  readonly adjust?: ((swarm: Swarm) => Swarm) | undefined;
  /** Replaces all other load with deliveries to a handler. */
  readonly handlers?: boolean | undefined;
  /** Replaces all other load with poison jobs, throttling, outages and graceful restarts. */
  readonly attempts?: boolean | undefined;
  /** Replaces all other load with random workflows that pay into a ledger. */
  readonly workflows?: boolean | undefined;
  /** Replaces all other load with tasks that fail, crash their workers or are recalled. */
  readonly deaths?: boolean | undefined;
  /** Overrides the number of scenes with living workers, which follow `attempts` and `deaths`. */
  readonly scenes?: number | undefined;
  /** Overrides the network type drawn from the seed. */
  readonly network?: Swarm["network"] | undefined;
  /** Forces backups and a rolling upgrade into the run. Default: every fourth seed. */
  readonly lifecycle?: boolean | undefined;
  /** Forces documents into the run. */
  readonly documents?: boolean | undefined;
}

/** Plays a seed and reports any violation. Throws only if the simulator itself fails. */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<SeedReport> {
  const random = new SeededRandom(seed);
  const drawn = drawSwarm(random, new SeededRandom(seed ^ 0x51ce), options.network);
  const shaped = ownLoadOf(options)?.swarmOf(drawn) ?? {
    ...drawn,
    limits: { ...drawn.limits, ...drainLimits },
  };
  const fitted = { ...shaped, limits: { ...drawValueLimits(seed), ...shaped.limits } };
  const swarm = options.adjust?.(fitted) ?? fitted;
  return withLimits(swarm.limits, () => runSwarm(seed, random, swarm, options));
}

/** The workload that replaces all others, if the options select one. */
function ownLoadOf({ handlers, attempts, workflows, deaths }: RunOptions) {
  if (deaths === true) return { swarmOf: clientSwarm, Load: DeathWorkload, scenes: 3 };
  if (workflows === true) return { swarmOf: workflowSwarm, Load: WorkflowWorkload };
  if (attempts === true) return { swarmOf: attemptsSwarm, Load: AttemptsWorkload, scenes: 12 };
  return handlers === true ? { swarmOf: handlerSwarm, Load: HandlerWorkload } : undefined;
}

async function runSwarm(
  seed: number,
  random: SeededRandom,
  swarm: Swarm,
  options: RunOptions,
): Promise<SeedReport> {
  const time = new SimulatedClock();
  const trace = new Trace(() => time.monotonicMs(), options.onLine);
  trace.say("fault", -1, `seed ${seed}: ${JSON.stringify(swarm)}`);
  const documentRandom = new SeededRandom(~seed);
  const own = ownLoadOf(options);
  const shape =
    own === undefined ? drawDocuments(documentRandom, swarm.hosts, options.documents) : undefined;
  const features = new FeatureUse(new SeededRandom(seed ^ 0xfea7), time, swarm.safetyMs);
  if (own === undefined) trace.say("fault", -1, String(features));
  const isWritten = (): boolean => options.documents === true || features.isOn("documents");
  const documents = shape && { shape, random: documentRandom, isWritten };
  if (shape !== undefined) trace.say("fault", -1, `documents: ${JSON.stringify(shape)}`);
  // A separate generator, so that the seed's other draws stay the same.
  const operator = new SeededRandom(seed ^ 0xbac);
  const hasLifecycle = options.lifecycle === true || (seed % 4 === 0 && own === undefined);
  const upgrade = hasLifecycle ? { random: operator } : undefined;
  const cluster = new Cluster({ time, random, trace, swarm, documents, upgrade });
  const backups = hasLifecycle ? new Backups(cluster, operator) : undefined;
  const workload = new Workload({
    random: new SeededRandom(random.u32()),
    clock:
      swarm.faultEveryMs.setClock === undefined ? time : new ClientClock(time, cluster.machines),
    cluster,
    trace: (line, partition = -1) => trace.say("client", partition, line),
    records: recordLimits(swarm.segmentBytes),
    kinds: swarm.kinds,
    features,
    slowestWallMs: () => Math.min(...cluster.machines.map(({ clock }) => clock?.wallMs() ?? 0)),
  });
  const handled = own && new own.Load(cluster, new SeededRandom(random.u32()));
  let violation: SeedReport["violation"];
  let undecided = 0;
  try {
    if (handled === undefined) undecided = await play(cluster, workload, backups);
    else await handled.play();
    const scenes = options.scenes ?? own?.scenes ?? 0;
    if (scenes > 0)
      await new LivingDrills(cluster, new SeededRandom(random.u32()), "raft").play(scenes);
  } catch (error) {
    violation = describe(error);
    trace.say("fault", violation.partition, `violation: ${violation.text}`);
  }
  return {
    seed,
    swarm,
    hash: trace.hash,
    events: trace.events,
    virtualMs: time.monotonicMs(),
    messages: cluster.messages,
    deaths: cluster.deaths,
    elections: cluster.checks.elections,
    snapshots: cluster.checkpointsInstalled,
    configurations: cluster.checks.configurations,
    reads: workload.counts.reads,
    writes: handled?.jobs ?? workload.counts.writes,
    patches: cluster.documents?.acknowledged ?? 0,
    backups: backups?.count ?? 0,
    upgrades: Number(cluster.upgrades?.isFinished ?? false),
    undecided,
    tasks: handled instanceof DeathWorkload ? handled.counts : undefined,
    faults: cluster.nemesis.counts,
    violation,
  };
}

/** Returns the number of keys whose linearizability was undecided. */
async function play(cluster: Cluster, workload: Workload, backups?: Backups): Promise<number> {
  cluster.start();
  workload.start();
  backups?.start();
  await cluster.pass(cluster.swarm.safetyMs);
  backups?.stop();
  await new Liveness(cluster).require(() => workload.stop());
  await cluster.documents?.require();
  const drills = new Drills(cluster);
  await drills.settle();
  const nodes = () => cluster.machines.flatMap(({ node }) => node ?? []);
  const world = { nodes, pass: (ms: number) => cluster.pass(ms) };
  await requireValues(world);
  await new Steadiness(cluster).require();
  // A node that was cut off may have installed a checkpoint, which empties its cache.
  await cacheAllValues(world);
  const { undecided } = workload.check();
  await drills.require();
  await drills.settle();
  await requireValues(world);
  await requireLogTurnover(world, cluster.random);
  await requirePartialFailure(cluster);
  await cluster.documents?.drill();
  await backups?.require();
  return undecided;
}

function requirePartialFailure(cluster: Cluster): Promise<void> {
  const { machines: members, time, trace, network, random } = cluster;
  const world = {
    members,
    time,
    trace,
    block: (from: number, to: number) => network.block(from, to),
    unblockAll: () => network.unblockAll(),
    pass: (ms: number) => cluster.pass(ms),
  };
  return new PartialFailure(world, random).require();
}

/** A failed assertion in production code also counts as a violation. */
export function describe(error: unknown): { readonly text: string; readonly partition: number } {
  if (error instanceof Violation) return { text: error.message, partition: error.partition };
  if (!(error instanceof Error)) return { text: String(error), partition: -1 };
  const found: SimulationError | Error = error;
  const cause = found.cause instanceof Error ? `\n${found.cause.stack}` : "";
  const text = found.name === "SimulationError" ? found.message : `${found.stack}`;
  return { text: text + cause, partition: -1 };
}
