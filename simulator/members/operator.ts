/**
 * Changes membership as docs/operations/cluster.md describes, and waits no longer than that page
 * requires. Each step destroys a disk as soon as the cluster reports that it is not needed.
 */
import { must } from "../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "./member-host.ts";
import type { MemberLoad } from "./member-load.ts";
import type { MemberWorld } from "./member-world.ts";
import type { Outages } from "./outages.ts";
import { recoverOnto } from "./recovery.ts";

export interface OperatorParts {
  readonly world: MemberWorld;
  readonly random: Random;
  readonly outages: Outages;
  readonly load: MemberLoad;
}

export class Operator {
  readonly counts = { bootstraps: 0, wipes: 0, removals: 0, recoveries: 0 };
  readonly #parts: OperatorParts;
  readonly #partitions: number;
  #factor: number | undefined;

  constructor(parts: OperatorParts) {
    this.#parts = parts;
    this.#partitions = 1 + randomBelow(parts.random, 3);
  }

  get members(): MemberHost[] {
    return this.#parts.outages.members;
  }

  /** Starts all nodes with one configuration, or the first without `--join`. */
  async create(): Promise<void> {
    const { world, random, outages, load } = this.#parts;
    const hosts = world.hosts.slice(0, pick(random, [2, 3, 3, 3, 4, 5]));
    const first = world.host(0);
    const isShared = chance(random, 0.75);
    this.#factor = chance(random, 0.2) ? 5 : undefined;
    for (const host of hosts) outages.targets.add(host);
    for (const host of hosts) {
      this.#configure(host, isShared ? hosts : host === first ? [] : [first]);
      world.time.after(randomBelow(random, 1_500), () => host.start());
    }
    if (isShared) this.counts.bootstraps++;
    await this.until("a write is acknowledged", () => load.acknowledged.length > 0);
    await this.until("the first node runs", () => first.node !== undefined);
    load.clusterId = must(first.node).identity.clusterId;
    if (!isShared) await this.settle();
    if (hosts.length > 2 && chance(random, 0.4)) await this.#wipe(first, hosts);
    await this.settle();
  }

  async step(): Promise<void> {
    const { random } = this.#parts;
    const { members } = this;
    const host = pick(random, members);
    const kind = pick(random, ["wipe", "wipe", "wipe", "remove", "remove", "add", "recover"]);
    if (kind === "wipe" && members.length > 2) await this.#wipe(host, members);
    else if (kind === "remove" && members.length > 1) await this.#remove(host);
    else if (kind === "recover" && members.length > 1) await this.#recover();
    else await this.#add();
  }

  /** Waits, without faults, until all members are ready and know all voters. */
  async settle(): Promise<void> {
    const { members } = this;
    const voters = Math.min((this.#factor ?? 3) | 1, (members.length - 1) | 1);
    const isSettled = ({ isReady, node }: MemberHost): boolean => {
      const known = node?.cluster.nodes() ?? [];
      const isWhole = known.length === members.length && known.every(({ isUp }) => isUp);
      return isReady && isWhole && known.filter(({ votes }) => votes).length === voters;
    };
    await this.until("all members are ready", () => members.every(isSettled), 0);
  }

  /** Throws Violation, also if a member has changed its cluster meanwhile. */
  async until(goal: string, holds: () => boolean, underFaultsMs?: number): Promise<void> {
    const { outages, load } = this.#parts;
    const checked = (): boolean => {
      for (const { name, node } of this.members) {
        const clusterId = node?.identity.clusterId;
        if (clusterId !== undefined && clusterId !== (load.clusterId ?? clusterId))
          throw new Violation(-1, `Members: ${name} has founded a second cluster`);
      }
      return holds();
    };
    await outages.until(goal, checked, underFaultsMs);
  }

  async #wipe(host: MemberHost, members: readonly MemberHost[]): Promise<void> {
    const { world, random, outages } = this.#parts;
    this.counts.wipes++;
    await this.#takeDown(host);
    host.wipe();
    if (host.options.cluster?.join?.length === 0) await this.#foundByMistake(host);
    // The wiped node must not mistake unreachable peers for empty ones.
    if (chance(random, 0.3))
      for (const other of this.members)
        outages.interrupt(other, 1_000 + randomBelow(random, 4_000));
    await world.pass(randomBelow(random, 300));
    this.#startMember(host, members);
    await this.until(`the wiped ${host.name} is ready`, () => host.isReady);
  }

  /**
   * Starts a first node's usual command, without `--join`, on an empty disk. The node must refuse
   * to run.
   */
  async #foundByMistake(host: MemberHost): Promise<void> {
    for (let starts = 0; starts < 2; starts++) {
      host.start();
      await this.until(`${host.name} stops for its former cluster`, () => !host.isRunning);
      this.#requireRefusal(host, /former cluster/);
    }
    host.wipe();
  }

