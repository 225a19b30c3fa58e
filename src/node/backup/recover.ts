/**
 * Creates a new cluster from what is intact in damaged data directories, or in the survivors of a
 * cluster that has lost its majority. The most up-to-date parts of all of them are combined into one
 * backup, which is then restored (restore.ts). The survivors' data is not modified.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { firstLevel } from "../../base/feature-level.ts";
import { nextTurn } from "../../base/time/clock.ts";
import type { ExportedDocument } from "../../documents/document-export.ts";
import type { ValueHolder } from "../../machines/value-holders.ts";
import { type ExportedPartition, exportedBytesOf } from "../../partition/exported-partition.ts";
import type { StoredIdentity } from "../identity/identity.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { damageWarnings } from "./backup-reader.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { mergeDocument } from "./document-merge.ts";
import { emptyPartitions } from "./empty-partitions.ts";
import { type StoppedDirectory, settingsOf } from "./folder-backup.ts";
import { type DamagedValues, RecoveredValues } from "./recovered-values.ts";
import { Progress, type RecoveryStep } from "./recovery-progress.ts";
import { RecoveryRefusal } from "./recovery-refusal.ts";
import {
  type Candidate,
  type LostPartition,
  type RecoveredPartition,
  bestReplica,
  lostPartitions,
} from "./replica-choice.ts";
import { type RestoreOptions, type Restored, restoreBackup } from "./restore.ts";
import { unknownClusterId } from "./salvaged-identity.ts";
import { SourceDisk } from "./source-disk.ts";
import { checkCounts } from "./split.ts";
import { type BackupSource, type Survivor, survivingBackup, survivingFolder } from "./survivors.ts";

export interface RecoverOptions extends Pick<
  RestoreOptions,
  "bump" | "partitions" | "members" | "onProgress" | "beforeFinish" | "onUntagged"
> {
  readonly folder: StoppedDirectory;
  /** The data directories of other survivors. */
  readonly folders?: readonly StoppedDirectory[] | undefined;
  /** Backups of other survivors, or their paths. */
  readonly backups?: readonly (BackupSource | string)[] | undefined;
  /** The partitions that start empty. It must list exactly those without an intact replica. */
  readonly emptyPartitions?: readonly number[] | undefined;
  /** The new data directory, which must be empty and locked. If absent, nothing is written. */
  readonly directory?: string | undefined;
  /** Called often in every phase. */
  readonly onStep?: ((step: RecoveryStep) => void) | undefined;
  /** Receives every item that has a damaged value, once for each such value. */
  readonly onDamagedItem?: ((item: ValueHolder) => void) | undefined;
}

