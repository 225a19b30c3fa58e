/**
 * The objects of an archive (docs/inside/archive-format.md). Numbers are little-endian.
 *
 *     log/N       a piece: a header, then the next entries of the node's log, in Brotli
 *     parts/N-K   part K, from 1, of an ordinary backup that began after piece N
 *     bases/N     a header, which is written when that backup can be restored
 *
 *     header   0  u8[8] "TrubaArc"   8  u32 checksum of all bytes after it
 *             12  u32 format (1)    16  u32 bytes of the JSON   20  JSON
 *     entry    0  u32 group   4  u32 bytes of the body   8  u64 index   16  u64 term   24  body
 */
import { createHash } from "node:crypto";
import { readU64, writeU64 } from "../../base/bytes.ts";
import { checksum } from "../../base/checksum.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { documentsWalGroup } from "../../documents/storage/journal.ts";
import { sealedAtMs } from "../../documents/storage/journal-batch.ts";
import { fromStoredBody } from "../../log/raft/stored-entry.ts";
import { batchHeaderBytes, readBatchHeader } from "../../partition/batch.ts";
import { entryKinds } from "../../raft/vocabulary.ts";
import { isCount, isObject } from "../../state/checked-json.ts";
import type { GroupEntry, LogCursor } from "../../wal/log-cursor.ts";
import { decompress } from "./compression.ts";

const magic = Buffer.from("TrubaArc", "latin1");
const archiveFormat = 1;
const [checksumAt, formatAt, lengthAt, jsonAt] = [8, 12, 16, 20];
const entryHeaderBytes = 24;

/**
 * Only `entries` has a body. The last three begin a *history*: a run of pieces whose entries
 * continue each other, and fit only the bases of that run.
 *
 * - `alive`: the writer is running. `closed`: it has stopped, and has sent all its entries.
 * - `claim`: a node takes the archive, and serves no client before its first base.
 * - `gap`: a node has served writes that no piece has.
 * - `backup`: a cluster begins a timed backup, which no entries follow.
 */
const pieceKinds = ["entries", "alive", "closed", "claim", "gap", "backup"] as const;

export type PieceKind = (typeof pieceKinds)[number];

export interface PieceHeader {
  readonly kind: PieceKind;
  /** From 1, without holes. */
  readonly number: number;
  /** The SHA-256 of the previous piece's header, in hexadecimal. Empty in piece 1. */
  readonly previous: string;
  /** The number of the piece that began this history. */
  readonly history: number;
  /** The newest history that has served clients, or 0. An older base lacks their writes. */
  readonly served: number;
  /** The number of the piece with which the archive last changed its owner, or 0. */
  readonly claim: number;
  /** The entries of all pieces up to this one, before compression. */
  readonly totalBytes: number;
  /** Random for each start of a node. */
  readonly writer: string;
  /** Whether the writer promises a piece at least every `archiveAliveEveryMs`. */
  readonly promisesAlive: boolean;
  /** Empty and 0 while an empty directory is being restored. */
  readonly clusterId: string;
  readonly nodeId: number;
  /** The history has all writes that were acknowledged before this time, in ms since 1970. */
  readonly timeMs: number;
  /** The last piece whose time was before that of its predecessor, or 0. */
  readonly rewound: number;
  /** Where the next piece continues in the writer's log. */
  readonly cursor?: LogCursor | undefined;
  /** For each partition, a position that the history has reached, and the digest there. */
  readonly digests?: readonly (readonly [position: number, digest: number])[] | undefined;
  /** The cause of a `gap`. */
  readonly reason?: string | undefined;
}

export interface Piece {
  readonly header: PieceHeader;
  readonly sha256: string;
  /** Compressed. See {@link decodeEntries}. */
  readonly body: Buffer;
}

export interface Base {
  /** The backup has all entries of the pieces up to this one, and some later ones. */
  readonly number: number;
  /** The SHA-256 of that piece, and three fields of its header. */
  readonly pieceSha256: string;
  readonly history: number;
  readonly totalBytes: number;
  readonly clusterId: string;
  /** The backup becomes a prefix of the log with all entries up to the end of this piece. */
  readonly lastPiece: number;
  readonly startMs: number;
  /** The earliest time that this base can restore. */
  readonly endMs: number;
  readonly partsCount: number;
  /** The size of the backup, and the hash in its trailer. */
  readonly bytes: number;
  readonly sha256: string;
  readonly damagedValues: number;
  /** Whether it is a timed backup of a cluster. */
  readonly isTimed: boolean;
}

