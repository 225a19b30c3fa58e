/**
 * The configuration drawn from a seed: the cluster's shape, and the kinds and rates of faults. Each
 * run enables only some faults, since one fault may hide another (Groce et al., Swarm Testing,
 * 2012).
 */
import { chance, randomBelow } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import type { Weather } from "./network/paths.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import { pick } from "../draws.ts";
import type { RecordShape } from "./workloads/record-shape.ts";
import { drawKinds } from "./workloads/session-shape.ts";
import { type DrawnLimits, drawLimits } from "./small-limits.ts";

export const faultNames = [
  "partition",
  "clog",
  "pause",
  "wallJump",
  "drift",
  "kill",
  "powerLoss",
  "powerLossAtWrite",
  "rot",
  "slowDisk",
  "fullDisk",
  "syncError",
  "writeError",
  "wipe",
  "checkpoint",
  "restart",
  "setClock",
  "strandLeader",
  "cutJoint",
] as const;
export type FaultName = (typeof faultNames)[number];

export interface Swarm {
  /**
   * Both modes run the production links over TCP. `datagrams` also drops, duplicates and reorders
   * Raft messages.
   */
  readonly network: "datagrams" | "streams";
  readonly deadAfterMs: number;
  /** A wiped host returns under its old name. */
  readonly keepsNames: boolean;
  readonly hosts: number;
  readonly partitions: number;
  /** The initial value. */
  readonly replicationFactor: number;
  /** Small segments fill soon, and bound the clients' requests: see {@link recordLimits}. */
  readonly segmentBytes: number;
  readonly weather: Weather;
  /** The delay of a process's `soon` tasks, so that other work interleaves; 0 = none. */
  readonly turnMs: number;
  /** Overrides of the production limits. */
  readonly limits: DrawnLimits;
  /** Mean time of a synchronous disk call; 0 = nothing takes time. */
  readonly diskMs: number;
  /** Mean time between two faults of a kind in the cluster. Absent kinds never happen. */
  readonly faultEveryMs: Readonly<Partial<Record<FaultName, number>>>;
  /** Mean time between needless changes of the replication factor or the leader; 0 = none. */
  readonly changeEveryMs: number;
  /** Mean downtime of a crashed process. */
  readonly downMs: number;
  readonly wallOffsetMaxMs: number;
  /** Duration of the fault injection phase. */
  readonly safetyMs: number;
  /** The session kinds, identical on all nodes. */
  readonly kinds: readonly KindSettings[];
}

/**
 * For each fault: the fraction of runs that enable it, and the range in ms from which its mean
 * interval is drawn log-uniformly.
 */
const ranges: Readonly<
  Record<FaultName, { readonly share: number; readonly every: readonly [number, number] }>
> = {
  partition: { share: 0.5, every: [600, 6_000] },
  clog: { share: 0.4, every: [300, 5_000] },
  pause: { share: 0.35, every: [800, 8_000] },
  wallJump: { share: 0.3, every: [1_000, 8_000] },
  drift: { share: 0.3, every: [1_000, 8_000] },
  kill: { share: 0.5, every: [800, 8_000] },
  powerLoss: { share: 0.4, every: [1_000, 8_000] },
  powerLossAtWrite: { share: 0.3, every: [1_500, 8_000] },
  rot: { share: 0.3, every: [1_500, 10_000] },
  slowDisk: { share: 0.3, every: [1_000, 8_000] },
  fullDisk: { share: 0.2, every: [2_000, 10_000] },
  syncError: { share: 0.25, every: [1_500, 10_000] },
  writeError: { share: 0.2, every: [1_500, 10_000] },
  wipe: { share: 0.3, every: [2_000, 10_000] },
  checkpoint: { share: 0.8, every: [100, 2_000] },
  restart: { share: 0.3, every: [1_500, 8_000] },
  setClock: { share: 0.25, every: [2_000, 20_000] },
  strandLeader: { share: 0.25, every: [1_000, 4_000] },
  cutJoint: { share: 0.3, every: [100, 2_000] },
};

