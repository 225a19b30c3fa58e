/**
 * The checksum of a run's records. A worker compares it with that of the records in its memory,
 * which may differ after a restart of the run, a restore, or a turn that a full node has shortened.
 */
import { checksumNext } from "../base/checksum.ts";

/** Also the value before the first record that is added at feature level 4. */
export const emptyHistoryChecksum = 0;

export function checksumWithRecord(previous: number, record: Uint8Array): number {
  // For an empty buffer, zlib's result depends on how the buffer was allocated.
  return record.length === 0 ? previous : checksumNext(previous, record);
}
