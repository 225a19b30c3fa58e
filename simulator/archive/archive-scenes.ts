/** The troubles of a node with an archive. Each scene begins and ends with a node that serves. */
import { chance, randomBelow } from "../../src/base/random.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import type { ArchiveClients } from "./archive-clients.ts";
import {
  connect,
  hasCode,
  restart,
  startClaiming,
  startRestoring,
  succeed,
} from "./archive-operator.ts";
import { ArchiveProcess } from "./archive-process.ts";
import { type ArchiveWorld, directory, hangMs, segmentBytes } from "./archive-world.ts";
import { History } from "./history.ts";
import { drawTime, judgeRestore } from "./restore-judge.ts";

type Scene = (clients: ArchiveClients, world: ArchiveWorld) => Promise<ArchiveClients>;

export const scenes: readonly Scene[] = [
  crash,
  crash,
  dieConfirmed,
  stopAndStart,
  rest,
  rest,
  outage,
  runShort,
  omitOption,
  loseDisk,
  rewind,
  startOldCopy,
  replaceWriter,
  claimFromRunning,
  race,
];

const dooms = [
  [/disk/, 100],
  [/create log/, 6],
  [/create parts/, 3],
  [/create bases/, 1],
  [/delete/, 6],
] as const;

/** Starts two empty disks at once, and returns the one that serves. */
export async function startTwo(world: ArchiveWorld, restore: boolean): Promise<ArchiveProcess> {
  // A writer that has lost the store looks dead, and is rightly replaced.
  world.store = "healthy";
  const both = [new ArchiveProcess(world, world.newDisk(), { restore })];
  await world.pass(randomBelow(world.random, pick(world.random, [1, 10 * world.shape.storeMaxMs])));
  both.push(new ArchiveProcess(world, world.newDisk(), { restore }));
  await world.until("two starts", () => both.every(({ phase }) => phase !== "starting"));
  const winner = both.find(({ phase }) => phase === "serving");
  const loser = both.find(({ hasServed }) => !hasServed);
  if (winner === undefined || !hasCode(loser?.error, restore ? "DATALOCKED" : "BADCONFIG")) {
    const ends = both.map(({ error }) => error?.message ?? "it serves");
    throw new SimulationError(`of two empty starts, exactly one must serve: ${ends.join("; ")}`);
  }
  world.counts.races++;
  return winner;
}

/** Ends the process under load, if possible at a chosen kind of operation. */
async function kill(clients: ArchiveClients, world: ArchiveWorld): Promise<void> {
  const [pattern, maxCount] = pick(world.random, dooms);
  clients.process.doom(pattern, maxCount);
  await clients.write(60);
  clients.process.kill();
  if (chance(world.random, 0.5)) await judgeRestore(world, Infinity);
}

/** A stop that logs no warning has archived every write. */
async function stop(clients: ArchiveClients, world: ArchiveWorld): Promise<void> {
  const { process, history } = clients;
  const { random, time } = world;
  clients.begin(30, 50);
  await world.pass(randomBelow(random, 200));
  if (chance(random, 0.3)) process.doom(pick(random, [/disk/, /create/]), 4);
  const { state } = process.report;
  if (!(await process.stop())) return;
  world.counts.cleanStops++;
  if (state !== "off" && !process.hasWarned) history.ask(time.wallMs())(time.wallMs());
  await judgeRestore(world, Infinity);
}

function end(clients: ArchiveClients, world: ArchiveWorld): Promise<void> {
  return pick(world.random, [kill, kill, stop])(clients, world);
}

async function crash(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await kill(clients, world);
  return restart(clients, world);
}

async function stopAndStart(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await stop(clients, world);
  return restart(clients, world);
}

/** Lets bases expire, so that the next one deletes them. */
async function rest(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await world.pass(130_000);
  return crash(clients, world);
}

async function outage(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  world.store = "down";
  await clients.write(200);
  if (clients.process.report.heldBytes > 0) world.counts.outagesWithHold++;
  if (chance(world.random, 0.5)) return clients;
  await end(clients, world);
  return restart(clients, world);
}

