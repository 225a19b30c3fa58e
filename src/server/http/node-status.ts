/** `/v1/status`: the node's status for people and pages. It needs no majority. */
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

// Other parameters pass: clients add them to get past caches.
export const statusQuery = z.looseObject({
  queues: flag("false leaves out the list of queues").optional(),
  placement: flag("true adds the placement also where the cluster is not spread").optional(),
});

export const statusSchema = object({
  cluster: text({ description: "name of the cluster", example: "Truba" }),
  node: text({ description: "name of the node", example: "node-1" }),
  version: text({ description: "version of Truba", example: "0.2.0" }),
  condition: z
    .enum(["serving", "diskfull", "draining", "stopped"])
    .meta({ description: "whether it takes requests" }),
  ready: flag("as /health/ready"),
  warning: text({ description: "what to know of the cluster" }).optional(),
  advice: text({ description: "how the cluster could hold more data" }).optional(),
  level: numberOf("the cluster's feature level"),
  upgrade: text({ description: "the next step of an unfinished upgrade" }).optional(),
  token: object({
    name: text({ description: "its name", example: "dashboard" }),
    role: text({ description: "read, write or admin", example: "read" }),
  })
    .meta({ description: "the token of this request; absent if the node has no tokens" })
    .optional(),
  startedAtMs: moment("when it started, by its clock"),
  timeMs: moment("log time, by which leases end"),
  clientAddress: text({
    description: "for RESP and the line protocol; absent: it has no port for them",
    example: "127.0.0.1:8765",
  }).optional(),
  httpAddress: text({ description: "for HTTP", example: "127.0.0.1:8080" }),
  replicationFactor: numberOf("copies that the cluster is to keep of each partition"),
  clusterId: clusterIdSchema,
  nodes: membersSchema,
  placement: placementSchema.optional(),
  database: object({
    name: text({
      description: "where the log is",
      example: "schema truba of postgres://app@db/shop",
    }),
    connection: z
      .enum(["connected", "polling", "unavailable"])
      .meta({ description: "polling: connected, but notifications do not arrive" }),
    losses: numberOf("times that a partition's log had lost entries"),
    lostOperations: numberOf("operations made through this node among them, at least"),
    inbox: object({
      waiting: numberOf("pushes that committed in SQL transactions, and are not in the log yet"),
      refused: numberOf("such pushes that were refused, and are retried"),
      oldestMs: numberOf("age of the oldest waiting or refused push"),
      refusedTargets: z
        .array(
          object({
            target: text({
              description: "the name of the queue, or `session KIND`",
              example: "emails",
            }),
            count: numberOf("its refused pushes"),
            error: text({ description: "of one of them, with its code first" }),
          }),
        )
        .meta({ description: "those with the most refused pushes" }),
    }).optional(),
    inboxWarnings: z
      .array(text({ description: "a problem and its cause" }))
      .meta({ description: "of refused or late pushes, or of a schema without an inbox" }),
  }).optional(),
  connections: object({
    client: numberOf("of RESP and the line protocol"),
    http: numberOf("of HTTP"),
  }),
  memoryBytes: count({ description: "memory of the process; 0 = not known" }),
  memoryLimit: object({
    limitBytes: numberOf("max-memory, or else the container's or machine's memory; 0 = none"),
    dataBytes: numberOf("memory of partitions and documents"),
    percent: numberOf("how much of the data that the limit allows is there"),
    full: flag("whether new data gets MEMORYFULL, for this node's sake or another's"),
  }),
  logBytes: count({ description: "disk space of the log" }),
  disk: object({
    freeBytes: count({ description: "space that the node can still write" }),
    totalBytes: count({ description: "its size" }),
  })
    .meta({ description: "the file system of the data folder; absent for a database in memory" })
    .optional(),
  incomplete: flag("set while a partition is missing from the counts and lists").optional(),
  records: numberOf("records"),
  tasks: stateCounts(["waiting", "delayed", "leased", "dead"]),
  sessions: stateCounts(["active", "stored", "dead"]),
  partitions: z
    .array(
      object({
        partition: numberOf("its number"),
        role: z
          .enum(["leader", "follower", "stopped"])
          .meta({ description: "what its copy here is" }),
        term: numberOf("Raft's term"),
        position: numberOf("last entry that is applied"),
        committed: numberOf("last entry that is confirmed"),
        rows: numberOf("rows of its tables"),
        bytes: numberOf("what they take in memory"),
        checkpoint: numberOf("last entry that a durable checkpoint holds"),
      }),
    )
    .meta({ description: "those with a replica on this node" }),
  documents: object({
    source: text({ description: "name under which the node writes documents", example: "node-1" }),
    count: numberOf("documents"),
    links: numberOf("links to other nodes"),
    linksUp: numberOf("those of them that are up"),
  }),
  queuesCount: numberOf("queues in all"),
  queues: z
    .array(verbSchemas["queue.stats"].response)
    .meta({ description: "the first, by name; absent with queues=false" })
    .optional(),
  kinds: z.array(
    object({
      kind: kindName,
      closed: flag("not in the configuration any more"),
      active: numberOf("active sessions"),
      stored: numberOf("stored sessions"),
      dead: numberOf("dead sessions"),
      due: numberOf("due sessions that nobody has taken"),
      overdueMs: numberOf("how long the oldest of those has waited"),
    }),
  ),
  workflows: z.array(
    stateCounts(runStates).extend({
      workflow: verbSchemas["workflow.get"].request.shape.workflow,
      due: numberOf("due runs that no worker has taken"),
      overdueMs: numberOf("how long the oldest of those has waited"),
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
    .meta({ description: "the first of them, by name" }),
  handlers: z.array(
    object({
      source: z.enum(["kind", "queue"]).meta({ description: "whose handler it is" }),
      name: text({ description: "of the kind or queue", example: "checkout" }),
      up: flag("false while its breaker is open, or its queue is missing"),
      reason: text({ description: "why it is not up" }).optional(),
      requests: numberOf("requests of this node since its start"),
      requestsMs: z.number().meta({ description: "time of those requests" }),
      failures: numberOf("deliveries that failed"),
      lastError: text({ description: "of the last of those" }).optional(),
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
    warning: warning ?? (placement ? placement.warnings[0] : downVotersWarning(nodes)),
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
