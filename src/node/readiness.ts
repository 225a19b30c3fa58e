/** Readiness and health checks. They use only local state and need no majority. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { isLeading, problemsText, voterCounts } from "../cluster/roster/partition-state.ts";
import { growthRanks } from "../machines/growth.ts";
import { errorOf } from "../machines/outcome.ts";
import type { Node } from "./node.ts";

/** Returns why the node is not ready, if it is rejecting requests, starting or leaving. */
export function readinessError(node: Node): TrubaError | undefined {
  switch (node.condition) {
    case "diskfull": {
      // Workers must reach some node to drain the queues, also through a load balancer.
      if (node.peers.disks.isShortageShared) break;
      const refusal = node.partitions[0]?.admission.refusal;
      return refusal && errorOf(refusal.outcome);
    }
    case "draining":
      return stopping();
    case "stopped":
      return new TrubaError("STOPPED", "the node has stopped");
    case "serving":
      break;
    default:
      node.condition satisfies never;
  }
  // Full memory does not make a node unready, because other nodes would reject the same writes.
  const refusals = node.routes.flatMap((route) => route.admit(growthRanks.none) ?? []);
  // One lost partition of a spread cluster must not take every node out of a load balancer.
  // But if this node's own disk has stalled, the other nodes can serve what it refuses.
  const { directory, health } = node.peers;
  const toleratedCount =
    directory.forwards && !health.ownReport.isDiskStalled ? node.routes.length - 1 : 0;
  if (refusals.length > toleratedCount) return errorOf(must(refusals[0]));
  return node.peers.own.unreadiness;
}

/**
 * A stricter check, for a rolling restart that is about to stop the next node. It passes if the
 * node is ready and every partition has a leader and all of its voters healthy.
 */
export function healthError(node: Node): TrubaError | undefined {
  const error = readinessError(node);
  if (error !== undefined || node.database !== undefined) return error;
  const { cluster } = node;
  for (const place of cluster.places()) {
    const { partition, replicas } = place;
    const { healthy, due } = voterCounts(place, cluster);
    if (!replicas.some(isLeading)) return degraded(`partition ${partition} has no leader`);
    if (healthy < due)
      return degraded(
        `partition ${partition} has ${healthy} of ${due} voters healthy${problemsText(replicas)}`,
      );
    // Two followers need no link until the leader stops, but then they cannot elect another.
    const voters = replicas.filter(({ role }) => role !== "learner");
    for (const one of voters) {
      const other = voters.find((each) => cluster.health?.isCut(one.node, each.node));
      if (other !== undefined) return degraded(`${one.name} has no direct link to ${other.name}`);
    }
  }
  return undefined;
}

function degraded(text: string): TrubaError {
  return new TrubaError("LOADING", `${text}; do not stop another node yet`, {
    retryAfterMs: 1_000,
  });
}

export function stopping(): TrubaError {
  return new TrubaError("SHUTTINGDOWN", "the node is stopping", { retryAfterMs: 1_000 });
}
