/** Metrics of a log in PostgreSQL. Those of the inbox have no sample while it is unknown. */
import type { DatabaseStatus } from "../../protocol/node-status.ts";
import { type Metric, metricsOfOne } from "./metrics-registry.ts";

export function postgresMetrics(status: () => DatabaseStatus | undefined): readonly Metric[] {
  const database = metricsOfOne("truba_database", status);
  const inbox = metricsOfOne("truba_database_inbox", () => status()?.inbox);
  return [
    database("connected", "1 if PostgreSQL is reachable.", (is) => is.connection !== "unavailable"),
    database(
      "polling",
      "1 if the node polls PostgreSQL because its notifications do not arrive.",
      (is) => is.connection === "polling",
    ),
    database(
      "losses_total",
      "Times that PostgreSQL lost entries of a partition's log, as after a failover.",
      (is) => is.losses,
    ),
    database(
      "lost_operations_total",
      "Operations that this node wrote and PostgreSQL then lost.",
      (is) => is.lostOperations,
    ),
    inbox(
      "waiting",
      "Pushes from committed SQL transactions that are not in the log yet.",
      (is) => is.waiting,
    ),
    inbox(
      "refused",
      "Pushes from committed SQL transactions that were refused and are being retried.",
      (is) => is.refused,
    ),
    inbox(
      "oldest_seconds",
      "Age of the oldest waiting or refused push from an SQL transaction.",
      (is) => is.oldestMs / 1_000,
    ),
  ];
}