export interface Recovery {
  readonly partitions: readonly RecoveredPartition[];
  /** The partitions that start empty. */
  readonly lost: readonly LostPartition[];
  /** The items whose values no survivor has intact. They are kept, and marked as damaged. */
  readonly damaged: readonly DamagedValues[];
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
 * - BADVALUE if `partitions` or `emptyPartitions` is invalid;
 * - DATADAMAGED if a backup is damaged, or a partition has no intact replica and may not be empty;
 * - DATAVERSION.
 *
 * After that, it rejects with the same errors as `restoreBackup`. A read error that has passed
 * meanwhile is thrown at either time.
 */
export async function recoverCluster(
  environment: Environment,
  options: RecoverOptions,
): Promise<Recovery> {
  const { folder, folders = [], backups = [], onStep } = options;
  const { partitions: count, log } = folder.identity;
  if (log !== undefined) {
    const text = `the log of ${folder.path} is in PostgreSQL, where nodes need no majority; start any node with --log`;
    throw new TrubaError("BADCONFIG", text);
  }
  checkCounts({ from: count, to: options.partitions ?? count });
  const named = [folder, ...folders].map(({ path, identity }) => ({
    path,
    cluster: settingsOf(identity),
  }));
  mustBeOneCluster(named, "a data directory");
  const progress = new Progress(onStep);
  const disk = new SourceDisk(environment, progress.read);
  // The order matters: among equally up-to-date replicas, the first is used.
  const survivors: Survivor[] = [];
  try {
    for (const given of backups) {
      const backup = typeof given === "string" ? { path: given, file: given } : given;
      progress.begin(`Reading ${backup.path}`);
      survivors.push(await survivingBackup(environment, backup, progress.read));
      mustBeOneCluster([...named, ...survivors], "a backup");
    }
    for (const [at, each] of [folder, ...folders].entries()) {
      progress.begin(`Reading ${each.path}`);
      survivors.splice(at, 0, await survivingFolder(environment, each, disk));
    }
    await disk.confirmErrors();
    return await combine(environment, options, { survivors, disk, progress });
  } finally {
    for (const survivor of survivors) await survivor.close();
  }
}

interface Sources {
  readonly survivors: readonly Survivor[];
  readonly disk: SourceDisk;
  readonly progress: Progress;
}

async function combine(
  environment: Environment,
  options: RecoverOptions,
  { survivors, disk, progress }: Sources,
): Promise<Recovery> {
  const { folder, folders = [], emptyPartitions: accepted = [], directory } = options;
  const warnings = survivors.flatMap((survivor) => survivor.warnings);
  const newest = newestIdentity([folder, ...folders]);
  const replicas = Array.from({ length: newest.partitions }, (_, id) =>
    bestReplica(survivors, id, warnings),
  );
  const lost = lostPartitions({ survivors, replicas, accepted, roster: newest.membership?.roster });
  const best = replicas.filter((replica) => replica !== undefined);
  const { documents, mergedDocuments } = await mergedDocumentsOf(environment, {
    survivors,
    warnings,
  });
  const empty = lost.length > 0 ? await replacements(environment, best, lost) : undefined;
  const values = new RecoveredValues(
    replicas.map((each, id) => must(each?.part ?? empty?.get(id))),
    survivors.map((survivor) => survivor.values),
  );
  const parts = [...values.parts, ...documents];
  // Partition 0 holds the roster, so its source has the latest replication factor.
  const settings = [
    replicas[0]?.survivor.cluster,
    settingsOf(newest),
    ...survivors.map(({ cluster }) => cluster),
  ];
  const header = {
    ...(settings.find(isKnown) ?? settingsOf(newest)),
    level: Math.max(firstLevel, ...best.map(({ survivor }) => survivor.cluster.level)),
    createdAtMs: environment.clock.wallMs(),
    estimatedBytes: exportedBytesOf(parts),
  };
  const confirmed = async function* (): AsyncGenerator<BackupPart> {
    yield* parts;
    await disk.confirmErrors();
  };
  progress.begin(
    directory === undefined ? "Checking values" : `Writing ${directory}`,
    header.estimatedBytes,
  );
  const chunks = progress.counted(encodeBackup(header, confirmed()));
  let restored: Restored | undefined;
  if (directory === undefined) for await (const _ of chunks) await nextTurn(environment.clock);
  else {
    const contentId = contentIdOf(replicas);
    restored = await restoreBackup(environment, { ...options, directory, chunks, contentId });
  }
  if (values.damagedCount > 0) progress.begin("Naming damaged items");
  const damaged = await values.damagedByHolder(environment, options.onDamagedItem);
  return {
    partitions: best.map(({ found }) => found),
    lost,
    damaged,
    documents: documents.length,
    mergedDocuments,
    warnings: [
      ...disk.warnings,
      ...warnings,
      ...damageWarnings({ damagedValues: values.damagedCount }),
    ],
    ...(options.members && restored && { share: restored }),
  };
}

/** Throws TrubaError BADCONFIG. */
function mustBeOneCluster(
  sources: readonly { readonly path: string; readonly cluster: ClusterSettings }[],
  kind: string,
): void {
  const { path: first, cluster: own } = must(
    sources.find(({ cluster }) => isKnown(cluster)) ?? sources[0],
  );
  for (const { path, cluster } of sources) {
    if (isKnown(cluster) && cluster.clusterId !== own.clusterId) {
      const text = `${path} is ${kind} of the cluster "${cluster.clusterName}" (${cluster.clusterId}), but ${first} belongs to "${own.clusterName}" (${own.clusterId})`;
      throw new RecoveryRefusal("BADCONFIG", text, { without: path });
    }
    if (cluster.partitions === own.partitions) continue;
    const text = `${path} has ${cluster.partitions} partitions, but ${first} has ${own.partitions}; repeat the command with only one of them`;
    throw new TrubaError("BADCONFIG", text);
  }
}

function isKnown(cluster: ClusterSettings | undefined): boolean {
  return cluster !== undefined && cluster.clusterId !== unknownClusterId;
}

/** Logs that end in the same entry are identical (thesis §3.5), on any survivor. */
function contentIdOf(replicas: readonly (Candidate | undefined)[]): string {
  return replicas
    .map((each) => (each ? `${each.found.term}:${each.found.position}` : "empty"))
    .join();
}

/** Returns the identity of the data directory with the latest roster. */
export function newestIdentity(folders: readonly StoppedDirectory[]): StoredIdentity {
  return must(folders.toSorted((a, b) => versionOf(b) - versionOf(a))[0]).identity;
}

function versionOf({ identity }: StoppedDirectory): number {
  return identity.membership?.roster.version ?? 0;
}

function replacements(
  environment: Environment,
  best: readonly Candidate[],
  lost: readonly LostPartition[],
): Promise<Map<number, ExportedPartition>> {
  // A replica that was catching up may lack the latest settings.
  const latest = best.toSorted((a, b) => b.found.timeMs - a.found.timeMs)[0];
  // The lost numbers are unknown. If an earlier restore took them beyond those of the clock, it did
  // so for the surviving partitions too.
  const number = Math.max(0, ...best.map((replica) => replica.number));
  const model = latest && { id: latest.found.partition, part: latest.part };
  const ids = lost.map(({ partition }) => partition);
  return emptyPartitions(environment, { ids, partitions: best.length + ids.length, model, number });
}

/** Returns the merged documents, sorted by name. */
async function mergedDocumentsOf(
  environment: Environment,
  { survivors, warnings }: { readonly survivors: readonly Survivor[]; readonly warnings: string[] },
): Promise<{ documents: ExportedDocument[]; mergedDocuments: number }> {
  const replicas = new Map<string, ExportedDocument[]>();
  for (const replica of survivors.flatMap((survivor) => survivor.documents))
    replicas.getOrInsert(replica.name, []).push(replica);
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
