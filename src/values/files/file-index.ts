/**
 * The index of a value file. An extent says where the bytes of an entry are, from some offset on.
 *
 *     header    0  u8[8]  magic "TRUBAIDX"
 *               8  u32    format version (1)
 *              12  u32    checksum of the extents
 *     extent    0  u16    partition
 *               2  u48    position of the entry
 *               8  u32    offset in the entry
 *              12  u32    offset in the file
 *
 * Extents are sorted by their first three fields.
 *
 * A reference has its value's checksum, so a wrong extent cannot produce a wrong value. A damaged
 * index that cannot be rebuilt is therefore still used, and loses only its damaged extents.
 */
import { viewOf } from "../../base/bytes.ts";
import { checksum } from "../../base/checksum.ts";
import { limits } from "../../base/limits.ts";
import type { NodeReference } from "../reference.ts";

const magicAndVersion = Buffer.from("TRUBAIDX\x01\0\0\0", "latin1");
const headerBytes = 16;
const extentBytes = 16;

type Place = Pick<NodeReference, "partition" | "position" | "offset">;

export interface Extent extends Place {
  readonly fileOffset: number;
}

export class FileIndex {
  /** The contents of the index file. */
  readonly bytes: Buffer;
  readonly isDamaged: boolean;
  /** The code of the system error that kept a rebuild from finding all extents. */
  readonly readError: string | undefined;
  readonly #view: DataView;

  private constructor(bytes: Buffer, isDamaged: boolean, readError?: string) {
    this.readError = readError;
    this.bytes = bytes;
    this.isDamaged = isDamaged;
    this.#view = viewOf(bytes);
  }

  /** Sorts `extents` in place. */
  static of(extents: Extent[]): FileIndex {
    return new FileIndex(encode(extents), false);
  }

  /** The catalog's version covers its files, so another version here is damage too. */
  static decode(bytes: Buffer): FileIndex {
    if (bytes.subarray(0, headerBytes).equals(headerOf(bytes))) return new FileIndex(bytes, false);
    // Sorted again, since one misplaced extent would mislead the searches for all others.
    return new FileIndex(encode(extentsOf(bytes)), true);
  }

  /** An index of some verified pages, in ascending order. See {@link IndexOutline}. */
  static ofPages(pages: readonly Buffer[]): FileIndex {
    return new FileIndex(Buffer.concat([Buffer.alloc(headerBytes), ...pages]), false);
  }

