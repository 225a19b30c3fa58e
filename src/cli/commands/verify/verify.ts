/**
 * Checks a data directory without changing it: identity, log (by the recovery table), manifests,
 * sorted files, gaps between log and checkpoints, and values. A fault that prevents a start or
 * loses a value is damage; any other is a note.
 */
import { TrubaError, errorText, systemErrorCode } from "../../../base/errors.ts";
import type { FileSystem } from "../../../base/files/file-system.ts";
import { documentsWalGroup } from "../../../documents/storage/journal.ts";
import { isAssigned } from "../../../node/backup/folder-backup.ts";
import { checkCheckpoints, type CheckpointReport } from "../../../state/checkpoint-check.ts";
import type { Manifest } from "../../../state/manifest.ts";
import type { ValueReport } from "../../../values/files/value-check.ts";
import { readLog } from "../../../wal/recovery.ts";
import { Replay } from "../../../wal/replay.ts";
import { type Finding, scanWal } from "../../../wal/scan.ts";
import { pathOf, segmentFile } from "../../../wal/segment.ts";
import type { DataDirectory } from "../data-directory.ts";
import { ProgressLine, type TextSink, counted } from "../../output.ts";
import { adviceText } from "./verify-advice.ts";
import { type DocumentsReport, DocumentsVerification } from "./verify-documents.ts";
import { verifyValues } from "./verify-values.ts";

export interface Verification extends DocumentsReport {
  readonly data: string;
  readonly node: string | undefined;
  readonly log: {
    segments: number;
    bytes: number;
    batches: number;
    records: number;
    /** The sequence number of the last intact batch. */
    sequence: number;
    /** A description of why the scan of the log ended. */
    ending: string;
  };
  readonly checkpoints: { partitions: number; runs: number; rows: number; bytes: number };
  readonly values: ValueReport["totals"];
  /** What to do next, with its commands on indented lines. Absent if nothing is damaged. */
  readonly advice?: string;
}

/** Throws file system errors other than EIO. Progress is written to `watcher` if it is a terminal. */
export async function verifyData(
  directory: DataDirectory,
  watcher: TextSink,
): Promise<Verification> {
  const { identity } = directory;
  const known = identity instanceof TrubaError ? undefined : identity;
  const result: Verification = {
    data: directory.path,
    node: known?.name,
    log: { segments: 0, bytes: 0, batches: 0, records: 0, sequence: 0, ending: "" },
    checkpoints: { partitions: 0, runs: 0, rows: 0, bytes: 0 },
    values: { files: 0, count: 0, bytes: 0 },
    documents: { count: 0, history: 0, bytes: 0 },
    notes: [],
    damage: [],
  };
  if (identity instanceof TrubaError) {
    const lost = "the cluster name, the node name and the number of partitions";
    result.damage.push({ code: identity.code, text: identity.message, lost });
  }
  const valuesCount = await verifyFiles(directory, result, watcher).catch((error: unknown) => {
    if (systemErrorCode(error) !== "EIO") throw error;
    const lost = "nothing, if the read error passes; the check has ended early";
    result.damage.push({ code: "EIO", text: errorText(error), lost });
    return 0;
  });
  if (result.damage.length === 0) return result;
  return { ...result, advice: adviceText(directory, result.damage, valuesCount) };
}

/** Returns the number of damaged values that it has reported one by one. */
async function verifyFiles(
  directory: DataDirectory,
  result: Verification,
  watcher: TextSink,
): Promise<number> {
  const nodeId = directory.identity instanceof TrubaError ? undefined : directory.identity.nodeId;
  const replay = new Replay();
  const progress = new ProgressLine("Log", watcher);
  const documents = new DocumentsVerification(directory, result);
  const isLogIntact = verifyLog(directory, nodeId, { result, replay, progress, documents });
  progress.finish();
  await documents.finish();
  const { positions, manifests } = await verifyCheckpoints(
    directory,
    partitionsOf(directory),
    result,
    watcher,
  );
  if (!isLogIntact) return 0;
  verifyContinuity(directory, replay, positions, result);
  return verifyValues(
    directory,
    { manifests, replay, progress: new ProgressLine("Values", watcher) },
    result,
  );
}

/** Scans the log and returns whether it is intact. */
function verifyLog(
  { files, wal }: DataDirectory,
  nodeId: number | undefined,
  to: {
    result: Verification;
    replay: Replay;
    progress: ProgressLine;
    documents: DocumentsVerification;
  },
): boolean {
  const { result, replay, progress } = to;
  const { log } = result;
  let last: Finding | undefined;
  let before = 0;
  const total = bytesIn(files, wal, ".wal");
  const stale = nodeId === undefined ? [] : staleSegments(files, wal, nodeId);
  for (const id of stale)
    result.notes.push(
      `${pathOf(wal, segmentFile(id))}: a stale segment, which the log does not need`,
    );
  const firstSegment = (stale.at(-1) ?? 0) + 1;
  const options = {
    replay,
    firstSegment,
    entryBodies: true,
    ...(nodeId === undefined ? {} : { nodeId }),
  };
  for (const event of scanWal(files, wal, options)) {
    if (event.type === "segment") {
      log.segments++;
      before = log.bytes;
      log.bytes += event.header.length;
    } else if (event.type === "batch") {
      log.batches++;
      log.records += event.records.length;
      log.sequence = event.sequence;
      to.documents.take(event.records);
      progress.update(before + event.offset, total);
    } else {
      last = event;
      const { decision } = event.row;
      if (decision === "torn" || decision === "unused") result.notes.push(event.text);
    }
  }
  log.ending = last?.text ?? `${wal} contains no segments`;
  const code = last?.row.decision === "refuse" ? "DATAVERSION" : "DATADAMAGED";
  if (last === undefined) return true;
  if (last.row.decision !== "damaged" && last.row.decision !== "refuse") return true;
  const lost =
    `at most the rest of the log; it is intact up to batch ${log.sequence}: ` +
    `${counted(log.batches, "batch", "batches")} with ${counted(log.records, "record")}`;
  result.damage.push({ code, text: last.text, lost });
  return false;
}

