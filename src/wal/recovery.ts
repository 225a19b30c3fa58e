/**
 * Opens a log: first verifies it read-only, then repairs the effects of a crash. A refused log is
 * not touched.
 */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { segmentHeaderBytes } from "./format.ts";
import { Replay } from "./replay.ts";
import { scanWal } from "./scan.ts";
import type { Finding, ScannedBatch } from "./scan.ts";
import { listLog, pathOf, segmentFile, spareNumber } from "./segment.ts";

export interface RecoveredSegment {
  readonly id: number;
  readonly length: number;
  /** Its first batch, which restates the earlier segments' metadata, is whole. */
  readonly canBegin: boolean;
}

/** A log as it was read. */
export interface RecoveredLog {
  readonly replay: Replay;
  /** The segments in use, oldest first. Empty when the directory holds none. */
  readonly segments: readonly RecoveredSegment[];
  /** The last whole batch; 0 if there is none. */
  readonly sequence: number;
  /** Where the next batch goes in the last segment. */
  readonly position: number;
  readonly lastBatch: ScannedBatch | undefined;
  /** The end of a torn write's remains in the last segment; at most `position` if it left none. */
  readonly remainsEnd: number;
  /** Segments that were made and never used. */
  readonly unused: readonly number[];
  /** The log goes on in a new segment of this id, and the last one stays as it is. */
  readonly newSegment: number | undefined;
  /** Damage that did not end the log, in words. */
  readonly damages: readonly string[];
  /** The finding that ended the log, in words. */
  readonly ending: string;
}

/**
 * Reads a log without changing it. With `retire`, damaged groups are marked in `replay`, and only
 * an unreadable log is refused. Throws TrubaError DATADAMAGED, or DATAVERSION for a newer Truba's
 * log. The text names file, offset, group and index where known, and the data at stake.
 */
export function readLog(
  files: FileSystem,
  directory: string,
  nodeId: number,
  onDamage: "refuse" | "retire" = "refuse",
): RecoveredLog {
  const replay = new Replay(onDamage);
  const segments: RecoveredSegment[] = [];
  const unused: number[] = [];
  const damages: string[] = [];
  let lastBatch: ScannedBatch | undefined;
  let ending: Finding | undefined;
  for (const event of scanWal(files, directory, { replay, nodeId, onDamage })) {
    if (event.type === "segment") {
      segments.push({ id: event.header.id, length: event.header.length, canBegin: false });
    } else if (event.type === "batch") {
      lastBatch = event;
      if (event.offset !== segmentHeaderBytes) continue;
      const canBegin = event.records.every(({ damaged }) => damaged !== true);
      segments.push({ ...must(segments.pop()), canBegin });
    } else if (event.row.decision === "unused") {
      unused.push(event.segment);
    } else if (event.goesOn) {
      damages.push(event.text);
    } else {
      refuseDamaged(event);
      ending = event;
    }
  }
  return {
    replay,
    segments,
    sequence: lastBatch?.sequence ?? 0,
    position: ending?.offset ?? segmentHeaderBytes,
    lastBatch,
    remainsEnd: ending?.remainsEnd ?? 0,
    unused,
    newSegment: ending?.newSegment,
    damages,
    ending: ending?.text ?? `${directory} holds no segment`,
  };
}

function refuseDamaged(finding: Finding): void {
  if (finding.row.decision === "damaged")
    throw new TrubaError("DATADAMAGED", `the write-ahead log is damaged: ${finding.text}`);
  if (finding.row.decision === "refuse")
    throw new TrubaError("DATAVERSION", `the write-ahead log cannot be read: ${finding.text}`);
}

/**
 * Makes the accepted batches durable and removes the rest, before anything new is written:
 *
 * 1. Rewrites the last batch: if its sync failed, only the page cache has it.
 * 2. Zeroes the remains of a torn batch, so that they are never mistaken for its successor.
 * 3. Renames unused segments to spares, newest first, so that no gap ever shows.
 *
 * May be cut off anywhere and done again.
 */
export function mendLog(files: FileSystem, directory: string, log: RecoveredLog): void {
  const current = log.segments.at(-1);
  if (log.lastBatch !== undefined) {
    const { segment, offset, bytes } = log.lastBatch;
    const end = segment === current?.id ? log.remainsEnd : 0;
    rewrite(files, pathOf(directory, segmentFile(segment)), { offset, bytes, zeroTo: end });
  }
  if (current !== undefined && log.lastBatch?.segment !== current.id) {
    const path = pathOf(directory, segmentFile(current.id));
    rewrite(files, path, { offset: segmentHeaderBytes, bytes: 0, zeroTo: log.remainsEnd });
  }
  let number = nextSpareNumber(listLog(files, directory).spares);
  for (const id of log.unused.toReversed()) {
    files.renameSync(pathOf(directory, segmentFile(id)), pathOf(directory, `spare-${number}`));
    files.syncDirectorySync(directory);
    number += 1;
  }
  if (current !== undefined) files.syncDirectorySync(directory);
}

/** A number that no spare's name has. */
export function nextSpareNumber(names: readonly string[]): number {
  return names.reduce((highest, name) => Math.max(highest, spareNumber(name)), 0) + 1;
}

const pieceBytes = 1_048_576;

function rewrite(
  files: FileSystem,
  path: string,
  part: { offset: number; bytes: number; zeroTo: number },
): void {
  const end = part.offset + part.bytes;
  if (part.bytes === 0 && part.zeroTo <= end) return;
  const handle = files.openSync(path, "write");
  try {
    const bytes = Buffer.alloc(part.bytes);
    handle.readSync(bytes, part.offset);
    handle.writeSync(bytes, part.offset);
    for (let at = end; at < part.zeroTo; at += pieceBytes)
      handle.writeSync(Buffer.alloc(Math.min(pieceBytes, part.zeroTo - at)), at);
    handle.syncDataSync();
  } finally {
    handle.closeSync();
  }
}