  /** The offset of a value in the file, unless the index lacks its entry. */
  find(reference: Place): number | undefined {
    const count = countUpTo(this.#view, reference);
    const found = count > 0 ? extentAt(this.#view, count - 1) : undefined;
    if (found?.partition !== reference.partition || found.position !== reference.position)
      return undefined;
    return found.fileOffset + reference.offset - found.offset;
  }

  /** Whether it has one extent for each entry in these ranges, as a segment's index must. */
  covers(ranges: ReadonlyMap<number, Record<"first" | "last", number>>): boolean {
    return [...ranges].every(([partition, { first, last }]) => {
      const upTo = (position: number): number =>
        countUpTo(this.#view, { partition, position, offset: 0 });
      return upTo(last) - upTo(first - 1) === last - first + 1;
    });
  }

  /** The ascending positions of its extents, by partition. */
  positions(): Map<number, number[]> {
    const found = new Map<number, number[]>();
    for (const { partition, position } of extentsOf(this.bytes)) {
      // An unreadable page appears as zeros.
      if (position === 0) continue;
      if (!found.has(partition)) found.set(partition, []);
      found.get(partition)?.push(position);
    }
    return found;
  }

  asDamaged(readError: string | undefined): FileIndex {
    return new FileIndex(this.bytes, true, readError);
  }

  /** Takes the entries that it lacks from a doubtful index of the same segment. */
  supplementedBy(other: FileIndex): FileIndex {
    const added = extentsOf(other.bytes).filter((extent) => this.find(extent) === undefined);
    return new FileIndex(encode([...extentsOf(this.bytes), ...added]), true, this.readError);
  }
}

/** A range of an index file. */
interface IndexPage {
  readonly at: number;
  readonly length: number;
  readonly checksum: number;
}

/**
 * What stays in memory of an intact index that has left the cache: the place at which each page
 * begins, and the page's checksum. A lookup then reads and verifies one page.
 */
export class IndexOutline {
  /** The first extent of each page, with the page's checksum in place of its file offset. */
  readonly #firsts: DataView;
  readonly #indexBytes: number;
  readonly #pageBytes = limits.valueIndexPageExtents * extentBytes;
  /** Once as many pages have been read as the index has, loading it whole is the cheaper choice. */
  #pagesLeft: number;

  constructor({ bytes }: FileIndex) {
    const view = viewOf(bytes);
    const firsts: Extent[] = [];
    for (let at = headerBytes; at + extentBytes <= bytes.length; at += this.#pageBytes)
      firsts.push({
        ...extentAt(view, (at - headerBytes) / extentBytes),
        fileOffset: checksum(bytes.subarray(at, at + this.#pageBytes)),
      });
    this.#firsts = viewOf(encode(firsts));
    this.#indexBytes = bytes.length;
    this.#pagesLeft = firsts.length;
  }

  /** The pages to read for these values, ascending, or `undefined` to load the whole index. */
  takePages(references: readonly Place[]): IndexPage[] | undefined {
    const pages = new Set(references.map((place) => countUpTo(this.#firsts, place) - 1));
    this.#pagesLeft -= pages.size;
    if (this.#pagesLeft < 0 || pages.has(-1)) return undefined;
    return [...pages]
      .sort((a, b) => a - b)
      .map((page) => {
        const at = headerBytes + page * this.#pageBytes;
        const length = Math.min(this.#pageBytes, this.#indexBytes - at);
        return { at, length, checksum: extentAt(this.#firsts, page).fileOffset };
      });
  }
}

/** The number of extents that begin at or before the value. */
function countUpTo(view: DataView, reference: Place): number {
  let from = 0;
  for (let to = countOf(view); from < to;) {
    const middle = (from + to) >>> 1;
    if (compare(extentAt(view, middle), reference) > 0) to = middle;
    else from = middle + 1;
  }
  return from;
}

function encode(extents: Extent[]): Buffer {
  const bytes = Buffer.alloc(headerBytes + extents.length * extentBytes);
  let at = headerBytes;
  for (const { partition, position, offset, fileOffset } of extents.sort(compare)) {
    at = bytes.writeUInt16LE(partition, at);
    at = bytes.writeUIntLE(position, at, 6);
    at = bytes.writeUInt32LE(offset, at);
    at = bytes.writeUInt32LE(fileOffset, at);
  }
  headerOf(bytes).copy(bytes);
  return bytes;
}

function headerOf(bytes: Buffer): Buffer {
  const header = Buffer.concat([magicAndVersion], headerBytes);
  header.writeUInt32LE(checksum(bytes.subarray(headerBytes)), magicAndVersion.length);
  return header;
}

function countOf({ byteLength }: ArrayBufferView): number {
  return Math.max(0, Math.floor((byteLength - headerBytes) / extentBytes));
}

function extentsOf(bytes: Buffer): Extent[] {
  const view = viewOf(bytes);
  return Array.from({ length: countOf(bytes) }, (_, index) => extentAt(view, index));
}

function extentAt(view: DataView, index: number): Extent {
  const at = headerBytes + index * extentBytes;
  return {
    partition: view.getUint16(at, true),
    position: view.getUint32(at + 2, true) + 2 ** 32 * view.getUint16(at + 6, true),
    offset: view.getUint32(at + 8, true),
    fileOffset: view.getUint32(at + 12, true),
  };
}

function compare(a: Place, b: Place): number {
  return a.partition - b.partition || a.position - b.position || a.offset - b.offset;
}
