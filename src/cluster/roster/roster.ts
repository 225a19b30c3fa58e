/**
 * The roster: a cluster's members and the ids of their replicas. Unless the cluster has been
 * spread, every member has a replica of every partition.
 *
 * A roster is committed in partition 0 before any node acts on it. So there is only one roster for
 * each version, and the higher version always wins, whether it came from the log, from a peer or
 * from `node.json`. roster-invariants.ts states what must hold.
 */
import { must } from "../../base/assert.ts";
import { type Build, buildOf, minLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/network/network.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";
import type { Placement } from "../cluster-view.ts";

/** A node's description of itself. */
export interface NodeFacts extends Partial<Build> {
  readonly node: number;
  readonly name: string;
  readonly address: Address;
  /** {@link noAddress} if the node does not serve HTTP. */
  readonly http: Address;
  /** The node's name as a document author. Default: `name`. */
  readonly source?: string | undefined;
}

export interface Member extends NodeFacts {
  /**
   * The member's replica id in each partition, or 0 if it has none.
   *
   * An id is never reused, and a replica that loses its data returns under a new one. Raft assumes
   * that a replica remembers its votes and acknowledged entries. An empty replica with an old id
   * could vote twice in one term, or help to elect a leader that lacks committed entries.
   */
  readonly replicas: readonly ReplicaId[];
}

export interface Roster {
  /** 0 for a standalone node, whose roster is not stored in any log. */
  readonly version: number;
  /** The replication factor, or 0 if none has been set. */
  readonly factor: number;
  /** The next replica id to assign. It only increases. */
  readonly nextReplica: ReplicaId;
  /** In join order. */
  readonly members: readonly Member[];
  /** The cluster's feature level; default 1. It is raised here first, then in each partition. */
  readonly level?: number;
  /** Node ids of members that are being removed. */
  readonly leaving?: readonly number[];
  /** Former members, kept so that their node ids and document sources are never reused. */
  readonly removed?: readonly RemovedMember[];
  /**
   * Set while a new cluster rejects writes, until it has this many nodes and all its voters.
   * Otherwise the founder would acknowledge writes that only its own disk holds.
   */
  readonly expected?: number | undefined;
  /** The cluster was restored from a backup, so its documents have authors that no roster lists. */
  readonly wasRestored?: true | undefined;
  /** Absent if the cluster has never been spread. */
  readonly placement?: Placement | undefined;
  /** Replicas to delete once their partition can do without them; at most one per partition. */
  readonly draining?: readonly PartitionReplica[] | undefined;
  /** The replica that should lead each partition, or 0 for any. If absent, one node leads all. */
  readonly leaders?: readonly ReplicaId[] | undefined;
}

export interface RemovedMember {
  readonly node: number;
  readonly name: string;
  readonly source: string;
}

export interface PartitionReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
}

/** The part of a node's status from which the roster is updated. */
export interface Claim {
  readonly facts: NodeFacts;
  readonly lost: readonly PartitionReplica[];
}

export const noAddress: Address = { host: "", port: 0 };

export function standaloneRoster(
  facts: NodeFacts,
  { partitions, factor, level }: Record<"partitions" | "factor" | "level", number>,
): Roster {
  const replicas = Array.from({ length: partitions }, () => 1);
  return { version: 0, factor, nextReplica: 2, members: [{ ...facts, replicas }], level };
}

/** An older level counts as raised already, because no replica of this version serves at it. */
export function levelOf(roster: Roster): number {
  return Math.max(roster.level ?? minLevel, minLevel);
}

/** The roster that records the raise of an older level; `undefined` if it needs none. */
export function withServedLevel(roster: Roster): Roster | undefined {
  const level = levelOf(roster);
  return level === roster.level ? undefined : { ...roster, level, version: roster.version + 1 };
}

export function memberOf(roster: Roster, node: number): Member | undefined {
  return roster.members.find((member) => member.node === node);
}

export function isLeaving(roster: Roster, node: number): boolean {
  return roster.leaving?.includes(node) === true;
}

