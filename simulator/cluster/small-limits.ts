/**
 * Limits small enough for a run to reach: windows fill, outcomes are forgotten, entries are
 * evicted, files are split and merged, and work is sliced. Some runs use a random subset. Each value still lets
 * the cluster serve all its clients.
 */
import { chance } from "../../src/base/random.ts";
import type { Random } from "../../src/base/random.ts";
import { limits } from "../../src/base/limits.ts";

type Limits = Record<keyof typeof limits, number>;
export type DrawnLimits = Readonly<Partial<Limits>>;

const small = {
  digestEveryOperations: 64,
  // Longer than a client keeps waiting and retrying.
  onceWindowMs: 25_000,
  requestAheadMaxMs: 5_000,
  raftMessageMaxBytes: 4_000,
  raftInflightMaxMessages: 4,
  raftInflightMaxBytes: 20_000,
  raftUncommittedMaxBytes: 100_000,
  raftApplyingMaxBytes: 20_000,
  raftCacheBytes: 2_000,
  sortedFileWriteBytes: 4_096,
  mergeMinBytes: 4_096,
  deltasMaxCount: 3,
  mergeFilesMaxCount: 4,
  backgroundSliceMs: 0,
  walBatchMaxBytes: 16_384,
} as const satisfies DrawnLimits;

export function drawLimits(random: Random): DrawnLimits {
  const drawn: Partial<Limits> = {};
  if (chance(random, 0.6)) return drawn;
  for (const name of Object.keys(small) as (keyof typeof small)[])
    if (chance(random, 0.7)) drawn[name] = small[name];
  return drawn;
}

/** Calls `run` with these limits in place of the production ones. Not reentrant. */
export async function withLimits<T>(drawn: DrawnLimits, run: () => Promise<T>): Promise<T> {
  const current: Limits = limits;
  const shipped = { ...current };
  Object.assign(current, drawn);
  try {
    return await run();
  } finally {
    Object.assign(current, shipped);
  }
}
