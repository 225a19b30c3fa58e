/**
 * A cluster's members, and the ids of their replicas. Unless the cluster has been spread, every
 * member has a replica of every partition.
 *
 * A roster is committed in the first partition before any node acts on it. So of two rosters the
 * one with the higher version holds, whether it came by the log, from a peer or from `node.json`.
 */
import { must } from "../base/assert.ts";
import { type Build, buildOf, firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address } from "../base/network/network.ts";
import { addressText } from "../client/addresses.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { Placement } from "./cluster-view.ts";

/** A node's description of itself. */
export interface NodeFacts extends Partial<Build> {
  readonly node: number;
  readonly name: string;
  readonly address: Address;
  /** {@link noAddress} where it serves no HTTP. */
  readonly http: Address;
  /** Its name as an author of documents; absent: its name. */
  readonly source?: string | undefined;
}

export interface Member extends NodeFacts {
  /**
   * By partition; 0 = none. An id belongs to one node for ever; a lost replica returns under a new
   * one.
   */
  readonly replicas: readonly ReplicaId[];
}

export interface Roster {
  /** 0: of a node that is still alone; it stands in no log. */
  readonly version: number;
  /** The replication factor; 0 = nobody has named one. */
  readonly factor: number;
  /** All lower ids have been given out. */
  readonly nextReplica: ReplicaId;
  /** In the order of joining. */
  readonly members: readonly Member[];
  /** The cluster's feature level; absent: 1. It is raised here first, then in each partition. */
  readonly level?: number;
  /** Node ids of members that are being removed. */
  readonly leaving?: readonly number[];
  /** Former members. Their node ids and sources are never used again. */
  readonly removed?: readonly RemovedMember[];
  /** Set while a new cluster refuses writes: it waits for this many nodes, and for its voters. */
  readonly expected?: number | undefined;
  /** The cluster was made from a backup, whose documents have authors that no roster lists. */
  readonly wasRestored?: true | undefined;
  /** Absent: the cluster has never been spread. Needs feature level 2, as do the next two. */
  readonly placement?: Placement | undefined;
  /** Replicas that go once their partition can do without them; at most one for each. */
  readonly draining?: readonly PartitionReplica[] | undefined;
  /** By partition: the replica that is to lead; 0 = any. Absent: one node leads all. */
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

/** The part of a node's status that the roster follows. */
export interface Claim {
  readonly facts: NodeFacts;
  readonly lost: readonly PartitionReplica[];
}

export const noAddress: Address = { host: "", port: 0 };

export function loneRoster(
  facts: NodeFacts,
  { partitions, factor, level }: Record<"partitions" | "factor" | "level", number>,
): Roster {
  const replicas = Array.from({ length: partitions }, () => 1);
  return { version: 0, factor, nextReplica: 2, members: [{ ...facts, replicas }], level };
}

export function levelOf(roster: Roster): number {
  return roster.level ?? firstLevel;
}

export function memberOf(roster: Roster, node: number): Member | undefined {
  return roster.members.find((member) => member.node === node);
}

export function isLeaving(roster: Roster, node: number): boolean {
  return roster.leaving?.includes(node) === true;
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

/** The factor made odd: two voters stop when either dies, so a factor of 2 takes three. */
export function votersWanted(roster: Roster): number {
  return factorOf(roster) | 1;
}

/** The voters of each partition once all changes are done: the members may be too few. */
export function votersDue(roster: Roster): number {
  return Math.min(votersWanted(roster), (stayingMembers(roster).length - 1) | 1);
}

/** The replicas of each partition once all moves are done. */
export function replicasDue(roster: Roster): number {
  const { length } = stayingMembers(roster);
  return roster.placement === "spread" ? Math.min(votersWanted(roster), length) : length;
}

/** Whether each staying member is to hold every partition. Then one node leads them all. */
export function isUniform(roster: Roster): boolean {
  return replicasDue(roster) === stayingMembers(roster).length;
}

/** A member's replica, and its place among the partition's holders in the order of joining. */
export function seatOf(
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

/** Documents identify their authors by source, so no source may serve two nodes. */
export function isSourceTaken({ members, removed = [] }: Roster, source: string): boolean {
  return [...members.map(sourceOf), ...removed.map((gone) => gone.source)].includes(source);
}

/** The member that has this name and is not leaving. */
export function namesakeOf(roster: Roster, name: string): Member | undefined {
  return stayingMembers(roster).find((member) => member.name === name);
}

/**
 * Why a new node cannot have its name, if so. A node at its namesake's address is that member's
 * machine with a wiped disk, and replaces it.
 */
export function nameConflict(
  roster: Roster,
  { name, address }: { readonly name: string; readonly address: Address | undefined },
): string | undefined {
  const namesake = namesakeOf(roster, name);
  if (namesake === undefined) return undefined;
  const known = addressText(namesake.address);
  const text = `the cluster has a member named ${name} at ${known}`;
  if (address === undefined || addressText(address) !== known)
    return `${text}; to replace it, advertise that address; otherwise choose another --name`;
  if (levelOf(roster) > firstLevel) return undefined;
  return `${text}, and replacing it needs feature level 2; run "truba upgrade finish", or choose another --name`;
}

/** The conditions of a roster change that the statuses of several nodes decide together. */
export interface RosterProgress {
  /** Node ids of leaving members that the cluster no longer needs. */
  readonly released: readonly number[];
  /** Every partition has the voters that are due. */
  readonly hasVoters: boolean;
}

/**
 * The next roster, if anything changes: new nodes and addresses, new ids for lost replicas, and
 * completed removals. `claims` come from the nodes that have a link. `planned`: the roster after
 * the planner's steps.
 */
export function nextRoster(
  roster: Roster,
  claims: readonly Claim[],
  { released, hasVoters, planned = roster }: RosterProgress & { readonly planned?: Roster },
): Roster | undefined {
  let next = released.reduce(withoutMember, planned);
  for (const claim of claims) {
    const { facts } = claim;
    // Its link may be older than the level, or than its removal.
    if (buildOf(facts).maxLevel < levelOf(roster) || isRemoved(next, facts.node)) continue;
    next = memberOf(next, facts.node) ? withClaim(next, claim) : withNewcomer(next, facts, claims);
  }
  const names = new Set([...roster.members, ...(roster.removed ?? [])].map(({ name }) => name));
  if (hasVoters && names.size >= (roster.expected ?? 0)) next = { ...next, expected: undefined };
  if (JSON.stringify(next) === JSON.stringify(roster)) return undefined;
  return { ...withoutStaleMarks(next), version: roster.version + 1 };
}

/** A replica that was lost, or has gone with its member, neither drains nor leads. */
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
    for (const { partition, replica } of lost)
      if (replicas[partition] === replica) replicas[partition] = nextReplica++;
    return { ...facts, replicas };
  });
  return { ...roster, nextReplica, members };
}

function withNewcomer(roster: Roster, facts: NodeFacts, claims: readonly Claim[]): Roster {
  if (nameConflict(roster, facts) !== undefined || isSourceTaken(roster, sourceOf(facts)))
    return roster;
  const replaced = namesakeOf(roster, facts.name)?.node;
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
  // With more members than replicas, the planner gives the newcomer its share.
  const empty = joined(0);
  return isUniform(empty) ? { ...joined(nextReplica), nextReplica: nextReplica + 1 } : empty;
}
