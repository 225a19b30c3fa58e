/**
 * One seed in which replicas fall behind, are wiped, move and are damaged, while a steady load
 * keeps passes running. Transfers are interrupted at either end. After each step, every value of
 * every replica must be readable.
 */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { detached } from "../../src/machines/owner.ts";
import { restoreBackup } from "../../src/node/backup/restore.ts";
import { Node } from "../../src/node/node.ts";
import { restoreMachine } from "../cluster/backups.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "../members/member-host.ts";
import { MemberWorld } from "../members/member-world.ts";
import { auditValues, drawValueLimits, requireValues } from "../values/value-audit.ts";
import { valueFileBytes, valueFilePattern } from "../values/value-host.ts";
import { TransferCluster, segmentBytes } from "./transfer-cluster.ts";

type Counts = Record<
  "writes" | "interruptions" | "wipes" | "moves" | "repairs" | "backups",
  number
>;

export type TransferReport = Counts &
  Pick<SeedReport, "seed" | "hash" | "events" | "virtualMs" | "deaths" | "violation">;

interface Scene {
  readonly cluster: TransferCluster;
  readonly world: MemberWorld;
  readonly counts: Counts;
}

export async function runTransferSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<TransferReport> {
  const world = new MemberWorld(seed, { onLine, hosts: 4 });
  const counts = { writes: 0, interruptions: 0, wipes: 0, moves: 0, repairs: 0, backups: 0 };
  const drawn = {
    ...drawValueLimits(seed),
    valueCacheMinBytes: 0,
    valueCacheDefaultBytes: 0,
    walSegmentBytes: segmentBytes,
    walSegmentMinBytes: segmentBytes,
    batchMaxBytes: segmentBytes / 4,
  };
  const violation = await withLimits(drawn, () => play(world, counts)).then(
    () => undefined,
    describe,
  );
  const { trace, time, deaths } = world;
  const { hash, events } = trace;
  return { seed, hash, events, virtualMs: time.monotonicMs(), deaths, ...counts, violation };
}

async function play(world: MemberWorld, counts: Counts): Promise<void> {
  const { random, trace } = world;
  const isSpread = chance(random, 0.3);
  for (const host of world.hosts) host.diskMaxMs = pick(random, [0, 1, 4]);
  const cluster = await TransferCluster.create(world, {
    partitions: pick(random, isSpread ? [2, 4] : [1, 1, 2, 3]),
    ...(isSpread && { placement: "spread" }),
  });
  const scene = { cluster, world, counts };
  cluster.keysCount = pick(random, [20, 60, 150]);
  await cluster.fill(6);
  const steps = [fallBehind, fallBehind, wipe, damage, backUp];
  for (let left = 3; left > 0; left--) {
    const step = isSpread && left === 2 ? move : pick(random, steps);
    const host = pick(random, [...cluster.members]);
    trace.say("fault", -1, `${step.name}: ${host.name}`);
    await step(scene, host);
    await cluster.settle();
  }
  await drain(scene);
  counts.writes = cluster.writes;
}

async function fallBehind(scene: Scene, host: MemberHost): Promise<void> {
  const { cluster, world } = scene;
  // A node that is cut off keeps its state in memory, and a leader gets conflicting entries.
  if (chance(world.random, 0.5)) host.end("powerLoss");
  else for (const { name } of world.hosts) world.network.partitionOneWay(name, host.name);
  await world.pass(100);
  cluster.members.delete(host);
  await cluster.fill(pick(world.random, [6, 12]));
  world.network.healAll();
  cluster.add(host);
  await interrupt(scene, host);
}

async function wipe(scene: Scene, host: MemberHost): Promise<void> {
  scene.counts.wipes++;
  host.end("kill");
  host.wipe();
  host.start();
  await interrupt(scene, host);
}

