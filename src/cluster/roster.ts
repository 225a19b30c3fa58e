/**
 * A cluster's members, and the ids of their replicas. Every member has a replica of every
 * partition.
 *
 * A roster is committed in the first partition before any node acts on it. So of two rosters the
 * one with the higher version holds, whether it came by the log, from a peer or from `node.json`.
 */
import { type Build, buildOf, firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address } from "../base/network.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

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
  /** By partition. An id belongs to one node for ever; a lost replica returns under a new one. */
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
}

export interface LostReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
}

/** The part of a node's status that the roster follows. */
export interface Claim {
  readonly facts: NodeFacts;
  readonly lost: readonly LostReplica[];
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

export function factorOf({ factor, members }: Roster): number {
  return factor > 0 ? factor : Math.min(members.length, limits.replicationFactorUnnamedMax);
}

/** The factor made odd: two voters stop when either dies, so a factor of 2 takes three. */
export function votersWanted(roster: Roster): number {
  return factorOf(roster) | 1;
}

/** The next roster: with new nodes, new addresses and new ids for lost replicas, if any. */
export function nextRoster(roster: Roster, claims: readonly Claim[]): Roster | undefined {
  const members = [...roster.members];
  let { nextReplica } = roster;
  for (const { facts, lost } of claims) {
    // Its link is older than the level.
    if (buildOf(facts).maxLevel < levelOf(roster)) continue;
    const known = members.find(({ node }) => node === facts.node);
    if (known !== undefined) {
      const replicas = [...known.replicas];
      for (const { partition, replica } of lost)
        if (replicas[partition] === replica) replicas[partition] = nextReplica++;
      members[members.indexOf(known)] = { ...facts, replicas };
    } else if (members.length < limits.membersMaxCount) {
      const replica = nextReplica++;
      members.push({ ...facts, replicas: members[0]?.replicas.map(() => replica) ?? [] });
    }
  }
  if (JSON.stringify(members) === JSON.stringify(roster.members)) return undefined;
  return { ...roster, version: roster.version + 1, nextReplica, members };
}
