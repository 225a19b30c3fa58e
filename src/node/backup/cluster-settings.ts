/** The cluster settings that are recorded in a backup header. */
import type { StoredIdentity } from "../identity/identity.ts";
import type { BackupHeader } from "./backup-format.ts";

export type ClusterSettings = Omit<BackupHeader, "level" | "createdAtMs" | "estimatedBytes">;

type Known = Pick<StoredIdentity, "clusterId" | "clusterName" | "partitions" | "placement"> & {
  readonly membership?: StoredIdentity["membership"] | undefined;
};

/** `namedFactor` is the configured replication factor, used if the node has no roster. */
export function clusterOf(identity: Known, namedFactor: number | undefined): ClusterSettings {
  const { clusterId, clusterName, partitions, membership } = identity;
  const replicationFactor = membership?.roster.factor ?? namedFactor ?? 0;
  const { placement } = membership?.roster ?? identity;
  const settings = { clusterId, clusterName, partitions, replicationFactor };
  return placement === "spread" ? { ...settings, placement } : settings;
}
