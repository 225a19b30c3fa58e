/** `/v1/status`: the node's status for operators and the console. It needs no majority. */
import * as z from "zod";
import type { Node } from "../../node/node.ts";
import { upgradeNotice } from "../../node/upgrade.ts";
import type { NodeStatus } from "../../protocol/node-status.ts";
import { runStates } from "../../protocol/workflow-verbs.ts";
import type { Grant } from "../access.ts";
import { clusterStatus } from "../cluster-status.ts";
import { databaseStatus } from "../database-state.ts";
import { addressText } from "../../client/addresses.ts";
import { heartbeatOf } from "../heartbeat.ts";
import { inboxStatus, inboxWarnings } from "../inbox-status.ts";
import { membersOf } from "../members.ts";
import { placementStatus } from "../placement-status.ts";
import type { ServerContext } from "../server-context.ts";
import { downVotersWarning } from "../voter-warnings.ts";
import { clusterIdSchema, membersSchema, placementSchema } from "./cluster-schemas.ts";
import { kindName, verbSchemas } from "./verb-schemas.ts";
import { count, flag, moment, object, text } from "./wire-fields.ts";

const numberOf = (description: string) => count({ description, example: 1 });
const stateCounts = (names: readonly string[]) =>
  object(Object.fromEntries(names.map((name) => [name, numberOf(`how many are ${name}`)])));

// Unknown parameters are allowed, because clients add them to bypass caches.
export const statusQuery = z.looseObject({
  queues: flag("false omits the list of queues").optional(),
  placement: flag("true includes the placement even if the cluster is not spread").optional(),
});

export const statusSchema = object({
  cluster: text({ description: "name of the cluster", example: "Truba" }),
  node: text({ description: "name of the node", example: "node-1" }),
  version: text({ description: "version of Truba", example: "0.2.0" }),
  condition: z
    .enum(["serving", "diskfull", "draining", "stopped"])
    .meta({ description: "the node's operating state" }),
  ready: flag("whether /health/ready succeeds"),
  warning: text({ description: "the most urgent warning about the cluster" }).optional(),
  advice: text({ description: "advice on increasing the cluster's data capacity" }).optional(),
  waits: z
    .array(text({ description: "a cause and its remedy" }))
    .meta({ description: "what elections, moves and balancing wait for; absent if nothing waits" })
    .optional(),
  level: numberOf("the cluster's feature level"),
  upgrade: text({ description: "the next step of an unfinished upgrade" }).optional(),
  token: object({
    name: text({ description: "name of the token", example: "dashboard" }),
    role: text({ description: "read, write or admin", example: "read" }),
  })
    .meta({ description: "the token of this request; absent if the node has no tokens" })
    .optional(),
  startedAtMs: moment("when the node started, by its own clock"),
  timeMs: moment("current time used for lease expiry"),
  clientAddress: text({
    description: "address for RESP and the line protocol; absent if there is no client port",
    example: "127.0.0.1:8765",
  }).optional(),
  httpAddress: text({ description: "address of the HTTP port", example: "127.0.0.1:8080" }),
  replicationFactor: numberOf("target number of replicas per partition"),
  clusterId: clusterIdSchema,
  nodes: membersSchema,
  placement: placementSchema.optional(),
  database: object({
    name: text({
      description: "the database and schema that store the log",
      example: "schema truba of postgres://app@db/shop",
    }),
    connection: z
      .enum(["connected", "polling", "unavailable"])
      .meta({ description: "polling: connected, but notifications do not arrive" }),
    losses: numberOf("times a partition's log was found to have lost entries"),
    lostOperations: numberOf("minimum number of lost operations written through this node"),
    inbox: object({
      waiting: numberOf("pushes that committed in SQL transactions, and are not in the log yet"),
      refused: numberOf("committed pushes that were refused and are being retried"),
      oldestMs: numberOf("age of the oldest waiting or refused push"),
      refusedTargets: z
        .array(
          object({
            target: text({
              description: "the name of the queue, or `session KIND`",
              example: "emails",
            }),
            count: numberOf("number of refused pushes"),
            error: text({ description: "error code and message of one refused push" }),
          }),
        )
        .meta({ description: "the targets with the most refused pushes" }),
    }).optional(),
    inboxWarnings: z
      .array(text({ description: "a problem and its cause" }))
      .meta({ description: "warnings about refused or late pushes, or a missing inbox" }),
  }).optional(),
  connections: object({
    client: numberOf("RESP and line protocol connections"),
    http: numberOf("HTTP connections"),
  }),
  memoryBytes: count({ description: "resident memory of the process; 0 if unknown" }),
  memoryLimit: object({
    limitBytes: numberOf("max-memory, or else the container's or machine's memory; 0 = none"),
    dataBytes: numberOf("memory used by partitions and documents"),
    percent: numberOf("data size as a percentage of the allowed maximum"),
    full: flag("whether new data is rejected with MEMORYFULL because this or another node is full"),
  }),
  logBytes: count({ description: "disk space used by the log" }),
  logWarning: text({ description: "why the log stays above its bound" }).optional(),
  disk: object({
    freeBytes: count({ description: "space available to the node" }),
    totalBytes: count({ description: "size of the file system" }),
  })
    .meta({
      description: "the file system of the data directory; absent for an in-memory database",
    })
    .optional(),
  incomplete: flag("set while a partition is missing from the counts and lists").optional(),
  records: numberOf("records"),
  tasks: stateCounts(["waiting", "delayed", "leased", "dead"]),
  sessions: stateCounts(["active", "stored", "dead"]),
  partitions: z
    .array(
      object({
        partition: numberOf("partition number"),
        role: z
          .enum(["leader", "follower", "stopped"])
          .meta({ description: "role of the local replica" }),
        term: numberOf("current Raft term"),
        position: numberOf("position of the last applied entry"),
        committed: numberOf("position of the last committed entry"),
        rows: numberOf("rows in the partition's tables"),
        bytes: numberOf("memory used by the partition's tables"),
        checkpoint: numberOf("position of the last entry covered by a durable checkpoint"),
      }),
    )
    .meta({ description: "partitions with a replica on this node" }),
  documents: object({
    source: text({ description: "name under which the node writes documents", example: "node-1" }),
    count: numberOf("documents"),
    links: numberOf("links to other nodes"),
    linksUp: numberOf("links that are up"),
  }),
  queuesCount: numberOf("total number of queues"),
  queues: z
    .array(verbSchemas["queue.stats"].response)
    .meta({ description: "the first queues in name order; absent with queues=false" })
    .optional(),
  kinds: z.array(
    object({
      kind: kindName,
      closed: flag("whether the kind was removed from the configuration"),
      active: numberOf("active sessions"),
      stored: numberOf("stored sessions"),
      dead: numberOf("dead sessions"),
      due: numberOf("due sessions that no handler has taken"),
      overdueMs: numberOf("how long the oldest due item has waited"),
    }),
  ),
  workflows: z.array(
    stateCounts(runStates).extend({
      workflow: verbSchemas["workflow.get"].request.shape.workflow,
      due: numberOf("due runs that no worker has taken"),
      overdueMs: numberOf("how long the oldest due item has waited"),
    }),
  ),
  failingSchedulesCount: numberOf("schedules whose last attempt to fire failed"),
  failingSchedules: z
    .array(
      verbSchemas["schedule.get"].response.pick({
        schedule: true,
        queue: true,
        kind: true,
        workflow: true,
        error: true,
      }),
    )
    .meta({ description: "the first failing schedules in name order" }),
  handlers: z.array(
    object({
      source: z
        .enum(["kind", "queue"])
        .meta({ description: "whether the handler serves a kind or a queue" }),
      name: text({ description: "name of the kind or queue", example: "checkout" }),
      up: flag("false while its circuit breaker is open, or its queue is missing"),
      reason: text({ description: "why the handler is down" }).optional(),
      requests: numberOf("requests sent by this node since startup"),
      requestsMs: z.number().meta({ description: "total duration of the requests" }),
      failures: numberOf("deliveries that failed"),
      lastError: text({ description: "error of the last failed delivery" }).optional(),
    }),
  ),
});

