/** INFO: the sections that Redis tools read, plus a Truba section. */
import { escaped } from "../../../base/shown-value.ts";
import { targetText } from "../../../machines/schedules/schedule-row.ts";
import type { Backlog } from "../../../protocol/cluster-status.ts";
import type {
  DatabaseStatus,
  HandlerStatus,
  InboxStatus,
  LocalStatus,
} from "../../../protocol/node-status.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { localBacklog } from "../../status/backlog.ts";
import { type Call, textOf } from "../call.ts";
import { appliedEntries, clusterTotals, mayLackReplicas } from "../../status/cluster-status.ts";
import { type PlainCommand, redisVersion } from "../command.ts";
import { localStatus, uptimeSecondsOf, usageOf } from "../../status/local-status.ts";
import type { RespClient } from "../resp-client.ts";
import type { ServerContext } from "../../server-context.ts";
import { clusterIdText } from "./cluster.ts";

/** A line without a value is left out. Within a value, a name comes last: it may have commas. */
type InfoLine = readonly [name: string, value: string | number | undefined];

function server(context: ServerContext): readonly InfoLine[] {
  const { node, clock, version, advertised, processFacts } = context;
  const uptimeSeconds = uptimeSecondsOf(context);
  return [
    ["redis_version", redisVersion],
    ["truba_version", version],
    ["redis_mode", "cluster"],
    ["os", processFacts?.system],
    ["process_id", processFacts?.id],
    ["run_id", clusterIdText(node.identity)],
    ["tcp_port", advertised.port],
    ["server_time_usec", clock.wallMs() * 1_000],
    ["uptime_in_seconds", uptimeSeconds],
    ["uptime_in_days", Math.floor(uptimeSeconds / 86_400)],
  ];
}

function clients({ node, sessions, connectionsMaxCount }: ServerContext): readonly InfoLine[] {
  return [
    ["connected_clients", sessions.size],
    ["blocked_clients", node.requests.takes.waiting],
    ["maxclients", connectionsMaxCount],
  ];
}

function memory({ node, processFacts }: ServerContext): readonly InfoLine[] {
  const limit: readonly InfoLine[] = [
    ["maxmemory", node.memory.budget?.limitBytes ?? 0],
    ["maxmemory_policy", "noeviction"],
  ];
  if (processFacts === undefined) return limit;
  const { residentBytes, residentMaxBytes, heapUsed, heapTotal, external } = processFacts.memory();
  return [
    ["used_memory", heapUsed + external],
    ["used_memory_human", `${((heapUsed + external) / 2 ** 20).toFixed(2)}M`],
    ["mem_fragmentation_ratio", (residentBytes / (heapUsed + external)).toFixed(2)],
    ["used_memory_rss", residentBytes],
    ["used_memory_rss_peak", residentMaxBytes],
    ["used_memory_heap", heapUsed],
    ["used_memory_heap_total", heapTotal],
    ...limit,
  ];
}

function persistence({ node }: ServerContext): readonly InfoLine[] {
  let changed = 0;
  for (const { state } of node.replicas) changed += state.changedRows;
  return [
    [
      "loading",
      Number(node.routes.some(({ local }) => local?.hasState === false && !local.isAbsent)),
    ],
    ["rdb_changes_since_last_save", changed],
    ["rdb_last_save_time", Math.floor(node.checkpoints.completedMs / 1_000)],
    ["rdb_last_bgsave_status", node.checkpoints.durable ? "ok" : "err"],
    ["aof_enabled", 1],
    ["aof_rewrite_in_progress", 0],
    ["aof_last_write_status", node.condition === "stopped" ? "err" : "ok"],
    ["aof_current_size", node.wal.statistics.diskBytes],
  ];
}

function stats({ counters }: ServerContext): readonly InfoLine[] {
  return [
    ["total_connections_received", counters.connectionsReceived],
    ["total_commands_processed", counters.commandsProcessed],
    ["total_net_input_bytes", counters.bytesReceived],
    ["rejected_connections", counters.connectionsRefused],
    ["keyspace_hits", counters.keyHits],
    ["keyspace_misses", counters.keyMisses],
    ["evicted_keys", 0],
    ["total_error_replies", counters.errorsAnswered],
  ];
}

/** Every node accepts writes, so each reports itself to Redis clients as a master. */
function replication({ node }: ServerContext): readonly InfoLine[] {
  return [
    ["role", "master"],
    ["connected_slaves", node.cluster.nodes().filter(({ isUp, isSelf }) => isUp && !isSelf).length],
    ["master_repl_offset", appliedEntries(node)],
  ];
}

