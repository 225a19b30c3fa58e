/**
 * Cluster-wide status, available from any node without a majority. A partition that does not
 * respond is omitted, and the result is marked as incomplete.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { KnownNode, PartitionPlace } from "../../cluster/cluster-view.ts";
import type { PartitionTotals } from "../../cluster/partition-totals.ts";
import type { Node } from "../../node/node.ts";
import type { QueryOptions, PartitionRoute } from "../../node/routing/route.ts";
import type { ClusterStatus } from "../../protocol/cluster-status.ts";
import type { QueueStats } from "../../protocol/results/queue-results.ts";
import { summedBacklog } from "./backlog.ts";
import { placementAdvice, placementStatus } from "./placement-status.ts";
import type { ServerContext } from "../server-context.ts";

/** With `withQueues`, also returns the first queues in name order. */
export async function clusterStatus(
  context: ServerContext,
  { withQueues = false } = {},
): Promise<{ status: ClusterStatus; queues: readonly QueueStats[] }> {
  const { node } = context;
  const input = { nowMs: node.requests.logTimeMs, withQueues };
  const details = await askPartitions(context, node.routes, (route, options) =>
    route.query("details", input, options),
  );
  const places = node.cluster.places();
  const { totals, incomplete } = clusterTotals(places);
  const waits = node.cluster.health?.waits() ?? [];
  const status = {
    ...present({
      placement: mayLackReplicas(node) ? placementStatus(node.cluster, places) : undefined,
      advice: placementAdvice(node.cluster, places.length),
      waits: waits.length === 0 ? undefined : waits,
    }),
    incomplete: incomplete || details.length < places.length,
    totals,
    ...summedBacklog(details),
  };
  return { status, queues: firstQueues(details.flatMap(({ queues }) => queues)) };
}

/** Whether the cluster is spread, or has been. */
export function mayLackReplicas({ cluster, routes }: Node): boolean {
  return cluster.placement === "spread" || routes[0]?.mayForward === true;
}

/** Sums the totals cached in memory. Remote partitions use their leader's last report. */
export function clusterTotals(places: readonly PartitionPlace[]): {
  totals: PartitionTotals;
  incomplete: boolean;
} {
  const known = places.flatMap(({ totals }) => totals ?? []);
  // The last report of an unreachable partition may be arbitrarily old.
  const isUnheard = places.some(({ replicas }) => !replicas.some(({ isUp }) => isUp));
  return { totals: summedTotals(known), incomplete: isUnheard || known.length < places.length };
}

export function summedTotals(parts: readonly PartitionTotals[]): PartitionTotals {
  const sum = (read: (part: PartitionTotals) => number): number =>
    parts.reduce((total, part) => total + read(part), 0);
  return {
    operations: sum(({ operations }) => operations),
    records: sum(({ records }) => records),
    expiringRecords: sum(({ expiringRecords }) => expiringRecords),
    queues: sum(({ queues }) => queues),
    tasks: {
      waiting: sum(({ tasks }) => tasks.waiting),
      delayed: sum(({ tasks }) => tasks.delayed),
      leased: sum(({ tasks }) => tasks.leased),
      dead: sum(({ tasks }) => tasks.dead),
    },
    sessions: {
      active: sum(({ sessions }) => sessions.active),
      stored: sum(({ sessions }) => sessions.stored),
      dead: sum(({ sessions }) => sessions.dead),
    },
  };
}

/** The queues that a status shows individually. */
function firstQueues(all: readonly QueueStats[]): readonly QueueStats[] {
  return all.toSorted((a, b) => (a.queue < b.queue ? -1 : 1)).slice(0, limits.queuesShownMaxCount);
}

/** Total entries applied by a member's replicas, reported as Redis' replication offset. */
export function appliedEntries(node: Node, member?: KnownNode): number {
  if (member === undefined || member.isSelf) return summedPositions(node.partitions);
  if (!mayLackReplicas(node)) return summedPositions(node.partitions) - member.lag;
  const all = node.cluster.places().flatMap(({ replicas }) => replicas);
  return summedPositions(all.filter((replica) => replica.node === member.node));
}

function summedPositions(replicas: readonly { readonly position: number }[]): number {
  return replicas.reduce((sum, { position }) => sum + position, 0);
}

/** Queries partitions without a read barrier, and returns the results that arrive in time. */
export async function askPartitions<Answer>(
  { clock }: ServerContext,
  routes: readonly PartitionRoute[],
  query: (route: PartitionRoute, options: QueryOptions) => Promise<Answer>,
): Promise<Answer[]> {
  const waits: AbortController[] = [];
  const timer = clock.after(limits.statusWaitMaxMs, () => waits.forEach((wait) => wait.abort()));
  const ask = async (route: PartitionRoute): Promise<Answer[]> => {
    // One controller per query, because Node warns if a signal has more than ten listeners.
    const wait = new AbortController();
    waits.push(wait);
    try {
      return [await query(route, { isLocal: true, signal: wait.signal })];
    } catch (error) {
      if (error instanceof TrubaError || wait.signal.aborted) return [];
      throw error;
    }
  };
  try {
    return (await Promise.all(routes.map(ask))).flatMap((answers) => answers);
  } finally {
    timer.cancel();
  }
}
