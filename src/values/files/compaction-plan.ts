/**
 * Chooses the files whose live values a pass copies into packs. Pure.
 *
 * The promise is that dead bytes stay below the live bytes plus a few segments. A pass begins
 * before that, because writes continue while it runs. It takes the emptiest files first, and only
 * those under half live, so it never writes more than it frees. Once a short disk has no such
 * file left, it takes fuller ones too.
 */
import { limits } from "../../base/limits.ts";
import { type RewriteRule, isWorthRewriting } from "../../state/disk-shortage.ts";

export interface FileUse {
  readonly bytes: number;
  readonly liveBytes: number;
  readonly mayCopy: boolean;
  /** Whether the copy would repair damage. */
  readonly mustCopy?: boolean;
}

interface PlanBounds {
  readonly segmentBytes: number;
  /** Returns the size of the largest pack that fits the disk. */
  readonly maxBytes: () => number;
  readonly shortage?: RewriteRule | undefined;
}

/**
 * A pass begins when dead bytes exceed this share of the live bytes, plus {@link slackSegments}.
 */
const beginRatio = 3 / 4;
/** It frees enough to get down to this share, because each pass reads all rows. */
const endRatio = 5 / 8;
const slackSegments = 2;
/** A file with less than this share of a pack joins its neighbours, which bounds their number. */
const smallRatio = 1 / 4;

/**
 * Returns the sources of each pack, the smallest pack first. `files` must be in order, because
 * only neighbours can share a pack: its ranges must not overlap those of another file.
 */
export function planPacks<File extends FileUse>(
  files: readonly File[],
  bounds: PlanBounds,
): File[][] {
  const { segmentBytes, shortage } = bounds;
  const isDiskShort = shortage !== undefined;
  const repairs = files.filter(({ mayCopy, mustCopy }) => mayCopy && mustCopy === true);
  // On a short disk such a copy may not fit, and must not keep others from freeing space.
  if (repairs.length > 0 && !isDiskShort)
    return repairs
      .slice(0, limits.valuePassMaxPacks)
      .flatMap((file) => (file.liveBytes <= bounds.maxBytes() ? [[file]] : []));
  const { liveBytes, deadBytes } = sumOf(files);
  if (!isDiskShort && deadBytes <= beginRatio * liveBytes + slackSegments * segmentBytes) return [];
  const maxBytes = bounds.maxBytes();
  const candidates = files
    .filter((file) => file.mayCopy && file.liveBytes <= maxBytes)
    .sort((a, b) => a.liveBytes / a.bytes - b.liveBytes / b.bytes);
  let excessBytes = isDiskShort ? deadBytes : deadBytes - endRatio * liveBytes;
  const chosen = new Set<File>();
  for (const file of candidates) {
    if (excessBytes <= 0 || 2 * file.liveBytes >= file.bytes) break;
    chosen.add(file);
    excessBytes -= file.bytes - file.liveBytes;
  }
  if (isDiskShort && chosen.size === 0) {
    const gaining = candidates.filter((file) => isWorthRewriting(file, shortage));
    for (const file of gaining.slice(0, limits.valuePassMaxPacks)) chosen.add(file);
  }
  if (chosen.size === 0) return [];
  const packBytes = Math.min(segmentBytes / 2, maxBytes);
  const packs: File[][] = [];
  let open: File[] = [];
  let freeBytes = -1;
  for (const file of files) {
    if (!chosen.has(file) && !(file.mayCopy && file.liveBytes < smallRatio * packBytes)) {
      freeBytes = -1;
      continue;
    }
    if (file.liveBytes > freeBytes) {
      packs.push((open = []));
      freeBytes = packBytes;
    }
    open.push(file);
    freeBytes -= file.liveBytes;
  }
  return packs
    .filter((sources) => sources.length > 1 || sources.some((file) => chosen.has(file)))
    .sort((a, b) => sumOf(a).liveBytes - sumOf(b).liveBytes)
    .slice(0, limits.valuePassMaxPacks);
}

function sumOf(files: readonly FileUse[]): { liveBytes: number; deadBytes: number } {
  const liveBytes = files.reduce((sum, file) => sum + file.liveBytes, 0);
  return { liveBytes, deadBytes: files.reduce((sum, file) => sum + file.bytes, -liveBytes) };
}
