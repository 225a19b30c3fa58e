/**
 * Numbered records in append-only files. A new file begins when the last is full or may have a torn
 * end, so nothing is overwritten. Appended records count only after {@link RecordFiles.commit}.
 */
import { assert, must } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import {
  type RecordKind,
  bodyBytesAt,
  checkFileHeader,
  damagedAt,
  decodeRecord,
  encodeFileHeader,
  encodeRecord,
  fileHeaderBytes,
  openToRead,
  recordBytes,
  recordFileName,
  recordHeaderBytes,
} from "./record-format.ts";

/** One record file, as described in a checkpoint. */
export interface RecordSegment {
  readonly file: number;
  /** Number of its first record. */
  readonly first: number;
  readonly records: number;
  /** The valid length of the file. Later bytes are ignored. */
  readonly bytes: number;
  /** When its first and its last record were written, wall clock, ms. */
  readonly firstMs: number;
  readonly lastMs: number;
}

/** A record that was read. */
export interface HistoryRecord {
  readonly number: number;
  /** Owned by the caller. */
  readonly body: Buffer;
}

/** A file is full once it reaches this size. */
const fileMaxBytes = 16_777_216;
const writeBytes = 262_144;
const readBytes = 262_144;
/** The offset of one in this many records is cached when it is first read. */
const markEvery = 128;

export class RecordFiles {
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #kind: RecordKind;
  readonly #clock: Clock;
  /** The number that the first record gets, used while there are no records. */
  readonly #begin: number;
  #segments: readonly RecordSegment[];
  /** Per file, the offsets of records 0, `markEvery`, 2 × `markEvery`, … that have been read. */
  readonly #marks = new Map<number, number[]>();
  /** Whether the last file is known to end exactly after its last record. */
  #hasCleanEnd: boolean;
  #nextFile: number;

  /** `nextFile` is above all existing files. `begin` is the number of the very first record. */
  constructor(parts: {
    files: FileSystem;
    clock: Clock;
    directory: string;
    kind: RecordKind;
    begin: number;
    segments: readonly RecordSegment[];
    nextFile: number;
  }) {
    this.#files = parts.files;
    this.#clock = parts.clock;
    this.#begin = parts.begin;
    this.#directory = parts.directory;
    this.#kind = parts.kind;
    this.#segments = parts.segments;
    this.#nextFile = parts.nextFile;
    this.#hasCleanEnd = this.#checkCleanEnd();
  }

  get segments(): readonly RecordSegment[] {
    return this.#segments;
  }

  /** The number of the first stored record, or {@link last} + 1 if there is none. */
  get first(): number {
    return this.#segments[0]?.first ?? this.#begin;
  }

  get last(): number {
    const segment = this.#segments.at(-1);
    return segment === undefined ? this.#begin - 1 : segment.first + segment.records - 1;
  }

