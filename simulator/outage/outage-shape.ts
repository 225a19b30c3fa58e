/** What a seed chooses for an outage: the scarce resource, the nodes and the mix of work. */
import { limits } from "../../src/base/limits.ts";
import { type Random, chance } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { DrawnLimits } from "../cluster/small-limits.ts";
import { pick } from "../draws.ts";
import { type FlowName, flows, isOfRuns } from "./flows.ts";
import type { LoadPlan } from "./load.ts";
import type { OutagePlan, Resource } from "./scenario.ts";

export interface OutageShape extends OutagePlan {
  readonly layout: keyof typeof diskShares;
  readonly partitions: number;
  /** The size of each host's disk. */
  readonly disksBytes: readonly number[];
  readonly limits: DrawnLimits;
}

const diskShares = {
  single: [1],
  cluster: [1, 1, 1],
  spread: [1, 1, 1, 1],
  unequal: [0.7, 1, 2],
  database: [1, 1],
};

/** A small disk, with the sizes that depend on it, is this many times smaller than a real one. */
const diskScale = 64;
const scaledLimits = [
  "walSegmentBytes",
  "walSegmentMinBytes",
  "walBatchMaxBytes",
  "walSparseBatchBytes",
  "batchMaxBytes",
  "valueBlockBytes",
  "mergeMinBytes",
  "deltaLargeBytes",
] as const;

export function drawShape(seed: number): OutageShape {
  const random = new SeededRandom(seed ^ 0x07a6e);
  const resource = pick(random, ["memory", "disk"] as const);
  const isDisk = resource === "disk";
  const layout = pick(random, [
    "single",
    "single",
    "cluster",
    "spread",
    isDisk ? "unequal" : "database",
  ] as const);
  const diskBytes = isDisk ? (pick(random, [200, 256, 400]) * 2 ** 20) / diskScale : 2 ** 40;
  const all = Object.keys(flows) as FlowName[];
  const names = new Set(Array.from({ length: pick(random, [1, 2, 4]) }, () => pick(random, all)));
  const scale = isDisk ? diskScale : 8;
  return {
    resource,
    layout,
    partitions: pick(random, layout === "spread" ? [2, 4] : [1, 2, 4]),
    disksBytes: diskShares[layout].map((share) => Math.round(share * diskBytes)),
    loads: [...names].map((name) => drawLoad(random, name, resource, 1 / names.size)),
    ballastRatio: isDisk ? 0 : pick(random, [0.6, 0.75]),
    fillMs: 2_000,
    keepMs: pick(random, [2_000, 10_000]),
    holdMs: pick(random, [2_000, 6_000]),
    phaseMaxMs: 180_000,
    limits: {
      ...Object.fromEntries(scaledLimits.map((name) => [name, limits[name] / scale])),
      bundleAfterTasks: 64,
    },
  };
}

/** Most producers outrun their workers, so that jobs fail for the first time at the limit. */
function drawLoad(random: Random, flow: FlowName, resource: Resource, share: number): LoadPlan {
  const isRun = isOfRuns(flow);
  const sizes = resource === "disk" ? [400, 2_000, 4_000] : [400, 400, 600];
  return {
    flow,
    payloadBytes: pick(random, isRun ? [1_000, 4_000] : sizes),
    jobsPerSecond: share * (isRun ? 200 : pick(random, [500, 1_500])),
    concurrency: isRun ? limits.runsDefaultCount : pick(random, [16, 64]),
    latencyMs: Math.round(100 / share),
    attempts: chance(random, 0.5) ? undefined : pick(random, [1, 2, 3]),
  };
}
