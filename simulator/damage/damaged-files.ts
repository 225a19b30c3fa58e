/** The kinds of files in a data directory, and what may happen to them. */
import { posix } from "node:path";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";

/** The contents of a disk's files, by sorted path. */
export type DiskImage = ReadonlyMap<string, Buffer>;

const matching = (pattern: RegExp) => (image: DiskImage) =>
  [...image.keys()].filter((path) => pattern.test(path));
const segmentsOf = matching(/\.wal$/);

/** The paths of each kind. */
export const fileKinds = {
  identity: matching(/node\.json$/),
  "full segment": (image: DiskImage) => segmentsOf(image).slice(0, -1),
  "active segment": (image: DiskImage) => segmentsOf(image).slice(-1),
  "spare segment": matching(/spare-\d+$/),
  "kept segment": matching(/\.val$/),
  "index of a kept segment": matching(/\/\w+\.idx$/),
  pack: matching(/\.pack$/),
  "index of a pack": matching(/-\d+\.idx$/),
  catalog: matching(/wal\/catalog/),
  manifest: matching(/\d\/manifest$/),
  run: matching(/\d\/[^/]+\.run$/),
  "document history": matching(/\/history-\d+$/),
  "document order": matching(/\/order-\d+$/),
  "document checkpoint": (image: DiskImage) => matching(/\/checkpoint-\d+$/)(image).toReversed(),
} as const;

export const damageKinds = ["missing", "empty", "cut", "flipped", "stale", "unreadable"] as const;

export interface Damage {
  readonly path: string;
  /** `zeroed` loses one page. `unreadable` lasts until the disk's faults are cleared. */
  readonly kind: (typeof damageKinds)[number] | "zeroed";
  /** Where the file is cut, flipped or zeroed. */
  readonly offset: number;
  /** The contents of a stale file. */
  readonly earlier: Buffer;
}

export function applyDamage(
  files: SimulatedFileSystem,
  { path, kind, offset, earlier }: Damage,
): void {
  const page = offset - (offset % 4_096);
  const actions = {
    missing: () => files.loseFile(path),
    empty: () => files.truncateFile(path, 0),
    cut: () => files.truncateFile(path, offset),
    flipped: () => files.flipBit(path, offset, 0),
    zeroed: () =>
      files.overwrite(
        path,
        page,
        Buffer.alloc(Math.min(4_096, files.contents(path).length - page)),
      ),
    stale: () => putFile(files, path, earlier),
    unreadable: () => files.fail({ on: "read", code: "EIO", path, times: Infinity }),
  };
  actions[kind]();
}

/**
 * An old copy of the last remaining segment looks like a log that ended earlier, which no node can
 * notice. That segment gets a flipped bit instead.
 */
export function noticeable(damages: readonly Damage[], image: DiskImage): Damage[] {
  const last = segmentsOf(image).findLast(
    (each) => !damages.some(({ path, kind }) => path === each && kind === "missing"),
  );
  return damages.map((damage) =>
    damage.path === last && damage.kind === "stale" ? { ...damage, kind: "flipped" } : damage,
  );
}

export function imageOf(files: SimulatedFileSystem): DiskImage {
  return new Map(files.paths().map((path) => [path, Buffer.from(files.contents(path))]));
}

/** Creates or replaces a file, durably. */
export function putFile(files: SimulatedFileSystem, path: string, bytes: Buffer): void {
  files.makeDirectorySync(posix.dirname(path));
  if (files.existsSync(path)) files.unlinkSync(path);
  const handle = files.openSync(path, "create");
  handle.writeSync(bytes, 0);
  handle.syncDataSync();
  handle.closeSync();
  for (let each = path; each !== "/"; each = posix.dirname(each))
    files.syncDirectorySync(posix.dirname(each));
}