/** The leaving members and `nodes`, which may come from an older or a newer roster. */
export function leavingWith(roster: Roster, nodes: readonly number[]): number[] {
  const leaving = new Set([...(roster.leaving ?? []), ...nodes]);
  return [...leaving].filter((node) => memberOf(roster, node) !== undefined);
}

export function isRemoved(roster: Roster, node: number): boolean {
  return roster.removed?.some((gone) => gone.node === node) === true;
}

export function stayingMembers(roster: Roster): Member[] {
  return roster.members.filter(({ node }) => !isLeaving(roster, node));
}

export function factorOf(roster: Roster): number {
  if (roster.factor > 0) return roster.factor;
  return Math.min(stayingMembers(roster).length, limits.replicationFactorUnnamedMax);
}

/** The factor rounded up to an odd number, because two voters stop when either one fails. */
export function votersWanted(roster: Roster): number {
  return factorOf(roster) | 1;
}

/**
 * The voters per partition once all changes are done, limited by the number of members. Leaving
 * members do not count, or a future sole voter would consider its replicas replaceable.
 */
export function targetVoterCount(roster: Roster): number {
  return Math.min(votersWanted(roster), (stayingMembers(roster).length - 1) | 1);
}

/** The number of replicas per partition once all moves are done. */
export function targetReplicaCount(roster: Roster): number {
  const { length } = stayingMembers(roster);
  return roster.placement === "spread" ? Math.min(votersWanted(roster), length) : length;
}

/** Whether every staying member should hold every partition. If so, one node leads them all. */
export function isUniform(roster: Roster): boolean {
  return targetReplicaCount(roster) === stayingMembers(roster).length;
}

/** A member's replica id, and its rank in join order among the partition's holders. */
export function assignmentOf(
  { members }: Roster,
  { node, partition }: Readonly<Record<"node" | "partition", number>>,
): { replica: ReplicaId; order: number } | undefined {
  const holders = members.filter(({ replicas }) => replicas[partition] !== 0);
  const order = holders.findIndex((member) => member.node === node);
  const replica = holders[order]?.replicas[partition];
  return replica === undefined ? undefined : { replica, order };
}

export function sourceOf({ source, name }: Pick<NodeFacts, "source" | "name">): string {
  return source ?? name;
}

/**
 * Documents identify a transaction by its source and a counter, so a source is never reused, even
 * after a removal. A second node would restart the counter and issue conflicting transactions.
 */
export function isSourceTaken({ members, removed = [] }: Roster, source: string): boolean {
  return [...members.map(sourceOf), ...removed.map((gone) => gone.source)].includes(source);
}

/** The member that has this name and is not leaving. */
export function stayingMemberNamed(roster: Roster, name: string): Member | undefined {
  return stayingMembers(roster).find((member) => member.name === name);
}

/** A member's name in messages, distinct from that of a wiped node that has replaced it. */
export function labelOf(roster: Roster, { node, name }: Pick<NodeFacts, "node" | "name">): string {
  return (stayingMemberNamed(roster, name)?.node ?? node) === node ? name : `the former ${name}`;
}

/**
 * Explains why a new node cannot use its name, if it cannot. A node with both the name and the
 * address of a member is taken to be that machine with a wiped disk, and replaces the member.
 */
export function nameConflict(
  roster: Roster,
  { name, address }: { readonly name: string; readonly address: Address | undefined },
): string | undefined {
  const namesake = stayingMemberNamed(roster, name);
  if (namesake === undefined) return undefined;
  const known = addressText(namesake.address);
  if (address !== undefined && addressText(address) === known) return undefined;
  return `the cluster has a member named ${name} at ${known}; to replace it, advertise that address; otherwise choose another --name`;
}

/** Preconditions of a roster change that are derived from the statuses of several nodes. */
export interface RosterProgress {
  /** Node ids of leaving members that the cluster no longer needs. */
  readonly released: readonly number[];
  /** Whether every partition has its full number of voters. */
  readonly hasVoters: boolean;
}

