/**
 * Creates a new cluster from the surviving nodes of a cluster that has lost its majority. The most
 * up-to-date parts of all survivors are combined into one backup, which is then restored
 * (restore.ts). The survivors' data is not modified.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Roster } from "../../cluster/roster.ts";
import type { ExportedDocument } from "../../documents/document-export.ts";
import { readManifestState } from "../../partition/manifest-state.ts";
import { decodeManifest } from "../../state/manifest.ts";
import type { StoredIdentity } from "../identity.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { mergeDocument } from "./document-merge.ts";
import { type StoppedDirectory, settingsOf } from "./folder-backup.ts";
import { type RestoreOptions, type Restored, restoreBackup } from "./restore.ts";
import { checkCounts } from "./split.ts";
import {
  type PartitionPart,
  type Survivor,
  survivingBackup,
  survivingFolder,
} from "./survivors.ts";

export interface RecoverOptions extends Pick<
  RestoreOptions,
  "bump" | "partitions" | "members" | "onProgress"
> {
  readonly folder: StoppedDirectory;
  /** The data directories of other survivors. */
  readonly folders?: readonly StoppedDirectory[] | undefined;
  /** Paths of backups of other survivors. */
  readonly backups?: readonly string[] | undefined;
  /** The new data directory, which must be empty and locked. If absent, nothing is written. */
  readonly directory?: string | undefined;
}

export interface RecoveredPartition {
  readonly partition: number;
  /** The path of the data directory or backup that the partition was taken from. */
  readonly source: string;
  /** Term and position of its last entry. */
  readonly term: number;
  readonly position: number;
  /** The log time of the last write, in ms since 1970, or 0 if there was none. */
  readonly timeMs: number;
}

export interface Recovery {
  readonly partitions: readonly RecoveredPartition[];
  readonly documents: number;
  /** The number of documents that were merged from several replicas. */
  readonly mergedDocuments: number;
  /** Descriptions of the survivors' data that could not be carried over to the new cluster. */
  readonly warnings: readonly string[];
  /** This member's part of the restore. Set only if `members` and `directory` were given. */
  readonly share?: Restored;
}

/**
 * The caller must ensure that the old cluster has stopped serving. Before anything is written,
 * throws TrubaError:
 * - BADCONFIG if a survivor belongs to another cluster;
 * - BADVALUE if `partitions` is invalid;
 * - DATADAMAGED if a backup is damaged or a partition has no intact replica;
 * - DATAVERSION.
 *
 * After that, it rejects with the same errors as `restoreBackup`.
 */
export async function recoverCluster(
  environment: Environment,
  options: RecoverOptions,
): Promise<Recovery> {
  const { folder, folders = [], backups = [], directory } = options;
  const { clusterId, clusterName, partitions: count, log } = folder.identity;
  if (log !== undefined) {
    const text = `the log of ${folder.path} is in PostgreSQL, where nodes need no majority; start any node with --log`;
    throw new TrubaError("BADCONFIG", text);
  }
  checkCounts({ from: count, to: options.partitions ?? count });
  const mustBelong = (subject: string, cluster: ClusterSettings): void => {
    if (cluster.clusterId === clusterId && cluster.partitions === count) return;
    const text = `${subject} of the cluster "${cluster.clusterName}" (${cluster.clusterId}), but ${folder.path} belongs to "${clusterName}" (${clusterId})`;
    throw new TrubaError("BADCONFIG", text);
  };
  for (const { path, identity } of folders)
    mustBelong(`${path} is a data directory`, settingsOf(identity));
  const survivors: Survivor[] = [];
  try {
    for (const path of backups) {
      const backup = await survivingBackup(environment, path);
      survivors.push(backup);
      mustBelong(`${path} is a backup`, backup.cluster);
    }
    // The order matters: among equally up-to-date replicas, the first is used.
    for (const each of [...folders.toReversed(), folder])
      survivors.unshift(await survivingFolder(environment, each));
    const warnings = survivors.flatMap((survivor) => survivor.warnings);
    const roster = newestIdentity([folder, ...folders]).membership?.roster;
    const best = bestReplicas(survivors, { count, roster, warnings });
    const partitions = best.map(({ found }) => found);
    const { documents, mergedDocuments } = await mergedDocumentsOf(environment, {
      survivors,
      warnings,
    });
    let restored: Restored | undefined;
    if (directory !== undefined) {
      const parts = [...best.map(({ part }) => part), ...documents];
      const header = {
        // Partition 0 holds the roster, so its source has the latest replication factor.
        ...must(best[0]).survivor.cluster,
        level: Math.max(...best.map(({ survivor }) => survivor.cluster.level)),
        createdAtMs: environment.clock.wallMs(),
        estimatedBytes: parts.flatMap(({ files }) => files).reduce((sum, f) => sum + f.bytes, 0),
      };
      const chunks = encodeBackup(header, toAsyncIterable(parts));
      // Logs that end in the same entry are identical (thesis §3.5), on any survivor.
      const contentId = partitions.map(({ term, position }) => `${term}:${position}`).join();
      restored = await restoreBackup(environment, { ...options, directory, chunks, contentId });
    }
    const recovery = { partitions, documents: documents.length, mergedDocuments, warnings };
    return options.members && restored ? { ...recovery, share: restored } : recovery;
  } finally {
    for (const survivor of survivors) await survivor.close();
  }
}

