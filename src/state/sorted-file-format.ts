/**
 * The binary format of a sorted file. docs/inside/checkpoint-format.md shows it in full.
 *
 *     header 32 | block: header 24, rows | block … | footer 48
 *
 * Fields are verified before use: first the checksum, then the version, then the rest.
 */
import { assert } from "../base/assert.ts";
import { readU64, writeU64 } from "../base/bytes.ts";
import { checksum } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";

export const sortedFileFormatVersion = 1;
export const fileHeaderBytes = 32;
export const blockHeaderBytes = 24;
export const fileFooterBytes = 48;
/** What a file of one block needs besides its rows. */
export const fileFrameBytes = fileHeaderBytes + blockHeaderBytes + fileFooterBytes;
/** The size of a row's header in a file. A partition's live bytes include it. */
export const fileRowHeaderBytes = 10;
/** Stored instead of the body length to mark a deleted row. */
export const deletedBody = 0xffff_ffff;
export const keyMaxBytes = 255;
export const tableMaxNumber = 255;

const fileMagic = Buffer.from("TRUBARUN", "latin1");
const blockMagic = 0x4b4c_4254;
const footerMagic = 0x544f_4f46;

/**
 * A cursor over one checkpoint's rows, ordered by (table, order hash, key), each key at most once.
 * The fields are valid until the next call of `next()`. Key and body need not be adjacent in
 * `source`, but copying is cheaper when the body follows the key.
 */
export interface RowSource {
  next(): boolean;
  /** The table id, 0 to 255. */
  readonly table: number;
  /** {@link orderHash} of the key. */
  readonly orderHash: number;
  readonly source: Buffer;
  readonly keyStart: number;
  /** The key's length, 0 to 255. */
  readonly keyBytes: number;
  readonly bodyStart: number;
  readonly bodyBytes: number;
  /** Whether the row marks a deleted key. Such a row has no body. */
  readonly deleted: boolean;
}

/** Receives one row of a file. The buffer is valid only during the call. */
export type RowSink = (
  table: number,
  buffer: Buffer,
  keyStart: number,
  keyBytes: number,
  bodyStart: number,
  bodyBytes: number,
  deleted: boolean,
) => void;

/** A file as the manifest describes it. */
export interface SortedFile {
  readonly id: number;
  /** The oldest file is the base, and has no deletions. A delta overrides all older files. */
  readonly kind: "base" | "delta";
  /** The number of rows, including deletions. */
  readonly rows: number;
  /** Length of the file. */
  readonly bytes: number;
  /** The footer's checksum. Through the block checksums, it covers every byte of every row. */
  readonly checksum: number;
  /** The file's key in the database, if it was loaded from one. */
  readonly key?: string;
}

/** The partition's subdirectory for files received from another replica. */
export const incomingName = "incoming";

/** The 32-bit FNV-1a hash of a key. It determines the order of a table's rows in a file. */
export function orderHash(source: Uint8Array, start: number, bytes: number): number {
  let hash = 0x811c_9dc5;
  for (let i = start; i < start + bytes; i++)
    hash = Math.imul(hash ^ (source[i] as number), 0x0100_0193);
  return hash >>> 0;
}

/** The name of a file, such as `00000012.run`. */
export function sortedFileName(id: number): string {
  return `${String(id).padStart(8, "0")}.run`;
}

/** Parses the id from a file's name; `undefined` for any other name. */
export function fileIdOf(fileName: string): number | undefined {
  const digits = /^(\d{8,15})\.run$/.exec(fileName)?.[1];
  if (digits === undefined) return undefined;
  const id = Number(digits);
  return sortedFileName(id) === fileName ? id : undefined;
}

/** Creates the DATADAMAGED error for a corrupt file. */
export function damaged(path: string, what: string, cause?: unknown): TrubaError {
  return new TrubaError("DATADAMAGED", `${path}: ${what}`, { cause });
}

export interface SortedFileIdentity {
  readonly id: number;
  readonly partition: number;
}

export function writeFileHeader(target: Buffer, { id, partition }: SortedFileIdentity): void {
  fileMagic.copy(target, 0);
  target.writeUInt32LE(sortedFileFormatVersion, 8);
  target.writeUInt32LE(partition, 12);
  writeU64(target, id, 16);
  target.writeUInt32LE(0, 24);
  target.writeUInt32LE(checksum(target.subarray(0, 28)), 28);
}

