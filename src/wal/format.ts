/**
 * The binary format of the write-ahead log (`docs/inside/wal-format.md`). All little-endian.
 *
 * Segment header (64 bytes)                     Record header (56 bytes)
 *
 *      0  u8[8]  magic "TRUBAWAL"                    0  u32  magic "TWAL"
 *      8  u32    format version                      4  u8   format version
 *     12  u32    segment length                      5  u8   kind
 *     16  u64    segment id                          6  u16  flags: 1 = restated
 *     24  u64    last synced sequence                8  u32  group
 *     32  u64    node id                            12  u32  body length
 *     40  u8[20] zero                               16  u64  index
 *     60  u32    checksum of 0..59                  24  u64  term
 *                                                   32  u64  segment id  } its location
 *     Record = header, body, zeros up to 8          40  u32  offset      }
 *     Batch  = records, commit record               44  u32  checksum of the body
 *     Commit body = bytes 4..55 of each header;     48  u32  zero
 *     whole bodies of hard states and removals      52  u32  checksum of 0..51, xor salt
 */
import { asBuffer, readU64, roundUp, writeU64 } from "../base/bytes.ts";
import { checksum } from "../base/checksum.ts";

export const formatVersion = 1;
export const segmentHeaderBytes = 64;
export const recordHeaderBytes = 56;
/** The size of the part of a record header that the commit record repeats: all but the magic. */
export const identityBytes = 52;
/** The offset of the repeated part within a record header. */
export const identityStart = 4;
/** The body size of a hard state or removal record, which holds the vote of its term. */
export const voteBytes = 8;

/** The record magic as bytes, for searching a segment. */
export const recordMagic = Buffer.from("TWAL", "latin1");
export const recordMagicNumber = 0x4c41_5754;
const segmentMagic = Buffer.from("TRUBAWAL", "latin1");

/** Record kinds. These numbers are stored on disk and must not change. */
export const kinds = {
  entry: 1,
  hardState: 2,
  reset: 3,
  trim: 4,
  removed: 5,
  commit: 6,
  link: 7,
  last: 8,
  pad: 9,
} as const;

export type WalRecordKind = (typeof kinds)[keyof typeof kinds];

const kindNames = new Map<number, string>([
  [kinds.entry, "entry"],
  [kinds.hardState, "hard state"],
  [kinds.reset, "reset"],
  [kinds.trim, "trim"],
  [kinds.removed, "removed"],
  [kinds.commit, "commit"],
  [kinds.link, "link"],
  [kinds.last, "last"],
  [kinds.pad, "pad"],
]);

/** The readable name of a record kind, or its number if the kind is unknown. */
export function kindName(kind: number): string {
  return kindNames.get(kind) ?? `kind ${kind}`;
}

export function isKind(kind: number): kind is WalRecordKind {
  return kindNames.has(kind);
}

/** Flag of a record that repeats earlier metadata at the start of a segment. */
export const restatedFlag = 1;

/**
 * Stands for the metadata of a damaged group at the start of a segment. No entry has term 0, so the
 * group lacks an entry if the log ever begins there.
 */
export const damageMark = { kind: kinds.last, index: 1, term: 0 } as const;

export function isDamageMark({ kind, index, term }: RecordHeader): boolean {
  return kind === damageMark.kind && index === damageMark.index && term === damageMark.term;
}

/** The size of a record in a segment, including header and padding. */
export function recordBytes(bodyBytes: number): number {
  return recordHeaderBytes + roundUp(bodyBytes, 8);
}

/** The size of a commit record that repeats `records` headers and `wholeBodies` votes. */
export function commitBytes(records: number, wholeBodies: number): number {
  return recordBytes(records * identityBytes + wholeBodies * voteBytes);
}

/** Bytes reserved at a segment's end for the batch that links to the next one. */
export const linkBatchBytes = recordBytes(0) + commitBytes(1, 0);

/**
 * The unit of damage: a physical disk sector, and a page of the page cache. A seal's commit record
 * never shares a page with the end of the batch that it proves was synced.
 */
export const pageBytes = 4_096;

/** The padding before the commit record of a seal at `offset`; undefined if none is needed. */
export function sealPadBytes(offset: number): number | undefined {
  if (offset % pageBytes === 0) return undefined;
  return Math.max(0, roundUp(offset, pageBytes) - offset - recordHeaderBytes);
}

/** Whether the commit record also repeats the body of a record of this kind. */
export function hasWholeBody(kind: number): boolean {
  return kind === kinds.hardState || kind === kinds.removed;
}

/**
 * The salt that is xored into a node's header checksums. It prevents a record from another node's
 * log, or one embedded in a stored value, from being accepted as a record of this log.
 */