/** The old segments that a start ignores. */
function staleSegments(files: FileSystem, wal: string, nodeId: number): readonly number[] {
  try {
    return readLog(files, wal, nodeId).stale;
  } catch (error) {
    if (error instanceof TrubaError) return [];
    throw error;
  }
}

/** The partitions assigned to this node or, if its identity is unreadable, those found on disk. */
function partitionsOf({ files, path, identity }: DataDirectory): number[] {
  if (!(identity instanceof TrubaError))
    return Array.from({ length: identity.partitions }, (_, id) => id).filter((id) =>
      isAssigned(identity, id),
    );
  const parent = `${path}/partitions`;
  const names = files.existsSync(parent) ? files.listSync(parent) : [];
  return names.filter((name) => /^\d{4,}$/.test(name)).map(Number);
}

/**
 * Returns the position of each partition's checkpoint, where it has one, and the intact manifests.
 */
async function verifyCheckpoints(
  directory: DataDirectory,
  partitions: readonly number[],
  { checkpoints, notes, damage }: Verification,
  watcher: TextSink,
): Promise<{ positions: ReadonlyMap<number, number>; manifests: ReadonlyMap<number, Manifest> }> {
  const progress = new ProgressLine("Checkpoints", watcher);
  const positions = new Map<number, number>();
  const manifests = new Map<number, Manifest>();
  let read = 0;
  let total = 0;
  for (const partition of partitions)
    total += bytesIn(directory.files, directory.partition(partition), ".run");
  for (const partition of partitions) {
    const path = directory.partition(partition);
    const report: CheckpointReport = await checkCheckpoints({
      files: directory.files,
      directory: path,
      partition,
      onBytes: (bytes) => {
        read += bytes;
        progress.update(read, total);
      },
    });
    checkpoints.partitions++;
    checkpoints.runs += report.manifest?.sortedFiles.length ?? 0;
    checkpoints.rows += report.rows;
    checkpoints.bytes += report.bytes;
    for (const name of report.leftovers) notes.push(`${path}/${name}: unreferenced file`);
    for (const { error, lost } of report.damage)
      damage.push({ code: error.code, text: error.message, lost });
    const position = report.manifest?.state?.["position"];
    if (typeof position === "number") positions.set(partition, position);
    if (report.manifest !== undefined && report.damage.length === 0)
      manifests.set(partition, report.manifest);
  }
  progress.finish();
  return { positions, manifests };
}

/** The total size of the files with this extension, for the progress bar. */
function bytesIn(files: FileSystem, directory: string, ending: string): number {
  let bytes = 0;
  for (const name of files.existsSync(directory) ? files.listSync(directory) : []) {
    if (!name.endsWith(ending)) continue;
    const file = files.openSync(`${directory}/${name}`, "read");
    bytes += file.sizeSync();
    file.closeSync();
  }
  return bytes;
}

/** Checks that each partition's log continues where its checkpoint ends. */
function verifyContinuity(
  { wal, identity }: DataDirectory,
  replay: Replay,
  positions: ReadonlyMap<number, number>,
  { log, damage }: Verification,
): void {
  if (log.segments === 0) {
    // node.json is put in place only after the log is created, so a segment must exist.
    const text = `${wal} contains no segments, although the directory was in use (docs/inside/wal-format.md, row 13)`;
    damage.push({ code: "DATADAMAGED", text, lost: "everything after the checkpoints" });
    return;
  }
  for (const { id, firstIndex, lastIndex } of replay.groups.values()) {
    // Documents have their own files and are verified separately.
    if (id === documentsWalGroup) continue;
    // The next start removes the leftovers of a replica that has moved to another node.
    if (!(identity instanceof TrubaError) && !isAssigned(identity, id)) continue;
    const position = positions.get(id) ?? 0;
    // The node makes the same check before it applies anything.
    if (firstIndex <= position + 1 && lastIndex >= position) continue;
    const text = `the log of partition ${id} holds entries ${firstIndex} to ${lastIndex}, but its checkpoint ends at ${position}`;
    const lost = `entries ${Math.min(position, lastIndex) + 1} to ${Math.max(firstIndex - 1, position)}`;
    damage.push({ code: "DATADAMAGED", text, lost });
  }
}