/** The disk has space for the node's own work, but not for the log of the whole outage. */
async function runShort(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  const { process, history } = clients;
  const { files } = process;
  const { capacityBytes } = files;
  world.store = "down";
  history.allowGap(Infinity);
  files.capacityBytes += 10 * segmentBytes - files.freeBytesSync(directory);
  await clients.write(250, 2_000);
  const next = chance(world.random, 0.5) ? clients : await restartAtOnce(clients, world);
  await next.write(150, 2_000);
  next.process.files.capacityBytes = capacityBytes;
  await world.pass(2_000);
  history.allowGap(world.time.wallMs());
  world.store = "faulty";
  return pick(world.random, [crash, loseDisk, stopAndStart, dieConfirmed])(next, world);
}

/** What `archived()` confirms must be in the store at that very moment. */
async function dieConfirmed(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await clients.confirm(() => clients.process.kill());
  await judgeRestore(world, Infinity);
  return restart(clients, world);
}

function restartAtOnce(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  clients.process.kill();
  return restart(clients, world);
}

async function omitOption(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await end(clients, world);
  const without = await restart(clients, world, "off");
  world.counts.startsWithoutArchive++;
  await without.write(pick(world.random, [5, 150]));
  await end(without, world);
  return restart(without, world);
}

async function loseDisk(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await end(clients, world);
  world.counts.lostDisks++;
  return startRestoring(world);
}

async function rewind(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  await end(clients, world);
  world.counts.rewinds++;
  return startClaiming(world, drawTime(world));
}

/** The copy lacks a confirmed write. It may serve while it cannot see that, but archives nothing. */
async function startOldCopy(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  const { random, shape } = world;
  const files = clients.process.copyDisk();
  const fork = new History(clients.history.writes);
  fork.abandonedMs = 0;
  const original = chance(random, 0.3) ? await crash(clients, world) : clients;
  await original.write(pick(random, [1, 30]));
  await original.confirm();
  if (chance(random, 0.5)) original.process.kill();
  const copy = new ArchiveProcess(world, files, { restore: shape.restore });
  copy.isCutOff = chance(random, 0.5);
  await world.until("the start of a copy", () => copy.phase !== "starting");
  if (!hasCode(copy.error, "BADCONFIG")) {
    const strays = await connect(world, copy, fork);
    await strays.write(40);
    copy.isCutOff = false;
    await strays.confirm();
    if (fork.spans.length > 0) throw new SimulationError("an old copy has continued the archive");
    await copy.stop();
  }
  world.counts.oldCopies++;
  return original.process.phase === "serving" ? original : restart(original, world);
}

/** A writer that has lost the store goes on serving. It must stop when it sees the claim. */
async function replaceWriter(old: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  const { process, history } = old;
  await old.confirm();
  old.begin(60, 2_000);
  await world.pass(randomBelow(world.random, 3_000));
  process.isCutOff = true;
  const returnsAt = pick(world.random, ["get parts", "never"]);
  world.onRequest = (text) => {
    if (text.startsWith(returnsAt)) process.isCutOff = false;
  };
  const next = await startRestoring(world);
  world.onRequest = undefined;
  const inheritedCount = next.history.writes.length;
  // After a rest, retention may have freed the number of the old writer's next piece.
  for (let left = pick(world.random, [0, 2]); left > 0; left--) {
    await world.pass(130_000);
    await next.write(60);
  }
  process.isCutOff = false;
  await mustStop(old, world);
  if (history.confirmedCount > inheritedCount)
    throw new SimulationError("a replaced writer has confirmed writes that its successor lacks");
  return next;
}

/** The operator has forgotten to stop the writer, which competes for each number. */
async function claimFromRunning(old: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  old.begin(100);
  await world.pass(randomBelow(world.random, 1_000));
  const next = await startClaiming(world, drawTime(world));
  await mustStop(old, world);
  return next;
}

async function mustStop(old: ArchiveClients, world: ArchiveWorld): Promise<void> {
  const { process } = old;
  await old.write(5);
  await old.confirm();
  if (!hasCode(process.error, "DATALOCKED"))
    throw new SimulationError(`a replaced writer has not stopped: ${process.report.problem}`);
  world.counts.replacedWriters++;
}

async function race(clients: ArchiveClients, world: ArchiveWorld): Promise<ArchiveClients> {
  // Only a writer with `restore` can be found dead.
  await end(clients, world);
  const last = await restart(clients, world, { restore: true });
  await last.confirm();
  await end(last, world);
  await world.pass(2 * hangMs);
  world.history.abandonedMs = world.time.wallMs();
  return succeed(world, await startTwo(world, true));
}
