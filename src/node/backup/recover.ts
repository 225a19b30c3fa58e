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
import { type ExportedPartition, exportedBytesOf } from "../../partition/exported-partition.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import { type SlotRange, slotRange } from "../../placement/slots.ts";
import type { StoredIdentity } from "../identity.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { damageWarnings } from "./backup-reader.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { mergeDocument } from "./document-merge.ts";
import { emptyPartitions } from "./empty-partitions.ts";
import { type StoppedDirectory, settingsOf } from "./folder-backup.ts";
import { type RestoreOptions, type Restored, restoreBackup } from "./restore.ts";
import { checkCounts } from "./split.ts";
import { type Survivor, survivingBackup, survivingFolder } from "./survivors.ts";

export interface RecoverOptions extends Pick<
  RestoreOptions,
  "bump" | "partitions" | "members" | "onProgress"
> {
  readonly folder: StoppedDirectory;
  /** The data directories of other survivors. */
  readonly folders?: readonly StoppedDirectory[] | undefined;
  /** Paths of backups of other survivors. */
  readonly backups?: readonly string[] | undefined;
  /** The partitions that start empty. It must list exactly those without an intact replica. */
  readonly emptyPartitions?: readonly number[] | undefined;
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

export interface LostPartition {
  readonly partition: number;
  readonly slots: SlotRange;
  /** The names of the members that had a replica, as far as the survivors know. */
  readonly holders: readonly string[];
}

export interface Recovery {
  readonly partitions: readonly RecoveredPartition[];
  /** The partitions that start empty. */
  readonly lost: readonly LostPartition[];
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
      survivors.unshift(await survivingFolder(environment, each, survivors));
    const warnings = survivors.flatMap((survivor) => survivor.warnings);
    const newest = newestIdentity([folder, ...folders]);
    const roster = newest.membership?.roster;
    const ids = Array.from({ length: count }, (_, id) => id);
    const replicas = ids.map((id) => bestReplica(survivors, id, warnings));
    const best = replicas.filter((replica) => replica !== undefined);
    const lostIds = ids.filter((id) => replicas[id] === undefined);
    const accepted = options.emptyPartitions ?? [];
    mustBeLost(accepted, replicas);
    if (best.length === 0 || lostIds.some((id) => !accepted.includes(id)))
      throw lossError(survivors, { lostIds, accepted, roster, count });
    const lost = lostIds.map((id) => ({
      partition: id,
      slots: slotRange(id, count),
      holders: holdersOf(roster, id),
    }));
    const partitions = best.map(({ found }) => found);
    const { documents, mergedDocuments } = await mergedDocumentsOf(environment, {
      survivors,
      warnings,
    });
    let restored: Restored | undefined;
    if (directory !== undefined) {
      const empty = lost.length > 0 ? await replacements(environment, best, lostIds) : undefined;
      const parts = [...ids.map((id) => must(replicas[id]?.part ?? empty?.get(id))), ...documents];
      const header = {
        // Partition 0 holds the roster, so its source has the latest replication factor.
        ...(replicas[0]?.survivor.cluster ?? settingsOf(newest)),
        level: Math.max(...best.map(({ survivor }) => survivor.cluster.level)),
        createdAtMs: environment.clock.wallMs(),
        estimatedBytes: exportedBytesOf(parts),
      };
      const chunks = encodeBackup(header, toAsyncIterable(parts));
      // Logs that end in the same entry are identical (thesis §3.5), on any survivor.
      const contentId = replicas
        .map((each) => (each ? `${each.found.term}:${each.found.position}` : "empty"))
        .join();
      restored = await restoreBackup(environment, { ...options, directory, chunks, contentId });
      warnings.push(...damageWarnings(restored));
    }
    const recovery = { partitions, lost, documents: documents.length, mergedDocuments, warnings };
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
  readonly part: ExportedPartition;
  readonly found: RecoveredPartition;
  /** The number of its last operation. */
  readonly number: number;
}

/** Throws TrubaError BADVALUE, so that a mistyped number cannot discard data. */
function mustBeLost(ids: readonly number[], replicas: readonly (Candidate | undefined)[]): void {
  for (const id of ids) {
    const source = replicas[id]?.found.source;
    if (id < replicas.length && source === undefined) continue;
    const reason =
      source === undefined
        ? `the last partition is ${replicas.length - 1}`
        : `${source} has an intact replica of it`;
    throw new TrubaError(
      "BADVALUE",
      `--empty-partitions lists ${id}, but ${reason}; list only the lost partitions`,
    );
  }
}

interface Loss {
  readonly lostIds: readonly number[];
  /** The partitions that may start empty. */
  readonly accepted: readonly number[];
  readonly roster: Roster | undefined;
  readonly count: number;
}

function lossError(
  survivors: readonly Survivor[],
  { lostIds, accepted, roster, count }: Loss,
): TrubaError {
  const first = lostIds.find((id) => !accepted.includes(id)) ?? must(lostIds[0]);
  const others = lostIds.filter((id) => id !== first);
  const reasons = survivors
    .map(({ partitions }) => partitions[first])
    .filter((part) => typeof part === "string");
  if (roster?.placement !== undefined)
    reasons.push(`its replicas were on ${holdersOf(roster, first).join(", ")}`);
  if (others.length > 0)
    reasons.push(`other partitions without an intact replica: ${others.join(", ")}`);
  const lastResort =
    lostIds.length < count
      ? `If there is none, add --empty-partitions ${lostIds.join()} to give up that data and save the rest`
      : "A recovery needs at least one intact partition";
  const text = `partition ${first} has no intact replica: ${reasons.join("; ")}; use --with to add another data directory or a backup of this cluster, even an old one. ${lastResort}`;
  return new TrubaError("DATADAMAGED", text);
}

function holdersOf(roster: Roster | undefined, partition: number): string[] {
  const holders = (roster?.members ?? []).filter(({ replicas }) => replicas[partition] !== 0);
  return holders.map(({ name }) => name);
}

function replacements(
  environment: Environment,
  best: readonly Candidate[],
  ids: readonly number[],
): Promise<Map<number, ExportedPartition>> {
  // A replica that was catching up may lack the latest settings.
  const { found, part } = must(best.toSorted((a, b) => b.found.timeMs - a.found.timeMs)[0]);
  // The lost numbers are unknown. If an earlier restore took them beyond those of the clock, it did
  // so for the surviving partitions too.
  const number = Math.max(...best.map((replica) => replica.number));
  const model = { id: found.partition, part };
  return emptyPartitions(environment, { ids, partitions: best.length + ids.length, model, number });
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
    const {
      term,
      position,
      number,
      timestamp: timeMs,
    } = stateOfManifest(part.manifest, source, partition);
    candidates.push({
      survivor,
      part,
      number,
      found: { partition, source, term, position, timeMs },
    });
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
