/**
 * Finds the records of one segment file without following its batches, so that damage hides only
 * the records that it has destroyed. A header names its own segment, offset and node, so nothing
 * else is mistaken for a record.
 */
import type { FileHandle } from "../base/files/file-system.ts";
import { type SegmentSource, bodyOf, committedRecords, findHeaders } from "./batch-reader.ts";
import { type Place, type RecordHeader, kinds, segmentHeaderBytes } from "./format.ts";
import { FileWindow } from "./segment.ts";

export interface FoundRecord extends RecordHeader {
  /** The offset of its header. */
  readonly offset: number;
}

/**
 * Yields, by offset, each record whose header is intact or is repeated by an intact commit record.
 * Bodies are not checked. Throws only file system errors.
 */
export function* recordsOf(
  handle: Pick<FileHandle, "readSync" | "sizeSync">,
  place: Place,
): Generator<FoundRecord, void> {
  const length = handle.sizeSync();
  const source: SegmentSource = { ...place, length, window: new FileWindow(handle, length) };
  let batch: FoundRecord[] = [];
  for (const { header, offset } of findHeaders(source, segmentHeaderBytes)) {
    const record = { ...header, offset };
    if (header.kind !== kinds.commit) {
      batch.push(record);
      continue;
    }
    const start = offset - header.term;
    const identities = bodyOf(source, record);
    const listed = identities && committedRecords(identities, start);
    yield* batch.filter((each) => listed === undefined || each.offset < start);
    yield* listed ?? [];
    yield record;
    batch = [];
  }
  yield* batch;
}
