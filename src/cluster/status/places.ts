/** Describes a partition's replicas for the status and for clients. */
import { must } from "../../base/assert.ts";
import type { ClusterNode } from "../cluster-parts.ts";
import type { PartitionPlace, ReplicaPlace } from "../cluster-view.ts";
import type { Directory } from "../directory.ts";
import type { Health } from "../health/health.ts";
import type { OwnReports } from "../own-reports.ts";
import { totalsOf } from "../partition-totals.ts";
import { targetReplicaCount } from "../roster/roster.ts";
import type { LocalReplicas } from "../local-replicas.ts";
import type { Statuses } from "../statuses.ts";

export interface PlaceParts {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly reports: OwnReports;
  readonly health: Health;
}

const roleRanks = { leader: 0, voter: 1, learner: 2 } as const;

export function placeOf(parts: PlaceParts, partition: number): PartitionPlace {
  const { node, local, directory } = parts;
  const localPartition = must(node.partitions[partition]);
  const report = directory.bestReport(partition);
  const isCurrent = localPartition.hasState && (!directory.forwards || localPartition.serves);
  return {
    partition,
    term: Math.max(local.raftGroup(partition)?.raft.term ?? 0, report?.term ?? 0),
    wanted: targetReplicaCount(local.roster),
    replicas: replicasOf(parts, partition),
    totals: isCurrent ? totalsOf(localPartition) : report?.lead?.totals,
  };
}

/** The leader first, then voters, then learners. */
export function replicasOf(parts: PlaceParts, partition: number): ReplicaPlace[] {
  const { local, statuses, directory, reports, health } = parts;
  const { forwards } = directory;
  const localPartition = must(parts.node.partitions[partition]);
  const ownBytes = localPartition.isAbsent ? 0 : localPartition.state.usedBytes;
  const leader = directory.leaderOf(partition);
  const voters = directory.votersOf(partition);
  const learners = forwards ? reports.best(partition)?.lead?.learners : undefined;
  const places = local.holdersOf(partition).map(({ node, name, replicas }): ReplicaPlace => {
    const replica = must(replicas[partition]);
    const isSelf = node === local.facts.node;
    const report = statuses.report(node, partition);
    const role = node === leader ? "leader" : voters.includes(replica) ? "voter" : "learner";
    const percent = learners?.get(replica) ?? 0;
    const serves = isSelf ? localPartition.serves : report?.service === "serving";
    const isGoing = forwards && directory.isDeparting(node, partition);
    const isArriving = forwards && !isGoing && role === "learner" && percent < 100 && !serves;
    return {
      node,
      name,
      role,
      isUp: directory.isReachable(node),
      problem: health.problemOf(node, partition),
      move: isGoing ? "draining" : isArriving ? "arriving" : undefined,
      percent: isArriving ? percent : undefined,
      position: isSelf ? localPartition.position : (statuses.last(node)?.applied[partition] ?? 0),
      bytes: isSelf || !forwards ? ownBytes : (report?.bytes ?? 0),
    };
  });
  return places.sort((a, b) => roleRanks[a.role] - roleRanks[b.role]);
}