/** Returns the identity of the data directory with the latest roster. */
export function newestIdentity(folders: readonly StoppedDirectory[]): StoredIdentity {
  return must(folders.toSorted((a, b) => versionOf(b) - versionOf(a))[0]).identity;
}

function versionOf({ identity }: StoppedDirectory): number {
  return identity.membership?.roster.version ?? 0;
}

interface Candidate {
  readonly survivor: Survivor;
  readonly part: PartitionPart;
  readonly found: RecoveredPartition;
}

/**
 * Picks a replica per partition. Throws TrubaError DATADAMAGED, listing partitions that have none.
 */
function bestReplicas(
  survivors: readonly Survivor[],
  { count, roster, warnings }: { count: number; roster: Roster | undefined; warnings: string[] },
): Candidate[] {
  const ids = Array.from({ length: count }, (_, id) => id);
  const best = ids.map((id) => bestReplica(survivors, id, warnings));
  const [first, ...others] = ids.filter((id) => best[id] === undefined);
  if (first === undefined) return best.map((candidate) => must(candidate));
  const reasons = survivors
    .map(({ partitions }) => partitions[first])
    .filter((part) => typeof part === "string");
  const holders = (roster?.members ?? []).filter(({ replicas }) => replicas[first] !== 0);
  if (roster?.placement !== undefined)
    reasons.push(`its replicas were on ${holders.map(({ name }) => name).join(", ")}`);
  if (others.length > 0)
    reasons.push(`other partitions without an intact replica: ${others.join(", ")}`);
  const text = `partition ${first} has no intact replica: ${reasons.join("; ")}; use --with to add another data directory or a backup of this cluster, even an old one`;
  throw new TrubaError("DATADAMAGED", text);
}

/**
 * Picks the most up-to-date log by Raft's election rule (thesis §3.6.1): the higher last term wins,
 * then the longer log. A longer log with an earlier last term ends in entries that were
 * overwritten.
 */
function bestReplica(
  survivors: readonly Survivor[],
  partition: number,
  warnings: string[],
): Candidate | undefined {
  const candidates: Candidate[] = [];
  for (const survivor of survivors) {
    const { path: source } = survivor;
    const part = survivor.partitions[partition];
    if (part === undefined) continue;
    if (typeof part === "string") {
      warnings.push(`partition ${partition} of ${source} was skipped: ${part}`);
      continue;
    }
    const { state } = decodeManifest(part.manifest, source, partition);
    const { term, position, timestamp: timeMs } = readManifestState(state ?? {}, partition);
    candidates.push({ survivor, part, found: { partition, source, term, position, timeMs } });
  }
  return candidates.toSorted(
    ({ found: a }, { found: b }) => b.term - a.term || b.position - a.position,
  )[0];
}

/** Returns the merged documents, sorted by name. */
async function mergedDocumentsOf(
  environment: Environment,
  { survivors, warnings }: { readonly survivors: readonly Survivor[]; readonly warnings: string[] },
): Promise<{ documents: ExportedDocument[]; mergedDocuments: number }> {
  const replicas = new Map<string, ExportedDocument[]>();
  for (const replica of survivors.flatMap((survivor) => survivor.documents))
    replicas.set(replica.name, [...(replicas.get(replica.name) ?? []), replica]);
  const documents: ExportedDocument[] = [];
  let mergedDocuments = 0;
  for (const name of [...replicas.keys()].toSorted()) {
    const merged = await mergeDocument(environment, must(replicas.get(name)));
    documents.push(merged.document);
    if (merged.isMerged) mergedDocuments++;
    if (merged.leftOut > 0)
      warnings.push(`document ${name} lacks ${merged.leftOut} transactions that cannot be merged`);
  }
  return { documents, mergedDocuments };
}

async function* toAsyncIterable(parts: readonly BackupPart[]): AsyncGenerator<BackupPart> {
  yield* parts;
}
