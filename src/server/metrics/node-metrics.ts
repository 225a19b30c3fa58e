/** Metrics of the node, its log and its own replicas. Each scrape reads them from their source. */
import { must } from "../../base/assert.ts";
import { Histogram } from "../../base/histogram.ts";
import type { KnownNode } from "../../cluster/cluster-view.ts";
import { totalsOf } from "../../cluster/partition-totals.ts";
import type { Node } from "../../node/node.ts";
import type { Partition } from "../../partition/partition.ts";
import { summedTotals } from "../status/cluster-status.ts";
import { databaseStatus } from "../status/database-status.ts";
import { readinessError } from "../../node/readiness.ts";
import { kindStatuses } from "../status/backlog.ts";
import { healthOf, isStaying } from "../members.ts";
import type { ServerContext } from "../server-context.ts";
import { archiveMetrics } from "./archive-metrics.ts";
import { documentMetrics } from "./document-metrics.ts";
import { type Metric, metric, metricsOfEach, samplesBy } from "./metrics-registry.ts";
import { placementMetrics } from "./placement-metrics.ts";
import { postgresMetrics } from "./postgres-metrics.ts";
import { queueMetrics } from "./queue-metrics.ts";
import { type MetricsSources, sum, surfaceMetrics } from "./surface-metrics.ts";
import { valueMetrics } from "./value-metrics.ts";
import { workflowMetrics } from "./workflow-metrics.ts";

export function nodeMetrics(sources: MetricsSources): readonly Metric[] {
  const { context, freeBytes } = sources;
  return [
    ...surfaceMetrics(sources),
    ...databaseMetrics(context.node, freeBytes),
    ...handlerMetrics(context),
  ];
}

/** The metrics that a database has without any port. */
export function databaseMetrics(
  node: Node,
  freeBytes: MetricsSources["freeBytes"],
): readonly Metric[] {
  return [
    ...pipelineMetrics(node),
    ...logMetrics(node, freeBytes),
    ...valueMetrics(node.values),
    ...clusterMetrics(node),
    ...placementMetrics(node),
    metric(
      "truba_feature_level",
      "A number that rises when an upgrade is finished. Compare it with truba_feature_level_max.",
      () => node.cluster.level,
    ),
    metric(
      "truba_feature_level_max",
      "What truba_feature_level becomes when the upgrade to this node's version is finished.",
      () => node.build.maxLevel,
    ),
    metric(
      "truba_backup_completed_timestamp_seconds",
      "Unix time when this process last sent a complete backup; 0 if never.",
      () => node.backups.completedAtMs / 1_000,
    ),
    ...(node.archive === undefined ? [] : archiveMetrics(() => node.archive?.report)),
    ...memoryMetrics(node),
    ...partitionMetrics(node),
    ...machineMetrics(node),
    ...dueMetrics(node),
    ...workflowMetrics(node),
    ...documentMetrics(node.documents),
  ];
}

function pipelineMetrics(node: Node): readonly Metric[] {
  const { load } = node;
  return [
    metric(
      "truba_pipeline_operations",
      "Operations that are being batched or committed.",
      () => load.operations,
    ),
    metric(
      "truba_pipeline_bytes",
      "Bytes of operations that are being batched or committed.",
      () => load.bytes,
    ),
    metric(
      "truba_operations_accepted_total",
      "Operations that this node has put into batches for the log since it started.",
      () => sum(node.replicas.map(({ batches }) => batches.sum)),
    ),
    metric(
      "truba_operations_applied_total",
      "Operations applied by this node's replicas, including those before the last restart.",
      () => sum(node.partitions.map(({ number }) => number)),
    ),
    metric(
      "truba_batch_operations",
      "Operations per batch. A batch is written as one log entry.",
      () => merged(node.replicas.map(({ batches }) => batches)),
    ),
    metric(
      "truba_takers_waiting",
      "Waiting pops, takes and subscriptions, each counted once per partition that it waits on.",
      () => node.requests.takes.waiting,
    ),
  ];
}

