/** `/v1/status`: the node's status for operators and the console. It needs no majority. */
import { present } from "../../base/present.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { Node } from "../../node/node.ts";
import { type ValuesOf, flag } from "../../protocol/verbs/field.ts";
import type { NodeStatus } from "../../protocol/node-status.ts";
import type { Grant } from "../access.ts";
import { clusterStatus } from "./cluster-status.ts";
import { heartbeatOf } from "./heartbeat.ts";
import { localStatus, residentBytesOf } from "./local-status.ts";
import { membersOf } from "../members.ts";
import { placementStatus } from "./placement-status.ts";
import type { ServerContext } from "../server-context.ts";
import { downVotersWarning } from "./voter-warnings.ts";

export const statusQuery = {
  queues: flag("false omits the list of queues").optional(),
  placement: flag("true includes the placement even if the cluster is not spread").optional(),
};

export async function statusOf(
  context: ServerContext,
  http: { readonly address: string; readonly connections: number },
  request: ValuesOf<typeof statusQuery> & { readonly grant?: Grant } = {},
): Promise<NodeStatus> {
  const { queues: withQueues = true, grant } = request;
  const { status, queues } = await clusterStatus(context, { withQueues });
  const { placement, incomplete, totals, ...ofCluster } = status;
  const { node, advertised } = context;
  const { identity, cluster, replicas } = node;
  const { warning, replicationFactor, timeMs, ready } = heartbeatOf(context);
  const nodes = membersOf(context);
  return {
    ...localStatus(context),
    ready,
    startedAtMs: node.startedMs,
    timeMs,
    httpAddress: http.address,
    replicationFactor,
    clusterId: identity.clusterId,
    nodes,
    connections: { client: context.sessions.size, http: http.connections },
    memoryBytes: residentBytesOf(context),
    records: totals.records,
    tasks: totals.tasks,
    sessions: totals.sessions,
    partitions: replicas.map(({ id, log, position, state, checkpointer }) => {
      const { role, term, committed } = log.status();
      return {
        partition: id,
        role,
        term,
        position,
        committed,
        rows: state.rows,
        bytes: state.memoryBytes,
        checkpoint: checkpointer.position,
      };
    }),
    documents: documentsOf(node),
    queuesCount: totals.queues,
    ...ofCluster,
    ...present({
      warning:
        warning ??
        (placement ? placement.warnings[0] : downVotersWarning(nodes)) ??
        nodes.find(({ problem }) => problem !== undefined)?.problem,
      mountRole: grant?.isMounted ? grant.role : undefined,
      token:
        grant && !grant.isMounted && context.access.required
          ? { name: grant.name, role: grant.role }
          : undefined,
      clientAddress: advertised.port === 0 ? undefined : addressText(advertised),
      placement:
        placement ??
        (request.placement === true ? placementStatus(cluster, cluster.places()) : undefined),
      disk: node.diskSize(),
      incomplete: incomplete || undefined,
      queues: withQueues ? queues : undefined,
    }),
  };
}

function documentsOf({ documents }: Node): NodeStatus["documents"] {
  const links = documents.links();
  return {
    source: documents.source,
    count: [...documents.names()].length,
    links: links.length,
    linksUp: links.filter(({ state }) => state === "up").length,
  };
}
