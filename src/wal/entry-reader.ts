/** Reads entries back for followers, replay and repair. Every read verifies the checksums. */
import { assert } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";
import { decodeRecordHeader, kinds, recordBytes, recordHeaderBytes } from "./format.ts";
import type { GroupLog } from "./group.ts";
import type { Segment } from "./segment.ts";

export interface WalEntry {
  readonly index: number;
  readonly term: number;
  /** Owned by the caller. Entries that were read together may share one buffer. */
  readonly body: Buffer;
}

/** The read-ahead size when several entries are requested. */
const readAheadBytes = 65_536;

interface ReaderParts {
  readonly segmentOf: (id: number) => Segment;
  readonly salt: number;
  /** Called before a read of this segment throws. */
  readonly onFailure: (segment: number) => void;
}

export class EntryReader {
  readonly #parts: ReaderParts;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /**
   * Reads contiguous entries from `fromIndex`: up to `maxBytes` of bodies, but at least one if any
   * exists. Throws TrubaError DATADAMAGED if the bytes on disk are not the expected entry.
   */
  read(group: GroupLog, fromIndex: number, maxBytes: number): WalEntry[] {
    assert(fromIndex >= group.firstIndex, `index ${fromIndex} of group ${group.id} is trimmed`);
    const entries: WalEntry[] = [];
    const piece = new ReadBuffer();
    let bytes = 0;
    for (let index = fromIndex; index <= group.lastIndex; index++) {
      const segment = this.#parts.segmentOf(group.entries.segmentOf(index));
      const offset = group.entries.offsetOf(index);
      const ahead = Math.min(maxBytes - bytes + recordHeaderBytes, readAheadBytes);
      let entry: WalEntry;
      try {
        entry = this.#entry(piece, segment, offset, ahead, group.id, index);
      } catch (error) {
        this.#parts.onFailure(segment.id);
        throw error;
      }
      bytes += entry.body.length;
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
      if (bytes >= maxBytes) break;
    }
    return entries;
  }

  #entry(
    piece: ReadBuffer,
    segment: Segment,
    offset: number,
    ahead: number,
    group: number,
    index: number,
  ): WalEntry {
    const place = { segment: segment.id, salt: this.#parts.salt };
    const head = piece.view(segment, offset, recordHeaderBytes, ahead);
    const header = decodeRecordHeader(head, 0, place, offset);
    if (
      header === undefined ||
      header.kind !== kinds.entry ||
      header.group !== group ||
      header.index !== index
    ) {
      throw damaged("its header is missing or invalid", segment, offset, group, index);
    }
    const whole = piece.view(segment, offset, recordBytes(header.bodyBytes), ahead);
    const body = whole.subarray(recordHeaderBytes, recordHeaderBytes + header.bodyBytes);
    if (body.length !== header.bodyBytes || checksum(body) !== header.bodyChecksum)
      throw damaged("its checksum is wrong", segment, offset, group, index);
    return { index, term: header.term, body };
  }
}

function damaged(
  what: string,
  segment: Segment,
  offset: number,
  group: number,
  index: number,
): TrubaError {
  return new TrubaError(
    "DATADAMAGED",
    `the write-ahead log is damaged: entry ${index} of group ${group}, ${segment.path} at offset ${offset}: ${what}`,
  );
}

/**
 * Caches the last range read. Each read allocates, because entries still refer to the old buffer.
 */
class ReadBuffer {
  #segment = 0;
  #start = 0;
  #bytes = Buffer.alloc(0);

  view(segment: Segment, offset: number, bytes: number, ahead: number): Buffer {
    const from = offset - this.#start;
    if (segment.id !== this.#segment || from < 0 || from + bytes > this.#bytes.length) {
      const wanted = Math.min(Math.max(bytes, ahead), segment.length - offset);
      const memory = Buffer.allocUnsafeSlow(wanted);
      this.#bytes = memory.subarray(0, segment.reader.readSync(memory, offset));
      this.#segment = segment.id;
      this.#start = offset;
      return this.#bytes.subarray(0, bytes);
    }
    return this.#bytes.subarray(from, from + bytes);
  }
}
