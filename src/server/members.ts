/** Lists and removes cluster members for the RESP and HTTP interfaces. */
import { limits } from "../base/limits.ts";
import { present } from "../base/present.ts";
import type { ClusterView, KnownNode, Removal } from "../cluster/cluster-view.ts";
import { listedNode } from "../node/key-place.ts";
import type { MemberHealth, MemberStatus } from "../protocol/cluster-status.ts";
import type { ServerContext } from "./server-context.ts";
import { factorWarning } from "./status/voter-warnings.ts";

/** Whether clients may be sent to the member. A leaving member closes their connections. */
export function isStaying({ removal }: Pick<KnownNode, "removal">): boolean {
  return removal === undefined;
}

/** All members in join order, including those that are down or leaving. */
export function membersOf(
  { node, advertised }: ServerContext,
  own = advertised,
): readonly MemberStatus[] {
  return node.cluster.nodes().map((known) => {
    const { isSelf: self, isUp: up, votes, term, lag, version, maxLevel } = known;
    const status = { self, up, votes, term, lag, version, maxLevel, id: known.node };
    const health = healthOf(node.cluster, known);
    const found = health === "down" ? undefined : node.cluster.health?.problemOf(known.node);
    const problem = found && `${known.name} ${found.text}; ${found.remedy}`;
    const removal = removalText(node.cluster, known);
    return Object.assign(listedNode(known, own), status, present({ removal, problem }), { health });
  });
}

export function healthOf({ health }: ClusterView, { node, isUp }: KnownNode): MemberHealth {
  if (health === undefined) return isUp ? "healthy" : "down";
  return health.problemOf(node)?.kind ?? "healthy";
}

/** For a leaving member: what blocks its removal, or else the current step. */
export function removalText(
  { health }: ClusterView,
  { node, removal }: KnownNode,
): string | undefined {
  return removal && (health?.removalObstacle(node) ?? removal);
}

/** Calls `ClusterView.removeMember` and logs it. An unknown name is NOMEMBER (HTTP 404). */
export async function beginRemoval(
  { node, logger }: ServerContext,
  removal: Removal,
): Promise<number> {
  const id = await node.cluster.removeMember(removal);
  logger.info({}, `accepted a request to remove ${removal.name}`);
  return id;
}

/** Logs a warning if the replication factor leaves one voter among several members. */
export function warnIfSingleVoter({ node, logger }: Pick<ServerContext, "node" | "logger">): void {
  const { cluster } = node;
  const membersCount =
    cluster.database === undefined ? cluster.nodes().filter(isStaying).length : 0;
  const warning = factorWarning(factorOnceJoined(node), membersCount, cluster.placement);
  if (warning !== undefined) logger.warn({}, warning);
}

/**
 * The factor that warnings assume. The default follows the number of members, and a joining node
 * counts itself as a member before the roster does.
 */
export function factorOnceJoined({ cluster, identity }: ServerContext["node"]): number {
  if (identity.membership?.roster.factor !== 0) return cluster.replicationFactor;
  return Math.min(cluster.nodes().filter(isStaying).length, limits.replicationFactorUnnamedMax);
}
