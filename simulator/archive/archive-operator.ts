/** Starts nodes until one serves, and does what their refusals advise. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { chance } from "../../src/base/random.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";
import { ArchiveClients } from "./archive-clients.ts";
import { ArchiveProcess, type StartFlags } from "./archive-process.ts";
import type { ArchiveWorld } from "./archive-world.ts";
import { History } from "./history.ts";
import { judgeRestore } from "./restore-judge.ts";
import { readContents } from "./subjects.ts";

const startsMaxCount = 30;
const startDooms = [
  [/disk/, 30],
  [/disk/, 400],
  [/^(?!disk)/, 40],
  [/get parts/, 2],
  [/create log/, 4],
  [/create (parts|bases)/, 3],
] as const;

/** Starts a directory with data. Nothing may refuse that, not even an outage. */
export async function restart(
  { process, history }: ArchiveClients,
  world: ArchiveWorld,
  flags: StartFlags = { restore: world.shape.restore },
): Promise<ArchiveClients> {
  return connect(world, await start(world, process.copyDisk(), flags, () => false), history);
}

export async function startFirst(world: ArchiveWorld): Promise<ArchiveClients> {
  const { restore } = world.shape;
  return connect(world, await start(world, world.newDisk(), { restore }), world.history);
}

/** Starts an empty disk with `restore`. */
export async function startRestoring(world: ArchiveWorld): Promise<ArchiveClients> {
  const { history } = world;
  history.abandonedMs = world.time.wallMs();
  const flags = { restore: true, claim: false };
  const process = await start(world, world.newDisk(), flags, (error) => {
    if (!hasCode(error, "DATALOCKED")) return hasCode(error, "NOCONNECTION");
    // Without that advice, a late request of the dead writer has looked like a sign of life.
    flags.claim ||= error.message.includes("--archive-claim");
    return true;
  });
  if (history.mayEndInGap && process.error?.message.includes("--at") === true)
    return startClaiming(world, Infinity);
  return succeed(world, process);
}

/** Runs `truba restore`, and starts its directory with `claim`. */
export async function startClaiming(world: ArchiveWorld, atMs: number): Promise<ArchiveClients> {
  const { history, time, shape } = world;
  const { files, writes } = must(await judgeRestore(world, atMs));
  history.abandonedMs = Math.min(history.abandonedMs, time.wallMs());
  world.histories.push(new History(writes));
  const flags = { restore: shape.restore, claim: true };
  return connect(world, await start(world, world.newDisk(files), flags), world.history);
}

/** Begins the history of a node that has restored itself. */
export async function succeed(
  world: ArchiveWorld,
  process: ArchiveProcess,
): Promise<ArchiveClients> {
  const { history, time } = world;
  mustServe(process);
  const contents = await time.drive(readContents(process.node));
  world.histories.push(new History(history.prefixOf(contents, history.confirmedCount)));
  return new ArchiveClients(world, process, world.history, contents);
}

export async function connect(
  world: ArchiveWorld,
  process: ArchiveProcess,
  history: History,
): Promise<ArchiveClients> {
  mustServe(process);
  const contents = await world.time.drive(readContents(process.node));
  return new ArchiveClients(world, process, history, contents);
}

export function hasCode(error: Error | undefined, code: TrubaError["code"]): boolean {
  return error instanceof TrubaError && error.code === code;
}

/** Repeats a start that dies, or whose error `mayPass`. Returns the last process. */
async function start(
  world: ArchiveWorld,
  disk: SimulatedFileSystem,
  flags: StartFlags,
  mayPass = (error: Error): boolean => hasCode(error, "NOCONNECTION"),
): Promise<ArchiveProcess> {
  const { random } = world;
  const isRestore = world.history.abandonedMs < Infinity;
  for (let count = 1, files = disk; ; count++) {
    const process = new ArchiveProcess(world, files, flags);
    const [pattern, maxCount] = pick(random, startDooms);
    if (count < 5 && chance(random, 0.5)) process.doom(pattern, maxCount);
    if (count === startsMaxCount / 2) world.store = "healthy";
    await world.until("a start", () => process.phase !== "starting");
    const { phase, error } = process;
    if (phase === "serving" || count === startsMaxCount || (error && !mayPass(error)))
      return process;
    if (chance(random, 0.2)) await judgeRestore(world, Infinity);
    await world.pass(pick(random, [1, 1_000]));
    // A platform that restores at a start may give each attempt a new disk.
    files = isRestore && chance(random, 0.4) ? world.newDisk() : process.copyDisk();
  }
}

function mustServe({ phase, error }: ArchiveProcess): void {
  if (phase !== "serving")
    throw new SimulationError(`a start is refused: ${error?.message}`, { cause: error });
}