export async function statusOf(
  context: ServerContext,
  http: { readonly address: string; readonly connections: number },
  asked: z.infer<typeof statusQuery> & { readonly grant?: Grant } = {},
): Promise<NodeStatus> {
  const { queues: withQueues = true, grant } = asked;
  const { status, queues } = await clusterStatus(context, { withQueues });
  const { node, advertised, version } = context;
  const { identity, replicas } = node;
  const { warning, replicationFactor, clusterId, ready } = heartbeatOf(context);
  const nodes = membersOf(context);
  const database = databaseStatus(node.cluster);
  const { placement, advice, incomplete, totals, kinds } = status;
  const { records, tasks, sessions, queues: queuesCount } = totals;
  return {
    cluster: identity.clusterName,
    node: identity.name,
    version,
    condition: node.condition,
    ready: ready === true,
    warning:
      warning ??
      (placement ? placement.warnings[0] : downVotersWarning(nodes)) ??
      nodes.find(({ problem }) => problem !== undefined)?.problem,
    waits: status.waits,
    advice,
    level: node.cluster.level,
    upgrade: upgradeNotice(node),
    token: grant && context.access.required ? { name: grant.name, role: grant.role } : undefined,
    startedAtMs: node.startedMs,
    timeMs: node.requests.logTimeMs,
    ...(advertised.port === 0 ? {} : { clientAddress: addressText(advertised) }),
    httpAddress: http.address,
    replicationFactor,
    clusterId,
    nodes,
    placement:
      placement ??
      (asked.placement === true ? placementStatus(node.cluster, node.cluster.places()) : undefined),
    database: database && {
      ...database,
      inbox: inboxStatus(node.cluster),
      inboxWarnings: inboxWarnings(node),
    },
    connections: { client: context.sessions.size, http: http.connections },
    memoryBytes: context.processFacts?.memory().residentBytes ?? 0,
    memoryLimit: {
      limitBytes: node.memory.budget?.limitBytes ?? 0,
      dataBytes: node.memory.dataBytes,
      percent: Math.floor(100 * node.memory.ratio),
      full: node.memory.refuses,
    },
    logBytes: node.wal.statistics.diskBytes,
    logWarning: node.logWatch.pin?.warning,
    disk: node.diskSize(),
    ...(incomplete ? { incomplete } : {}),
    records,
    tasks,
    sessions,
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
    queuesCount,
    queues: withQueues ? queues : undefined,
    kinds,
    workflows: status.workflows,
    failingSchedulesCount: status.failingSchedulesCount,
    failingSchedules: status.failingSchedules,
    handlers: context.deliveries?.status() ?? [],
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
