/** Metrics of single queues: the first ones by name, and those of any name that are late. */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { counters, timings } from "../../machines/queues/health/counters.ts";
import type { Totals } from "../../machines/queues/health/outcomes.ts";
import { comparatorOf } from "../../machines/queues/queue-search.ts";
import { taskStates } from "../../machines/queues/rows/delivery-row.ts";
import type { Node } from "../../node/node.ts";
import type { QueueHealth, QueueStats } from "../../protocol/results/queue-results.ts";
import { type Metric, metric, metricsOfEach } from "./metrics-registry.ts";

interface ShownQueue extends QueueStats {
  readonly health: QueueHealth;
  readonly totals: Totals | undefined;
}

const labelsOf = ({ queue }: ShownQueue) => ({ queue });

export function queueMetrics(node: Node): readonly Metric[] {
  const queues = oncePerScrape(() => shownQueues(node));
  const each = metricsOfEach("truba_queue", queues, labelsOf);
  const total = (name: keyof typeof counters, help: string): Metric =>
    each(
      `${name}_total`,
      `${help}, counted by the leader.`,
      (it) => it.totals?.counts[counters[name]] ?? 0,
    );
  const histogram = (name: keyof typeof timings, help: string): Metric =>
    metric(`truba_queue_${name}_seconds`, `${help}, counted by the leader.`, () => ({
      histograms: queues().flatMap((it) =>
        it.totals === undefined
          ? []
          : { labels: labelsOf(it), histogram: it.totals.times[timings[name]] },
      ),
    }));
  return [
    metric("truba_queue_tasks", "Tasks by queue and state.", () =>
      queues().flatMap((it) =>
        taskStates.map((state) => ({ labels: { queue: it.queue, state }, value: it[state] })),
      ),
    ),
    each("payload_bytes", "Total task payload size by queue.", (it) => it.payloadBytes),
    each("retrying_tasks", "Delayed tasks that wait for a retry.", (it) => it.health.retrying),
    each(
      "oldest_wait_seconds",
      "How long the oldest ready task has waited since it was due.",
      ({ health }) => health.oldestWaitMs / 1_000,
    ),
    each(
      "longest_run_seconds",
      "How long the oldest lease has been held.",
      ({ health }) => (health.longest?.runMs ?? 0) / 1_000,
    ),
    each(
      "drain_seconds",
      "Time until the queue is empty, at the recent rates; +Inf if the backlog does not shrink.",
      ({ health }) => (health.drainMs ?? Infinity) / 1_000,
    ),
    each(
      "late",
      "1 if tasks have waited too long, and the queue makes no progress or falls behind.",
      ({ health }) => health.late !== undefined,
    ),
    each(
      "failing",
      "1 if most of the queue's latest deliveries have failed.",
      ({ health }) => health.failing === true,
    ),
    total("added", "Pushed tasks"),
    total("done", "Deliveries that succeeded"),
    total("failed", "Deliveries that failed"),
    total("dead", "Tasks that died"),
    histogram("wait", "Time that a due task waits for its delivery"),
    histogram("run", "Time from a task's delivery until it succeeds or fails"),
  ];
}

function shownQueues({ replicas, requests }: Node): ShownQueue[] {
  const nowMs = requests.logTimeMs;
  const machines = replicas.map(({ stack }) => stack.queues);
  const first = (sort: "name" | "trouble", count: number) =>
    machines
      .flatMap((machine) => machine.rank({ sort, count }, nowMs).first)
      .sort(comparatorOf({}))
      .slice(0, count);
  // Short waits would select other queues at each scrape, and each is a new series.
  const troubled = first("trouble", limits.troubledQueuesInMetricsMaxCount).filter(
    ({ value }) => value >= limits.unattendedAfterMs,
  );
  const all = [...first("name", limits.queuesShownMaxCount), ...troubled];
  const names = [...new Set(all.map(({ name }) => name))];
  const shown = machines.flatMap((machine) =>
    machine.describe(names, nowMs).map((stats) => ({
      ...stats,
      health: must(stats.health),
      totals: machine.dashboard.totalsOf(stats.queue),
    })),
  );
  return shown.sort((a, b) => (a.queue < b.queue ? -1 : 1));
}

/** A scrape reads all its metrics in one synchronous pass. */
function oncePerScrape<Value>(read: () => Value): () => Value {
  let value: Value | undefined;
  return () => {
    if (value === undefined) queueMicrotask(() => (value = undefined));
    return (value ??= read());
  };
}
