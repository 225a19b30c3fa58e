/**
 * One seed in which a spread cluster grows, loses nodes and shrinks, with clients at all nodes. The
 * general workload checks records, queues and sessions; the probes check what forwarding adds.
 */
import { must } from "../../src/base/assert.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { requireLogTurnover } from "../cluster/checkers/log-turnover.ts";
import { PartialFailure } from "../cluster/checkers/partial-failure.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { tagsOf } from "../cluster/workloads/state-book.ts";
import { recordLimits } from "../cluster/swarm.ts";
import { Workload } from "../cluster/workloads/workload.ts";
import { pick } from "../draws.ts";
import { MemberWorld } from "../members/member-world.ts";
import { type OutageKind, Outages } from "../members/outages.ts";
import { cacheAllValues, drawValueLimits } from "../values/value-audit.ts";
import { Consumer, consumedKind } from "./consumer.ts";
import { Holder, heldKind } from "./holder.ts";
import { Lister, lastingKind } from "./lister.ts";
import { Pipeline } from "./pipeline.ts";
import { PlacementChecks } from "./placement-checks.ts";
import { PlacementOperator } from "./placement-operator.ts";
import { PlacementPort } from "./placement-port.ts";
import {
  type Scene,
  drawShape,
  newCounts,
  nodesMaxCount,
  segmentBytes,
} from "./placement-shape.ts";
import type { Probe } from "./probe.ts";
import { Reclaimer, reclaimedKind } from "./reclaimer.ts";
import { Scanner } from "./scanner.ts";

export type PlacementReport = Scene["counts"] &
  Pick<
    SeedReport,
    "seed" | "hash" | "events" | "virtualMs" | "deaths" | "reads" | "writes" | "undecided"
  > &
  Pick<SeedReport, "violation">;

const faults: readonly OutageKind[] = [
  "end",
  "end",
  "pause",
  "partition",
  "mute",
  "isolate",
  "cut",
  "cut",
];

export async function runPlacementSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<PlacementReport> {
  const random = new SeededRandom(~seed);
  const shape = drawShape(random);
  const { latencyMaxMs } = shape;
  const world = new MemberWorld(seed, { onLine, hosts: nodesMaxCount, latencyMaxMs });
  const { trace, time } = world;
  trace.say("fault", -1, `seed ${seed}: ${JSON.stringify(shape)}`);
  const outages = new Outages(world, new SeededRandom(random.u32()));
  const scene = { shape, world, outages, counts: newCounts(), tags: tagsOf(shape.partitions) };
  const load = { reads: 0, writes: 0, undecided: 0 };
  const drawn = { ...drawValueLimits(seed), ...shape.limits };
  const violation = await withLimits(drawn, () => play(scene, random)).then(
    (counts) => void Object.assign(load, counts),
    describe,
  );
  const { hash, events } = trace;
  const virtualMs = time.monotonicMs();
  const { deaths } = world;
  return { seed, hash, events, virtualMs, deaths, ...load, ...scene.counts, violation };
}

async function play(scene: Scene, random: Random): Promise<object> {
  const { shape, world, outages } = scene;
  const checks = new PlacementChecks(scene);
  const port = new PlacementPort(scene);
  const kinds = [...shape.kinds, lastingKind, consumedKind, heldKind, reclaimedKind];
  const operator = new PlacementOperator({ scene, random, checks, kinds });
  await operator.create();
  const workload = newWorkload(scene, port);
  const probes = [
    new Pipeline(scene, 0),
    new Pipeline(scene, 1),
    new Lister(scene),
    new Scanner(scene),
    new Consumer(scene, "tasks"),
    new Consumer(scene, "sessions"),
    new Holder(scene, port, checks),
    new Reclaimer(scene, port, "tasks"),
    new Reclaimer(scene, port, "sessions"),
  ];
  workload.start();
  for (const probe of probes) probe.start();
  await untilAll(scene, probes, "running");
  if (shape.faultEveryMs > 0) outages.start(shape.faultEveryMs, faults);
  for (let steps = 2 + randomBelow(random, 3); steps > 0; steps--) {
    await world.pass(pick(random, [0, 200, 600, 2_000]));
    await operator.step();
  }
  outages.isCalm = true;
  await world.pass(-outages.quietMs);
  await operator.settle();
  let isDrained = false;
  void workload.stop().then(() => (isDrained = true));
  for (const probe of probes) probe.end();
  await untilAll(scene, probes, "ended");
  await outages.until("all requests are answered, and all work is drained", () => isDrained, 0);
  await operator.settle();
  const nodes = () => outages.members.map(({ node }) => must(node));
  await cacheAllValues({ nodes, pass: (ms) => world.pass(ms) });
  await outages.until("the replicas of each partition are equal", () => areEqual(scene), 0);
  const { undecided } = workload.check();
  await requireLogTurnover({ nodes, pass: (ms) => world.pass(ms) }, random);
  outages.note(Infinity);
  await new PartialFailure(world.failureWorld(outages.members), random).require();
  return { ...workload.counts, undecided };
}

function newWorkload({ shape, world }: Scene, cluster: PlacementPort): Workload {
  const random = new SeededRandom(world.random.u32());
  return new Workload({
    random,
    clock: world.time,
    cluster,
    trace: (line, partition = -1) => world.trace.say("client", partition, line),
    // Whole milliseconds, so that many events share an instant.
    shape: { clients: pick(random, [2, 4]), thinkMaxMs: 400, latencyMaxMs: 0, watchEveryMs: 0 },
    records: { ...recordLimits(segmentBytes), keys: pick(random, [1, 3]) },
    kinds: shape.kinds,
    slowestWallMs: () => world.time.wallMs(),
  });
}

function untilAll(scene: Scene, probes: readonly Probe[], state: Probe["state"]): Promise<void> {
  const late = (): Probe | undefined => probes.find((probe) => probe.state !== state);
  return scene.outages.until(
    () => must(late()).goal,
    () => late() === undefined,
    0,
  );
}

function areEqual({ outages, tags }: Scene): boolean {
  const replicas = outages.members.flatMap(({ node }) => must(node).replicas);
  const states = replicas.map(({ id, position, digest }) => `${id} ${position} ${digest}`);
  return new Set(states).size === tags.length;
}
