/** Reads the entries of all groups in the order in which they were written, for an archive. */
import { TrubaError } from "../base/errors.ts";
import type { FileHandle, LogDisk } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import { type SegmentSource, walkBatch } from "./batch-reader.ts";
import { kinds, recordHeaderBytes, saltOf, segmentHeaderBytes } from "./format.ts";
import type { LogFiles } from "./salvaged-log.ts";
import { pathOf, segmentFile } from "./segment.ts";

/** A place between two batches. */
export interface LogCursor {
  readonly segment: number;
  readonly offset: number;
}

export interface GroupEntry {
  readonly group: number;
  readonly index: number;
  readonly term: number;
  readonly body: Buffer;
}

export interface LogRange {
  readonly from: LogCursor;
  /** The log must be durable up to here. */
  readonly to: LogCursor;
  /** Reading ends with the batch that reaches this many bytes of the log. */
  readonly maxBytes: number;
}

/** The event loop checks one read at a time, in about a millisecond. */
const readBytes = 2_097_152;

export function isBefore(cursor: LogCursor, other: LogCursor): boolean {
  return (cursor.segment - other.segment || cursor.offset - other.offset) < 0;
}

/**
 * Resolves with the place at which it has stopped. A body is valid only during `onEntry`. The caller
 * must hold the segments. The log may be closed. Rejects with TrubaError DATADAMAGED or a system error.
 */
export async function readEntries(
  { files, directory, nodeId, disk }: LogFiles & { readonly disk?: Pick<LogDisk, "maybeRead"> },
  { from, to, maxBytes }: LogRange,
  onEntry: (entry: GroupEntry) => void,
): Promise<LogCursor> {
  const salt = saltOf(nodeId);
  let cursor = from;
  let leftBytes = maxBytes;
  while (leftBytes > 0 && isBefore(cursor, to)) {
    const { segment } = cursor;
    const path = pathOf(directory, segmentFile(segment));
    const handle = files.openSync(path, "read");
    try {
      const length = segment === to.segment ? to.offset : handle.sizeSync();
      // The application may keep Node's pool busy for seconds, but a large read would delay commits.
      const read: FileHandle["read"] = (target, position) =>
        (target.length <= limits.archiveSmallBytes
          ? disk?.maybeRead?.(path, target, position)
          : undefined) ?? handle.read(target, position);
      const window = new LoadedWindow(read, length);
      const source: SegmentSource = { segment, salt, length, window };
      while (leftBytes > 0 && cursor.segment === segment && isBefore(cursor, to)) {
        const batch = walkBatch(source, cursor.offset, false);
        if (batch.state !== "whole") {
          if (await window.maybeLoad(cursor.offset)) continue;
          const text = `${path} is damaged at offset ${batch.offset}: ${batch.detail}`;
          throw new SegmentDamage(segment, text);
        }
        leftBytes -= batch.end - cursor.offset;
        cursor = { segment, offset: batch.end };
        for (const { kind, group, index, term, offset, bodyBytes } of batch.records) {
          if (kind === kinds.link) cursor = { segment: index, offset: segmentHeaderBytes };
          if (kind !== kinds.entry) continue;
          const body = window.view(offset + recordHeaderBytes, bodyBytes);
          onEntry({ group, index, term, body });
        }
      }
    } finally {
      handle.closeSync();
    }
  }
  return cursor;
}

export class SegmentDamage extends TrubaError {
  readonly segment: number;

  constructor(segment: number, text: string) {
    super("DATADAMAGED", text);
    this.segment = segment;
  }
}

/** Like `FileWindow`, but it reads off the event loop. */
class LoadedWindow {
  readonly #read: FileHandle["read"];
  readonly #limit: number;
  #space: Buffer = Buffer.alloc(0);
  /** The loaded part of the space. */
  #bytes = this.#space;
  #start = 0;
  /** The end of the last view that was requested. */
  #wanted = 0;

  constructor(read: FileHandle["read"], limit: number) {
    this.#read = read;
    this.#limit = limit;
  }

  view(position: number, bytes: number): Buffer {
    this.#wanted = position + bytes;
    return this.#bytes.subarray(position - this.#start, this.#wanted - this.#start);
  }

  /** Moves the window to `start`, if the last view was cut short and the file has the rest. */
  async maybeLoad(start: number): Promise<boolean> {
    if (this.#wanted <= this.#start + this.#bytes.length || this.#wanted > this.#limit)
      return false;
    const size = Math.min(Math.max(2 * (this.#wanted - start), readBytes), this.#limit - start);
    if (this.#space.length < size) this.#space = Buffer.allocUnsafe(size);
    const bytes = this.#space.subarray(0, size);
    const kept = this.#bytes.subarray(start - this.#start).copy(bytes);
    const read = await this.#read(bytes.subarray(kept), start + kept);
    this.#bytes = bytes.subarray(0, kept + read);
    this.#start = start;
    return read > 0;
  }
}