/**
 * Returns the next roster, if anything changes: new nodes and addresses, new ids for lost replicas,
 * and completed removals. `claims` come from the connected nodes. `planned` is the roster after the
 * planner's steps.
 */
export function nextRoster(
  roster: Roster,
  claims: readonly Claim[],
  { released, hasVoters, planned = roster }: RosterProgress & { readonly planned?: Roster },
): Roster | undefined {
  let next = released.reduce(withoutMember, planned);
  for (const claim of claims) {
    const { facts } = claim;
    // A link may predate an upgrade or a removal, so the hello checks are repeated here. Otherwise
    // a removed node that is still connected would be added again as a newcomer.
    if (buildOf(facts).maxLevel < levelOf(roster) || isRemoved(next, facts.node)) continue;
    next = memberOf(next, facts.node) ? withClaim(next, claim) : withNewcomer(next, facts, claims);
  }
  const names = new Set([...roster.members, ...(roster.removed ?? [])].map(({ name }) => name));
  if (hasVoters && names.size >= (roster.expected ?? 0)) next = { ...next, expected: undefined };
  if (JSON.stringify(next) === JSON.stringify(roster)) return undefined;
  return { ...withoutStaleMarks(next), version: roster.version + 1 };
}

/** Clears the `draining` and `leaders` entries of replicas that were lost or removed. */
function withoutStaleMarks(roster: Roster): Roster {
  if (roster.placement === undefined) return roster;
  const exists = ({ partition, replica }: PartitionReplica): boolean =>
    roster.members.some(({ replicas }) => replicas[partition] === replica);
  return {
    ...roster,
    draining: roster.draining?.filter(exists),
    leaders: roster.leaders?.map((replica, partition) =>
      exists({ partition, replica }) ? replica : 0,
    ),
  };
}

function withoutMember(roster: Roster, node: number): Roster {
  const member = memberOf(roster, node);
  if (member === undefined || !isLeaving(roster, node)) return roster;
  return {
    ...roster,
    members: roster.members.filter((each) => each !== member),
    leaving: (roster.leaving ?? []).filter((each) => each !== node),
    removed: [...(roster.removed ?? []), { node, name: member.name, source: sourceOf(member) }],
  };
}

function withClaim(roster: Roster, { facts, lost }: Claim): Roster {
  let { nextReplica } = roster;
  const members = roster.members.map((member) => {
    if (member.node !== facts.node) return member;
    const replicas = [...member.replicas];
    // A lost replica gets a fresh id. Comparing the old id makes a repeated report harmless.
    for (const { partition, replica } of lost)
      if (replicas[partition] === replica) replicas[partition] = nextReplica++;
    return { ...facts, replicas };
  });
  return { ...roster, nextReplica, members };
}

function withNewcomer(roster: Roster, facts: NodeFacts, claims: readonly Claim[]): Roster {
  // The joining node has checked this too, but two nodes can join at once. Only this check is
  // ordered by the log.
  if (nameConflict(roster, facts) !== undefined || isSourceTaken(roster, sourceOf(facts)))
    return roster;
  const replaced = stayingMemberNamed(roster, facts.name)?.node;
  // A member that is still connected has not been wiped, and must not be replaced.
  const isRefused =
    replaced === undefined
      ? stayingMembers(roster).length >= limits.membersMaxCount
      : claims.some((claim) => claim.facts.node === replaced);
  if (isRefused) return roster;
  const { members, nextReplica, leaving = [] } = roster;
  const joined = (replica: ReplicaId): Roster => ({
    ...roster,
    members: [...members, { ...facts, replicas: must(members[0]).replicas.map(() => replica) }],
    ...(replaced === undefined ? {} : { leaving: [...leaving, replaced] }),
  });
  // If there are more members than replicas, the newcomer starts empty and the planner fills it.
  const empty = joined(0);
  return isUniform(empty) ? { ...joined(nextReplica), nextReplica: nextReplica + 1 } : empty;
}
