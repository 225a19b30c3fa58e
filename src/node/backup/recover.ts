/**
 * Makes a new cluster from the survivors of one that has lost its majority. The best parts of all
 * survivors form one backup, which is restored (restore.ts). The survivors are only read.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { ExportedDocument } from "../../documents/document-export.ts";
import { readManifestState } from "../../partition/manifest-state.ts";
import { decodeManifest } from "../../state/manifest.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { mergeDocument } from "./document-merge.ts";
import type { StoppedFolder } from "./folder-backup.ts";
import { type RestoreOptions, restoreBackup } from "./restore.ts";
import {
  type PartitionPart,
  type Survivor,
  survivingBackup,
  survivingFolder,
} from "./survivors.ts";

export interface RecoverOptions extends Pick<RestoreOptions, "bump" | "onProgress"> {
  readonly folder: StoppedFolder;
  /** Paths of backups of other survivors. */
  readonly backups?: readonly string[] | undefined;
  /** The new data directory: empty, and locked by the caller. Absent: nothing is written. */
  readonly directory?: string | undefined;
}

export interface RecoveredPartition {
  readonly partition: number;
  /** The path of the folder or backup that it comes from. */
  readonly source: string;
  /** Term and position of its last entry. */
  readonly term: number;
  readonly position: number;
  /** Log time of its last write, in ms since 1970; 0: it has had none. */
  readonly timeMs: number;
}

export interface Recovery {
  readonly partitions: readonly RecoveredPartition[];
  readonly documents: number;
  /** Those of them that were made of several replicas. */
  readonly mergedDocuments: number;
  /** Sentences on what the survivors hold, and the new cluster does not get from them. */
  readonly warnings: readonly string[];
}

/**
 * The caller makes sure that the old cluster serves no more. Throws TrubaError BADCONFIG for a
 * backup of another cluster, DATADAMAGED for a damaged backup or a partition without a sound
 * replica, or DATAVERSION; nothing is written then. Later it rejects as `restoreBackup` does.
 */
export async function recoverCluster(
  environment: Environment,
  options: RecoverOptions,
): Promise<Recovery> {
  const { folder, backups = [], directory } = options;
  const { clusterId, clusterName, partitions: count, log } = folder.identity;
  if (log !== undefined) {
    const text = `the log of ${folder.path} is in PostgreSQL, where nodes need no majority; start any node with --log`;
    throw new TrubaError("BADCONFIG", text);
  }
  const survivors: Survivor[] = [];
  try {
    for (const path of backups) {
      const backup = await survivingBackup(environment, path);
      survivors.push(backup);
      const { cluster } = backup;
      if (cluster.clusterId === clusterId && cluster.partitions === count) continue;
      const text = `${path} is a backup of the cluster "${cluster.clusterName}" (${cluster.clusterId}), and ${folder.path} belongs to "${clusterName}" (${clusterId})`;
      throw new TrubaError("BADCONFIG", text);
    }
    survivors.unshift(await survivingFolder(environment, folder));
    const warnings = survivors.flatMap((survivor) => survivor.warnings);
    const best = Array.from({ length: count }, (_, id) => bestReplica(survivors, id, warnings));
    const { documents, mergedDocuments } = await mergedDocumentsOf(environment, {
      survivors,
      warnings,
    });
    if (directory !== undefined) {
      const parts = [...best.map(({ part }) => part), ...documents];
      const header = {
        // The first partition holds the roster, so its source knows the latest replication factor.
        ...must(best[0]).survivor.cluster,
        level: Math.max(...best.map(({ survivor }) => survivor.cluster.level)),
        createdAtMs: environment.clock.wallMs(),
        estimatedBytes: parts.flatMap(({ files }) => files).reduce((sum, f) => sum + f.bytes, 0),
      };
      const chunks = encodeBackup(header, inTurn(parts));
      await restoreBackup(environment, { ...options, directory, chunks });
    }
    const partitions = best.map(({ found }) => found);
    return { partitions, documents: documents.length, mergedDocuments, warnings };
  } finally {
    for (const survivor of survivors) await survivor.close();
  }
}

interface Candidate {
  readonly survivor: Survivor;
  readonly part: PartitionPart;
  readonly found: RecoveredPartition;
}

/**
 * The most up-to-date log, by the rule of Raft's elections (thesis §3.6.1): the later last term,
 * then the greater length. A longer log of an earlier term ends in entries that were overwritten.
 */
function bestReplica(
  survivors: readonly Survivor[],
  partition: number,
  warnings: string[],
): Candidate {
  const candidates: Candidate[] = [];
  const reasons: string[] = [];
  for (const survivor of survivors) {
    const { path: source } = survivor;
    const part = must(survivor.partitions[partition]);
    if (typeof part === "string") {
      reasons.push(part);
      warnings.push(`partition ${partition} of ${source} is not used: ${part}`);
      continue;
    }
    const { state } = decodeManifest(part.manifest, source, partition);
    const { term, position, timestamp: timeMs } = readManifestState(state ?? {}, partition);
    candidates.push({ survivor, part, found: { partition, source, term, position, timeMs } });
  }
  const [best] = candidates.toSorted(
    ({ found: a }, { found: b }) => b.term - a.term || b.position - a.position,
  );
  if (best !== undefined) return best;
  const text = `partition ${partition} has no sound replica: ${reasons.join("; ")}; add a backup of this cluster with --with, even an old one`;
  throw new TrubaError("DATADAMAGED", text);
}

/** In the order of their names. */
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

async function* inTurn(parts: readonly BackupPart[]): AsyncGenerator<BackupPart> {
  yield* parts;
}
