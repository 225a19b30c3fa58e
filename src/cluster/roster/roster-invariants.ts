/**
 * What must hold for every roster, and between any two rosters of a cluster. A node asserts it
 * before it proposes a roster, and the simulator checks every roster that a node adopts.
 */
import { assert } from "../../base/assert.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";
import { type Roster, isRemoved, levelOf, memberOf, sourceOf, stayingMembers } from "./roster.ts";

type Invariants<Rosters extends Roster[]> = Record<string, (...rosters: Rosters) => boolean>;

const ofStructure: Invariants<[Roster]> = {
  "a node is listed once, as a member or as removed": ({ members, removed = [] }) =>
    areDistinct([...members, ...removed].map(({ node }) => node)),

  "only members are leaving": (roster) =>
    (roster.leaving ?? []).every((node) => memberOf(roster, node) !== undefined),

  "all members list the same number of partitions": ({ members }) =>
    members.every(({ replicas }) => replicas.length === members[0]?.replicas.length),

  "the replicas of a partition have distinct ids": (roster) =>
    partitionsOf(roster).every((partition) => areDistinct(replicasOf(roster, partition))),

  "every replica id is below the next one to assign": ({ members, nextReplica }) =>
    members.every(({ replicas }) => replicas.every((replica) => replica < nextReplica)),

  "every member holds every partition until the cluster is spread": ({ members, placement }) =>
    placement !== undefined || members.every(({ replicas }) => !replicas.includes(0)),

  "a partition drains at most one replica": ({ draining = [] }) =>
    areDistinct(draining.map(({ partition }) => partition)),

  "a draining replica exists": (roster) =>
    (roster.draining ?? []).every(({ partition, replica }) =>
      replicasOf(roster, partition).includes(replica),
    ),

  "an assigned leader exists": (roster) =>
    (roster.leaders ?? []).every(
      (replica, partition) => replica === 0 || replicasOf(roster, partition).includes(replica),
    ),
};

/**
 * These depend on what other nodes report about themselves. They are not asserted, because one
 * edited `node.json` would then stop each leader in turn.
 */
const ofReports: Invariants<[Roster]> = {
  "staying members have distinct names": (roster) =>
    areDistinct(stayingMembers(roster).map(({ name }) => name)),

  "present and former members have distinct sources": ({ members, removed = [] }) =>
    areDistinct([...members, ...removed].map(sourceOf)),

  "every partition has a replica": (roster) =>
    partitionsOf(roster).every((partition) => replicasOf(roster, partition).length > 0),
};

const ofChange: Invariants<[before: Roster, after: Roster]> = {
  "the version increases": (before, after) => after.version > before.version,

  "the feature level never decreases": (before, after) => levelOf(after) >= levelOf(before),

  "the next replica id never decreases": (before, after) => after.nextReplica >= before.nextReplica,

  "a new replica gets an id that was never used": (before, { members }) =>
    members.every(({ node, replicas }) => {
      const held = memberOf(before, node)?.replicas ?? [];
      return replicas.every((id, at) => id === 0 || id === held[at] || id >= before.nextReplica);
    }),

  "a member stays listed until it is removed": ({ members }, after) =>
    members.every(({ node }) => memberOf(after, node) !== undefined || isRemoved(after, node)),

  "a removal is never undone": ({ leaving = [], removed = [] }, after) =>
    removed.every(({ node }) => isRemoved(after, node)) &&
    stayingMembers(after).every(({ node }) => !leaving.includes(node)),
};

/** The invariants that a roster violates. */
export function rosterViolations(roster: Roster): string[] {
  return violated({ ...ofStructure, ...ofReports }, roster);
}

/** The invariants that are violated between a roster and any later one. */
export function changeViolations(before: Roster, after: Roster): string[] {
  return violated(ofChange, before, after);
}

/** Throws AssertionError if this node's change would violate an invariant. */
export function assertRosterChange(before: Roster, after: Roster): void {
  // Older versions checked nothing, and a flaw in their roster must not stop the cluster.
  if (violated(ofStructure, before).length > 0) return;
  const violations = [...violated(ofStructure, after), ...changeViolations(before, after)];
  assert(violations.length === 0, `roster ${after.version} violates: ${violations.join("; ")}`);
}

function violated<Rosters extends Roster[]>(
  invariants: Invariants<Rosters>,
  ...rosters: Rosters
): string[] {
  return Object.entries(invariants).flatMap(([name, holds]) => (holds(...rosters) ? [] : [name]));
}

function partitionsOf({ members }: Roster): number[] {
  return [...(members[0]?.replicas.keys() ?? [])];
}

function replicasOf({ members }: Roster, partition: number): ReplicaId[] {
  return members.map(({ replicas }) => replicas[partition] ?? 0).filter((replica) => replica !== 0);
}

function areDistinct(values: readonly unknown[]): boolean {
  return new Set(values).size === values.length;
}
