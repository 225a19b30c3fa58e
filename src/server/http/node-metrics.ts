/** Metrics of the node, its log and its own replicas. Each scrape reads them from their source. */
import { must } from "../../base/assert.ts";
import { Histogram } from "../../base/histogram.ts";
import { limits } from "../../base/limits.ts";
import type { KnownNode } from "../../cluster/cluster-view.ts";
import { totalsOf } from "../../cluster/partition-totals.ts";
import { taskStates } from "../../machines/queues/delivery-row.ts";
import type { Node } from "../../node/node.ts";
import { queuesIn } from "../../node/routing/status-queries.ts";
import type { Partition } from "../../partition/partition.ts";
import { firstQueues, summedTotals } from "../cluster-status.ts";
import { connectionMetrics } from "../database-state.ts";
import { inboxMetrics } from "../inbox-status.ts";
import { unready } from "../../node/readiness.ts";
import { kindStatuses } from "../kind-status.ts";
import { isStaying } from "../members.ts";
import { failingSchedulesCount } from "../schedule-status.ts";
import type { ServerContext } from "../server-context.ts";
import { documentMetrics } from "./document-metrics.ts";
import { type Metric, metric, metricsOfEach, samplesBy } from "./metrics-registry.ts";
import { placementMetrics } from "./placement-metrics.ts";
import { type MetricsSources, sum, surfaceMetrics } from "./surface-metrics.ts";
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
    ...clusterMetrics(node),
    ...placementMetrics(node),
    metric("truba_feature_level", "The cluster's feature level.", () => node.cluster.level),
    metric(
      "truba_feature_level_max",
      "The highest feature level that this node supports.",
      () => node.build.maxLevel,
    ),
    metric(
      "truba_backup_completed_timestamp_seconds",
      "When this process last sent a complete backup; 0: never.",
      () => node.backups.completedAtMs / 1_000,
    ),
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
      "Operations that are gathered or being confirmed.",
      () => load.operations,
    ),
    metric(
      "truba_pipeline_bytes",
      "Bytes of operations that are gathered or being confirmed.",
      () => load.bytes,
    ),
    metric(
      "truba_operations_accepted_total",
      "Operations that were sealed into batches by this run of the node.",
      () => sum(node.replicas.map(({ batches }) => batches.sum)),
    ),
    metric(
      "truba_operations_applied_total",
      "Operations that the partitions here have applied, those of earlier runs included.",
      () => sum(node.replicas.map(({ number }) => number)),
    ),
    metric("truba_batch_operations", "Operations in one batch.", () =>
      merged(node.replicas.map(({ batches }) => batches)),
    ),
    metric(
      "truba_takers_waiting",
      "Pops, takes and subscriptions that wait, on each partition where they do.",
      () => node.requests.takes.waiting,
    ),
  ];
}

function logMetrics(node: Node, freeBytes: MetricsSources["freeBytes"]): readonly Metric[] {
  const { wal, checkpoints } = node;
  const disk =
    freeBytes &&
    metric("truba_disk_free_bytes", "Free space of the disk that holds the data.", freeBytes);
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
      "What a write to the log and its fdatasync take.",
      () => wal.statistics.syncDurations,
    ),
    metric(
      "truba_log_segments",
      "Segments that hold entries which no checkpoint holds yet.",
      () => wal.statistics.liveSegments,
    ),
    metric(
      "truba_log_spare_segments",
      "Segments that are made ahead of need.",
      () => wal.statistics.spareSegments,
    ),
    metric(
      "truba_log_disk_bytes",
      "Disk space of the log, spare segments included.",
      () => wal.statistics.diskBytes,
    ),
    metric(
      "truba_checkpoint_rounds_total",
      "Rounds of checkpoints that ended with every partition durable.",
      () => checkpoints.completed,
    ),
    metric(
      "truba_checkpoint_last_timestamp_seconds",
      "When the last of them ended, in seconds since 1970; the start of the node before the first.",
      () => checkpoints.completedMs / 1_000,
    ),
    metric(
      "truba_checkpoint_failed",
      "1 if the last round of checkpoints did not end with every partition durable.",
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
    each("leads", "1 where this node leads the partition.", ({ ledTerm }) => (ledTerm > 0 ? 1 : 0)),
    each("term", "Raft's term.", ({ log }) => log.status().term),
    each("first_position", "First entry that is in the log.", ({ log }) => log.status().first),
    each("last_position", "Last entry that is in the log.", ({ log }) => log.status().last),
    each(
      "committed_position",
      "Last entry that is confirmed.",
      ({ log }) => log.status().committed,
    ),
    each("applied_position", "Last entry that is applied.", ({ position }) => position),
    each(
      "checkpoint_position",
      "Last entry that a durable checkpoint holds.",
      ({ checkpointer }) => checkpointer.position,
    ),
    each(
      "checkpoint_bytes",
      "Disk space of the partition's checkpoints.",
      ({ checkpointer }) => checkpointer.runBytes,
    ),
    each(
      "changed_rows",
      "Rows that changed since the last checkpoint.",
      ({ state }) => state.changedRows,
    ),
    each(
      "state_memory_bytes",
      "Memory of the partition's tables.",
      ({ state }) => state.memoryBytes,
    ),
    each("state_live_bytes", "Rows in them.", ({ state }) => state.liveBytes),
  ];
}

