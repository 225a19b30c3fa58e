/** Readiness and health checks. They use only local state and need no majority. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { growthRanks } from "../machines/growth.ts";
import { errorOf } from "../machines/outcome.ts";
import type { Node } from "./node.ts";

/** Returns why the node is not ready, if it is rejecting requests, starting or leaving. */
export function readinessError(node: Node): TrubaError | undefined {
  switch (node.condition) {
    case "diskfull": {
      const refusal = node.partitions[0]?.refusal;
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
  const toleratedCount = node.peers.directory.forwards ? node.routes.length - 1 : 0;
  if (refusals.length > toleratedCount) return errorOf(must(refusals[0]));
  return node.peers.own.unreadiness;
}

/**
 * A stricter check, for a rolling restart that is about to stop the next node. It passes if the
 * node is ready and every partition has a leader and all of its voters running.
 */
export function healthError(node: Node): TrubaError | undefined {
  const error = readinessError(node);
  if (error !== undefined || node.store !== undefined) return error;
  for (const { partition, wanted, replicas } of node.cluster.places()) {
    const voters = replicas.filter(({ role }) => role !== "learner");
    const running = voters.filter(({ isUp }) => isUp).length;
    const due = Math.max(voters.length, Math.min(node.cluster.replicationFactor, wanted - 1) | 1);
    if (voters[0]?.role !== "leader") return degraded(`partition ${partition} has no leader`);
    if (running < due) return degraded(`partition ${partition} has ${running} of ${due} voters up`);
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
