/**
 * The backup file format and its encoder. All numbers are little-endian.
 *
 *     file      0  u8[8] "TrubaBak"    8  u32 format (1 or 2)    12  records
 *     record    0  u32 bytes of the body    4  u32 checksum of kind and body    8  u8 kind    9  body
 *
 *     header       JSON: {@link BackupHeader}
 *     inbox        a page of rows that the partitions lack (inbox-pages.ts): any number, in order
 *     partition    its manifest, its files, then its values: every partition, in order
 *     document     its name, then its files: sorted by name
 *       file       its name, then its pieces
 *       piece      the next bytes of the file
 *       values     format 2: a block of the value stream (values/value-block.ts)
 *     trailer      JSON: {@link BackupTrailer}; nothing follows
 *
 */
import { createHash } from "node:crypto";
import { checksum, checksumNext } from "../../base/checksum.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import type { ExportedFile } from "../../state/checkpoint-transfer.ts";
import { checksumWithBlock } from "../../values/value-block.ts";
import { encodePage } from "./inbox-pages.ts";

export const backupMagic = Buffer.from("TrubaBak", "latin1");
/** The newest format. */
export const backupFormat = 2;
export const startBytes = 12;
export const kindAt = 8;
export const recordHeaderBytes = 9;

export const recordKinds = {
  header: 1,
  partition: 2,
  document: 3,
  file: 4,
  piece: 5,
  trailer: 6,
  inbox: 7,
  values: 8,
} as const;

export interface BackupHeader {
  /** The highest feature level among the backup's partitions. */
  readonly level: number;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly partitions: number;
  /** 0 if no replication factor was set. */
  readonly replicationFactor: number;
  /** Absent for full placement. */
  readonly placement?: "spread";
  /** The wall clock when the backup began, in ms since 1970. */
  readonly createdAtMs: number;
  /** Used only to report progress, because documents may grow before they are written. */
  readonly estimatedBytes: number;
}

export interface BackupTrailer {
  readonly documents: number;
  /** See {@link BackupHash}. */
  readonly sha256: string;
}

/** Files that do not change until they are released. */
export interface PinnedFiles {
  readonly files: readonly ExportedFile[];
  /** Reads up to `length` bytes of a file. Returns fewer only at the end of the file. */
  read(name: string, offset: number, length: number): Promise<Buffer>;
  release(): void;
}

export type BackupRecord = Readonly<Record<"header" | "body", Buffer>>;

type ExtendChecksum = (previous: number, body: Buffer) => number;

/** A partition's checkpoint, or a document. */
export type BackupPart = ExportedPartition | (PinnedFiles & { readonly name: string });

/**
 * The SHA-256 of the start and of the records before the trailer. It reveals lost and reordered
 * records. In format 2 a body enters it through its checksum, which is nine times as fast.
 */
export class BackupHash {
  readonly format: number;
  readonly #hash = createHash("sha256");

  constructor(start: Buffer) {
    this.format = start.readUInt32LE(backupMagic.length);
    this.#hash.update(start);
  }

  add({ header, body }: BackupRecord): void {
    this.#hash.update(header);
    if (this.format === 1) this.#hash.update(body);
  }

  /** In hexadecimal. */
  digest(): string {
    return this.#hash.digest("hex");
  }
}

/** Yields the bytes of a backup. Releases each part after it has been written or has failed. */
export async function* encodeBackup(
  header: BackupHeader,
  parts: AsyncIterable<BackupPart>,
  inbox: AsyncIterable<readonly InboxPush[]> | readonly never[] = [],
): AsyncGenerator<Buffer, void, void> {
  const start = Buffer.alloc(startBytes);
  backupMagic.copy(start);
  start.writeUInt32LE(backupFormat, backupMagic.length);
  const hash = new BackupHash(start);
  const hashed = (record: BackupRecord): Buffer[] => {
    hash.add(record);
    return [record.header, record.body];
  };
  yield Buffer.concat([start, ...hashed(recordOf(recordKinds.header, JSON.stringify(header)))]);
  for await (const rows of inbox) {
    const record = Buffer.concat(hashed(recordOf(recordKinds.inbox, encodePage(rows))));
    for (let at = 0; at < record.length; at += limits.backupPieceBytes)
      yield record.subarray(at, at + limits.backupPieceBytes);
  }
  let documents = 0;
  for await (const part of parts) {
    try {
      if ("name" in part) documents++;
      for await (const record of recordsOf(part)) {
        // A copy of a large body would cost more, in garbage collection, than another chunk.
        if (record.body.length >= limits.backupPieceBytes) yield* hashed(record);
        else yield Buffer.concat(hashed(record));
      }
    } finally {
      part.release();
    }
  }
  const trailer: BackupTrailer = { documents, sha256: hash.digest() };
  yield encodeRecord(recordKinds.trailer, JSON.stringify(trailer));
}

export function encodeRecord(kind: number, content: Buffer | string): Buffer {
  const { header, body } = recordOf(kind, content);
  return Buffer.concat([header, body]);
}

export function checksumOf(
  { header, body }: BackupRecord,
  extend: ExtendChecksum = checksumNext,
): number {
  return extend(checksum(header.subarray(kindAt)), body);
}

function recordOf(kind: number, content: Buffer | string, extend?: ExtendChecksum): BackupRecord {
  const body = typeof content === "string" ? Buffer.from(content) : content;
  const header = Buffer.alloc(recordHeaderBytes);
  header.writeUInt32LE(body.length, 0);
  header[kindAt] = kind;
  header.writeUInt32LE(checksumOf({ header, body }, extend), 4);
  return { header, body };
}

async function* recordsOf(part: BackupPart): AsyncGenerator<BackupRecord, void, void> {
  if ("name" in part) yield recordOf(recordKinds.document, part.name);
  else yield recordOf(recordKinds.partition, part.manifest);
  for (const { name, bytes } of part.files) {
    yield recordOf(recordKinds.file, name);
    for (let offset = 0; offset < bytes;) {
      const piece = await part.read(
        name,
        offset,
        Math.min(limits.backupPieceBytes, bytes - offset),
      );
      if (piece.length === 0)
        throw new TrubaError("DATADAMAGED", `${name} ends after ${offset} of ${bytes} bytes`);
      offset += piece.length;
      yield recordOf(recordKinds.piece, piece);
    }
  }
  if ("values" in part)
    for await (const block of part.values())
      yield recordOf(recordKinds.values, block, checksumWithBlock);
}