function machineMetrics(node: Node): readonly Metric[] {
  const total = (read: (partition: Partition) => number): number => sum(node.replicas.map(read));
  const totals = () => summedTotals(node.replicas.map(totalsOf));
  const queues = () => firstQueues(node.replicas.flatMap(queuesIn));
  return [
    metric("truba_records", "Records.", () => total(({ stack }) => stack.records.count)),
    metric("truba_once_outcomes", "Outcomes that are remembered by their request ids.", () =>
      total(({ stack }) => stack.once.count),
    ),
    metric(
      "truba_request_ids_bytes",
      "Memory that request ids take. When it is near its limit, writes with new ids wait.",
      () => total(({ stack }) => stack.once.bytes),
    ),
    metric("truba_queues", "Queues.", () => total(({ stack }) => stack.queues.totals.queues)),
    metric("truba_tasks", "Tasks of all queues, by state.", () =>
      samplesBy("state", totals().tasks),
    ),
    metric(
      "truba_queue_tasks",
      `Tasks of a queue, by state; of the first ${limits.queuesShownMaxCount} queues by name.`,
      () =>
        queues().flatMap((stats) =>
          taskStates.map((state) => ({
            labels: { queue: stats.queue, state },
            value: stats[state],
          })),
        ),
    ),
    metric(
      "truba_queue_payload_bytes",
      `Payloads of a queue's tasks; of the first ${limits.queuesShownMaxCount} queues by name.`,
      () =>
        queues().map(({ queue, payloadBytes }) => ({
          labels: { queue },
          value: payloadBytes,
        })),
    ),
    metric("truba_sessions", "Sessions, by state.", () => samplesBy("state", totals().sessions)),
    metric("truba_schedules_failing", "Schedules whose last attempt to fire failed.", () =>
      failingSchedulesCount(node),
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
      unready(node) === undefined ? 1 : 0,
    ),
    metric(
      "truba_replication_factor",
      "Copies that the cluster is to keep.",
      () => node.cluster.replicationFactor,
    ),
    each("up", "1 if this node hears the member.", ({ isUp }) => isUp),
    each("leads", "1 if the member leads a partition.", ({ role }) => role === "leader"),
    each("votes", "1 if the member counts towards a majority.", ({ votes }) => votes),
    each("leaving", "1 while a member of this name is being removed.", (it) => it.isLeaving),
    each("term", "The highest term of the member's partitions.", ({ term }) => term),
    each("lag_entries", "Committed entries that the member has not applied.", ({ lag }) => lag),
    ...connectionMetrics(node.cluster),
    ...inboxMetrics(node.cluster),
  ];
}

/** A wiped node shares its name with the member that it replaces. The series follow the newer. */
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
    each("due", "Due sessions that nobody has taken.", ({ due }) => due),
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
    each("up", "0 while a handler is paused, or its queue is missing.", ({ up }) => Number(up)),
    each("requests_total", "Requests to a handler.", ({ requests }) => requests),
    each(
      "request_seconds_total",
      "Time of the requests to a handler.",
      ({ requestsMs }) => requestsMs / 1_000,
    ),
    each("failures_total", "Deliveries that failed.", ({ failures }) => failures),
  ];
}

function memoryMetrics({ memory }: Node): readonly Metric[] {
  return [
    metric(
      "truba_memory_limit_bytes",
      "The option max-memory, or else the memory of the container or machine.",
      () => memory.budget?.limitBytes ?? 0,
    ),
    metric(
      "truba_memory_data_bytes",
      "Memory of partitions and documents.",
      () => memory.dataBytes,
    ),
    metric(
      "truba_memory_fill_ratio",
      "This node's data as a share of what its limit allows.",
      () => memory.ratio,
    ),
    metric("truba_memory_full", "1 while new data gets MEMORYFULL.", () => Number(memory.refuses)),
  ];
}
