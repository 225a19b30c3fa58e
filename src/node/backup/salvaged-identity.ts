/**
 * Derives what a recovery needs of a lost `node.json` from the other files: the node's id from a
 * segment, the number of partitions from their directories, and the members from partition 0. The
 * cluster's id and name are in no other file.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { isDatabaseToken } from "../../log/database/database-token.ts";
import { readManifestState } from "../../partition/manifest-state.ts";
import { readManifest } from "../../state/manifest.ts";
import { readHeader } from "../../wal/evidence.ts";
import { decodeSegmentHeader } from "../../wal/format.ts";
import { type LogFiles, SalvagedLog } from "../../wal/salvaged-log.ts";
import { isDamage } from "../replicas/disk-replicas.ts";
import { type StoredIdentity, identityDefaults, randomName } from "../identity/identity.ts";
import { partitionDirectory } from "../replicas/partition-directory.ts";
import { firstReplicationFactor } from "../identity/replication-factor.ts";
import { Progress, type RecoveryStep } from "./recovery-progress.ts";
import { SalvagedPartitions } from "./salvaged-partitions.ts";
import { SourceDisk } from "./source-disk.ts";

export const unknownClusterId = "unknown";

/** Changes nothing. Throws TrubaError DATADAMAGED or DATAVERSION, or a system error. */
export async function salvageIdentity(
  environment: Environment,
  path: string,
  onStep?: (step: RecoveryStep) => void,
): Promise<StoredIdentity> {
  const progress = new Progress(onStep);
  progress.begin(`Identifying ${path}`);
  const disk = new SourceDisk(environment, progress.read);
  const files = disk.overlay();
  const ids = namesIn(files, `${path}/partitions`, /^\d{4}$/).map(Number);
  const nodeId = nodeIdIn(files, `${path}/wal`);
  if (nodeId === undefined || !areAll(ids, { files, directory: `${path}/wal`, nodeId })) {
    const text = `${path}/node.json is lost, and so are the files that it could be derived from; put any earlier copy of it back, or restore a backup with "truba restore"`;
    throw new TrubaError("DATADAMAGED", text);
  }
  const identity: StoredIdentity = {
    format: 1,
    clusterId: unknownClusterId,
    clusterName: identityDefaults.clusterName,
    nodeId,
    name: randomName(environment.random),
    partitions: ids.length,
    ...firstReplicationFactor(undefined),
  };
  if (ids.some((id) => isFromDatabase(files, path, id))) return { ...identity, log: "store" };
  const values = { async read() {} };
  const salvage = new SalvagedPartitions(environment, { folder: { path, identity }, disk, values });
  await salvage.replicasOf(0).finally(() => salvage.close());
  await disk.confirmErrors();
  const { roster } = salvage;
  return { ...identity, ...(roster && { membership: { roster, isReplaceable: false } }) };
}

/** A start creates the directories of all partitions, also of those that are on other nodes. */
function areAll(ids: readonly number[], log: LogFiles): boolean {
  if (ids.at(-1) !== ids.length - 1) return false;
  return new SalvagedLog(log).replicasOf(ids.length).every(({ lastIndex }) => lastIndex === 0);
}

function nodeIdIn(files: FileSystem, directory: string): number | undefined {
  for (const name of namesIn(files, directory, /\.(wal|val)$/).toReversed()) {
    const handle = files.openSync(`${directory}/${name}`, "read");
    try {
      const header = decodeSegmentHeader(readHeader(handle));
      if (header !== undefined) return header.nodeId;
    } finally {
      handle.closeSync();
    }
  }
  return undefined;
}

function isFromDatabase(files: FileSystem, path: string, id: number): boolean {
  try {
    const state = readManifest(files, partitionDirectory(path, id), id)?.state;
    return isDatabaseToken(Buffer.from(state ? readManifestState(state, id).token : "", "hex"));
  } catch (error) {
    if (isDamage(error)) return false;
    throw error;
  }
}

function namesIn(files: FileSystem, directory: string, pattern: RegExp): string[] {
  const names = files.existsSync(directory) ? files.listSync(directory) : [];
  return names.filter((name) => pattern.test(name));
}
