/** INFO: the sections that Redis tools read, plus a Truba section. */
import { upgradeNotice } from "../../node/upgrade.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { type InfoLine, backlogLines } from "../backlog-lines.ts";
import { type Call, textOf } from "../call.ts";
import { type PlainCommand, redisVersion } from "../command.ts";
import { appliedEntries, clusterTotals, mayLackReplicas } from "../cluster-status.ts";
import { databaseInfo } from "../database-state.ts";
import { inboxInfo } from "../inbox-status.ts";
import { kindStatuses } from "../kind-status.ts";
import { escaped } from "../../base/shown-value.ts";
import type { HandlerStatus } from "../../delivery/remote-handler.ts";
import type { RespClient } from "../resp/resp-client.ts";
import { failingSchedulesCount, firstFailingSchedules } from "../schedule-status.ts";
import type { ServerContext } from "../server-context.ts";
import { workflowStatuses } from "../workflow-status.ts";
import { clusterIdText } from "./cluster.ts";

function server({
  node,
  clock,
  version,
  advertised,
  processFacts,
}: ServerContext): readonly InfoLine[] {
  const uptimeSeconds = Math.max(0, Math.floor((clock.wallMs() - node.startedMs) / 1_000));
  return [
    ["redis_version", redisVersion],
    ["truba_version", version],
    ["redis_mode", "cluster"],
    ...(processFacts === undefined
      ? []
      : ([
          ["os", processFacts.system],
          ["process_id", processFacts.id],
        ] as const)),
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
    ["loading", 0],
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
  const { pin } = node.logWatch;
  const sums = { requestIds: 0, idBytes: 0, memory: 0, live: 0, changed: 0, runs: 0 };
  for (const { state, stack, checkpointer } of replicas) {
    sums.requestIds += stack.once.count;
    sums.idBytes += stack.once.bytes;
    sums.memory += state.memoryBytes;
    sums.live += state.liveBytes;
    sums.changed += state.changedRows;
    sums.runs += checkpointer.runBytes;
  }
  const members = node.cluster.nodes();
  const { totals, incomplete } = clusterTotals(node.cluster.places());
  const placement: readonly InfoLine[] = [
    ["truba_totals_incomplete", Number(incomplete)],
    ["truba_placement", node.cluster.placement],
    ["truba_replicas", replicas.length],
  ];
  const upgrade = upgradeNotice(node);
  const { p99Ms, maxMs } = eventLoopDelay.take();
  return [
    ["truba_cluster", identity.clusterName],
    ["truba_node", identity.name],
    ["truba_node_id", identity.nodeId],
    ["truba_condition", node.condition],
    ["truba_memory_data_bytes", node.memory.dataBytes],
    ["truba_memory_fill_ratio", node.memory.ratio.toFixed(3)],
    ["truba_memory_full", Number(node.memory.refuses)],
    ["truba_feature_level", node.cluster.level],
    ...(upgrade === undefined ? [] : [["truba_upgrade", upgrade] as const]),
    ...databaseInfo(node.cluster),
    ...inboxInfo(node),
    ["truba_partitions", partitions.length],
    ["truba_replication_factor", node.cluster.replicationFactor],
    ["truba_role", members.find(({ isSelf }) => isSelf)?.role ?? "follower"],
    ["truba_partitions_led", replicas.filter(({ ledTerm }) => ledTerm > 0).length],
    ["truba_voters", members.filter(({ votes }) => votes).length],
    ["truba_records", totals.records],
    ...(mayLackReplicas(node) ? placement : []),
    ["truba_request_ids", sums.requestIds],
    ["truba_request_ids_bytes", sums.idBytes],
    ["truba_state_memory_bytes", sums.memory],
    ["truba_state_live_bytes", sums.live],
    ["truba_checkpoint_bytes", sums.runs],
    ["truba_checkpoints_completed", node.checkpoints.completed],
    ["truba_checkpoint_changed_rows", sums.changed],
    ["truba_pipeline_operations", load.operations],
    ["truba_pipeline_bytes", load.bytes],
    ["truba_requests_held_bytes", heldBytes],
    ["truba_log_disk_bytes", log.diskBytes],
    ["truba_log_segments", log.liveSegments],
    ["truba_log_spare_segments", log.spareSegments],
    ...(pin === undefined ? [] : [["truba_log_warning", pin.warning] as const]),
    ["truba_log_batches", log.batches],
    ["truba_log_bytes", log.bytes],
    ["truba_log_sync_mode", log.mode],
    ["truba_log_sync_average_ms", log.syncAverageMs.toFixed(3)],
    ["truba_log_sync_max_ms", log.syncMaxMs.toFixed(3)],
    // Measured since the previous INFO.
    ["truba_event_loop_delay_p99_ms", p99Ms.toFixed(3)],
    ["truba_event_loop_delay_max_ms", maxMs.toFixed(3)],
    ...delivery(context),
  ];
}

/** Local replicas' backlog and handler status. Names come last because they may contain commas. */
function delivery({ node, deliveries }: ServerContext): readonly InfoLine[] {
  return [
    ...backlogLines({
      kinds: kindStatuses(node),
      workflows: workflowStatuses(node),
      failingSchedulesCount: failingSchedulesCount(node),
      failingSchedules: firstFailingSchedules(node),
    }),
    ...(deliveries?.status() ?? []).flatMap(handlerLines),
  ];
}

function handlerLines(status: HandlerStatus, index: number): InfoLine[] {
  const { source, name, up, requests, failures, reason } = status;
  const counts = `state=${up ? "up" : "down"},requests=${requests},failures=${failures}`;
  const line: InfoLine = [`truba_handler${index}`, `${counts},${source}=${name}`];
  return reason === undefined ? [line] : [line, [`truba_down_reason${index}`, escaped(reason)]];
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
  const asked = Array.from({ length: call.count - 1 }, (_, i) => textOf(call, i + 1).toLowerCase());
  const all = asked.length === 0 || asked.some((name) => allSectionsAliases.includes(name));
  const texts: string[] = [];
  for (const [title, lines] of sections) {
    if (!all && !asked.includes(title.toLowerCase())) continue;
    const body = lines(client.context).map(([name, value]) => `${name}:${value}\r\n`);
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
