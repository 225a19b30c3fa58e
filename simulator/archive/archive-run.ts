/** One seed of a standalone node with an archive: a few scenes, with restores between them. */
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import type { ArchiveClients } from "./archive-clients.ts";
import { connect, startFirst } from "./archive-operator.ts";
import { scenes, startTwo } from "./archive-scenes.ts";
import { type ArchiveCounts, ArchiveWorld, segmentBytes } from "./archive-world.ts";
import { drawTime, judgeOldest, judgeRestore } from "./restore-judge.ts";

export type ArchiveSeedReport = ArchiveCounts &
  Pick<SeedReport, "seed" | "hash" | "events" | "virtualMs" | "violation">;

const scenesCount = 5;
const quietMs = 150_000;

export async function runArchiveSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<ArchiveSeedReport> {
  const world = new ArchiveWorld(seed, onLine);
  const small = {
    walSegmentBytes: segmentBytes,
    walSegmentMinBytes: segmentBytes,
    sortedFileWriteBytes: 4_096,
    batchMaxBytes: segmentBytes / 4,
  };
  const violation = await withLimits(small, () => play(world)).then(() => undefined, describe);
  const { hash, events } = world.trace;
  return { seed, hash, events, virtualMs: world.time.monotonicMs(), ...world.counts, violation };
}

async function play(world: ArchiveWorld): Promise<void> {
  const { random, shape, trace } = world;
  let clients = chance(random, 0.2)
    ? await connect(world, await startTwo(world, shape.restore), world.history)
    : await startFirst(world);
  for (let left = scenesCount; left > 0; left--) {
    world.store = "faulty";
    await clients.write(randomBelow(random, 60));
    await judgeRestore(world, drawTime(world));
    const scene = pick(random, scenes);
    trace.say("fault", -1, scene.name);
    clients = await scene(clients, world);
    await judgeOldest(world);
  }
  await heal(clients, world);
  for (let left = 2; left > 0; left--) await judgeRestore(world, drawTime(world));
}

/** The archive must catch up by itself, without a call of `archived()`. */
async function heal({ process, history }: ArchiveClients, world: ArchiveWorld): Promise<void> {
  const { time, trace, counts } = world;
  world.store = "healthy";
  trace.say("fault", -1, "the store is healthy");
  await world.until("the lag and the hold to end", () => {
    const { lagMs, heldBytes, baseAtMs } = process.report;
    return lagMs === 0 && heldBytes === 0 && baseAtMs !== undefined;
  });
  history.ask(time.wallMs())(time.wallMs());
  await judgeRestore(world, Infinity);
  if (process.promisesAlive) return;
  // A base and its deletions may still be under way.
  await world.pass(quietMs);
  // With a short `keep`, bases are due by their age. The node must be silent between two of them.
  const intervalMs = world.shape.keepMs * limits.archiveBaseAgeRatio;
  if (intervalMs < quietMs) {
    const { baseAtMs } = process.report;
    await world.until("a base that is due by its age", () => process.report.baseAtMs !== baseAtMs);
    await world.pass(intervalMs / 4);
  }
  const { requestsCount } = process;
  await world.pass(Math.min(quietMs, intervalMs * 0.6));
  if (process.requestsCount > requestsCount)
    throw new SimulationError("an idle node without restore has sent a request");
  counts.idleChecks++;
}
