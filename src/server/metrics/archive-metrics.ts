/** Metrics of a node's archive. */
import type { ArchiveReport } from "../../node/archive/archive-options.ts";
import { hasLastingProblem } from "../status/archive-status.ts";
import { type Metric, metricsOfOne } from "./metrics-registry.ts";

export function archiveMetrics(report: () => ArchiveReport | undefined): readonly Metric[] {
  const archive = metricsOfOne("truba_archive", report);
  return [
    archive(
      "lag_seconds",
      "Age of the oldest write that is not archived. In a cluster, the age of the last backup.",
      ({ lagMs }) => lagMs / 1_000,
    ),
    archive(
      "lag_limit_seconds",
      "The value of truba_archive_lag_seconds above which the status warns.",
      ({ lagLimitMs }) => lagLimitMs / 1_000,
    ),
    archive(
      "base_timestamp_seconds",
      "Unix time when the archive's last full backup ended; 0 if none is known.",
      ({ baseAtMs = 0 }) => baseAtMs / 1_000,
    ),
    archive(
      "held_bytes",
      "Size of the log segments that are kept only because they are not archived yet.",
      ({ heldBytes }) => heldBytes,
    ),
    archive(
      "damaged_values",
      "Values that are missing from the archive's last full backup because they are damaged.",
      ({ damagedValues }) => damagedValues,
    ),
    archive(
      "failing",
      "1 if the archive needs attention: it belongs to another node, this node was started without the archive option, or a problem persists.",
      hasLastingProblem,
    ),
  ];
}
