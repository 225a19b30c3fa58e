/** The {@link ClusterView} of a Raft cluster. A standalone node appears as its only member. */
import { must } from "../../base/assert.ts";
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { buildOf } from "../../base/feature-level.ts";
import type { Address } from "../../base/network/network.ts";
import type {
  ClusterHealth,
  ClusterView,
  KnownNode,
  LevelChange,
  PartitionPlace,
  Placement,
  Removal,
  Replication,
} from "../cluster-view.ts";
import { sectionKinds } from "../links/frames.ts";
import type { MemberChanges } from "../member-changes.ts";
import type { Peers } from "../links/peers.ts";
import { placeOf, replicasOf } from "./places.ts";
import { checkHealthyRest, checkMovable, checkRemoval } from "../roster/removal-check.ts";
import { countReplicas } from "./replica-count.ts";
import {
  type NodeFacts,
  type Roster,
  factorOf,
  isLeaving,
  isRemoved,
  leavingWith,
  levelOf,
  memberOf,
} from "../roster/roster.ts";
import { assertRosterChange } from "../roster/roster-invariants.ts";
import { lagOf } from "../statuses.ts";
import { checkUpgrade } from "../roster/upgrade-check.ts";
import { type WaitParts, Waits } from "./waits.ts";

interface ViewParts extends WaitParts {
  readonly peers: Peers;
  readonly changes: MemberChanges;
}

export class RosterView implements ClusterView {
  readonly health: ClusterHealth;
  readonly #parts: ViewParts;
  /** Caches {@link replicas} until the next tick, for a cluster that has been spread. */
  #replicas: number | undefined;

  constructor(parts: ViewParts) {
    this.#parts = parts;
    const waits = new Waits(parts);
    this.health = {
      problemOf: (node) => parts.health.memberProblem(node),
      isCut: (one, other) => parts.health.isCut(one, other),
      waits: () => waits.waits(),
      removalObstacle: (node) => waits.removalObstacle(node),
    };
  }

