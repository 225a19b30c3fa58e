/** The cluster of Truba's own nodes as the surfaces show it; a node alone is its only member. */
import { must } from "../base/assert.ts";
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import { buildOf, firstLevel } from "../base/feature-level.ts";
import type { Address } from "../base/network.ts";
import type { ClusterNode } from "./cluster-parts.ts";
import type {
  ClusterView,
  KnownNode,
  PartitionPlace,
  Placement,
  Removal,
  Replication,
  Upgrade,
} from "./cluster-view.ts";
import { sectionKinds } from "./frames.ts";
import type { MemberChanges } from "./member-changes.ts";
import { readRoster } from "./messages.ts";
import { bytesOf, totalsOf } from "./partition-totals.ts";
import type { Peers } from "./peers.ts";
import { checkRemoval } from "./removal-check.ts";
import {
  type NodeFacts,
  type Roster,
  factorOf,
  isRemoved,
  levelOf,
  memberOf,
  replicasDue,
} from "./roster.ts";
import type { Seats } from "./seats.ts";
import { type Statuses, lagOf } from "./statuses.ts";
import { checkUpgrade } from "./upgrade-check.ts";

interface ViewParts {
  readonly node: ClusterNode;
  readonly seats: Seats;
  readonly statuses: Statuses;
  readonly peers: Peers;
  readonly changes: MemberChanges;
}

export class RosterView implements ClusterView {
  readonly #parts: ViewParts;

  constructor(parts: ViewParts) {
    this.#parts = parts;
  }

