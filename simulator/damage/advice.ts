/** An operator who does what the messages say, and nothing else. All functions throw Violation. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { recoverCluster } from "../../src/node/backup/recover.ts";
import { salvageIdentity } from "../../src/node/backup/salvaged-identity.ts";
import { existingIdentity } from "../../src/node/identity/identity.ts";
import { Node } from "../../src/node/node.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import { ProcessClock } from "../process-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import type { DamageWorld } from "./damage-world.ts";
import { imageOf, putFile } from "./damaged-files.ts";
import type { Item } from "./intact-items.ts";

/** What a host has printed, and what its status shows. */
export function messagesOf(world: DamageWorld, host: MemberHost): string {
  const waits = host.node?.cluster.health?.waits() ?? [];
  return [world.refusals.get(host) ?? "", ...host.warnings, ...waits].join("\n");
}

/**
 * Waits for the cluster to heal, and lets refused members rejoin. False if it needs a recovery.
 * `hasLostItem` says that the members which stay have no copy of some item.
 */
export async function maybeHeal(world: DamageWorld, hasLostItem = false): Promise<boolean> {
  const { hosts, refusals } = world;
  await fetchDamagedDocuments(world);
  const serves = (): boolean =>
    2 * refusals.size < hosts.length &&
    hosts.every((host) => refusals.has(host) || (host.isReady && hasLeaders(must(host.node))));
  await world.within(10_000, () => 2 * refusals.size >= hosts.length || serves());
  if (!serves() || hosts.some(hasDamagedDocument)) return false;
  for (const [host, text] of refusals) {
    if (!text.includes(`"mv ${host.dataDirectory} `))
      throw new Violation(-1, `P7: a refusal does not say how to rejoin: ${text}`);
    host.wipe();
    world.start([host]);
  }
  // A missing file may be put back, so a transfer waits until its values count as damaged.
  const awaitsFile = (): boolean =>
    hosts.some(({ node }) => (node?.values.status.unreadable ?? 0) > 0);
  if (hasLostItem && !(await world.within(10_000, () => world.isHealthy)))
    await world.within(limits.valueUnreadableMaxMs, () => world.isHealthy || !awaitsFile());
  await world.until("the cluster is healthy", () => world.isHealthy);
  return true;
}

/** Gives up each damaged document that another member has. */
async function fetchDamagedDocuments(world: DamageWorld): Promise<void> {
  await world.pass(100);
  const advised = /"mkdir -p \S+ && mv (\S+) (\S+) && mkdir \S+ && touch ([\w/-]+)/;
  const found = world.hosts.map((host) => advised.exec(messagesOf(world, host)) ?? []);
  for (const host of world.hosts) {
    const [, from, to, mark] = must(found[host.number]);
    if (from === undefined || found.every((each) => each[1] === from)) continue;
    host.end("kill");
    host.files.renameSync(from, must(to));
    putFile(host.files, must(mark), Buffer.alloc(0));
    host.warnings.length = 0;
    world.start([host]);
  }
}

/** Whether a host still reports a damaged document. */
function hasDamagedDocument({ node }: MemberHost): boolean {
  return node?.documents.stored.some(({ damage }) => damage !== undefined) === true;
}

function hasLeaders({ cluster }: Node): boolean {
  return cluster.places().every(({ replicas }) => replicas.some(({ role }) => role === "leader"));
}

/** Runs the `truba recover` that the survivors ask for. Resolves with the items that it saves. */
export function recoverAsAdvised(
  world: DamageWorld,
  survivors: readonly MemberHost[],
): Promise<Item[]> {
  const text = survivors.map((host) => messagesOf(world, host)).join("\n");
  const { dataDirectory } = must(survivors[0]);
  const command = `truba recover --data ${dataDirectory} --to ${dataDirectory}-recovered`;
  // The status of a member without a majority refers to the runbook for the flags.
  if (!text.includes(command) && (world.refusals.size > 0 || !text.includes('"truba recover"')))
    throw new Violation(-1, `P7: no message names the next command: ${text}`);
  return recoverFrom(world, survivors);
}

/** Recovers from copies of the hosts' directories as they are now, and reads the result. */
export async function recoverFrom(
  world: DamageWorld,
  survivors: readonly MemberHost[],
): Promise<Item[]> {
  const directory = "/recovered";
  const clock = new ProcessClock(world.time);
  const files = new SimulatedFileSystem({ clock: world.time, directories: [directory] });
  const random = new SeededRandom(world.random.u32());
  const environment = { clock, files, random, network: world.network, logger: silentLogger };
  const identified = survivors.map(async (host) => {
    for (const [path, bytes] of imageOf(host.files)) putFile(files, `/${host.name}${path}`, bytes);
    const path = `/${host.name}${host.dataDirectory}`;
    try {
      return { path, identity: existingIdentity(environment, path, {}) };
    } catch {
      return { path, identity: await salvageIdentity(environment, path) };
    }
  });
  const [folder, ...folders] = await world.result(Promise.all(identified));
  files.onOperation = ({ kind, path }) => {
    if (/^(write|unlink|rename|create)/.test(kind) && !path.startsWith(directory))
      world.violate(new Violation(-1, `P7: recover changes its source: ${kind} ${path}`));
  };
  const recover = (emptyPartitions: number[]) =>
    world.result(
      recoverCluster(environment, { folder: must(folder), folders, directory, emptyPartitions }),
    );
  try {
    await recover([]);
  } catch (error) {
    if (!(error instanceof TrubaError) || error.code !== "DATADAMAGED") throw error;
    const lost = /--empty-partitions ([\d,]+)/.exec(error.message)?.[1];
    if (lost === undefined) throw error;
    await recover(lost.split(",").map(Number));
  }
  const node = await world.result(Node.open(environment, { dataDirectory: directory }));
  const { readable } = await world.read(node);
  clock.kill();
  return readable;
}
