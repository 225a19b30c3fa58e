/** Reports the state of the PostgreSQL connection for status, INFO and metrics. */
import type { ClusterView } from "../cluster/cluster-view.ts";
import { type Metric, metricsOfEach } from "./http/metrics-registry.ts";

interface DatabaseStatus {
  readonly name: string;
  readonly connection: "connected" | "polling" | "unavailable";
  readonly losses: number;
  readonly lostOperations: number;
}

/** `undefined` if the node uses the built-in log instead of PostgreSQL. */
export function databaseStatus({ database }: ClusterView): DatabaseStatus | undefined {
  if (database === undefined) return undefined;
  const { name, trouble, notifies, losses, lostOperations } = database;
  const working = notifies ? "connected" : "polling";
  return {
    name,
    connection: trouble === undefined ? working : "unavailable",
    losses,
    lostOperations,
  };
}

export function databaseWarning({ database }: ClusterView): string | undefined {
  if (database?.trouble !== undefined) return `the database is unavailable: ${database.trouble}`;
  if (database === undefined || database.losses === 0) return undefined;
  return `the database has lost acknowledged writes since this node started, at least ${database.lostOperations} of them made through this node`;
}

/** The database's lines in INFO. */
export function databaseInfo(cluster: ClusterView): (readonly [string, string])[] {
  const status = databaseStatus(cluster);
  if (status === undefined) return [];
  return [
    ["truba_database", status.name],
    ["truba_database_connection", status.connection],
  ];
}

export function connectionMetrics(cluster: ClusterView): readonly Metric[] {
  const first = databaseStatus(cluster);
  if (first === undefined) return [];
  const each = metricsOfEach(
    "truba_database",
    () => [databaseStatus(cluster) ?? first],
    () => ({}),
  );
  return [
    each("connected", "1 if the database is reachable.", (is) => is.connection !== "unavailable"),
    each(
      "polling",
      "1 if the node polls because notifications do not arrive.",
      (is) => is.connection === "polling",
    ),
    each(
      "losses_total",
      "Times a partition's log was found to have lost entries.",
      (is) => is.losses,
    ),
    each(
      "lost_operations_total",
      "Lost operations that were written through this node.",
      (is) => is.lostOperations,
    ),
  ];
}