  get level(): number {
    return levelOf(this.#parts.local.roster);
  }

  get replicationFactor(): number {
    return factorOf(this.#parts.local.roster);
  }

  get placement(): Placement {
    return this.#parts.local.roster.placement ?? "full";
  }

  /** A hash that is equal on all nodes that know the same roster and leaders. */
  get placementVersion(): number {
    const { node, local, directory } = this.#parts;
    return node.partitions.reduce(
      (hash, { id }) => (hash * 31 + local.replicaOf(directory.leaderOf(id) ?? 0, id)) % 2 ** 31,
      local.roster.version,
    );
  }

  get removedSources(): readonly string[] {
    return this.#parts.local.roster.removed?.map(({ source }) => source) ?? [];
  }

  get replicas(): number {
    const { node, local, directory } = this.#parts;
    if (local.isAlone) return 1;
    if (directory.forwards) return (this.#replicas ??= this.#leastMajority);
    let least = this.replicationFactor;
    for (const partition of node.raftGroups.keys())
      least = Math.min(least, local.raftGroup(partition)?.raft.majority ?? 1);
    return least;
  }

  /** This node's last applied position in each partition. */
  get applied(): number[] {
    return this.#parts.node.partitions.map(({ position }) => position);
  }

  get term(): number {
    const { node, local } = this.#parts;
    return Math.max(
      ...node.raftGroups.map((_, partition) => local.raftGroup(partition)?.raft.term ?? 0),
    );
  }

  /** The number of entries that other nodes have applied and this node's replicas have not. */
  get lag(): number {
    const { local, statuses, directory } = this.#parts;
    const { applied } = this;
    if (directory.forwards) return lagOf(applied, this.#newestFor(local.facts.node));
    return Math.max(0, ...statuses.current.map((other) => lagOf(applied, other.applied)));
  }

  tick(): void {
    this.#replicas = undefined;
  }

  nodes(): KnownNode[] {
    const { node: own, local, statuses, directory, changes } = this.#parts;
    const { roster, facts } = local;
    const { forwards } = directory;
    const leaders = own.raftGroups.map((_, partition) => directory.leaderOf(partition));
    const voters = own.raftGroups.map((_, partition) => directory.votersOf(partition));
    const isVoter = (replica: number, at: number): boolean => must(voters[at]).includes(replica);
    const isListed = memberOf(roster, facts.node) !== undefined || isRemoved(roster, facts.node);
    const joining = isListed ? [] : [{ ...facts, replicas: [0] }];
    return [...roster.members, ...joining].map((member) => {
      const { node, replicas } = member;
      const newest = (): number[] => (forwards ? this.#newestFor(node) : this.applied);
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
        address: knownAddress(address),
        http: knownAddress(http),
        version,
        maxLevel,
        memory: statuses.last(node)?.memory,
        workers: statuses.last(node)?.workers,
        newSinceMs: statuses.last(node)?.newSinceMs,
        isSelf,
        isUp,
        role: isUp && leaders.includes(node) ? "leader" : "follower",
        // A damaged replica does not know the voters of its partition.
        votes:
          forwards || this.#parts.node.damaged.size > 0
            ? replicas.some(isVoter)
            : replicas.every(isVoter),
        term: isSelf ? this.term : (statuses.last(node)?.term ?? 0),
        lag: isSelf ? this.lag : statuses.lag(node, newest),
      };
    });
  }

  /** Dead members count too, since they could not rejoin. */
  levelHolders(): KnownNode[] {
    return this.nodes();
  }

  /** Prefers a running node's own report, whose addresses may be newer than the roster's. */
  factsOf(member: NodeFacts): NodeFacts {
    const { statuses } = this.#parts;
    return statuses.isUp(member.node) ? must(statuses.last(member.node)).facts : member;
  }

  holders(partition: number): KnownNode[] {
    const known = this.nodes();
    // A draining replica still counts while it is a voter.
    const serving = replicasOf(this.#parts, partition)
      .filter(({ isUp, role, move }) => isUp && (move === undefined || role !== "learner"))
      .flatMap(({ node }) => known.filter((it) => it.node === node && it.removal === undefined));
    return serving.slice(0, this.replicationFactor);
  }

  places(): PartitionPlace[] {
    return this.#parts.node.partitions.map(({ id }) => placeOf(this.#parts, id));
  }

  replicated(wanted: Replication): Promise<number> {
    return countReplicas(this.#parts, wanted);
  }

  async setReplicationFactor(factor: number): Promise<void> {
    const { node, local } = this.#parts;
    if (local.isAlone) {
      node.identity.replicationFactor.set(factor);
      return;
    }
    await this.#change(() => ({ factor }));
  }

  async setPlacement(placement: Placement): Promise<void> {
    const { node, local } = this.#parts;
    const changeOf = (roster: Roster): Partial<Roster> | undefined =>
      (roster.placement ?? "full") === placement ? undefined : { placement };
    if (!local.isAlone) return this.#change(changeOf);
    try {
      if (changeOf(local.roster) !== undefined) node.identity.storePlacement(placement);
    } catch (error) {
      if (systemErrorCode(error) !== "ENOSPC") throw error;
      throw new TrubaError("DISKFULL", "not enough disk space to write node.json", {
        cause: error,
      });
    }
  }

  async agreeOnLevel(upgrade: LevelChange): Promise<void> {
    if (this.#parts.local.isAlone) return;
    // The check runs against the roster that is being replaced. If a member joins or is rolled back
    // before the commit, the roster changes and the check is repeated.
    await this.#change((roster) => {
      if (levelOf(roster) >= upgrade.level) return undefined;
      const leaving = leavingWith(roster, checkUpgrade(this.nodes(), upgrade));
      return { level: upgrade.level, leaving };
    });
  }

  async removeMember(removal: Removal): Promise<number> {
    const { local, statuses, directory, reports, health } = this.#parts;
    const check = (): number => {
      const node = checkRemoval(local.roster, this.nodes(), removal);
      if (isLeaving(local.roster, node)) return node;
      const places = this.places();
      if (!removal.force) checkHealthyRest(places, node);
      if (!directory.forwards) return node;
      const spareBytes = new Map(statuses.current.map((it) => [it.facts.node, it.spareBytes ?? 0]));
      spareBytes.set(local.facts.node, reports.spareBytes);
      for (const id of spareBytes.keys()) if (!health.canReceive(id)) spareBytes.delete(id);
      checkMovable(local.roster, { places, spareBytes }, { ...removal, node });
      return node;
    };
    let node = 0;
    if (local.isAlone) check();
    await this.#change((roster) => {
      node = check();
      return isLeaving(roster, node) ? undefined : { leaving: leavingWith(roster, [node]) };
    });
    return node;
  }

  /**
   * Commits a roster change by compare-and-swap on the version. If another change commits first,
   * `changeOf` runs again on the new roster. So two concurrent removals cannot both pass their
   * checks against the same members.
   */
  async #change(changeOf: (roster: Roster) => Partial<Roster> | undefined): Promise<void> {
    const { local, peers, directory } = this.#parts;
    for (;;) {
      const roster = await local.confirm();
      local.follow(roster);
      const change = changeOf(roster);
      if (change === undefined) return;
      const next = { ...roster, ...change, version: roster.version + 1 };
      assertRosterChange(roster, next);
      if (!(await local.propose(next))) continue;
      local.follow(next);
      // Members without a replica of partition 0 do not learn the roster from the log.
      if (directory.forwards) peers.broadcast(sectionKinds.roster, JSON.stringify(local.roster));
      return;
    }
  }

  get #leastMajority(): number {
    const { node, directory } = this.#parts;
    const counts = node.partitions.map(({ id }) => directory.votersOf(id).length);
    const majorities = counts.filter((count) => count > 0).map((count) => (count >> 1) + 1);
    return majorities.length === 0 ? 1 : Math.min(this.replicationFactor, ...majorities);
  }

  /** By partition: the highest position of any holder, or 0 where the member has no replica. */
  #newestFor(member: number): number[] {
    const { node: own, local, statuses } = this.#parts;
    return own.partitions.map(({ id, position }) => {
      if (local.replicaOf(member, id) === 0) return 0;
      const others = local.holdersOf(id).map(({ node }) => statuses.last(node)?.applied[id] ?? 0);
      return Math.max(position, ...others);
    });
  }
}

function knownAddress(address: Address): Address | undefined {
  return address.port === 0 ? undefined : address;
}
