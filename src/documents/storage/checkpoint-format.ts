/**
 * A checkpoint: the extent of a document's files, and its base. Numbers are little-endian.
 *
 *     offset  bytes
 *     0       8      `TrubaDoc`
 *     8       4      version, 1
 *     12      4      kind, 3
 *     16      4      length of the head
 *     20      4      length of the base, 0 if there is none
 *     24      4      checksum of the head
 *     28      4      checksum of the base
 *     32      4      checksum of the 32 bytes before
 *     36      …      the head: JSON, {@link CheckpointHead}
 *     …       …      the base: JSON, `ReplicaBase`
 *
 * The file is written under a temporary name, synced, and renamed. The last two checkpoints are
 * kept. Startup reads only the heads.
 */
import { checksum } from "../../base/checksum.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import type { ReplicaBase } from "../order/replica-base.ts";
import type { Source } from "../vocabulary.ts";
import type { RecordSegment } from "./record-files.ts";
import { damagedAt, magic, openToRead } from "./record-format.ts";

const version = 1;
const kind = 3;
const fixedBytes = 36;
const temporaryName = "checkpoint.new";

export interface CheckpointHead {
  readonly name: string;
  /**
   * This node's source name in the document. Absent after a restore, meaning the node's default.
   */
  readonly source?: Source;
  /** The document's files contain all of its journal records up to this entry. */
  readonly index: number;
  /** The number of transactions in history, by source. */
  readonly counts: readonly (readonly [Source, number])[];
  /** The evicted sources and their cuts. */
  readonly cuts: readonly (readonly [Source, number])[];
  readonly history: readonly RecordSegment[];
  readonly order: readonly RecordSegment[];
  /** Number of the first history record that the base does not cover. */
  readonly restoreFrom: number;
  /** The first history record and first position: both 1, unless a peer's base was installed. */
  readonly begin: { readonly history: number; readonly order: number };
  /** SHA-256 of the canonical text after all transactions in history, or `null` if unknown. */
  readonly hash: string | null;
}

interface Checkpoint {
  readonly head: CheckpointHead;
  readonly base: ReplicaBase | undefined;
}

export function checkpointName(number: number): string {
  return `checkpoint-${number}`;
}

export function checkpointNumber(name: string): number | undefined {
  const text = /^checkpoint-([1-9]\d{0,14})$/.exec(name)?.[1];
  return text === undefined ? undefined : Number(text);
}

export function encodeCheckpoint(content: Checkpoint): Buffer {
  const head = Buffer.from(JSON.stringify(content.head), "utf8");
  const base =
    content.base === undefined
      ? Buffer.alloc(0)
      : Buffer.from(JSON.stringify(content.base), "utf8");
  const fixed = Buffer.alloc(fixedBytes);
  magic.copy(fixed);
  fixed.writeUInt32LE(version, 8);
  fixed.writeUInt32LE(kind, 12);
  fixed.writeUInt32LE(head.length, 16);
  fixed.writeUInt32LE(base.length, 20);
  fixed.writeUInt32LE(checksum(head), 24);
  fixed.writeUInt32LE(checksum(base), 28);
  fixed.writeUInt32LE(checksum(fixed.subarray(0, 32)), 32);
  return Buffer.concat([fixed, head, base]);
}

/** Durable when it resolves. */
export async function writeCheckpoint(
  files: FileSystem,
  directory: string,
  number: number,
  content: Checkpoint,
): Promise<void> {
  const bytes = encodeCheckpoint(content);
  const temporary = `${directory}/${temporaryName}`;
  if (files.existsSync(temporary)) files.unlinkSync(temporary);
  const file = files.openSync(temporary, "create");
  try {
    await file.write(bytes, 0);
    await file.syncData();
  } finally {
    file.closeSync();
  }
  await files.rename(temporary, `${directory}/${checkpointName(number)}`);
  await files.syncDirectory(directory);
}

/** Throws TrubaError DOCUMENTDAMAGED or DATAVERSION. */
export function readCheckpointHead(files: FileSystem, path: string): CheckpointHead {
  const file = openToRead(files, path);
  try {
    const fixed = readFixed(file, path);
    const bytes = Buffer.alloc(fixed.headBytes);
    const got = file.readSync(bytes, fixedBytes);
    if (got !== bytes.length || checksum(bytes) !== fixed.headChecksum)
      throw damagedAt(path, fixedBytes, "its head is damaged");
    // The cast is safe: writeCheckpoint wrote these bytes, and their checksum matches.
    return JSON.parse(bytes.toString("utf8")) as CheckpointHead;
  } finally {
    file.closeSync();
  }
}

/** Returns `undefined` if there is no base. Throws TrubaError DOCUMENTDAMAGED or DATAVERSION. */
export async function readCheckpointBase(
  files: FileSystem,
  path: string,
): Promise<ReplicaBase | undefined> {
  const file = openToRead(files, path);
  try {
    const fixed = readFixed(file, path);
    if (fixed.baseBytes === 0) return undefined;
    const at = fixedBytes + fixed.headBytes;
    const bytes = Buffer.alloc(fixed.baseBytes);
    const got = await file.read(bytes, at);
    if (got !== bytes.length || checksum(bytes) !== fixed.baseChecksum)
      throw damagedAt(path, at, "its base is damaged");
    return JSON.parse(bytes.toString("utf8")) as ReplicaBase;
  } finally {
    file.closeSync();
  }
}

function readFixed(
  file: FileHandle,
  path: string,
): { headBytes: number; baseBytes: number; headChecksum: number; baseChecksum: number } {
  const bytes = Buffer.alloc(fixedBytes);
  const got = file.readSync(bytes, 0);
  if (got < fixedBytes || checksum(bytes.subarray(0, 32)) !== bytes.readUInt32LE(32))
    throw damagedAt(path, 0, "its header is damaged");
  if (!bytes.subarray(0, 8).equals(magic) || bytes.readUInt32LE(12) !== kind)
    throw damagedAt(path, 0, "its header belongs to a different kind of file");
  if (bytes.readUInt32LE(8) !== version) {
    throw new TrubaError(
      "DATAVERSION",
      `${path} has version ${bytes.readUInt32LE(8)}; this version of Truba reads ${version}`,
    );
  }
  const headBytes = bytes.readUInt32LE(16);
  const baseBytes = bytes.readUInt32LE(20);
  if (file.sizeSync() < fixedBytes + headBytes + baseBytes)
    throw damagedAt(path, file.sizeSync(), "it is truncated");
  return {
    headBytes,
    baseBytes,
    headChecksum: bytes.readUInt32LE(24),
    baseChecksum: bytes.readUInt32LE(28),
  };
}