function cpu({ processFacts }: ServerContext): readonly InfoLine[] {
  if (processFacts === undefined) return [];
  const { userSeconds, systemSeconds } = processFacts.cpu();
  return [
    ["used_cpu_sys", systemSeconds.toFixed(6)],
    ["used_cpu_user", userSeconds.toFixed(6)],
  ];
}

function keyspace({ node }: ServerContext): readonly InfoLine[] {
  const { records: keys, expiringRecords: expires } = clusterTotals(node.cluster.places()).totals;
  return keys === 0 ? [] : [["db0", `keys=${keys},expires=${expires},avg_ttl=0`]];
}

function truba(context: ServerContext): readonly InfoLine[] {
  const { node, eventLoopDelay, heldBytes } = context;
  const { identity, partitions, replicas, load } = node;
  const log = node.wal.statistics;
  const status = localStatus(context);
  const usage = usageOf(context);
  const sums = { requestIds: 0, idBytes: 0, live: 0, changed: 0 };
  for (const { state, stack } of replicas) {
    sums.requestIds += stack.once.count;
    sums.idBytes += stack.once.bytes;
    sums.live += state.liveBytes;
    sums.changed += state.changedRows;
  }
  const members = node.cluster.nodes();
  const { totals, incomplete } = clusterTotals(node.cluster.places());
  const placement: readonly InfoLine[] = [
    ["truba_totals_incomplete", Number(incomplete)],
    ["truba_placement", node.cluster.placement],
    ["truba_replicas", replicas.length],
  ];
  const { p99Ms, maxMs } = eventLoopDelay.take();
  return [
    ["truba_cluster", status.cluster],
    ["truba_node", status.node],
    ["truba_node_id", identity.nodeId],
    ["truba_condition", status.condition],
    ["truba_memory_data_bytes", status.memoryLimit.dataBytes],
    ["truba_memory_fill_ratio", node.memory.ratio.toFixed(3)],
    ["truba_memory_full", Number(status.memoryLimit.full)],
    ["truba_feature_level", status.level],
    ["truba_upgrade", status.upgrade],
    ...databaseLines(status.database),
    ["truba_partitions", partitions.length],
    ["truba_replication_factor", node.cluster.replicationFactor],
    ["truba_role", members.find(({ isSelf }) => isSelf)?.role ?? "follower"],
    ["truba_partitions_led", usage.leaders],
    ["truba_voters", members.filter(({ votes }) => votes).length],
    ["truba_records", totals.records],
    ...(mayLackReplicas(node) || incomplete ? placement : []),
    ["truba_request_ids", sums.requestIds],
    ["truba_request_ids_bytes", sums.idBytes],
    ["truba_state_memory_bytes", usage.stateBytes],
    ["truba_state_live_bytes", sums.live],
    ["truba_checkpoint_bytes", usage.checkpointBytes],
    ["truba_checkpoints_completed", node.checkpoints.completed],
    ["truba_checkpoint_changed_rows", sums.changed],
    ["truba_pipeline_operations", load.operations],
    ["truba_pipeline_bytes", load.bytes],
    ["truba_requests_held_bytes", heldBytes],
    ["truba_log_disk_bytes", status.logBytes],
    ["truba_log_segments", usage.segments],
    ["truba_log_spare_segments", usage.spareSegments],
    ["truba_log_warning", status.logWarning && escaped(status.logWarning)],
    ["truba_log_batches", log.batches],
    ["truba_log_bytes", log.bytes],
    ["truba_log_sync_mode", usage.syncMode],
    ["truba_log_sync_average_ms", usage.syncAverageMs.toFixed(3)],
    ["truba_log_sync_max_ms", log.syncMaxMs.toFixed(3)],
    ...archiveLines(status),
    ["truba_values_live_bytes", status.values?.liveBytes],
    ["truba_values_dead_bytes", status.values?.deadBytes],
    ["truba_values_misses", status.values?.misses],
    ["truba_values_damaged", status.values?.damaged],
    ["truba_values_unreadable", status.values?.unreadable],
    // Measured since the previous INFO.
    ["truba_event_loop_delay_p99_ms", p99Ms.toFixed(3)],
    ["truba_event_loop_delay_max_ms", maxMs.toFixed(3)],
    ...backlogLines(localBacklog(node)),
    ...status.handlers.flatMap(handlerLines),
  ];
}