function logMetrics(node: Node, freeBytes: MetricsSources["freeBytes"]): readonly Metric[] {
  const { wal, checkpoints, logWatch } = node;
  const disk =
    freeBytes && metric("truba_disk_free_bytes", "Free space on the data disk.", freeBytes);
  return [
    metric(
      "truba_log_batches_total",
      "Batches that were written to the log and synced.",
      () => wal.statistics.batches,
    ),
    metric(
      "truba_log_written_bytes_total",
      "Bytes that were written to the log.",
      () => wal.statistics.bytes,
    ),
    metric(
      "truba_log_sync_duration_seconds",
      "Duration of a log write, including fdatasync.",
      () => wal.statistics.syncDurations,
    ),
    metric(
      "truba_log_segments",
      "Log segments with entries not yet covered by a checkpoint.",
      () => wal.liveSegments,
    ),
    metric(
      "truba_log_spare_segments",
      "Preallocated log segments.",
      () => wal.statistics.spareSegments,
    ),
    metric(
      "truba_log_disk_bytes",
      "Disk space used by the log, including spare segments.",
      () => wal.statistics.diskBytes,
    ),
    metric(
      "truba_log_pinned",
      "1 while the log cannot be trimmed to its usual size. The label `group` then names the cause.",
      () => (logWatch.pin === undefined ? 0 : samplesBy("group", { [logWatch.pin.group]: 1 })),
    ),
    metric(
      "truba_checkpoint_rounds_total",
      "Checkpoint rounds that succeeded for every partition.",
      () => checkpoints.completed,
    ),
    metric(
      "truba_checkpoint_last_timestamp_seconds",
      "Unix time of the last successful checkpoint round, or of startup if there was none.",
      () => checkpoints.completedMs / 1_000,
    ),
    metric(
      "truba_checkpoint_failed",
      "1 if the last round of checkpoints failed for any partition.",
      () => (checkpoints.durable ? 0 : 1),
    ),
    ...(disk === undefined ? [] : [disk]),
  ];
}

function partitionMetrics(node: Node): readonly Metric[] {
  const each = metricsOfEach(
    "truba_partition",
    () => node.replicas,
    ({ id }) => ({ partition: id }),
  );
  return [
    each("leads", "1 if this node leads the partition.", ({ ledTerm }) => (ledTerm > 0 ? 1 : 0)),
    each("term", "Current Raft term.", ({ log }) => log.status().term),
    each("first_position", "Position of the first log entry.", ({ log }) => log.status().first),
    each("last_position", "Position of the last log entry.", ({ log }) => log.status().last),
    each(
      "committed_position",
      "Position of the last committed entry.",
      ({ log }) => log.status().committed,
    ),
    each("applied_position", "Position of the last applied entry.", ({ position }) => position),
    each(
      "checkpoint_position",
      "Position of the last entry covered by a durable checkpoint.",
      ({ checkpointer }) => checkpointer.position,
    ),
    each(
      "checkpoint_bytes",
      "Disk space used by the partition's checkpoints.",
      ({ checkpointer }) => checkpointer.checkpointBytes,
    ),
    each(
      "changed_rows",
      "Rows that changed since the last checkpoint.",
      ({ state }) => state.changedRows,
    ),
    each(
      "state_memory_bytes",
      "Memory used by the partition's rows, including unused space.",
      ({ state }) => state.memoryBytes,
    ),
    each(
      "state_live_bytes",
      "Size of the partition's rows in memory, without unused space.",
      ({ state }) => state.liveBytes,
    ),
  ];
}

function machineMetrics(node: Node): readonly Metric[] {
  const total = (read: (partition: Partition) => number): number => sum(node.replicas.map(read));
  const totals = () => summedTotals(node.replicas.map(totalsOf));
  return [
    metric("truba_records", "Number of records.", () => total(({ stack }) => stack.records.count)),
    metric(
      "truba_once_outcomes",
      "Responses that are stored so that a retry with the same request id is not executed again.",
      () => total(({ stack }) => stack.once.count),
    ),
    metric(
      "truba_request_ids_bytes",
      "Memory used by request ids. Near the limit, writes with new ids wait.",
      () => total(({ stack }) => stack.once.bytes),
    ),
    metric("truba_queues", "Number of queues.", () =>
      total(({ stack }) => stack.queues.totals.queues),
    ),
    metric("truba_tasks", "Tasks of all queues, by state.", () =>
      samplesBy("state", totals().tasks),
    ),
    metric(
      "truba_dead_letters",
      "Dead tasks in dead-letter queues. `truba_tasks` counts them as waiting.",
      () => total(({ stack }) => stack.queues.dashboard.deadLettersCount),
    ),
    ...queueMetrics(node),
    metric("truba_sessions", "Sessions, by state.", () => samplesBy("state", totals().sessions)),
    metric("truba_schedules_failing", "Schedules whose last attempt to fire failed.", () =>
      total(({ stack }) => stack.schedules.table.failing.size),
    ),
  ];
}