export const folders = { pieces: "log", parts: "parts", bases: "bases" } as const;

/** The object with which a writer tests whether the store refuses to replace one. */
export const probeKey = "probe/condition";

export function pieceKey(number: number): string {
  return `${folders.pieces}/${digits(number)}`;
}

export function partKey({ base, part }: { base: number; part: number }): string {
  return `${folders.parts}/${digits(base)}-${String(part).padStart(8, "0")}`;
}

export function baseKey(number: number): string {
  return `${folders.bases}/${digits(number)}`;
}

/** Returns N, or `undefined` for an object that is not Truba's. */
export function numberOfKey(key: string): number | undefined {
  const match = /^(?:log|bases)\/(\d{12})$|^parts\/(\d{12})-\d{8}$/.exec(key);
  return match === null ? undefined : Number(match[1] ?? match[2]);
}

function digits(number: number): string {
  return String(number).padStart(12, "0");
}

/** The entries enter it through the header's checksum, which is eight times as fast. */
export function hashOf(piece: Buffer): string {
  const header = piece.subarray(0, jsonAt + piece.readUInt32LE(lengthAt));
  return createHash("sha256").update(header).digest("hex");
}

export function encodeObject(header: PieceHeader | Base, body: Buffer = Buffer.alloc(0)): Buffer {
  const json = Buffer.from(JSON.stringify(header));
  const bytes = Buffer.concat([magic, Buffer.alloc(jsonAt - magic.length), json, body]);
  bytes.writeUInt32LE(archiveFormat, formatAt);
  bytes.writeUInt32LE(json.length, lengthAt);
  bytes.writeUInt32LE(checksum(bytes.subarray(formatAt)), checksumAt);
  return bytes;
}

/** Throws TrubaError DATADAMAGED or DATAVERSION. */
export function decodePiece(bytes: Buffer, number: number): Piece {
  const key = pieceKey(number);
  const { fields, body } = decodeObject(bytes, key);
  if (!isPieceHeader(fields)) throw damagedObject(key, "its header is malformed");
  if (fields.number !== number) throw damagedObject(key, `it is piece ${fields.number}`);
  return { header: fields, sha256: hashOf(bytes), body };
}

/** Throws TrubaError DATADAMAGED or DATAVERSION. */
export function decodeBase(bytes: Buffer, number: number): Base {
  const key = baseKey(number);
  const { fields } = decodeObject(bytes, key);
  if (!isBase(fields)) throw damagedObject(key, "its header is malformed");
  if (fields.number !== number) throw damagedObject(key, `it is base ${fields.number}`);
  return fields;
}

/**
 * The body of a piece, before compression. One serves for all pieces, because a new buffer for each
 * makes the application's whole heap be collected more often.
 */
export class EncodedEntries {
  #space: Buffer = Buffer.alloc(0);
  #length = 0;
  #timeMs: number | undefined;

  /** Valid until {@link clear}. */
  get bytes(): Buffer {
    return this.#space.subarray(0, this.#length);
  }

  /** The time of the last entry that has one. */
  get timeMs(): number | undefined {
    return this.#timeMs;
  }

