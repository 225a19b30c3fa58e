/**
 * This node's copy of the roster, and the local replicas that follow from it. Replicas are created
 * and deleted because the roster says so, never because a Raft message arrived. Otherwise a delayed
 * message could recreate a deleted replica under its old id, without its votes and log.
 */
import { must } from "../base/assert.ts";
import { type TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { firstLevel } from "../base/feature-level.ts";
import type { Logger } from "../base/logger.ts";
import type { RaftGroup } from "../log/raft/raft-group.ts";
import { growthRanks } from "../machines/growth.ts";
import { rosterOperation } from "../machines/members/members.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { ClusterNode, ClusterParts } from "./cluster-parts.ts";
import { readRoster } from "./links/messages.ts";
import {
  type PartitionReplica,
  type Member,
  type NodeFacts,
  type Roster,
  levelOf,
  standaloneRoster,
  memberOf,
  noAddress,
  assignmentOf,
  targetVoterCount,
} from "./roster/roster.ts";

/** Lookups by partition, filled lazily. */
interface RosterIndex {
  readonly roster: Roster;
  readonly holders: Map<number, readonly Member[]>;
  readonly draining: ReadonlyMap<number, ReplicaId>;
}

export class LocalReplicas {
  /** This node's description. Its addresses are set once the node is listening. */
  facts: NodeFacts;
  /** Local replicas that have lost entries or votes. Their ids never take part in Raft again. */
  readonly lost: PartitionReplica[];
  readonly #parts: ClusterParts;
  readonly #node: ClusterNode;
  readonly #logger: Logger;
  /** Partitions whose local replica is being created or deleted. */
  readonly #changing = new Set<number>();
  #heard: Roster | undefined;
  #hasWarned = false;
  #lone: { readonly inputs: readonly unknown[]; readonly roster: Roster } | undefined;
  #lastIndex: RosterIndex | undefined;

  constructor(parts: ClusterParts, logger: Logger) {
    const { identity, retired, build } = parts.node;
    this.#parts = parts;
    this.#node = parts.node;
    this.#logger = logger;
    const { nodeId: node, name, source } = identity;
    this.facts = { node, name, source, address: noAddress, http: noAddress, ...build };
    this.lost = retired.map(({ partition, replica }) => ({ partition, replica }));
  }

  get isAlone(): boolean {
    return this.#node.identity.membership === undefined;
  }

  get hasAlwaysBeenAlone(): boolean {
    return this.isAlone && this.#logged?.version === 0;
  }

  get roster(): Roster {
    const { membership, partitions, replicationFactor } = this.#node.identity;
    if (membership !== undefined) return membership.roster;
    const factor = replicationFactor.explicitFactor ?? 0;
    // The node may have crashed between committing its first roster and writing `node.json`, and
    // then that roster's level applies.
    const first = must(this.#node.partitions[0]);
    const logged = this.#logged;
    const ownLevel = Math.max(first.level, this.#node.startLevel);
    const level =
      logged !== undefined && logged.version > 0 ? levelOf(readRoster(logged.text)) : ownLevel;
    const { expected, wasRestored } = this.#node.identity;
    const isSpread = this.#node.identity.placement === "spread";
    const inputs = [this.facts, factor, level, isSpread];
    if (this.#lone?.inputs.every((input, at) => input === inputs[at]) !== true) {
      const lone = standaloneRoster(this.facts, { partitions, factor, level });
      const placement = isSpread ? "spread" : undefined;
      this.#lone = { inputs, roster: { ...lone, expected, wasRestored, placement } };
    }
    return this.#lone.roster;
  }

  /** Includes a roster that a full disk could not store. No replica may be created from it. */
  get newestRoster(): Roster {
    const { roster } = this;
    return this.#heard !== undefined && this.#heard.version > roster.version ? this.#heard : roster;
  }

  /** The local Raft group, unless it is being created or deleted. */
  raftGroup(partition: number): RaftGroup | undefined {
    const group = this.#node.raftGroups[partition];
    return group?.started === true && !this.#changing.has(partition) ? group : undefined;
  }

  /** The members that have a replica of the partition, in join order. */
  holdersOf(partition: number): readonly Member[] {
    const { roster, holders } = this.#index;
    let found = holders.get(partition);
    if (found === undefined) {
      found = roster.members.filter(({ replicas }) => replicas[partition] !== 0);
      holders.set(partition, found);
    }
    return found;
  }

  /** The member's replica id, or 0 if it has none. */
  replicaOf(node: number, partition: number): ReplicaId {
    for (const member of this.holdersOf(partition))
      if (member.node === node) return member.replicas[partition] ?? 0;
    return 0;
  }

  /** The id of the partition's draining replica, or 0 if there is none. */
  drainingOf(partition: number): ReplicaId {
    return this.#index.draining.get(partition) ?? 0;
  }

  /** The member that holds a replica; `undefined` for the id 0. */
  holderOf(partition: number, replica: ReplicaId): Member | undefined {
    for (const member of this.holdersOf(partition))
      if (member.replicas[partition] === replica) return member;
    return undefined;
  }

  /** The member that the local replica believes to be the leader. */
  leaderOf(partition: number): Member | undefined {
    return this.holderOf(partition, this.raftGroup(partition)?.raft.leader ?? 0);
  }

  /**
   * Adopts the newest of three rosters: the stored one, the one in the log, and `heard` from a
   * peer. Then creates and deletes local replicas to match it.
   */
  follow(heard?: Roster): void {
    let { roster } = this;
    const logged = this.#logged;
    // Never go back to an older roster, although a lagging log or peer may offer one. It could
    // delete a replica that has become a voter, or recreate a deleted one under its old id.
    if (logged !== undefined && logged.version > roster.version) roster = readRoster(logged.text);
    if (heard !== undefined && heard.version > roster.version) roster = heard;
    if (roster.version > this.newestRoster.version) this.#heard = roster;
    // Store the roster before acting on it, or a crash would bring back the older one.
    if (roster.version === 0 || this.#awaitsLog(roster) || !this.#store(roster)) return;
    const self = memberOf(roster, this.facts.node);
    // A node that is not listed is still joining or has been removed. Either way it keeps its
    // files.
    if (self === undefined) return;
    for (const [partition, replica] of self.replicas.entries()) {
      const { raftGroups, damaged } = this.#node;
      const currentId = (raftGroups[partition] ?? damaged.get(partition))?.replica ?? 0;
      if (currentId === replica || this.#changing.has(partition)) continue;
      // Removing is safe here: the roster drops an id only after the replica was drained or
      // reported as lost. A lost id is not created again; the node waits for a new one.
      const files = replica === 0 ? "delete" : "keep";
      if (currentId !== 0)
        this.#change(partition, this.#node.replicaChanges.remove(partition, files));
      else if (!this.isLost({ partition, replica })) this.#add(roster, partition);
    }
  }

  /** Reads the newest committed roster through a quorum. Rejects with the TrubaError of a read. */
  async confirm(): Promise<Roster> {
    const logged = readRoster(await must(this.#node.routes[0]).query("roster", undefined));
    // A restore onto members logs its first roster without them (node/backup/restored-members.ts).
    return logged.members.length === 0 ? this.roster : logged;
  }

  /**
   * Resolves with whether the roster was committed. False if another change was committed first.
   */
  async propose(roster: Roster): Promise<boolean> {
    // Exempt from the limits on new data: a cluster that rejects writes may need this to recover.
    // It also raises an old level, so a host of the previous release must accept it at any level.
    const operation = { ...rosterOperation(roster), growth: growthRanks.none, level: firstLevel };
    const outcome = await must(this.#node.routes[0]).execute(operation);
    return outcome.kind === "count" && outcome.count === 1;
  }

  /**
   * Removes a replica that has lost entries it acknowledged, as when a data directory is put back
   * from an old copy. The leader counts on those entries, so the replica must not continue under
   * this id. The next roster assigns a new one, which starts as a learner.
   */
  retire(target: PartitionReplica, why: TrubaError): void {
    this.#logger.error({ ...target, reason: why.message }, "retiring a replica that has lost data");
    this.reportLost(target);
    this.#change(target.partition, this.#node.replicaChanges.remove(target.partition, "keep"));
  }

  /** Deletes replicas to make room for their replacements, unless some replica is changing. */
  maybeDiscard(targets: readonly PartitionReplica[]): boolean {
    if (this.#changing.size > 0) return false;
    for (const target of targets) {
      this.reportLost(target);
      this.#change(target.partition, this.#node.replicaChanges.remove(target.partition, "discard"));
    }
    return true;
  }

  /** Asks the cluster for a replacement with a new id. */
  reportLost(target: PartitionReplica): void {
    if (!this.isLost(target)) this.lost.push(target);
  }

  isLost({ partition, replica }: PartitionReplica): boolean {
    return this.lost.some((each) => each.partition === partition && each.replica === replica);
  }

  /**
   * A start removes each replica that the stored roster has replaced, and would wait for a full log
   * for ever. So stuck-replicas.ts must free the log first.
   */
  #awaitsLog(roster: Roster): boolean {
    const { node } = this.facts;
    const replaces = (replica: ReplicaId, partition: number): boolean =>
      replica !== 0 && ![0, replica].includes(this.replicaOf(node, partition));
    return this.#node.isLogFull && memberOf(roster, node)?.replicas.some(replaces) === true;
  }

  /** The roster in the first partition, unless this node lacks its state. */
  get #logged(): { readonly version: number; readonly text: string } | undefined {
    const first = must(this.#node.partitions[0]);
    return first.hasState ? first.stack.members : undefined;
  }

  get #index(): RosterIndex {
    const { roster } = this;
    if (this.#lastIndex?.roster !== roster) {
      const draining = new Map(roster.draining?.map((each) => [each.partition, each.replica]));
      this.#lastIndex = { roster, holders: new Map(), draining };
    }
    return this.#lastIndex;
  }

  #add(roster: Roster, partition: number): void {
    const seat = must(assignmentOf(roster, { node: this.facts.node, partition }));
    this.#change(partition, this.#parts.addReplica(partition, seat));
  }

  /** Writes the roster to `node.json` if it has changed. Returns whether it is on disk. */
  #store(roster: Roster): boolean {
    const { identity, raftGroups } = this.#node;
    const before = identity.membership;
    // Records whether the node may start with a damaged replica, and wait for its replacement. That
    // requires the other voters to form a majority without it, in both halves of a joint
    // configuration. A sole voter would wait for ever.
    const isReplaceable = raftGroups.every((_, partition) => {
      const raft = this.raftGroup(partition)?.raft;
      if (raft?.isVoter !== true) return true;
      // A pending change may make this the sole voter, even if the factor was raised again since.
      if (raft.isChanging && before?.isReplaceable !== true) return false;
      const { voters, outgoing } = raft.configuration;
      return targetVoterCount(roster) > 1 && voters.length > 2 && ![1, 2].includes(outgoing.length);
    });
    if (before?.roster === roster && before.isReplaceable === isReplaceable) return true;
    try {
      identity.storeMembership({ roster, isReplaceable });
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      if (!this.#hasWarned)
        this.#logger.warn({ why: errorText(error) }, "failed to write node.json");
      this.#hasWarned = true;
      return false;
    }
    this.#hasWarned = false;
    if (before === undefined) this.#parts.joined();
    this.#parts.expects(roster.expected);
    return true;
  }

  /** A rejected change is retried on the next tick. Any other failure has stopped the node. */
  #change(partition: number, change: Promise<void>): void {
    this.#changing.add(partition);
    void change.catch(() => {}).then(() => this.#changing.delete(partition));
  }
}
