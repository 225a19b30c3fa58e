/**
 * One seed in which several members lose and damage files at once, and reads fail for a while.
 *
 *     last copy   what was intact on some disk is still saved, by the cluster or by `recover`
 *     own copy    a member can be recovered on its own at any moment of its replacement
 *     no vote     a replica that has lost a row sends no Raft message
 *     put back    with its files put back, a cluster without a majority loses nothing
 *     no damage   a read error that passes is never answered with DATADAMAGED
 */
import { minLevel } from "../../src/base/feature-level.ts";
import { must } from "../../src/base/assert.ts";
import type { Environment } from "../../src/base/environment.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { Node } from "../../src/node/node.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { pick } from "../draws.ts";
import { maybeHeal, recoverAsAdvised, recoverFrom } from "./advice.ts";
import { DamageWorld, damageLimits } from "./damage-world.ts";
import {
  type Damage,
  type DiskImage,
  applyDamage,
  fileKinds,
  imageOf,
  noticeable,
  putFile,
} from "./damaged-files.ts";
import { type DamagedDisk, type Item, intactItems, intactRows } from "./intact-items.ts";

type Counts = Record<
  | "damagedFiles"
  | "damagedReplicas"
  | "readErrors"
  | "filesPutBack"
  | "interruptions"
  | "recoveries",
  number
>;

export type DamageReport = Counts &
  Pick<SeedReport, "seed" | "hash" | "events" | "virtualMs" | "deaths" | "violation">;

const damagedKinds = [
  "full segment",
  "active segment",
  "kept segment",
  "index of a kept segment",
  "pack",
  "index of a pack",
  "catalog",
  "manifest",
  "run",
] as const;

export async function runDamageSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<DamageReport> {
  const random = new SeededRandom(seed ^ 0xda3a);
  const shape = pick(random, [
    { hosts: 3 },
    { hosts: 3, maxLevel: minLevel },
    { hosts: 4, placement: "spread" },
  ] as const);
  const run = new DamageRun(seed, { ...shape, partitions: pick(random, [2, 3, 4]), onLine });
  const limits = { ...damageLimits, valueBlockBytes: pick(random, [3_000, 100_000]) };
  const violation = await withLimits(limits, () => run.play()).then(() => undefined, describe);
  const { trace, time, deaths, counts } = run;
  const { hash, events } = trace;
  return { seed, hash, events, virtualMs: time.monotonicMs(), deaths, ...counts, violation };
}

class DamageRun extends DamageWorld {
  readonly counts: Counts = {
    damagedFiles: 0,
    damagedReplicas: 0,
    readErrors: 0,
    filesPutBack: 0,
    interruptions: 0,
    recoveries: 0,
  };
  /** The replicas that have lost a row, as partition and id. */
  readonly #silenced = new Set<string>();
  #earlier: readonly DiskImage[] = [];