  get level(): number {
    return levelOf(this.#parts.seats.roster);
  }

  get replicationFactor(): number {
    return factorOf(this.#parts.seats.roster);
  }

  get placement(): Placement {
    return this.#parts.seats.roster.placement ?? "full";
  }

  get placementVersion(): number {
    return this.#parts.seats.roster.version + this.term;
  }

  get removedSources(): readonly string[] {
    return this.#parts.seats.roster.removed?.map(({ source }) => source) ?? [];
  }

  get replicas(): number {
    const { node, seats } = this.#parts;
    if (seats.isAlone) return 1;
    let least = this.replicationFactor;
    for (const partition of node.groups.keys())
      least = Math.min(least, seats.group(partition)?.raft.majority ?? 1);
    return least;
  }

  /** This node's positions, by partition. */
  get applied(): number[] {
    return this.#parts.node.partitions.map(({ position }) => position);
  }

  get term(): number {
    const { node, seats } = this.#parts;
    return Math.max(...node.groups.map((_, partition) => seats.group(partition)?.raft.term ?? 0));
  }

  nodes(): KnownNode[] {
    const { node: own, seats, statuses, changes } = this.#parts;
    const { roster, facts } = seats;
    const { applied } = this;
    const leaders = own.groups.map((_, partition) => seats.leaderOf(partition)?.node);
    const voters = own.groups.map((_, at) => seats.group(at)?.raft.configuration.voters ?? []);
    const isListed = memberOf(roster, facts.node) !== undefined || isRemoved(roster, facts.node);
    const joining = isListed ? [] : [{ ...facts, replicas: [0] }];
    const ownLag = Math.max(0, ...statuses.current.map((other) => lagOf(applied, other.applied)));
    return [...roster.members, ...joining].map((member) => {
      const { node, replicas } = member;
      const isSelf = node === facts.node;
      const isUp = isSelf || statuses.isUp(node);
      const reported = isSelf ? facts : this.factsOf(member);
      const { name, source = name, address, http } = reported;
      const { version, maxLevel } = buildOf(reported);
      return {
        node,
        name,
        source,
        removal: changes.removalStep(member),
        address: given(address),
        http: given(http),
        version,
        maxLevel,
        memory: statuses.last(node)?.memory,
        isSelf,
        isUp,
        role: isUp && leaders.includes(node) ? "leader" : "follower",
        votes: replicas.every((replica, at) => must(voters[at]).includes(replica)),
        term: isSelf ? this.term : (statuses.last(node)?.term ?? 0),
        lag: isSelf ? ownLag : statuses.lag(node, applied),
      };
    });
  }

  /** A node that is up knows its addresses better than the roster. */
  factsOf(member: NodeFacts): NodeFacts {
    const { statuses } = this.#parts;
    return statuses.isUp(member.node) ? must(statuses.last(member.node)).facts : member;
  }

  holders(partition: number): KnownNode[] {
    const leader = this.#parts.seats.leaderOf(partition)?.node;
    const rank = ({ node, votes }: KnownNode): number => (node === leader ? 0 : votes ? 1 : 2);
    const up = this.nodes().filter(({ isUp, removal }) => isUp && removal === undefined);
    return up.sort((a, b) => rank(a) - rank(b)).slice(0, this.replicationFactor);
  }

  places(): PartitionPlace[] {
    const { node: own, seats, statuses } = this.#parts;
    return own.partitions.map((local, partition) => {
      const raft = seats.group(partition)?.raft;
      const replicas = seats.roster.members.map(({ node, name, replicas: ids }) => {
        const isSelf = node === seats.facts.node;
        const id = must(ids[partition]);
        const votes = raft?.configuration.voters.includes(id) === true;
        return {
          node,
          name,
          role: raft?.leader === id ? "leader" : votes ? "voter" : "learner",
          isUp: isSelf || statuses.isUp(node),
          move: undefined,
          percent: undefined,
          position: isSelf ? local.position : (statuses.last(node)?.applied[partition] ?? 0),
          bytes: bytesOf(local),
        } as const;
      });
      const wanted = replicasDue(seats.roster);
      return { partition, term: raft?.term ?? 0, wanted, replicas, totals: totalsOf(local) };
    });
  }

  async replicated(wanted: Replication): Promise<number> {
    const { peers, statuses } = this.#parts;
    const { applied } = this;
    peers.broadcast(sectionKinds.awaited, JSON.stringify(applied));
    return 1 + (await statuses.reached(applied, { ...wanted, count: wanted.count - 1 }));
  }

  async setReplicationFactor(factor: number): Promise<void> {
    const { node, seats } = this.#parts;
    if (seats.isAlone) {
      node.identity.replicationFactor.set(factor);
      return;
    }
    await this.#change(() => ({ factor }));
  }

  async setPlacement(placement: Placement): Promise<void> {
    const { node, seats } = this.#parts;
    const changeOf = (roster: Roster): Partial<Roster> | undefined => {
      if ((roster.placement ?? "full") === placement) return undefined;
      if (levelOf(roster) > firstLevel) return { placement };
      const text = `spread placement needs feature level 2; upgrade all nodes, then run "truba upgrade finish"`;
      throw new TrubaError("NOTSUPPORTED", text);
    };
    if (!seats.isAlone) return this.#change(changeOf);
    try {
      if (changeOf(seats.roster) !== undefined) node.identity.storePlacement(placement);
    } catch (error) {
      if (systemErrorCode(error) !== "ENOSPC") throw error;
      throw new TrubaError("DISKFULL", "no room to write node.json", { cause: error });
    }
  }

  async agreeOnLevel(upgrade: Upgrade): Promise<void> {
    if (this.#parts.seats.isAlone) return;
    // A member that joins or is rolled back meanwhile changes the roster, so the check is repeated.
    await this.#change((roster) => {
      if (levelOf(roster) >= upgrade.level) return undefined;
      const leaving = new Set([...(roster.leaving ?? []), ...checkUpgrade(this.nodes(), upgrade)]);
      return { level: upgrade.level, leaving: [...leaving] };
    });
  }

  async removeMember(removal: Removal): Promise<number> {
    const check = (): number => checkRemoval(this.#parts.seats.roster, this.nodes(), removal);
    let node = 0;
    if (this.#parts.seats.isAlone) check();
    await this.#change(({ leaving = [] }) => {
      node = check();
      return leaving.includes(node) ? undefined : { leaving: [...leaving, node] };
    });
    return node;
  }

  /** Commits a change to the newest roster; retries if another change comes first. */
  async #change(changeOf: (roster: Roster) => Partial<Roster> | undefined): Promise<void> {
    const { node, seats } = this.#parts;
    await must(node.partitions[0]).barrier();
    seats.follow();
    for (let isDone = false; !isDone; seats.follow()) {
      const roster = readRoster(must(node.partitions[0]).stack.members.text);
      const change = changeOf(roster);
      if (change === undefined) return;
      isDone = await seats.propose({ ...roster, ...change, version: roster.version + 1 });
    }
  }
}

function given(address: Address): Address | undefined {
  return address.port === 0 ? undefined : address;
}
