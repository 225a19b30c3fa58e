/**
 * A batch: the content of one log entry. All engines use the same format.
 *
 *      0  u8   format version (3)
 *      1  u8   zero
 *      2  u16  zero
 *      4  u32  number of operations
 *      8  u64  writer: the position of its first entry (writers.ts); 0 = this is that entry
 *     16  u64  sequence: +1 for each batch of the writer
 *     24  u64  timestamp: log time in ms since 1970, set where the batch is ordered
 *     32  u32  seed: the randomness of its operations
 *     36  u32  how many times its writer has resent its pending batches
 *     40       operations (machines/operation.ts)
 *
 * From feature level 2 on, the entries of an inbox have writer 0 too (log/database/inbox.ts). They
 * are always applied: the database appends each of them once.
 *
 * Formats 1 and 2 have the same bytes. Their writer is a node process, not registered in the log,
 * so they are always applied. Operations of format 1 (version 0.3.0 and earlier) are deduplicated
 * by different rules (machines/once).
 */
import { assert } from "../base/assert.ts";
import { readU64 } from "../base/bytes.ts";
import { TrubaError } from "../base/errors.ts";

export const batchHeaderBytes = 40;
const formatVersion = 3;

export interface BatchHeader {
  /** The format version, which determines the rules for applying the operations. */
  readonly format: number;
  readonly writer: number;
  readonly sequence: number;
  readonly timestamp: number;
  readonly seed: number;
  readonly sending: number;
  readonly count: number;
}

/** Writes the header into the space reserved at the start of a batch. */
export function writeBatchHeader(
  batch: Buffer,
  header: Omit<BatchHeader, "count" | "format">,
  count: number,
): void {
  assert(count > 0, "a batch must hold at least one operation");
  putU32(batch, formatVersion, 0);
  putU32(batch, count, 4);
  putU64(batch, header.writer, 8);
  putU64(batch, header.sequence, 16);
  putU64(batch, header.timestamp, 24);
  putU32(batch, header.seed, 32);
  putU32(batch, header.sending, 36);
}

/** Sets the time at which the batch was ordered. */
export function stampBatch(batch: Buffer, timestamp: number): void {
  putU64(batch, timestamp, 24);
}

export function isStamped(batch: Buffer): boolean {
  return readU64(batch, 24) > 0;
}

/**
 * Stores bytes directly. Buffer's methods validate every number, which is slow on this hot path.
 */
function putU32(target: Buffer, value: number, at: number): void {
  target[at] = value;
  target[at + 1] = value >>> 8;
  target[at + 2] = value >>> 16;
  target[at + 3] = value >>> 24;
}

function putU64(target: Buffer, value: number, at: number): void {
  putU32(target, value >>> 0, at);
  putU32(target, Math.floor(value / 0x1_0000_0000), at + 4);
}

/** Reads the header of a batch from the log. Throws DATAVERSION for an unknown format. */
export function readBatchHeader(batch: Buffer): BatchHeader {
  const format = batch.readUInt32LE(0);
  if (format < 1 || format > formatVersion) {
    throw new TrubaError(
      "DATAVERSION",
      `a batch has format ${format}; this version of Truba reads formats 1 to ${formatVersion}`,
    );
  }
  return {
    format,
    count: batch.readUInt32LE(4),
    writer: readU64(batch, 8),
    sequence: readU64(batch, 16),
    timestamp: readU64(batch, 24),
    seed: batch.readUInt32LE(32),
    sending: batch.readUInt32LE(36),
  };
}
