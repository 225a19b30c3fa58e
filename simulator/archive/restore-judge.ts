/**
 * Restores the archive on another machine, while time stands still for the nodes, and judges the
 * result by the clients' histories alone.
 */
import { TrubaError, errorText } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { restoreArchive } from "../../src/node/archive/reading/archive-restore.ts";
import { Node } from "../../src/node/node.ts";
import { restoreMachine } from "../cluster/backups.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedStore } from "../simulated-store.ts";
import { type ArchiveWorld, directory } from "./archive-world.ts";
import { type Contents, type History, type Write, writeText } from "./history.ts";
import { readContents } from "./subjects.ts";

export interface Restore {
  /** No node has opened it. */
  readonly files: SimulatedFileSystem;
  readonly writes: readonly Write[];
}

/** `atMs` is Infinity for the newest state. Rejects with the error of a refused restore. */
export async function restoreContents(
  objects: Map<string, Buffer>,
  { atMs, nowMs }: { readonly atMs: number; readonly nowMs: number },
): Promise<{ files: SimulatedFileSystem; contents: Contents; restoredAtMs: number }> {
  const { environment, clock, files } = restoreMachine(new SeededRandom(nowMs % 2 ** 32));
  const store = new SimulatedStore(clock, { objects });
  clock.jumpWall(nowMs - clock.wallMs());
  files.makeDirectorySync(directory);
  files.syncDirectorySync("/");
  const options = { store, directory, ...(atMs < Infinity && { atMs }) };
  const { restoredAtMs } = await clock.drive(restoreArchive(environment, options));
  const reading = Node.open({ ...environment, files: files.clone() }, { dataDirectory: directory })
    .then(readContents)
    .catch((cause: unknown) => {
      throw new SimulationError("a restored directory cannot be read", { cause });
    });
  return { files, restoredAtMs, contents: await clock.drive(reading) };
}

/** Most times are within a millisecond of a write. */
export function drawTime({ random, time, histories, history }: ArchiveWorld): number {
  const { writes } = chance(random, 0.6) ? history : pick(random, histories);
  if (writes.length === 0 || chance(random, 0.2))
    return time.wallMs() - randomBelow(random, Math.ceil(time.monotonicMs()) + 1_000);
  const { submittedMs, acknowledgedMs } = pick(random, writes.slice(pick(random, [0, -50])));
  return pick(random, [submittedMs, acknowledgedMs || submittedMs]) + pick(random, [-1, 0, 1]);
}

/** Restores the oldest time that retention must have kept, once it has deleted anything. */
export async function judgeOldest(world: ArchiveWorld): Promise<void> {
  const keptMs = world.time.wallMs() - world.shape.keepMs;
  const span = world.histories.flatMap(({ spans }) => spans).find(({ toMs }) => toMs >= keptMs);
  if (span !== undefined && world.counts.expiredBases > 0)
    await judgeRestore(world, Math.max(keptMs, span.fromMs));
}

/** Follows the advice of a refusal. Resolves with `undefined` if nothing can be restored yet. */
export async function judgeRestore(
  world: ArchiveWorld,
  atMs: number,
): Promise<Restore | undefined> {
  const { counts, histories } = world;
  const result = await attempt(world, atMs);
  if (!(result instanceof TrubaError)) {
    counts[atMs < Infinity ? "timedRestores" : "newestRestores"]++;
    return result;
  }
  const history = histories.findLast(({ servedMs }) => servedMs < Infinity);
  if (history === undefined) return undefined;
  const refusal = `${restoreText(atMs)} is refused: ${result.message}`;
  if (atMs < Infinity ? isPromised(world, atMs) : !history.mayEndInGap)
    throw new SimulationError(refusal);
  counts[result.message.includes("gap") ? "refusedGaps" : "refusedTimes"]++;
  let advised: Restore | undefined;
  for (const [, time = ""] of result.message.matchAll(/--at (\d\S+Z)/g)) {
    const next = await attempt(world, Date.parse(time));
    if (next instanceof TrubaError)
      throw new SimulationError(`${refusal}\nand so is its advice: ${next.message}`);
    counts.advisedRestores++;
    advised = next;
  }
  if (advised === undefined) throw new SimulationError(`${refusal}\nand it advises no time`);
  if (atMs === Infinity && advised.writes.length < history.confirmedCount)
    throw new SimulationError(`${refusal}\nand its advice loses confirmed writes`);
  return advised;
}

function isPromised({ histories, time, shape }: ArchiveWorld, atMs: number): boolean {
  const covers = ({ spans }: History): boolean =>
    spans.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
  return atMs >= time.wallMs() - shape.keepMs && histories.some(covers);
}

async function attempt(world: ArchiveWorld, atMs: number): Promise<Restore | TrubaError> {
  const { objects, time, trace, histories } = world;
  const restored = await restoreContents(objects, { atMs, nowMs: time.wallMs() }).catch(refusalOf);
  const isRefused = restored instanceof TrubaError;
  const text = isRefused ? restored.message : JSON.stringify([...restored.contents]);
  trace.say("client", -1, `${restoreText(atMs)}: ${text}`);
  if (isRefused) return restored;
  const problems: string[] = [];
  for (const [at, history] of histories.entries()) {
    // Between a claim and the first answer to a client, either history may be found.
    const fromMs = histories[at - 1]?.abandonedMs ?? 0;
    if (atMs < fromMs || histories.slice(at + 1).some(({ servedMs }) => servedMs < atMs)) continue;
    try {
      return { files: restored.files, writes: writesAt(history, atMs, restored) };
    } catch (error) {
      problems.push(errorText(error));
    }
  }
  throw new SimulationError(`${restoreText(atMs)} is wrong: ${problems.join("; or ")}`);
}

function writesAt(
  history: History,
  atMs: number,
  { contents, restoredAtMs }: { readonly contents: Contents; readonly restoredAtMs: number },
): Write[] {
  const claimedMs = atMs < Infinity ? atMs : restoredAtMs;
  const confirmedCount = Math.min(history.confirmedCount, history.countBefore(atMs));
  // The next history lacks the writes that a lost disk had not sent.
  const claimedCount = claimedMs < history.abandonedMs ? history.countBefore(claimedMs) : 0;
  const writes = history.prefixOf(contents, Math.max(confirmedCount, claimedCount));
  const late = writes.find(({ submittedMs }) => submittedMs > atMs);
  if (late !== undefined) throw new SimulationError(`it has ${writeText(late)}`);
  return writes;
}

function refusalOf(error: unknown): TrubaError {
  if (error instanceof TrubaError) return error;
  throw error;
}

function restoreText(atMs: number): string {
  return atMs < Infinity ? `the restore at ${new Date(atMs).toISOString()}` : "the newest restore";
}