  add(entry: GroupEntry): void {
    const { group, index, term, body } = entry;
    const at = this.#length;
    const end = at + entryHeaderBytes + body.length;
    if (end > this.#space.length) this.#space = Buffer.concat([this.bytes], Math.ceil(1.5 * end));
    const space = this.#space;
    space.writeUInt32LE(group, at);
    space.writeUInt32LE(body.length, at + 4);
    writeU64(space, index, at + 8);
    writeU64(space, term, at + 16);
    body.copy(space, at + entryHeaderBytes);
    this.#length = end;
    this.#timeMs = timeOfEntry(entry) ?? this.#timeMs;
  }

  clear(): void {
    this.#length = 0;
    this.#timeMs = undefined;
  }
}

/** Yields the entries in the order of the node's log. Throws TrubaError DATADAMAGED. */
export function* decodeEntries({ header, body }: Piece): Generator<GroupEntry, void> {
  if (body.length === 0) return;
  const key = pieceKey(header.number);
  let bytes: Buffer;
  try {
    bytes = decompress(body);
  } catch (error) {
    throw damagedObject(key, errorText(error));
  }
  for (let at = 0; at < bytes.length;) {
    const start = at + entryHeaderBytes;
    const end = start > bytes.length ? Infinity : start + bytes.readUInt32LE(at + 4);
    if (end > bytes.length) throw damagedObject(key, "its last entry is truncated");
    const [index, term] = [readU64(bytes, at + 8), readU64(bytes, at + 16)];
    yield { group: bytes.readUInt32LE(at), index, term, body: bytes.subarray(start, end) };
    at = end;
  }
}

/** When the entry was sealed, in ms since 1970. An entry without operations has no time. */
export function timeOfEntry({ group, body }: GroupEntry): number | undefined {
  if (group === documentsWalGroup) return sealedAtMs(body);
  const { kind, data } = fromStoredBody(body);
  const isBatch = kind === entryKinds.normal && data.length >= batchHeaderBytes;
  return isBatch ? readBatchHeader(data).timestamp : undefined;
}

export function damagedObject(key: string, reason: string): TrubaError {
  return new TrubaError("DATADAMAGED", `${key} of the archive is damaged: ${reason}`);
}

function decodeObject(bytes: Buffer, key: string): { fields: unknown; body: Buffer } {
  if (bytes.length < jsonAt || !bytes.subarray(0, magic.length).equals(magic))
    throw damagedObject(key, 'it does not begin with "TrubaArc"');
  // Every format keeps this checksum. Damage can be worked around, but a newer format cannot.
  if (checksum(bytes.subarray(formatAt)) !== bytes.readUInt32LE(checksumAt))
    throw damagedObject(key, "its checksum is wrong");
  const format = bytes.readUInt32LE(formatAt);
  if (format !== archiveFormat) {
    const text = `${key} of the archive has format ${format}, and this version reads format ${archiveFormat}; install a newer version`;
    throw new TrubaError("DATAVERSION", text);
  }
  const end = jsonAt + bytes.readUInt32LE(lengthAt);
  try {
    return { fields: JSON.parse(bytes.toString("utf8", jsonAt, end)), body: bytes.subarray(end) };
  } catch {
    throw damagedObject(key, "its header is not JSON");
  }
}

function isPieceHeader(fields: unknown): fields is PieceHeader {
  if (!isObject(fields)) return false;
  const { kind, number, history, served, claim, totalBytes, nodeId, timeMs, rewound } = fields;
  const { previous, writer, clusterId, promisesAlive, cursor, digests = [], reason = "" } = fields;
  return (
    pieceKinds.some((each) => each === kind) &&
    [number, history, served, claim, totalBytes, nodeId, rewound].every(isCount) &&
    isTime(timeMs) &&
    [previous, writer, clusterId, reason].every((each) => typeof each === "string") &&
    typeof promisesAlive === "boolean" &&
    (cursor === undefined || isCursor(cursor)) &&
    Array.isArray(digests) &&
    digests.every(
      (each) => Array.isArray(each) && each.length === 2 && each.every(Number.isInteger),
    )
  );
}

function isBase(fields: unknown): fields is Base {
  if (!isObject(fields)) return false;
  const { number, history, totalBytes, lastPiece, partsCount, bytes, damagedValues } = fields;
  const { pieceSha256, clusterId, sha256, startMs, endMs, isTimed } = fields;
  return (
    [number, history, totalBytes, lastPiece, partsCount, bytes, damagedValues].every(isCount) &&
    [startMs, endMs].every(isTime) &&
    [pieceSha256, clusterId, sha256].every((each) => typeof each === "string") &&
    typeof isTimed === "boolean"
  );
}

function isCursor(value: unknown): value is LogCursor {
  return isObject(value) && isCount(value["segment"]) && isCount(value["offset"]);
}

function isTime(value: unknown): boolean {
  return isCount(value) && value <= 8.64e15;
}
