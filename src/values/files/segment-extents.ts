/** Derives the extents of a kept segment from its records. */
import { must } from "../../base/assert.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import {
  decodeSegmentHeader,
  findSalt,
  kinds,
  recordHeaderBytes,
  saltOf,
} from "../../wal/format.ts";
import { type FoundRecord, recordsOf } from "../../wal/segment-records.ts";
import { pathOf } from "../../wal/segment.ts";
import type { Extent } from "./file-index.ts";
import { ReadablePages } from "./readable-pages.ts";
import type { ValueFile } from "./value-file.ts";

export interface ValueDirectory {
  readonly files: FileSystem;
  readonly directory: string;
}

export class SegmentExtents {
  /** The code of a system error that has hidden a part of the segment. */
  error: string | undefined;
  readonly #byPartition = new Map<number, Extent[]>();

  /** A later segment may have overwritten the last entries. The file's ranges exclude those. */
  get all(): Extent[] {
    return [...this.#byPartition.values()].flat();
  }

  /** Reads the segment, and yields where the caller may pause. Throws for a lack of descriptors. */
  *scan({ files, directory }: ValueDirectory, file: ValueFile): Generator<void, void> {
    const { segment, hasLogName, logName, name } = file;
    const isInLog = hasLogName && files.existsSync(pathOf(directory, logName));
    const pages = new ReadablePages(files, pathOf(directory, isInLog ? logName : name));
    try {
      let pausedAt = 0;
      for (const record of recordsOf(pages, { segment, salt: saltIn(pages, segment) })) {
        if (record.kind === kinds.link) break;
        if (!record.restated && record.group < limits.partitionsMaxCount) this.#add(record);
        if (record.offset - pausedAt < limits.valueReadMaxBytes) continue;
        pausedAt = record.offset;
        yield;
      }
      this.error = pages.error;
    } finally {
      pages.close();
    }
  }

  /** As in the log, an entry replaces those from its position on. */
  #add({ kind, group: partition, index: position, offset }: FoundRecord): void {
    if (kind === kinds.reset || kind === kinds.removed) this.#byPartition.delete(partition);
    if (kind !== kinds.entry) return;
    if (!this.#byPartition.has(partition)) this.#byPartition.set(partition, []);
    const extents = must(this.#byPartition.get(partition));
    while ((extents.at(-1)?.position ?? -1) >= position) extents.pop();
    extents.push({ partition, position, offset: 0, fileOffset: offset + recordHeaderBytes });
  }
}

function saltIn(pages: ReadablePages, segment: number): number {
  const start = Buffer.alloc(Math.min(pages.sizeSync(), limits.valueReadMaxBytes));
  pages.readSync(start, 0);
  const header = decodeSegmentHeader(start);
  return header === undefined ? (findSalt(start, segment) ?? 0) : saltOf(header.nodeId);
}