export function saltOf(nodeId: number): number {
  const bytes = Buffer.alloc(8);
  writeU64(bytes, nodeId, 0);
  return checksum(bytes);
}

export interface SegmentHeader {
  readonly version: number;
  /** The size of the segment, including this header. */
  readonly length: number;
  readonly id: number;
  /** The last batch synced before this header was written; 0 if none. The link batch follows it. */
  readonly sequence: number;
  readonly nodeId: number;
}

export function encodeSegmentHeader(header: Omit<SegmentHeader, "version">): Buffer {
  const bytes = Buffer.alloc(segmentHeaderBytes);
  segmentMagic.copy(bytes, 0);
  bytes.writeUInt32LE(formatVersion, 8);
  bytes.writeUInt32LE(header.length, 12);
  writeU64(bytes, header.id, 16);
  writeU64(bytes, header.sequence, 24);
  writeU64(bytes, header.nodeId, 32);
  bytes.writeUInt32LE(checksum(bytes.subarray(0, 60)), 60);
  return bytes;
}

/** Decodes a segment header of any version; `undefined` if it is missing or damaged. */
export function decodeSegmentHeader(bytes: Buffer): SegmentHeader | undefined {
  if (bytes.length < segmentHeaderBytes) return undefined;
  if (bytes.compare(segmentMagic, 0, segmentMagic.length, 0, segmentMagic.length) !== 0)
    return undefined;
  if (bytes.readUInt32LE(60) !== checksum(bytes.subarray(0, 60))) return undefined;
  return {
    version: bytes.readUInt32LE(8),
    length: bytes.readUInt32LE(12),
    id: readU64(bytes, 16),
    sequence: readU64(bytes, 24),
    nodeId: readU64(bytes, 32),
  };
}

/** The fields of a record header that do not depend on its location. */
export interface RecordHeader {
  readonly version: number;
  /** A {@link WalRecordKind}, or an unknown kind written by a newer version. */
  readonly kind: number;
  readonly restated: boolean;
  readonly group: number;
  readonly bodyBytes: number;
  readonly index: number;
  readonly term: number;
  readonly bodyChecksum: number;
}

/** The segment and salt that a record's header must match to be valid. */
export interface Place {
  readonly segment: number;
  readonly salt: number;
}

/**
 * Decodes a record header of any version at `at` in `bytes`, which corresponds to `offset` in the
 * segment. Returns `undefined` if the header is missing, damaged or misplaced.
 */
export function decodeRecordHeader(
  bytes: Buffer,
  at: number,
  place: Place,
  offset: number,
): RecordHeader | undefined {
  if (at + recordHeaderBytes > bytes.length) return undefined;
  if (bytes.readUInt32LE(at) !== recordMagicNumber) return undefined;
  if (bytes.readUInt32LE(at + 40) !== offset) return undefined;
  if (readU64(bytes, at + 32) !== place.segment) return undefined;
  const expected = (checksum(bytes.subarray(at, at + 52)) ^ place.salt) >>> 0;
  if (bytes.readUInt32LE(at + 52) !== expected) return undefined;
  return decodeIdentity(bytes, at + identityStart);
}

/** Derives the salt from the first record header in the leading bytes of a segment. */
export function findSalt(bytes: Buffer, segment: number): number | undefined {
  for (let at = segmentHeaderBytes; at + recordHeaderBytes <= bytes.length; at += 8) {
    if (bytes.readUInt32LE(at) !== recordMagicNumber) continue;
    const salt = (checksum(bytes.subarray(at, at + 52)) ^ bytes.readUInt32LE(at + 52)) >>> 0;
    if (decodeRecordHeader(bytes, at, { segment, salt }, at) !== undefined) return salt;
  }
  return undefined;
}

/** Decodes a commit record's copy of bytes 4..55 of a record header. */
export function decodeIdentity(bytes: Buffer, at: number): RecordHeader {
  const start = at - identityStart;
  return {
    version: bytes.readUInt8(start + 4),
    kind: bytes.readUInt8(start + 5),
    restated: (bytes.readUInt16LE(start + 6) & restatedFlag) !== 0,
    group: bytes.readUInt32LE(start + 8),
    bodyBytes: bytes.readUInt32LE(start + 12),
    index: readU64(bytes, start + 16),
    term: readU64(bytes, start + 24),
    bodyChecksum: bytes.readUInt32LE(start + 44),
  };
}

/** Encodes the body of a hard state or removal. A `votedFor` of 0 means no vote. */
export function encodeVote(votedFor: number): Buffer {
  const bytes = Buffer.alloc(voteBytes);
  writeU64(bytes, votedFor, 0);
  return bytes;
}

export function decodeVote(body: Uint8Array): number {
  return readU64(asBuffer(body), 0);
}
