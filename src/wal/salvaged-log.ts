/**
 * A read-only view of every entry that can still be found in a log, whatever is damaged or missing
 * around it. A replica must never take part in Raft with such a log, because it has gaps.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { WalEntry } from "./entry-reader.ts";
import { headerOf } from "./evidence.ts";
import {
  isDamageMark,
  kinds,
  recordBytes,
  recordHeaderBytes,
  saltOf,
  segmentHeaderBytes,
} from "./format.ts";
import type { LogPosition } from "./group.ts";
import { type FoundRecord, recordsOf } from "./segment-records.ts";
import { listLog, pathOf, segmentFile, sizeOf } from "./segment.ts";

/** The kinds of records whose index is that of an entry which the group has had. */
const positionKinds: ReadonlySet<number> = new Set([
  kinds.entry,
  kinds.reset,
  kinds.trim,
  kinds.last,
]);

export interface LogFiles {
  readonly files: FileSystem;
  readonly directory: string;
  readonly nodeId: number;
  /** Whether no entry was ever replaced, as on a node that has always been standalone. */
  readonly isAppendOnly?: boolean;
}

export interface SalvagedEntry extends LogPosition {
  readonly segment: number;
  /** The offset of its header. */
  readonly offset: number;
  readonly bodyBytes: number;
  readonly bodyChecksum: number;
  /** The number of places before it at which records of the log are lost. */
  readonly gaps: number;
}

/** The entries of one replica of a group. */
export class SalvagedReplica {
  /** Ascending by index, with gaps. */
  readonly entries: SalvagedEntry[] = [];
  /** The last index that the replica is known to have had, even if that entry is lost. */
  lastIndex = 0;
  /** The last index that it is known to have trimmed. */
  trimmedTo = 0;
  /** Whether records are lost after the last one that names {@link lastIndex}. */
  mayLackEnd = false;
  readonly #log: LogFiles;

  constructor(log: LogFiles) {
    this.#log = log;
  }

  /** The entry's body, or a part of it, unless that is damaged. Throws only file system errors. */
  read(
    { segment, offset, bodyBytes, bodyChecksum }: SalvagedEntry,
    part = { offset: 0, length: bodyBytes, checksum: bodyChecksum },
  ): Buffer | undefined {
    const { files, directory } = this.#log;
    const handle = files.openSync(pathOf(directory, segmentFile(segment)), "read");
    try {
      const body = Buffer.allocUnsafe(part.length);
      const isWhole =
        handle.readSync(body, offset + recordHeaderBytes + part.offset) === part.length;
      return isWhole && checksum(body) === part.checksum ? body : undefined;
    } finally {
      handle.closeSync();
    }
  }

  /** Yields the entries after a checkpoint, up to the first that is missing or damaged. */
  *after(checkpoint: LogPosition): Generator<WalEntry, void> {
    let previous: LogPosition & { readonly gaps?: number } = checkpoint;
    let isConflicting = false;
    for (const entry of this.entries) {
      const { index, term, gaps } = entry;
      // A checkpoint from a peer is installed before the log is reset.
      if (index === checkpoint.index) isConflicting = term !== checkpoint.term;
      if (index <= checkpoint.index) continue;
      if (index !== previous.index + 1 || term < previous.term) return;
      // The entry may follow another one than `previous`, unless one leader wrote both.
      const isInDoubt = previous.gaps === undefined ? isConflicting : gaps !== previous.gaps;
      if (isInDoubt && term !== previous.term && this.#log.isAppendOnly !== true) return;
      const body = this.read(entry);
      if (body === undefined) return;
      yield { index, term, body };
      previous = entry;
    }
  }
}

export class SalvagedLog {
  /** Where the next record would be. */
  readonly end = { segment: 0, offset: segmentHeaderBytes };
  readonly #log: LogFiles;
  readonly #replicas = new Map<number, SalvagedReplica[]>();
  #gaps = 0;

  /** Reads all segments. Throws only file system errors. */
  constructor(log: LogFiles) {
    const { files, directory } = log;
    const { segments } = listLog(files, directory);
    this.#log = log;
    for (const segment of segments) this.#read(segment);
    const isWhole = segments.at(-1) === this.end.segment && this.#hasFullSize(this.end.segment);
    if (!isWhole) this.#addGap();
  }

  /** The group's replicas on this node, oldest first. All but the last have been removed. */
  replicasOf(group: number): readonly SalvagedReplica[] {
    if (!this.#replicas.has(group)) {
      const replica = new SalvagedReplica(this.#log);
      replica.mayLackEnd = this.#gaps > 0;
      this.#replicas.set(group, [replica]);
    }
    return must(this.#replicas.get(group));
  }

  #read(segment: number): void {
    const { files, directory, nodeId } = this.#log;
    const { end } = this;
    const handle = files.openSync(pathOf(directory, segmentFile(segment)), "read");
    let linked: number | undefined;
    try {
      for (const record of recordsOf(handle, { segment, salt: saltOf(nodeId) })) {
        if (segment !== end.segment || record.offset !== end.offset) this.#addGap();
        end.segment = segment;
        end.offset = record.offset + recordBytes(record.bodyBytes);
        if (record.kind === kinds.link) linked = record.index;
        else this.#add(segment, record);
      }
    } finally {
      handle.closeSync();
    }
    if (linked !== undefined) Object.assign(end, { segment: linked, offset: segmentHeaderBytes });
  }

  #hasFullSize(segment: number): boolean {
    const { files, directory } = this.#log;
    const header = headerOf(files, directory, segment);
    const bytes = sizeOf(files, pathOf(directory, segmentFile(segment)));
    return header?.id === segment && bytes >= header.length;
  }

  #addGap(): void {
    this.#gaps++;
    for (const replicas of this.#replicas.values()) must(replicas.at(-1)).mayLackEnd = true;
  }

  #add(segment: number, record: FoundRecord): void {
    const { kind, group, index, term, offset, bodyBytes, bodyChecksum, restated } = record;
    if (kind === kinds.removed && !restated)
      this.#replicas.set(group, [...this.replicasOf(group), new SalvagedReplica(this.#log)]);
    if (!positionKinds.has(kind) || isDamageMark(record)) return;
    const replica = must(this.replicasOf(group).at(-1));
    if (kind === kinds.trim || kind === kinds.reset) replica.trimmedTo = index;
    // Of a group's restated records, the last of these kinds names its last entry.
    if (restated || kind !== kinds.trim) replica.mayLackEnd = false;
    if (restated || kind === kinds.trim) {
      replica.lastIndex = Math.max(replica.lastIndex, index);
      return;
    }
    const { entries } = replica;
    const firstReplaced = kind === kinds.reset ? 0 : index;
    replica.lastIndex = index;
    while ((entries.at(-1)?.index ?? -1) >= firstReplaced) entries.pop();
    if (kind === kinds.entry)
      entries.push({ index, term, segment, offset, bodyBytes, bodyChecksum, gaps: this.#gaps });
  }
}
