/**
 * A read-only view of every entry that can still be found in a log, whatever is damaged or missing
 * around it. A replica must never take part in Raft with such a log, because it has gaps.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { WalEntry } from "./entry-reader.ts";
import { kinds, recordBytes, recordHeaderBytes, saltOf, segmentHeaderBytes } from "./format.ts";
import type { LogPosition } from "./group.ts";
import { type FoundRecord, recordsOf } from "./segment-records.ts";
import { listLog, pathOf, segmentFile } from "./segment.ts";

export interface LogFiles {
  readonly files: FileSystem;
  readonly directory: string;
  readonly nodeId: number;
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
  readonly #log: LogFiles;

  constructor(log: LogFiles) {
    this.#log = log;
  }

  /** The entry's body, unless it is damaged. Throws only file system errors. */
  read({ segment, offset, bodyBytes, bodyChecksum }: SalvagedEntry): Buffer | undefined {
    const { files, directory } = this.#log;
    const handle = files.openSync(pathOf(directory, segmentFile(segment)), "read");
    try {
      const body = Buffer.allocUnsafe(bodyBytes);
      const isWhole = handle.readSync(body, offset + recordHeaderBytes) === bodyBytes;
      return isWhole && checksum(body) === bodyChecksum ? body : undefined;
    } finally {
      handle.closeSync();
    }
  }

  /** Yields the entries after a checkpoint, up to the first that is missing or damaged. */
  *after(checkpoint: LogPosition): Generator<WalEntry, void> {
    let previous: LogPosition & { readonly gaps?: number } = checkpoint;
    for (const entry of this.entries) {
      const { index, term, gaps } = entry;
      if (index <= checkpoint.index) continue;
      if (index !== previous.index + 1 || term < previous.term) return;
      // A lost record may have replaced the previous entry, unless one leader wrote both.
      if (gaps !== (previous.gaps ?? gaps) && term !== previous.term) return;
      const body = this.read(entry);
      if (body === undefined) return;
      yield { index, term, body };
      previous = entry;
    }
  }
}

export class SalvagedLog {
  readonly #log: LogFiles;
  readonly #replicas = new Map<number, SalvagedReplica[]>();
  #gaps = 0;

  /** Reads all segments. Throws only file system errors. */
  constructor(log: LogFiles) {
    const { files, directory, nodeId } = log;
    this.#log = log;
    let linked = 0;
    for (const segment of listLog(files, directory).segments) {
      const handle = files.openSync(pathOf(directory, segmentFile(segment)), "read");
      let next = segment === linked ? segmentHeaderBytes : 0;
      try {
        for (const record of recordsOf(handle, { segment, salt: saltOf(nodeId) })) {
          if (record.offset !== next) this.#gaps++;
          next = record.offset + recordBytes(record.bodyBytes);
          if (record.kind === kinds.link) linked = record.index;
          else if (!record.restated) this.#add(segment, record);
        }
      } finally {
        handle.closeSync();
      }
    }
  }

  /** The group's replicas on this node, oldest first. All but the last have been removed. */
  replicasOf(group: number): readonly SalvagedReplica[] {
    if (!this.#replicas.has(group)) this.#replicas.set(group, [new SalvagedReplica(this.#log)]);
    return must(this.#replicas.get(group));
  }

  #add(segment: number, record: FoundRecord): void {
    const { kind, group, index, term, offset, bodyBytes, bodyChecksum } = record;
    if (kind === kinds.removed)
      this.#replicas.set(group, [...this.replicasOf(group), new SalvagedReplica(this.#log)]);
    if (kind !== kinds.entry && kind !== kinds.reset) return;
    const { entries } = must(this.replicasOf(group).at(-1));
    const firstReplaced = kind === kinds.reset ? 0 : index;
    while ((entries.at(-1)?.index ?? -1) >= firstReplaced) entries.pop();
    if (kind === kinds.entry)
      entries.push({ index, term, segment, offset, bodyBytes, bodyChecksum, gaps: this.#gaps });
  }
}
