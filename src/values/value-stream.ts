/** The value stream: the live values of a checkpoint in the order of the log, as blocks. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { NodeReference } from "./reference.ts";
import { type ReferenceScan, sortedReferences } from "./sorted-references.ts";
import { encodeBlock, inBatches } from "./value-block.ts";
import type { PinnedValues } from "./value-storage.ts";

/**
 * Yields the values above the position `after`. A damaged value is marked, so that it cannot
 * prevent every transfer and backup. The next block is read while the caller handles one.
 *
 * Throws the retryable TrubaError NOQUORUM for a value that is unreadable, but not damaged.
 */
export async function* valueStream(
  scan: ReferenceScan,
  pinned: PinnedValues,
  after: number,
): AsyncGenerator<Buffer, void, void> {
  let previous: Promise<Buffer> | undefined;
  for await (const window of sortedReferences(scan, after))
    for (const references of inBatches(window, limits.valueBlockBytes)) {
      const reading = readBlock(pinned, references);
      // The caller may stop before this block is awaited.
      reading.catch(() => {});
      if (previous !== undefined) yield await previous;
      previous = reading;
    }
  if (previous !== undefined) yield await previous;
}

async function readBlock(
  pinned: PinnedValues,
  references: readonly NodeReference[],
): Promise<Buffer> {
  let cause: string | undefined;
  const block = await encodeBlock(references, (put) =>
    pinned.read(references, (reference, bytes, fault) => {
      if (fault === undefined) put(reference, bytes);
      else if (fault.unreadable !== undefined) cause ??= fault.damage;
    }),
  );
  if (cause === undefined) return block;
  const retryAfterMs = limits.valueRetryMs;
  throw new TrubaError("NOQUORUM", `a value cannot be read now: ${cause}`, { retryAfterMs });
}
