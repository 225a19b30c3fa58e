/** The status of one node, and the responses that join it with the status of its cluster. */
import { backlog, clusterStatus, member, members, totals } from "./cluster-status.ts";
import {
  type ValuesOf,
  choice,
  count,
  flag,
  list,
  moment,
  number,
  object,
  text,
} from "./verbs/field.ts";
import { heartbeat } from "./heartbeat.ts";
import { stats } from "./verbs/queue-fields.ts";

const refusedTarget = {
  target: text("the name of the queue, or `session KIND`", { example: "emails" }),
  count: count("number of refused pushes"),
  error: text("error code and message of one refused push"),
};

const inbox = {
  waiting: count("pushes that committed in SQL transactions, and are not in the log yet"),
  refused: count("committed pushes that were refused and are being retried"),
  oldestMs: count("age of the oldest waiting or refused push"),
  refusedTargets: list(object(refusedTarget), "the targets with the most refused pushes"),
};

const database = {
  name: text("the database and schema that store the log", {
    example: "schema truba of postgres://app@db/shop",
  }),
  connection: choice(
    ["connected", "polling", "unavailable"],
    "polling: connected, but notifications do not arrive",
  ),
  losses: count("times a partition's log was found to have lost entries"),
  lostOperations: count("minimum number of lost operations written through this node"),
  inbox: object(inbox).optional(),
  inboxWarnings: list(
    text("a problem and its cause"),
    "warnings about refused or late pushes, or a missing inbox",
  ),
};

const handler = {
  source: choice(["kind", "queue"], "whether the handler serves a kind or a queue"),
  name: text("name of the kind or queue", { example: "checkout" }),
  up: flag("false while its circuit breaker is open, or its queue is missing"),
  reason: text("why the handler is down").optional(),
  requests: count("requests sent by this node since startup"),
  requestsMs: number("total duration of the requests"),
  failures: count("deliveries that failed"),
  lastError: text("error of the last failed delivery").optional(),
};

const values = {
  liveBytes: count("size of the values that are stored on disk instead of in memory"),
  deadBytes: count("space in value files that compaction has not freed yet"),
  files: count("value files beside the log"),
  fileBytes: count("their size, without their indexes"),
  cacheBytes: count("memory used by cached values"),
  hits: count("values found in the cache since startup"),
  misses: count("values that a request had to wait for"),
  waitedMs: count("total duration of those waits"),
  readBytes: count("size of the values read for requests, or ahead of them"),
  copiedBytes: count("bytes written to compact value files"),
  receivedBytes: count("size of the values received with checkpoints of other nodes"),
  repaired: count("damaged values that were replaced with the copy of another replica"),
  scrubbedBytes: count("size of the values that the scrub has checked"),
  damaged: count("values whose last read has found damage"),
  unreadable: count("values that cannot be read now, and whose items wait").optional(),
};

export type ValueStatus = ValuesOf<typeof values>;

const archive = {
  url: text("the archive's URL or directory", { example: "s3://backups/shop" }),
  state: choice(
    ["continuous", "timed", "standby", "refused", "off"],
    "continuous: the node sends its log; timed: it uploads its cluster's backups; standby: another member does; refused: the archive belongs to another writer; off: the directory was opened without its archive",
  ),
  lagMs: count("age of the oldest write that is not archived; in a cluster, of the last backup"),
  lagLimitMs: count("the lag above which the status warns"),
  baseAtMs: moment("when the archive's last base, a full backup, ended").optional(),
  heldBytes: count("size of the log segments that are kept only for the archive"),
  damagedValues: count("damaged values that the last base lacks"),
  problem: text("what is wrong at the moment, even if only one request has failed").optional(),
};

export type ArchiveStatus = ValuesOf<typeof archive>;

/** What a node knows without asking another. INFO, TRUBA.STATUS and `/v1/status` all show it. */
const localStatus = {
  cluster: heartbeat.cluster,
  node: member.name,
  version: text("version of Truba", { example: "0.9.0" }),
  condition: choice(["serving", "diskfull", "draining", "stopped"], "the node's operating state"),
  level: count("the cluster's feature level", { example: 6 }),
  upgrade: text("when an unfinished upgrade will finish, or who holds it up").optional(),
  database: object(database).optional(),
  memoryLimit: object({
    limitBytes: count("max-memory, or else the container's or machine's memory; 0 = none"),
    dataBytes: count("memory used by partitions and documents"),
    percent: count("data size as a percentage of the allowed maximum"),
    full: flag("whether new data is rejected with MEMORYFULL because this or another node is full"),
  }),
  logBytes: count("disk space used by the log"),
  logWarning: text("why the log stays above its bound").optional(),
  archive: object(archive, "the continuous backup; absent if the node has none").optional(),
  archiveWarning: text("why the archive needs attention").optional(),
  values: object(values).optional(),
  workWarning: text("which work waits for room in memory or on disk, and what to do").optional(),
  valueWarning: text("what to do about damaged or unreadable values").optional(),
  documentWarning: text(
    "what to do about a diverged or damaged document, or a lost peer",
  ).optional(),
  handlers: list(object(handler)),
};