/** Texts are escaped, because they may quote the store's answer. */
function archiveLines({ archive, archiveWarning }: LocalStatus): readonly InfoLine[] {
  if (archive === undefined) return [];
  return [
    ["truba_archive", escaped(archive.url)],
    ["truba_archive_state", archive.state],
    ["truba_archive_lag_ms", archive.lagMs],
    ["truba_archive_lag_limit_ms", archive.lagLimitMs],
    ["truba_archive_base_time_ms", archive.baseAtMs],
    ["truba_archive_held_bytes", archive.heldBytes],
    ["truba_archive_damaged_values", archive.damagedValues],
    ["truba_archive_problem", archive.problem && escaped(archive.problem)],
    ["truba_archive_warning", archiveWarning && escaped(archiveWarning)],
  ];
}

export function databaseLines(database: DatabaseStatus | undefined): readonly InfoLine[] {
  if (database === undefined) return [];
  return [
    ["truba_database", database.name],
    ["truba_database_connection", database.connection],
    ...(database.inbox === undefined ? [] : inboxLines(database.inbox)),
    ...database.inboxWarnings.map((text, i): InfoLine => [`truba_inbox_warning${i}`, text]),
  ];
}

/** Row text is escaped, because any role that can insert a row controls it. */
function inboxLines(inbox: InboxStatus): readonly InfoLine[] {
  return [
    ["truba_inbox_waiting", inbox.waiting],
    ["truba_inbox_refused", inbox.refused],
    ["truba_inbox_oldest_ms", inbox.oldestMs],
    ...inbox.refusedTargets.map(({ target, count, error }, i): InfoLine => [
      `truba_inbox_target${i}`,
      escaped(`refused=${count},target=${JSON.stringify(target)},error=${error}`),
    ]),
  ];
}

function backlogLines(backlog: Backlog): readonly InfoLine[] {
  const kinds = backlog.kinds.filter(({ due }) => due > 0);
  const workflows = backlog.workflows.filter((runs) => runs.failed + runs.blocked + runs.due > 0);
  return [
    ...kinds.map(({ kind, due, overdueMs }, i): InfoLine => [
      `truba_due${i}`,
      `sessions=${due},overdue_ms=${overdueMs},kind=${kind}`,
    ]),
    ...workflows.map(({ workflow, failed, blocked, due, overdueMs }, i): InfoLine => [
      `truba_runs${i}`,
      `failed=${failed},blocked=${blocked},due=${due},overdue_ms=${overdueMs},workflow=${workflow}`,
    ]),
    ["truba_schedules_failing", backlog.failingSchedulesCount],
    ...backlog.failingSchedules.map((failing, i): InfoLine => [
      `truba_failing_schedule${i}`,
      `error=${failing.error},schedule=${failing.schedule} of ${targetText(failing)}`,
    ]),
  ];
}

function handlerLines(status: HandlerStatus, index: number): InfoLine[] {
  const { source, name, up, requests, failures, reason } = status;
  const counts = `state=${up ? "up" : "down"},requests=${requests},failures=${failures}`;
  return [
    [`truba_handler${index}`, `${counts},${source}=${name}`],
    [`truba_down_reason${index}`, reason && escaped(reason)],
  ];
}

const sections: ReadonlyMap<string, (context: ServerContext) => readonly InfoLine[]> = new Map([
  ["Server", server],
  ["Clients", clients],
  ["Memory", memory],
  ["Persistence", persistence],
  ["Stats", stats],
  ["Replication", replication],
  ["CPU", cpu],
  ["Cluster", () => [["cluster_enabled", 1]] as const],
  ["Keyspace", keyspace],
  ["Truba", truba],
]);

const allSectionsAliases: readonly string[] = ["default", "all", "everything"];

function run(call: Call, client: RespClient, reply: RespWriter): void {
  const names = Array.from({ length: call.count - 1 }, (_, i) => textOf(call, i + 1).toLowerCase());
  const all = names.length === 0 || names.some((name) => allSectionsAliases.includes(name));
  const texts: string[] = [];
  for (const [title, lines] of sections) {
    if (!all && !names.includes(title.toLowerCase())) continue;
    const body = lines(client.context).map(([name, value]) =>
      value === undefined ? "" : `${name}:${value}\r\n`,
    );
    texts.push(`# ${title}\r\n${body.join("")}`);
  }
  reply.verbatim("txt", texts.join("\r\n"));
}

export const infoCommand: PlainCommand = {
  kind: "plain",
  name: "INFO",
  arity: -1,
  flags: ["loading", "stale"],
  role: "read",
  group: "server",
  since: "0.1.0",
  usage: "[section [section ...]]",
  help: "Return information about the node. Sections: server, clients, memory, persistence, stats, replication, cpu, cluster, keyspace, truba.",
  keys: [0, 0, 0],
  run,
};
