/** Metrics of a log in PostgreSQL. Those of the inbox have no sample while it is unknown. */
import type { DatabaseStatus } from "../../protocol/node-status.ts";
import { type Metric, metricsOfOne } from "./metrics-registry.ts";

export function postgresMetrics(status: () => DatabaseStatus | undefined): readonly Metric[] {
  const database = metricsOfOne("truba_database", status);
  const inbox = metricsOfOne("truba_database_inbox", () => status()?.inbox);
  return [
    database(
      "connected",
      "1 if the database is reachable.",
      (is) => is.connection !== "unavailable",
    ),
    database(
      "polling",
      "1 if the node polls because notifications do not arrive.",
      (is) => is.connection === "polling",
    ),
    database(
      "losses_total",
      "Times a partition's log was found to have lost entries.",
      (is) => is.losses,
    ),
    database(
      "lost_operations_total",
      "Lost operations that were written through this node.",
      (is) => is.lostOperations,
    ),
    inbox("waiting", "Committed pushes that are not in the log yet.", (is) => is.waiting),
    inbox(
      "refused",
      "Committed pushes that were refused and are being retried.",
      (is) => is.refused,
    ),
    inbox(
      "oldest_seconds",
      "Age of the oldest waiting or refused push.",
      (is) => is.oldestMs / 1_000,
    ),
  ];
}