/** Throws TrubaError DATADAMAGED or DATAVERSION unless the bytes are the header of this file. */
export function checkFileHeader(
  bytes: Buffer,
  path: string,
  { id, partition }: SortedFileIdentity,
): void {
  assert(bytes.length === fileHeaderBytes, "wrong buffer size for a run header");
  if (
    checksum(bytes.subarray(0, 28)) !== bytes.readUInt32LE(28) ||
    !bytes.subarray(0, 8).equals(fileMagic)
  ) {
    throw damaged(path, "offset 0: the header of the run file is damaged");
  }
  const version = bytes.readUInt32LE(8);
  if (version !== sortedFileFormatVersion) {
    throw new TrubaError(
      "DATAVERSION",
      `${path}: the run file has format ${version}; this version reads ${sortedFileFormatVersion}`,
    );
  }
  if (bytes.readUInt32LE(12) !== partition) {
    throw damaged(
      path,
      `offset 12: the run belongs to partition ${bytes.readUInt32LE(12)}, not ${partition}`,
    );
  }
  if (readU64(bytes, 16) !== id)
    throw damaged(path, `offset 16: this is run ${readU64(bytes, 16)}, not ${id}`);
}

export interface BlockHeader {
  /** The size of the rows that follow the header. */
  readonly bytes: number;
  readonly rows: number;
  /** The block's index in the file, starting at 0. */
  readonly number: number;
  /** The checksum of the rows. */
  readonly checksum: number;
}

export function writeBlockHeader(target: Buffer, offset: number, header: BlockHeader): void {
  target.writeUInt32LE(blockMagic, offset);
  target.writeUInt32LE(header.bytes, offset + 4);
  target.writeUInt32LE(header.rows, offset + 8);
  target.writeUInt32LE(header.number, offset + 12);
  target.writeUInt32LE(header.checksum, offset + 16);
  target.writeUInt32LE(checksum(target.subarray(offset, offset + 20)), offset + 20);
}

/** The header at `offset`; `undefined` if it is damaged. */
export function readBlockHeader(source: Buffer, offset: number): BlockHeader | undefined {
  if (source.readUInt32LE(offset) !== blockMagic) return undefined;
  if (checksum(source.subarray(offset, offset + 20)) !== source.readUInt32LE(offset + 20))
    return undefined;
  return {
    bytes: source.readUInt32LE(offset + 4),
    rows: source.readUInt32LE(offset + 8),
    number: source.readUInt32LE(offset + 12),
    checksum: source.readUInt32LE(offset + 16),
  };
}

export interface SortedFileFooter {
  readonly blocks: number;
  readonly rows: number;
  /** The size of the file, including this footer. */
  readonly bytes: number;
  readonly id: number;
  /** A checksum over the row checksums of all blocks, 4 bytes each, in order. */
  readonly blocksChecksum: number;
}

/** Writes the footer and returns the checksum that ends it. */
export function writeFileFooter(target: Buffer, offset: number, footer: SortedFileFooter): number {
  target.writeUInt32LE(footerMagic, offset);
  target.writeUInt32LE(footer.blocks, offset + 4);
  writeU64(target, footer.rows, offset + 8);
  writeU64(target, footer.bytes, offset + 16);
  writeU64(target, footer.id, offset + 24);
  target.writeUInt32LE(footer.blocksChecksum, offset + 32);
  target.fill(0, offset + 36, offset + 44);
  const sum = checksum(target.subarray(offset, offset + 44));
  target.writeUInt32LE(sum, offset + 44);
  return sum;
}

/** Throws TrubaError DATADAMAGED unless the footer is intact and matches the manifest's file. */
export function readFileFooter(
  bytes: Buffer,
  path: string,
  expected: SortedFile,
): SortedFileFooter {
  assert(bytes.length === fileFooterBytes, "wrong buffer size for a run footer");
  const offset = expected.bytes - fileFooterBytes;
  const sum = checksum(bytes.subarray(0, 44));
  if (sum !== bytes.readUInt32LE(44) || bytes.readUInt32LE(0) !== footerMagic) {
    throw damaged(path, `offset ${offset}: the footer of the run file is damaged`);
  }
  const footer: SortedFileFooter = {
    blocks: bytes.readUInt32LE(4),
    rows: readU64(bytes, 8),
    bytes: readU64(bytes, 16),
    id: readU64(bytes, 24),
    blocksChecksum: bytes.readUInt32LE(32),
  };
  const same =
    sum === expected.checksum &&
    footer.id === expected.id &&
    footer.rows === expected.rows &&
    footer.bytes === expected.bytes;
  if (!same)
    throw damaged(path, `offset ${offset}: the footer is intact but does not match the manifest`);
  return footer;
}