function merged(histograms: readonly Histogram[]): Histogram {
  const all = new Histogram(histograms[0]?.bounds ?? []);
  for (const { counts, count, sum: part } of histograms) {
    all.count += count;
    all.sum += part;
    counts.forEach((value, i) => {
      all.counts[i] = must(all.counts[i]) + value;
    });
  }
  return all;
}

function clusterMetrics(node: Node): readonly Metric[] {
  const each = metricsOfEach(
    "truba_member",
    () => membersByName(node),
    ({ name }) => ({ member: name }),
  );
  return [
    metric("truba_ready", "1 if this node accepts writes, as /health/ready reports it.", () =>
      readinessError(node) === undefined ? 1 : 0,
    ),
    metric(
      "truba_replication_factor",
      "Target number of replicas per partition.",
      () => node.cluster.replicationFactor,
    ),
    each("up", "1 if the member is reachable from this node.", ({ isUp }) => isUp),
    each(
      "healthy",
      "1 if the member runs, keeps up, and has no problem with its disk, memory or links.",
      (member) => healthOf(node.cluster, member) === "healthy",
    ),
    each("leads", "1 if the member leads a partition.", ({ role }) => role === "leader"),
    each("votes", "1 if the member counts towards a majority.", ({ votes }) => votes),
    each("leaving", "1 while a member of this name is being removed.", (it) => it.isLeaving),
    each(
      "term",
      "The highest Raft term among the member's partitions. Elections raise it.",
      ({ term }) => term,
    ),
    each("lag_entries", "Committed entries that the member has not applied.", ({ lag }) => lag),
    ...(node.cluster.database === undefined ? [] : postgresMetrics(() => databaseStatus(node))),
  ];
}

/** A wiped node has the same name as the member it replaces. Metrics report the newer member. */
function membersByName({ cluster }: Node): readonly (KnownNode & { isLeaving: boolean })[] {
  const byName = new Map<string, KnownNode & { isLeaving: boolean }>();
  for (const member of cluster.nodes()) {
    const isLeaving = !isStaying(member) || byName.get(member.name)?.isLeaving === true;
    byName.set(member.name, { ...member, isLeaving });
  }
  return [...byName.values()];
}

function dueMetrics(node: Node): readonly Metric[] {
  const each = metricsOfEach(
    "truba_sessions",
    () => kindStatuses(node),
    ({ kind }) => ({ kind }),
  );
  return [
    each("due", "Due sessions that no handler has taken.", ({ due }) => due),
    each(
      "overdue_seconds",
      "How long the oldest due session has waited.",
      ({ overdueMs }) => overdueMs / 1_000,
    ),
  ];
}

function handlerMetrics({ deliveries }: ServerContext): readonly Metric[] {
  const each = metricsOfEach(
    "truba_handler",
    () => deliveries?.status() ?? [],
    ({ source, name }) => ({ source, name }),
  );
  return [
    each(
      "up",
      "1 if deliveries to an HTTP handler run normally. 0 while its circuit breaker is open because requests fail, or its queue does not exist.",
      ({ up }) => Number(up),
    ),
    each("requests_total", "Requests to an HTTP handler.", ({ requests }) => requests),
    each(
      "request_seconds_total",
      "Total duration of requests to an HTTP handler.",
      ({ requestsMs }) => requestsMs / 1_000,
    ),
    each("failures_total", "Failed deliveries to an HTTP handler.", ({ failures }) => failures),
  ];
}

function memoryMetrics({ memory, workWatch }: Node): readonly Metric[] {
  return [
    metric(
      "truba_memory_limit_bytes",
      "Memory limit: max-memory if set, otherwise the memory of the container or machine.",
      () => memory.budget?.limitBytes ?? 0,
    ),
    metric(
      "truba_memory_data_bytes",
      "Memory used by partitions and documents.",
      () => memory.dataBytes,
    ),
    metric(
      "truba_memory_fill_ratio",
      "Data size as a fraction of the maximum that the memory limit allows.",
      () => memory.ratio,
    ),
    metric(
      "truba_open_breakers",
      "Queues, session kinds and workflows that make only single trial deliveries, because the node is too full to record their failures.",
      () => workWatch.probingCount,
    ),
    metric("truba_memory_full", "1 while new data is rejected with MEMORYFULL.", () =>
      Number(memory.refuses),
    ),
  ];
}