async function move(scene: Scene): Promise<void> {
  const { cluster, world, counts } = scene;
  const host = world.host(3);
  counts.moves++;
  cluster.add(host);
  await interrupt(scene, host);
  await cluster.until("the replicas are balanced", () => {
    const held = cluster.nodes().map(({ replicas }) => replicas.length);
    const total = held.reduce((sum, count) => sum + count, 0);
    const isEven = Math.max(...held) - Math.min(...held) < 2;
    return held.length === 4 && isEven && total === 3 * must(host.node).partitions.length;
  });
}

/** Cuts the power of some node, a few disk operations after the receiver has reached some file. */
async function interrupt({ cluster, world, counts }: Scene, receiver: MemberHost): Promise<void> {
  const { random } = world;
  for (let left = randomBelow(random, 4); left > 0; left--) {
    const reached = pick(random, [/0{16}-\d+\.pack/, /0{16}-\d+\.idx/, /manifest\.new/]);
    const victim = chance(random, 0.7) ? receiver : pick(random, [...cluster.members]);
    const { files } = receiver;
    let operations = 1 + randomBelow(random, 40);
    let isCounting = false;
    files.onOperation = ({ path }) => {
      isCounting ||= reached.test(path);
      if (isCounting && --operations === 0) victim.end("powerLoss");
    };
    if (await world.within(2_000, () => !victim.isRunning)) counts.interruptions++;
    files.onOperation = () => {};
    await world.pass(pick(random, [0, 300]));
    victim.start();
  }
}

async function damage({ cluster, world, counts }: Scene, host: MemberHost): Promise<void> {
  const { random } = world;
  const { files } = host;
  const { values } = must(host.node);
  const { repaired } = values.status;
  host.hasDamage = true;
  for (const path of files.paths().filter((each) => /\.(val|pack|idx)$/.test(each))) {
    const { length } = files.contents(path);
    if (length > 0 && chance(random, valueFilePattern.test(path) ? 0.5 : 0.1))
      files.flipBit(path, randomBelow(random, length), randomBelow(random, 8));
    // A segment that is about to become a spare belongs to the log's rules.
    else if (!path.endsWith(".val") && chance(random, 0.2)) files.truncateFile(path, length >> 1);
  }
  await requireValues(cluster, host.node);
  await cluster.until(
    "the damage is repaired",
    () => values.status.damaged + values.unreadable.count === 0,
  );
  counts.repairs += values.status.repaired - repaired;
}

/** The backup is read so slowly that its values die, and passes replace its files. */
async function backUp({ cluster, world, counts }: Scene, host: MemberHost): Promise<void> {
  const { backups, partitions } = must(host.node);
  const stream = backups.stream();
  const next = async () => (await cluster.result(stream.next())).value;
  const chunks: Buffer[] = [];
  for (let chunk = await next(); chunk !== undefined; chunk = await next())
    if (chunks.push(chunk) === 1) await cluster.fill(8);
  const { environment, clock, directory } = restoreMachine(world.random);
  const count = partitions.length * pick(world.random, [1, 3]);
  await clock.drive(restoreBackup(environment, { chunks, directory, partitions: count }));
  const node = await clock.drive(Node.open(environment, { dataDirectory: directory }));
  await clock.drive(auditValues(node));
  counts.backups++;
}

/** Without records, no node may keep a value file. */
async function drain({ cluster }: Scene): Promise<void> {
  const keys = Array.from({ length: cluster.keysCount }, (_, key) => String(key));
  const { requests } = must(cluster.nodes()[0]);
  cluster.keysCount = 0;
  await cluster.pass(1_000);
  while (cluster.nodes().some(({ values }) => values.status.liveBytes > 0)) {
    const calls = keys.map((key) => requests.call("record.delete", { key }, { owner: detached }));
    await cluster.result(Promise.all(calls)).catch((error: unknown) => {
      if (!(error instanceof TrubaError)) throw error;
    });
    await cluster.pass(500);
  }
  const keeper = () => [...cluster.members].find(({ files }) => valueFileBytes(files) > 0);
  if (!(await cluster.world.within(10_000, () => keeper() === undefined)))
    throw new Violation(-1, `P8: ${keeper()?.name} keeps value files without any value`);
}
