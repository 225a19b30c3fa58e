/**
 * This node's roster, and its own replicas. A roster is on disk before anything follows from it.
 * Replicas come and go because the roster names them, never because a message came.
 */
import { must } from "../base/assert.ts";
import { type TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { firstLevel } from "../base/feature-level.ts";
import type { Logger } from "../base/logger.ts";
import type { RaftGroup } from "../log/raft-group.ts";
import { growths } from "../machines/growth.ts";
import { rosterOperation } from "../machines/members/members.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { ClusterNode, ClusterParts } from "./cluster-parts.ts";
import { readRoster } from "./messages.ts";
import {
  type PartitionReplica,
  type Member,
  type NodeFacts,
  type Roster,
  levelOf,
  loneRoster,
  memberOf,
  noAddress,
  seatOf,
  votersDue,
} from "./roster.ts";

/** Look-ups by partition, filled as they are asked for. */
interface RosterIndex {
  readonly roster: Roster;
  readonly holders: Map<number, readonly Member[]>;
  readonly draining: ReadonlyMap<number, ReplicaId>;
}

export class Seats {
  /** It has addresses from when the node listens. */
  facts: NodeFacts;
  /** Replicas that were here and have lost entries or votes: they never take part again. */
  readonly lost: PartitionReplica[];
  readonly #parts: ClusterParts;
  readonly #node: ClusterNode;
  readonly #logger: Logger;
  /** Partitions whose replica is coming or going. */
  readonly #changing = new Set<number>();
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
    return this.isAlone && must(this.#node.partitions[0]).stack.members.version === 0;
  }

  get roster(): Roster {
    const { membership, partitions, replicationFactor } = this.#node.identity;
    if (membership !== undefined) return membership.roster;
    const factor = replicationFactor.named ?? 0;
    // A node without other members upgrades by itself. But a crash may have come between the commit
    // of its first roster and the write of `node.json`.
    const logged = must(this.#node.partitions[0]).stack.members;
    const level = logged.version > 0 ? levelOf(readRoster(logged.text)) : this.#node.build.maxLevel;
    const { expected, wasRestored } = this.#node.identity;
    const isSpread = this.#node.identity.placement === "spread" && level > firstLevel;
    const inputs = [this.facts, factor, level, isSpread];
    if (this.#lone?.inputs.every((input, at) => input === inputs[at]) !== true) {
      const lone = loneRoster(this.facts, { partitions, factor, level });
      const placement = isSpread ? "spread" : undefined;
      this.#lone = { inputs, roster: { ...lone, expected, wasRestored, placement } };
    }
    return this.#lone.roster;
  }

  /** The replica that is here, unless it is coming or going. */
  group(partition: number): RaftGroup | undefined {
    const group = this.#node.groups[partition];
    return group?.started === true && !this.#changing.has(partition) ? group : undefined;
  }

  /** The members with a replica of the partition, in the order of joining. */
  holdersOf(partition: number): readonly Member[] {
    const { roster, holders } = this.#index;
    let found = holders.get(partition);
    if (found === undefined) {
      found = roster.members.filter(({ replicas }) => replicas[partition] !== 0);
      holders.set(partition, found);
    }
    return found;
  }

  /** 0 = the member has none. */
  replicaOf(node: number, partition: number): ReplicaId {
    for (const member of this.holdersOf(partition))
      if (member.node === node) return member.replicas[partition] ?? 0;
    return 0;
  }

  /** 0 = none. */
  drainingOf(partition: number): ReplicaId {
    return this.#index.draining.get(partition) ?? 0;
  }

  /** Replica 0 has no holder. */
  holderOf(partition: number, replica: ReplicaId): Member | undefined {
    for (const member of this.holdersOf(partition))
      if (member.replicas[partition] === replica) return member;
    return undefined;
  }

  /** As the local replica knows it. */
  leaderOf(partition: number): Member | undefined {
    return this.holderOf(partition, this.group(partition)?.raft.leader ?? 0);
  }

  /** Takes the newest of the rosters on disk, in the log and `heard`, and follows it. */
  follow(heard?: Roster): void {
    let { roster } = this;
    const first = must(this.#node.partitions[0]);
    const logged = first.isAbsent ? undefined : first.stack.members;
    if (logged !== undefined && logged.version > roster.version) roster = readRoster(logged.text);
    if (heard !== undefined && heard.version > roster.version) roster = heard;
    if (roster.version === 0 || !this.#store(roster)) return;
    const self = memberOf(roster, this.facts.node);
    if (self === undefined) return;
    for (const [partition, replica] of self.replicas.entries()) {
      const here = this.#node.groups[partition]?.replica ?? 0;
      if (here === replica || this.#changing.has(partition)) continue;
      if (here !== 0) this.#change(partition, this.#node.removeReplica(partition));
      else if (!this.lost.some((copy) => copy.partition === partition && copy.replica === replica))
        this.#add(roster, partition);
    }
  }

  /** The newest committed roster. Rejects with the TrubaError of a read. */
  async confirm(): Promise<Roster> {
    return readRoster(await must(this.#node.routes[0]).query("roster", undefined));
  }

  /** Resolves with whether it is the roster now; another one may have come first. */
  async propose(roster: Roster): Promise<boolean> {
    // A cluster that refuses writes may need this change to end that.
    const operation = { ...rosterOperation(roster), growth: growths.none };
    const outcome = await must(this.#node.routes[0]).execute(operation);
    return outcome.kind === "count" && outcome.count === 1;
  }

  /** The replica has less than it has promised, as in a folder that came back from a backup. */
  retire(copy: PartitionReplica, why: TrubaError): void {
    this.#logger.error({ ...copy, reason: why.message }, "a copy is retired");
    this.lost.push(copy);
    this.#change(copy.partition, this.#node.removeReplica(copy.partition));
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
    const seat = must(seatOf(roster, { node: this.facts.node, partition }));
    this.#change(partition, this.#parts.addReplica(partition, seat));
  }

  /** Returns whether the roster is on disk. */
  #store(roster: Roster): boolean {
    const { identity, groups } = this.#node;
    const before = identity.membership;
    const isReplaceable = groups.every((_, partition) => {
      const raft = this.group(partition)?.raft;
      if (raft?.isVoter !== true) return true;
      // The change may make it the only voter, although the factor has been raised again since.
      if (raft.isChanging && before?.isReplaceable !== true) return false;
      const { voters, outgoing } = raft.configuration;
      return votersDue(roster) > 1 && voters.length > 2 && ![1, 2].includes(outgoing.length);
    });
    if (before?.roster === roster && before.isReplaceable === isReplaceable) return true;
    try {
      identity.storeMembership({ roster, isReplaceable });
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      if (!this.#hasWarned)
        this.#logger.warn({ why: errorText(error) }, "node.json is not written");
      this.#hasWarned = true;
      return false;
    }
    this.#hasWarned = false;
    if (before === undefined) this.#parts.joined();
    this.#parts.expects(roster.expected);
    const members = roster.members.map(({ name }) => name);
    if (!roster.members.every(({ node }) => before && memberOf(before.roster, node)))
      this.#logger.info({ members }, "a node has joined");
    if (before?.roster.removed?.length !== roster.removed?.length)
      this.#logger.info({ members }, "a member has been removed");
    return true;
  }

  /** A refused change is tried again by the next look; any other failure has ended the node. */
  #change(partition: number, change: Promise<void>): void {
    this.#changing.add(partition);
    void change.catch(() => {}).then(() => this.#changing.delete(partition));
  }
}