  override opened(host: MemberHost, node: Node, environment: Environment): void {
    super.opened(host, node, environment);
    const send = node.peers.send.bind(node.peers);
    node.peers.send = (partition, messages) => {
      if (this.#silenced.has(`${partition} ${node.raftGroups[partition]?.replica}`))
        this.violate(
          new Violation(partition, `P7: the damaged replica on ${host.name} takes part in Raft`),
        );
      send(partition, messages);
    };
  }

  async play(): Promise<void> {
    const { random, hosts } = this;
    await this.fill();
    for (const host of hosts) host.diskMaxMs = pick(random, [0, 1, 4]);
    for (let left = 2; left > 0; left--) {
      this.#earlier = hosts.map(({ files }) => imageOf(files));
      await this.write(10 + randomBelow(random, 40));
      if (chance(random, 0.4)) await this.#failReads(hosts);
      // An idle log proves its last batch, so that damage to it cannot pass for a torn write.
      await this.pass(2_100);
      if (!(await this.#survivesDamage())) return;
    }
  }

  /** Resolves with whether the cluster goes on with all items. */
  async #survivesDamage(): Promise<boolean> {
    const { random, hosts, items } = this;
    const victims = hosts.filter(() => chance(random, 0.7));
    const disks = hosts.map((host) =>
      this.#damage(host, victims.includes(host) ? 1 + randomBelow(random, 2) : 0),
    );
    if (chance(random, 0.25)) {
      await this.#startAloneAndPutBack(victims, disks);
      return this.#require(items);
    }
    const intact = intactItems(items, disks, false);
    this.start(victims);
    for (const host of victims) await this.#disturb(host, must(disks[host.number]));
    if (chance(random, 0.3)) await this.#failReads(victims, intact);
    // A member that rejoins has moved its directory aside.
    const staying = disks.filter((_, at) => !this.refusals.has(this.host(at)));
    const kept = intactItems(items, staying, false);
    if (await maybeHeal(this, kept.length < items.length)) return this.#require(kept);
    this.#requireNoMajority();
    this.counts.recoveries++;
    requireAll(intact, await recoverAsAdvised(this, hosts), "a recovery from all members");
    return false;
  }

  #damage(host: MemberHost, count: number): DamagedDisk {
    const { random, items } = this;
    const ids = must(host.node).raftGroups.map((group) => group?.replica);
    if (count > 0) host.end(pick(random, ["kill", "powerLoss"]));
    const before = imageOf(host.files);
    const chosen = Array.from({ length: count }, () =>
      fileKinds[pick(random, damagedKinds)](before),
    );
    const paths = new Set(chosen.flatMap((each) => (each.length > 0 ? pick(random, each) : [])));
    const drawn = [...paths].map((path): Damage => {
      const bytes = must(before.get(path));
      const earlier = this.#earlier[host.number]?.get(path);
      const kind = pick(random, [
        "missing",
        "missing",
        "empty",
        "cut",
        "flipped",
        "zeroed",
        earlier ? "stale" : "flipped",
      ] as const);
      return { path, kind, offset: randomBelow(random, bytes.length), earlier: earlier ?? bytes };
    });
    for (const damage of noticeable(drawn, before)) {
      const { path, kind, offset } = damage;
      this.trace.say("fault", -1, `${host.name}: ${path} is ${kind} (${offset})`);
      applyDamage(host.files, damage);
      this.counts.damagedFiles++;
    }
    const after = imageOf(host.files);
    // A stale manifest may still be followed by the whole log.
    const isStale = (path: string): boolean =>
      after.get(path)?.equals(this.#earlier[host.number]?.get(path) ?? Buffer.of(0)) === true;
    const rows = intactRows(
      items,
      {
        before: new Map(
          [...before].filter(([path]) => !path.endsWith("manifest") || !isStale(path)),
        ),
        after,
      },
      true,
    );
    for (const [partition, id] of ids.entries())
      if (
        id !== undefined &&
        items.some((item) => item.directory.endsWith(`/000${partition}`) && !rows.includes(item))
      ) {
        this.#silenced.add(`${partition} ${id}`);
        this.counts.damagedReplicas++;
      }
    return { before, after };
  }

  /** Each victim runs as the last survivor for a while. Then all files and members return. */
  async #startAloneAndPutBack(
    victims: readonly MemberHost[],
    disks: readonly DamagedDisk[],
  ): Promise<void> {
    for (const host of this.hosts) host.end("kill");
    for (const host of victims) {
      const { before, after } = must(disks[host.number]);
      for (let starts = 1 + randomBelow(this.random, 2); starts > 0; starts--) {
        this.start([host]);
        await this.pass(pick(this.random, [20, 2_500]));
        host.end("powerLoss");
      }
      for (const [path, bytes] of before) {
        if (after.get(path)?.equals(bytes) === true) continue;
        this.trace.say("fault", -1, `${host.name}: ${path} is put back`);
        putFile(host.files, path, bytes);
        this.counts.filesPutBack++;
      }
    }
    this.#silenced.clear();
    this.start(this.hosts);
    await this.until("the cluster is healthy with its files put back", () => this.isHealthy);
  }

  /** Cuts the power at some point of the host's healing, and recovers from that disk alone. */
  async #disturb(host: MemberHost, disk: DamagedDisk): Promise<void> {
    const { random } = this;
    if (!host.isRunning || chance(random, 0.5)) return;
    const { files } = host;
    let operations = 1 + randomBelow(random, 60);
    const reached = pick(random, [/node\.json\./, /-retired/, /\.pack$/]);
    let isCounting = false;
    files.onOperation = ({ kind, path }) => {
      isCounting ||= kind !== "list" && reached.test(path);
      if (isCounting && --operations === 0) host.end("powerLoss");
    };
    if (await this.within(3_000, () => !host.isRunning)) this.counts.interruptions++;
    files.onOperation = () => {};
    host.end("kill");
    // A spread cluster may have moved a replica away.
    const own = intactItems(this.items, [disk], false);
    if (this.hosts.length === 3) {
      this.counts.recoveries++;
      requireAll(own, await recoverFrom(this, [host]), `a recovery from ${host.name} alone`);
    }
    this.start([host]);
    await this.until("it has started", () => host.node !== undefined || !host.isRunning);
  }

