/**
 * A block of the value stream, as sent to a peer and stored in a backup. For each value:
 *
 *      0  reference    16  u8 1 if the value is intact    17  its bytes, or as many zeros
 */
import { must } from "../base/assert.ts";
import { viewOf } from "../base/bytes.ts";
import { checksum, checksumIn, checksumJoined } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";
import {
  type NodeReference,
  inPartition,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "./reference.ts";

export const valueHeaderBytes = referenceBytes + 1;

export interface StreamedValue {
  readonly reference: NodeReference;
  readonly bytes: Buffer;
  /** The sender had no intact copy. */
  readonly isDamaged: boolean;
}

/** `read` passes verified values to `put`, in any order. The others count as damaged. */
export async function encodeBlock(
  references: readonly NodeReference[],
  read: (put: (reference: NodeReference, bytes: Buffer) => void) => Promise<void>,
): Promise<Buffer> {
  const flags = new Map<NodeReference, number>();
  const block = Buffer.allocUnsafe(
    references.reduce((sum, { length }) => sum + valueHeaderBytes + length, 0),
  );
  let at = 0;
  for (const reference of references) {
    writeReference(block, at, reference);
    flags.set(reference, at + referenceBytes);
    block[at + referenceBytes] = 0;
    at += valueHeaderBytes + reference.length;
  }
  let intactCount = 0;
  await read((reference, bytes) => {
    const flagAt = must(flags.get(reference));
    block[flagAt] = 1;
    block.set(bytes, flagAt + 1);
    intactCount++;
  });
  if (intactCount < references.length)
    for (const [{ length }, flagAt] of flags)
      if (block[flagAt] === 0) block.fill(0, flagAt, flagAt + 1 + length);
  return block;
}

/** Verifies each value. The values share memory with the block. Throws TrubaError DATADAMAGED. */
export function decodeBlock(block: Buffer, partition: number): StreamedValue[] {
  return startsOf(block).map((start) => {
    const reference = inPartition(partition, referenceBefore(block, start - 1));
    const bytes = block.subarray(start, start + reference.length);
    const isDamaged = block[start - 1] === 0;
    if (isDamaged || checksum(bytes) === reference.checksum) return { reference, bytes, isDamaged };
    const text = `a value of entry ${reference.position} of partition ${partition} has a wrong checksum`;
    throw new TrubaError("DATADAMAGED", text);
  });
}

/**
 * Extends a checksum by the block, but takes that of each intact value from its reference. This
 * saves a pass over the values, and also reveals one that has changed since it was verified.
 */
export function checksumWithBlock(previous: number, block: Buffer): number {
  const view = viewOf(block);
  let sum = previous;
  for (const start of startsOf(block)) {
    const reference = referenceBefore(block, start - 1);
    sum = checksumIn(view, start - valueHeaderBytes, start, sum);
    sum =
      block[start - 1] === 0
        ? checksumIn(view, start, start + reference.length, sum)
        : checksumJoined(sum, reference);
  }
  return sum;
}

/** Throws TrubaError DATADAMAGED. */
export function countDamaged(block: Buffer): number {
  return startsOf(block).filter((start) => block[start - 1] === 0).length;
}

function startsOf(block: Buffer): number[] {
  const starts: number[] = [];
  for (let end = 0; end < block.length;) {
    const start = end + valueHeaderBytes;
    end = start > block.length ? start : start + referenceBefore(block, start - 1).length;
    if (end > block.length) throw new TrubaError("DATADAMAGED", "a block ends inside a value");
    starts.push(start);
  }
  return starts;
}

/** Divides references into batches whose blocks end with the value that reaches `maxBytes`. */
export function* inBatches(
  references: Iterable<NodeReference>,
  maxBytes: number,
): Generator<NodeReference[]> {
  let batch: NodeReference[] = [];
  let bytes = 0;
  for (const reference of references) {
    batch.push(reference);
    bytes += valueHeaderBytes + reference.length;
    if (bytes < maxBytes) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
