/**
 * Derives the list of value files from their names and indexes, if no copy of the catalog is
 * current. Ranges may overlap then, because a crash leaves the sources of a pack, and a segment has
 * entries of earlier replicas. A position goes to the newest pack, or else to the newest segment.
 *
 * A reference has its value's checksum, so a wrong choice cannot produce a wrong value.
 */
import { must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import { pathOf } from "../../wal/segment.ts";
import { FileIndex } from "./file-index.ts";
import { ReadablePages } from "./readable-pages.ts";
import { SegmentExtents, type ValueDirectory } from "./segment-extents.ts";
import type { FileShare, ValueFile } from "./value-file.ts";

/** By partition, in ascending order. */
type Ranges = Map<number, FileShare[]>;

/** `listed` come from an older catalog, and have their ranges. Returns the files oldest first. */
export function rebuildList(
  disk: ValueDirectory,
  { listed, unlisted }: Record<"listed" | "unlisted", readonly ValueFile[]>,
): ValueFile[] {
  const doubtful = new Map<ValueFile, FileIndex>();
  for (const file of unlisted) {
    const index = indexOf(disk, file);
    file.markRecovered(ReadablePages.sizeOf(disk.files, pathOf(disk.directory, file.name)));
    if (index.isDamaged) doubtful.set(file, index);
    else
      for (const [partition, positions] of index.positions())
        file
          .shareOf(partition)
          .setRange({ first: must(positions[0]), last: must(positions.at(-1)) });
  }
  // The log releases a segment again if it still has it.
  const files = [...listed.filter(({ hasLogName }) => !hasLogName), ...unlisted];
  const ranges: Ranges = new Map();
  for (const file of files.sort((a, b) => b.pack - a.pack || b.segment - a.segment)) {
    if (file.state === "incoming") file.markListed();
    for (const [partition, share] of file.shares) claim(ranges, partition, share, share.first);
  }
  // A damaged extent may have any position, so such a file gets only the gap around its median.
  for (const [file, index] of doubtful)
    for (const [partition, positions] of index.positions()) {
      const share = file.shareOf(partition);
      share.setRange({ first: 1, last: must(positions.at(-1)) });
      claim(ranges, partition, share, must(positions[positions.length >>> 1]));
    }
  const ageOf = (file: ValueFile): number =>
    doubtful.has(file) ? 0 : file.segment || Number.MAX_SAFE_INTEGER;
  return inOrder(ranges, ageOf);
}

function indexOf(disk: ValueDirectory, file: ValueFile): FileIndex {
  const { bytes } = ReadablePages.readWhole(disk.files, pathOf(disk.directory, file.indexName));
  const stored = FileIndex.decode(bytes);
  if (!stored.isDamaged || file.pack !== 0) return stored;
  const extents = new SegmentExtents();
  Array.from(extents.scan(disk, file));
  return FileIndex.of(extents.all);
}

/** Reduces the share to the first gap between other shares that ends at or after `position`. */
function claim(ranges: Ranges, partition: number, share: FileShare, position: number): void {
  const taken = ranges.getOrInsert(partition, []);
  for (let at = prefixLength(taken, ({ first }) => first <= position); at <= taken.length; at++) {
    const first = Math.max(share.first, (taken[at - 1]?.last ?? 0) + 1);
    const last = Math.min(share.last, (taken[at]?.first ?? Infinity) - 1);
    if (first > last) continue;
    share.estimateRange({ first, last });
    taken.splice(at, 0, share);
    return;
  }
  share.file.dropShare(partition);
}

/** Orders the files so that the ranges of each partition ascend. Empties `ranges`. */
function inOrder(ranges: Ranges, ageOf: (file: ValueFile) => number): ValueFile[] {
  const ordered: ValueFile[] = [];
  const isNext = ({ shares }: ValueFile): boolean =>
    [...shares].every(([partition, share]) => ranges.get(partition)?.[0] === share);
  for (;;) {
    const heads = new Set([...ranges.values()].flatMap(([share]) => share?.file ?? []));
    const oldestFirst = [...heads].sort((a, b) => ageOf(a) - ageOf(b));
    const file = oldestFirst.find(isNext) ?? oldestFirst[0];
    if (file === undefined) return ordered;
    ordered.push(file);
    for (const [partition, share] of file.shares) {
      const shares = must(ranges.get(partition));
      // Partitions disagree on the order if the older file has entries of a removed replica.
      if (shares[0] !== share) file.dropShare(partition);
      shares.splice(shares.indexOf(share), 1);
    }
  }
}