  async #failReads(
    hosts: readonly MemberHost[],
    intact: readonly Item[] = this.items,
  ): Promise<void> {
    const { random } = this;
    await this.until("the nodes have started", () =>
      hosts.every(({ node, isRunning }) => node !== undefined || !isRunning),
    );
    for (const { files, name } of hosts.filter(() => chance(random, 0.8))) {
      const path = pick(random, [/\.(val|pack)$/, /\.idx$/, /\.(val|pack|idx)$/]);
      this.trace.say("fault", -1, `${name}: reads of ${path} fail`);
      files.fail({ on: "read", code: "EIO", path, times: pick(random, [3, 50, Infinity]) });
      this.counts.readErrors++;
    }
    await this.pass(pick(random, [0, 2_000]));
    const { node } = pick(random, this.hosts);
    for (const [item, code] of node === undefined ? [] : (await this.read(node)).codes)
      if (code === "DATADAMAGED" && intact.includes(item))
        throw new Violation(-1, `P7: ${item.key} counts as damaged, although a copy is intact`);
    for (const { files } of hosts) files.clearFaults();
  }

  /** A recovery is the last resort: it must not be needed while each partition has a majority. */
  #requireNoMajority(): void {
    const [node] = this.hosts.flatMap((host) => host.node ?? []);
    if (
      node?.partitions.every(
        ({ id }) => this.hosts.filter((host) => votes(host, id)).length >= 2,
      ) === true &&
      2 * this.refusals.size < this.hosts.length
    )
      throw new Violation(
        -1,
        "liveness: every partition has a majority, but the cluster does not heal",
      );
  }

  /** Every member reads these items, and has no damage left. Resolves with whether that is all. */
  async #require(expected: readonly Item[]): Promise<boolean> {
    const nodes = this.hosts.map(({ node }) => must(node));
    await this.until("the retired files are deleted", () =>
      nodes.every(({ damaged, retiredFiles }) => damaged.size + retiredFiles.size === 0),
    );
    await this.pass(1_000);
    for (const node of nodes)
      requireAll(expected, (await this.read(node)).readable, node.identity.name);
    if (expected.length < this.items.length) return false;
    await this.until("the values are repaired", () =>
      nodes.every(({ values, wal }) => values.status.damaged === 0 && !wal.hasDamagedFile),
    );
    return true;
  }
}

function votes({ node }: MemberHost, partition: number): boolean {
  return node?.raftGroups[partition]?.raft.isVoter === true;
}

function requireAll(intact: readonly Item[], saved: readonly Item[], subject: string): void {
  const lost = intact.filter((item) => !saved.includes(item));
  if (lost[0] !== undefined)
    throw new Violation(
      -1,
      `P7: ${subject} lacks ${lost.length} of ${intact.length} intact items, such as ${lost[0].key} of ${lost[0].directory}`,
    );
}