const replicasMaxCount = 10;

/** `sizes` is a second generator, so that its draws do not change a seed's faults. */
export function drawSwarm(random: Random, sizes: Random, network?: Swarm["network"]): Swarm {
  const hosts = pick(random, [1, 1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7]);
  const replicationFactor = Math.min(hosts, pick(random, [1, 2, 2, 3, 3, 3, 4, 5]));
  const swarm = {
    hosts,
    // Every host holds every partition, and the cost of a run grows with the number of replicas.
    partitions: Math.min(pick(random, [1, 1, 2, 3]), Math.floor(replicasMaxCount / hosts)),
    replicationFactor,
    segmentBytes: pick(random, [32_768, 262_144, 4_194_304]),
    weather: drawWeather(random),
    turnMs: pick(sizes, [0, 0, 0, 0, 0.1, 0.25, 1]),
    limits: drawLimits(sizes),
    diskMs: pick(random, [0, 0, 0.2, 1, 4]),
    faultEveryMs: { ...drawFaults(random), ...drawFaults(sizes, ["setClock"]) },
    changeEveryMs: hosts > 1 && chance(random, 0.6) ? logarithmic(random, 200, 5_000) : 0,
    downMs: logarithmic(random, 100, 3_000),
    wallOffsetMaxMs: pick(random, [0, 100, 5_000]),
    safetyMs: Math.round(logarithmic(random, 8_000, 80_000)),
    kinds: drawKinds(random),
    network: pick(sizes, ["datagrams", "streams"] as const),
    deadAfterMs: pick(sizes, [2_000, 4_000, 10_000]),
    keepsNames: chance(sizes, 0.5),
  };
  swarm.network = network ?? swarm.network;
  swarm.safetyMs = 4_000 + Math.round(swarm.safetyMs / hosts);
  return swarm;
}

function drawWeather(random: Random): Weather {
  const lossy = chance(random, 0.5);
  const doubling = chance(random, 0.4);
  return {
    delayMinMs: pick(random, [0.125, 0.5, 2]),
    delayMeanMs: pick(random, [0.25, 1, 5, 30]),
    loss: lossy ? randomBelow(random, 31) / 100 : 0,
    duplication: doubling ? randomBelow(random, 51) / 100 : 0,
    reorders: chance(random, 0.6),
  };
}

function drawFaults(
  random: Random,
  names: readonly FaultName[] = faultNames.filter((name) => name !== "setClock"),
): Partial<Record<FaultName, number>> {
  const every: Partial<Record<FaultName, number>> = {};
  // Some runs have only network faults.
  const calm = chance(random, 0.08);
  for (const name of names) {
    const { share, every: range } = ranges[name];
    const [from, to] = range;
    const wanted = chance(random, share);
    const meanMs = logarithmic(random, from, to);
    if (wanted && (!calm || name === "checkpoint")) every[name] = meanMs;
  }
  return every;
}

/**
 * Limits request sizes so that the batch built up during a slow disk fits in half a segment, with
 * any number of clients.
 */
export function recordLimits(segmentBytes: number): Partial<RecordShape> {
  if (segmentBytes > 1_048_576) return {};
  return segmentBytes > 65_536
    ? { valueMaxBytes: 200, burstMaxCount: 8, groupMaxCount: 2 }
    : { valueMaxBytes: 50, burstMaxCount: 2, groupMaxCount: 2 };
}

/** Draws an exponentially distributed interval, as between Poisson events. */
export function drawInterval(random: Random, meanMs: number): number {
  return Math.max(1, -Math.log((random.u32() + 1) / 0x1_0000_0001) * meanMs);
}

function logarithmic(random: Random, from: number, to: number): number {
  return from * (to / from) ** (random.u32() / 0x1_0000_0000);
}