/** The node's use of its resources, for INFO and TRUBA.STATUS. */
const usage = {
  uptimeSeconds: count("time since the node started"),
  connections: count("RESP and line protocol connections"),
  connectionsMaxCount: count("limit of those connections"),
  leaders: count("partitions that the node leads"),
  stateBytes: count("memory used by the tables of its replicas"),
  checkpointBytes: count("disk space used by their checkpoints"),
  segments: count("log segments in use"),
  spareSegments: count("preallocated log segments"),
  syncMode: choice(
    ["sync", "pool", "thread"],
    "where the log syncs: on its own thread, in Node's thread pool, or for data in memory on the event loop",
  ),
  syncAverageMs: number("average duration of a write to the log, with its sync"),
};

const memoryBytes = count("resident memory of the process; 0 if unknown");

/** The reply to TRUBA.STATUS. */
const statusReply = {
  ...clusterStatus,
  local: object({ ...localStatus, ...usage, memoryBytes }),
};

const localPartition = {
  partition: count("partition number"),
  role: choice(["leader", "follower", "stopped"], "role of the local replica"),
  term: count("current Raft term"),
  position: count("position of the last applied entry"),
  committed: count("position of the last committed entry"),
  rows: count("rows in the partition's tables"),
  bytes: count("memory used by the partition's tables"),
  checkpoint: count("position of the last entry covered by a durable checkpoint"),
};

const token = {
  name: text("name of the token", { example: "dashboard" }),
  role: text("read, write or admin", { example: "read" }),
};

const disk = {
  freeBytes: count("space available to the node"),
  totalBytes: count("size of the file system"),
};

/** The response of `/v1/status`. */
export const nodeStatus = {
  ...localStatus,
  ready: flag("whether /health/ready succeeds"),
  warning: text("the most urgent warning about the cluster").optional(),
  advice: clusterStatus.advice,
  waits: clusterStatus.waits,
  token: object(token, "the token of this request; absent if the node has no tokens").optional(),
  mountRole: text("the role of this request, if it came through a mounted console", {
    example: "read",
  }).optional(),
  startedAtMs: moment("when the node started, by its own clock"),
  timeMs: heartbeat.timeMs,
  clientAddress: text("address for RESP and the line protocol; absent if there is no client port", {
    example: "127.0.0.1:8765",
  }).optional(),
  httpAddress: text("address of the HTTP port", { example: "127.0.0.1:8080" }),
  replicationFactor: heartbeat.replicationFactor,
  clusterId: heartbeat.clusterId,
  nodes: members,
  placement: clusterStatus.placement,
  connections: object({ client: usage.connections, http: count("HTTP connections") }),
  memoryBytes,
  disk: object(
    disk,
    "the file system of the data directory; absent for an in-memory database",
  ).optional(),
  incomplete: clusterStatus.incomplete.optional(),
  records: totals.records,
  tasks: totals.tasks,
  sessions: totals.sessions,
  partitions: list(object(localPartition), "partitions with a replica on this node"),
  documents: object({
    source: text("name under which the node writes documents", { example: "node-1" }),
    count: count("documents"),
    links: count("links to other nodes"),
    linksUp: count("links that are up"),
  }),
  queuesCount: totals.queues,
  queues: list(
    object(stats),
    "the first queues in name order; absent with queues=false",
  ).optional(),
  ...backlog,
};

export type InboxStatus = ValuesOf<typeof inbox>;
export type DatabaseStatus = ValuesOf<typeof database>;
export type HandlerStatus = ValuesOf<typeof handler>;
export type LocalStatus = ValuesOf<typeof localStatus>;
export type Usage = ValuesOf<typeof usage>;
export type StatusReply = ValuesOf<typeof statusReply>;
export type LocalPartition = ValuesOf<typeof localPartition>;
export type NodeStatus = ValuesOf<typeof nodeStatus>;
