/** Metrics of the values that stay on disk. */
import type { ValueStore } from "../../values/value-store.ts";
import { type Metric, metric } from "./metrics-registry.ts";

export function valueMetrics(values: ValueStore): readonly Metric[] {
  return [
    metric(
      "truba_values_live_bytes",
      "Size of the values that are stored on disk instead of in memory.",
      () => values.status.liveBytes,
    ),
    metric(
      "truba_values_dead_bytes",
      "Disk space of deleted values that compaction has not freed yet.",
      () => values.status.deadBytes,
    ),
    metric(
      "truba_values_files",
      "Files outside the log that hold large values.",
      () => values.status.files,
    ),
    metric(
      "truba_values_cache_bytes",
      "Memory used by cached values.",
      () => values.status.cacheBytes,
    ),
    metric("truba_values_cache_hits_total", "Values found in the cache.", () => values.status.hits),
    metric(
      "truba_values_cache_misses_total",
      "Values that had to be read from disk for a request.",
      () => values.status.misses,
    ),
    metric(
      "truba_values_wait_seconds_total",
      "Total time spent waiting for values that were not in the cache.",
      () => values.status.waitedMs / 1_000,
    ),
    metric(
      "truba_values_read_bytes_total",
      "Size of the values read from disk, for requests or in advance.",
      () => values.status.readBytes,
    ),
    metric(
      "truba_values_copied_bytes_total",
      "Bytes that compaction has copied to free the space of deleted values.",
      () => values.status.copiedBytes,
    ),
    metric(
      "truba_values_scrubbed_bytes_total",
      "Size of the values that the weekly check for damage has read.",
      () => values.status.scrubbedBytes,
    ),
    metric(
      "truba_values_received_bytes_total",
      "Size of the values received with checkpoints of other nodes.",
      () => values.status.receivedBytes,
    ),
    metric(
      "truba_values_repaired_total",
      "Damaged values that were replaced with the copy of another replica.",
      () => values.status.repaired,
    ),
    metric(
      "truba_values_damaged",
      "Values on disk whose last read has found damage.",
      () => values.status.damaged,
    ),
    metric(
      "truba_values_unreadable",
      "Values on disk that cannot be read now. Work that needs them waits.",
      () => values.unreadable.count,
    ),
  ];
}