  async #remove(host: MemberHost): Promise<void> {
    const { world, random, outages } = this.#parts;
    this.counts.removals++;
    await this.until(`${host.name} runs`, () => host.node !== undefined);
    const { nodeId } = must(host.node).identity;
    const isDead = this.members.length > 2 && chance(random, 0.4);
    if (isDead) await this.#takeDown(host);
    // A service manager does not restart a removed node, so its refusal to start is expected.
    outages.targets.delete(host);
    let isBegun = false;
    await this.until(`${host.name} is removed`, () => {
      if (!isDead && !host.wasRemoved && host.refusal === undefined) host.start();
      const { node, clock } = pick(random, [host, ...this.members]);
      if (!isBegun && chance(random, 0.05))
        clock?.soon(() => {
          const removal = node?.cluster.removeMember({ name: host.name, force: true });
          void removal?.then(
            () => (isBegun = true),
            () => {},
          );
        });
      return world.rosters.isRemoved(nodeId);
    });
    if (chance(random, 0.5)) {
      host.end("powerLoss");
      for (const other of this.members) outages.interrupt(other, randomBelow(random, 300));
    } else await this.#refuseRemoved(host);
    host.wipe();
    await this.settle();
  }

  async #refuseRemoved(host: MemberHost): Promise<void> {
    await this.until(`the removed ${host.name} stops`, () => !host.isRunning);
    // If it died before storing its removal, it starts and stops gracefully once more.
    await this.until(`the removed ${host.name} is refused`, () => {
      if (host.refusal === undefined) host.start();
      return host.refusal !== undefined;
    });
    this.#requireRefusal(host, /was removed/);
  }

  async #add(): Promise<void> {
    const { world, outages } = this.#parts;
    const host = world.hosts.find((each) => !outages.targets.has(each));
    if (host === undefined) return;
    this.#startMember(host, [...this.members, host]);
    await this.settle();
  }

  async #recover(): Promise<void> {
    const { world, random, outages, load } = this.#parts;
    this.counts.recoveries++;
    const { members } = this;
    const main = pick(random, members);
    const others = members.filter((host) => host !== main && chance(random, 0.3));
    const survivors = [main, ...others.slice(0, Math.max(0, (members.length >> 1) - 1))];
    await this.until("the survivors run", () => survivors.every(({ isReady }) => isReady));
    const nodes = survivors.map(({ node }) => must(node));
    const held = await load.documentAt(nodes);
    load.keepHeldBy(nodes);
    outages.targets.clear();
    for (const host of members) host.end(chance(random, 0.5) ? "kill" : "powerLoss");
    for (const host of members) if (!survivors.includes(host)) host.wipe();
    load.keepChangesIn(held);
    // An old node that is started by mistake must neither join nor stop the new cluster.
    const straggler = members.length > 2 ? survivors[1] : undefined;
    await recoverOnto(world, survivors);
    load.clusterId = undefined;
    this.#startMember(main, []);
    await this.until("the recovered node serves", () => main.isReady);
    load.clusterId = must(main.node).identity.clusterId;
    load.isPaused = true;
    straggler?.start();
    await world.pass(straggler === undefined ? 0 : 1_500);
    straggler?.end("kill");
    load.isPaused = false;
    this.#configure(main, members);
    for (const host of members.filter((each) => each !== main)) host.wipe();
    for (const host of members.filter((each) => each !== main)) this.#startMember(host, members);
    await this.settle();
  }

  async #takeDown(host: MemberHost): Promise<void> {
    const { world, random, outages, load } = this.#parts;
    outages.targets.delete(host);
    if (chance(random, 0.5)) {
      // Briefly delay its last document change.
      if (chance(random, 0.5))
        for (const other of this.members) outages.partition(host, other, 300);
      load.patchAt(host);
      await world.pass(20);
      host.stop();
    } else host.end(chance(random, 0.5) ? "kill" : "powerLoss");
    await this.until(`${host.name} has stopped`, () => !host.isRunning);
    if (!host.hasHandedOver) load.keepFinalChanges();
  }

  #requireRefusal({ name, refusal, files }: MemberHost, reason: RegExp): void {
    if (!reason.test(refusal ?? ""))
      throw new Violation(
        -1,
        `Members: ${name} was expected to exit with ${reason}, but got: ${refusal}`,
      );
    if (!files.paths().some((path) => path.includes("/wal/")))
      throw new Violation(-1, `Members: the refused ${name} has deleted its log`);
  }

  #startMember(host: MemberHost, join: readonly MemberHost[]): void {
    this.#configure(host, join);
    this.#parts.outages.targets.add(host);
    host.start();
  }

  #configure(host: MemberHost, join: readonly MemberHost[]): void {
    const cluster = { join: join.map(({ address }) => address) };
    host.options = { partitions: this.#partitions, replicationFactor: this.#factor, cluster };
  }
}
