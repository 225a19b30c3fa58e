/**
 * Prometheus' text format. Only this file uses prom-client. It counts nothing itself and reads the
 * values at each scrape.
 */
import type { Histogram as Delays } from "node:perf_hooks";
import { Registry, collectDefaultMetrics } from "prom-client";
import { must } from "../../base/assert.ts";
import type { Histogram } from "../../base/histogram.ts";
import { EventLoopDelay } from "../status/event-loop-delay.ts";

type Labels = Readonly<Record<string, string | number>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface LabelledHistogram {
  readonly labels: Labels;
  readonly histogram: Histogram;
}

export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly read: () =>
    | number
    | readonly Sample[]
    | Histogram
    | { readonly histograms: readonly LabelledHistogram[] };
}

/** Names follow Prometheus' conventions: base units, and `_total` makes a counter. */
export function metric(name: string, help: string, read: Metric["read"]): Metric {
  return { name, help, read };
}

/** Returns a factory for metrics that have one sample per item. */
export function metricsOfEach<Item>(
  prefix: string,
  items: () => readonly Item[],
  labelsOf: (item: Item) => Labels,
) {
  return (name: string, help: string, read: (item: Item) => number | boolean): Metric =>
    metric(`${prefix}_${name}`, help, () =>
      items().map((item) => ({ labels: labelsOf(item), value: Number(read(item)) })),
    );
}

/** Returns a factory for metrics that have no sample while their item is absent. */
export function metricsOfOne<Item>(prefix: string, read: () => Item | undefined) {
  const items = () => [read()].filter((item) => item !== undefined);
  return metricsOfEach(prefix, items, () => ({}));
}

/** A sample for each value of one label. */
export function samplesBy(label: string, values: Readonly<Record<string, number>>): Sample[] {
  return Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));
}

/** Default process metrics that break Prometheus' conventions: gauges named like counters. */
const unconventional = [
  "nodejs_active_handles_total",
  "nodejs_active_requests_total",
  "nodejs_active_resources_total",
];

/** `ofProcess` adds process metrics. Avoid it in tests: its GC observer can never be removed. */
export function registryOf(metrics: readonly Metric[], ofProcess: boolean): MetricsRegistry {
  const registry = new Registry();
  if (ofProcess) {
    // Its own monitor would wake an idle server a hundred times a second.
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 2 ** 30 });
    for (const name of unconventional) registry.removeSingleMetric(name);
    metrics = [...lagMetrics(), ...metrics];
  }
  // prom-client's classes keep their own counts, and its histogram cannot be set from outside.
  for (const { name, help, read } of metrics) {
    registry.removeSingleMetric(name);
    registry.registerMetric({
      name,
      get: () => ({ name, help, ...scraped(name, read()) }),
    } as never);
  }
  return registry;
}

/** Replaces prom-client's figures of the event loop. Each covers the time since its last scrape. */
function lagMetrics(): Metric[] {
  const figures: Record<string, [string, (delays: Delays) => number]> = {
    min: ["minimum", ({ min }) => min],
    max: ["maximum", ({ max }) => max],
    mean: ["mean", ({ mean }) => mean],
    stddev: ["standard deviation", ({ stddev }) => stddev],
    p50: ["median", (delays) => delays.percentile(50)],
    p90: ["90th percentile", (delays) => delays.percentile(90)],
    p99: ["99th percentile", (delays) => delays.percentile(99)],
  };
  return Object.entries(figures).map(([name, [text, figure]]) => {
    const delay = new EventLoopDelay();
    delay.start();
    return metric(
      `nodejs_eventloop_lag_${name}_seconds`,
      `The ${text} of the event loop's delays.`,
      () => delay.read((delays) => (delays.count === 0 ? 0 : figure(delays) / 1e9)),
    );
  });
}

export type MetricsRegistry = Pick<Registry, "contentType" | "metrics">;

/** Converts a reading to prom-client's format. */
function scraped(name: string, value: ReturnType<Metric["read"]>): object {
  const type = name.endsWith("_total") ? "counter" : "gauge";
  if (typeof value === "number") return { type, values: [{ labels: {}, value }] };
  if ("bounds" in value)
    return { type: "histogram", values: bucketsOf(name, { labels: {}, histogram: value }) };
  if ("histograms" in value)
    return { type: "histogram", values: value.histograms.flatMap((each) => bucketsOf(name, each)) };
  // Prometheus rejects two samples with the same labels.
  const distinct = new Map(value.map((sample) => [JSON.stringify(sample.labels), sample]));
  return { type, values: [...distinct.values()] };
}

function bucketsOf(name: string, { labels, histogram }: LabelledHistogram): readonly object[] {
  const { bounds, counts, count, sum } = histogram;
  let below = 0;
  const buckets = bounds.map((bound, i) => {
    below += must(counts[i]);
    return { metricName: `${name}_bucket`, labels: { ...labels, le: bound }, value: below };
  });
  return [
    ...buckets,
    { metricName: `${name}_bucket`, labels: { ...labels, le: "+Inf" }, value: count },
    { metricName: `${name}_sum`, labels, value: sum },
    { metricName: `${name}_count`, labels, value: count },
  ];
}