  get bytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.bytes, 0);
  }

  /** Whether the files are known to hold nothing beyond {@link segments}. */
  get hasCleanEnd(): boolean {
    return this.#hasCleanEnd;
  }

  pathOf(file: number): string {
    return `${this.#directory}/${recordFileName(this.#kind, file)}`;
  }

  /**
   * Appends after `segments`, and syncs files and directory. Returns the segments for a checkpoint;
   * pass them to {@link commit} when it is durable. A failure leaves committed records intact.
   */
  async append(
    bodies: readonly Uint8Array[],
    segments: readonly RecordSegment[] = this.#segments,
    inNewFile = false,
  ): Promise<readonly RecordSegment[]> {
    if (bodies.length === 0) return segments;
    const extendsLastFile = segments === this.#segments && this.#hasCleanEnd && !inNewFile;
    this.#hasCleanEnd = false;
    const made = [...segments];
    let open = extendsLastFile ? made.pop() : undefined;
    for (let from = 0; from < bodies.length;) {
      if (open === undefined || open.bytes >= fileMaxBytes) {
        if (open !== undefined) made.push(open);
        const previous = made.at(-1);
        const nowMs = this.#clock.wallMs();
        open = {
          file: this.#nextFile,
          first: previous === undefined ? this.#begin : previous.first + previous.records,
          records: 0,
          bytes: 0,
          firstMs: nowMs,
          lastMs: nowMs,
        };
        this.#nextFile++;
      }
      const records: number = open.records;
      open = await this.#write(open, bodies, from);
      from += open.records - records;
    }
    if (open !== undefined) made.push(open);
    await this.#files.syncDirectory(this.#directory);
    return made;
  }

  /** Syncs the entire contents of the files found at startup. */
  async sync(): Promise<void> {
    for (const { file } of this.#segments) {
      const handle = this.#files.openSync(this.pathOf(file), "write");
      try {
        await handle.syncData();
      } finally {
        handle.closeSync();
      }
    }
    await this.#files.syncDirectory(this.#directory);
  }

  /** Adopts these segments. Call once the checkpoint that refers to them is durable. */
  commit(segments: readonly RecordSegment[]): void {
    this.#segments = segments;
    this.#hasCleanEnd = true;
    const named = new Set(segments.map(({ file }) => file));
    for (const file of this.#marks.keys()) if (!named.has(file)) this.#marks.delete(file);
  }

  /** Records from `number` on, one piece per read. Throws TrubaError DOCUMENTDAMAGED. */
  async *scan(number: number): AsyncGenerator<readonly HistoryRecord[], void, void> {
    assert(number >= this.first, "trimmed records cannot be read");
    let next = number;
    // More records may be appended during the scan.
    while (next <= this.last) {
      const segment = must(this.#segments.findLast(({ first }) => first <= next));
      for await (const piece of this.#scanFile(segment, next)) {
        next += piece.length;
        yield piece;
      }
    }
  }

  #checkCleanEnd(): boolean {
    const last = this.#segments.at(-1);
    if (last === undefined || last.file >= this.#nextFile) return false;
    if (last.file !== this.#nextFile - 1) return false;
    try {
      const handle = this.#files.openSync(this.pathOf(last.file), "read");
      const size = handle.sizeSync();
      handle.closeSync();
      return size === last.bytes;
    } catch {
      // A later read reports the error.
      return false;
    }
  }

  /** Writes bodies to a file, starting at index `from`, until the file is full or none are left. */
  async #write(
    segment: RecordSegment,
    bodies: readonly Uint8Array[],
    from: number,
  ): Promise<RecordSegment> {
    const isNew = segment.bytes === 0;
    const handle = this.#files.openSync(this.pathOf(segment.file), isNew ? "create" : "write");
    try {
      let { records, bytes: position } = segment;
      if (isNew) {
        await handle.write(encodeFileHeader(this.#kind, segment.first), 0);
        position = fileHeaderBytes;
      }
      for (let next = from; next < bodies.length && position < fileMaxBytes;) {
        const until = takeUntil(bodies, next, Math.min(writeBytes, fileMaxBytes - position));
        const piece = bodies.slice(next, until);
        const bytes = Buffer.allocUnsafe(piece.reduce((sum, body) => sum + recordBytes(body), 0));
        let at = 0;
        for (const body of piece) at = encodeRecord(bytes, at, segment.first + records++, body);
        await handle.write(bytes, position);
        position += bytes.length;
        next = until;
      }
      await handle.syncData();
      return { ...segment, records, bytes: position, lastMs: this.#clock.wallMs() };
    } finally {
      handle.closeSync();
    }
  }

  /** Records of one file from `number` on. */
  async *#scanFile(
    segment: RecordSegment,
    from: number,
  ): AsyncGenerator<readonly HistoryRecord[], void, void> {
    const handle = this.#open(segment);
    try {
      const marks = this.#marksOf(segment.file);
      const skip = Math.min(Math.floor((from - segment.first) / markEvery), marks.length - 1);
      let number = segment.first + skip * markEvery;
      let offset = must(marks[skip]);
      const end = segment.first + segment.records;
      let wanted = readBytes;
      while (number < end) {
        const bytes = Buffer.allocUnsafeSlow(Math.min(wanted, segment.bytes - offset));
        const got = await handle.read(bytes, offset);
        const piece: HistoryRecord[] = [];
        let at = 0;
        wanted = readBytes;
        while (number < end && at < got) {
          if (
            at + recordHeaderBytes > got ||
            at + recordHeaderBytes + bodyBytesAt(bytes, at) > got
          ) {
            // The record extends past this read, or its length is damaged.
            if (at > 0) break;
            wanted = got < recordHeaderBytes ? 0 : recordHeaderBytes + bodyBytesAt(bytes, at);
            const isTruncated = got < bytes.length;
            if (wanted <= got || isTruncated || offset + wanted > segment.bytes) wanted = 0;
            break;
          }
          const body = decodeRecord(bytes.subarray(0, got), at, number);
          if (body === undefined) throw this.#damaged(segment, offset + at, number);
          const place = number - segment.first;
          if (place % markEvery === 0 && place / markEvery === marks.length)
            marks.push(offset + at);
          if (number >= from) piece.push({ number, body });
          number++;
          at += recordHeaderBytes + body.length;
        }
        if (wanted === 0 || got === 0) throw this.#damaged(segment, offset, number);
        offset += at;
        if (piece.length > 0) yield piece;
      }
    } finally {
      handle.closeSync();
    }
  }

  #open(segment: RecordSegment): FileHandle {
    const path = this.pathOf(segment.file);
    const handle = openToRead(this.#files, path);
    try {
      if (!this.#marks.has(segment.file)) {
        const header = Buffer.alloc(fileHeaderBytes);
        handle.readSync(header, 0);
        checkFileHeader(header, path, { kind: this.#kind, first: segment.first });
      }
      return handle;
    } catch (error) {
      handle.closeSync();
      throw error;
    }
  }

  #marksOf(file: number): number[] {
    let marks = this.#marks.get(file);
    if (marks === undefined) {
      marks = [fileHeaderBytes];
      this.#marks.set(file, marks);
    }
    return marks;
  }

  #damaged(segment: RecordSegment, offset: number, number: number): Error {
    return damagedAt(
      this.pathOf(segment.file),
      offset,
      `record ${number} is missing or has a wrong checksum`,
    );
  }
}

/** Returns the end index of the bodies from `from` on that fill `bytes`; takes at least one. */
function takeUntil(bodies: readonly Uint8Array[], from: number, bytes: number): number {
  let until = from;
  for (let sum = 0; until < bodies.length && (until === from || sum < bytes); until++)
    sum += recordBytes(must(bodies[until]));
  return until;
}
