/**
 * Decides which items a damaged disk still holds, by searching its files for their bytes. It shares
 * no code with recovery. An item needs its row and its value, which may be on different disks:
 *
 *     row     its checkpoint is undamaged, and has it, or the log leads from there up to it
 *     value   some file has all its bytes; a pack also needs its index, and what a recycled segment
 *             has left from its former use does not count
 */
import { must } from "../../src/base/assert.ts";
import type { DiskImage } from "./damaged-files.ts";

/** A record, or a member of a document. It is written once. */
export interface Item {
  readonly key: string;
  readonly value: string;
  readonly document?: string;
  /** The directory of its partition or document, within the data directory. */
  readonly directory: string;
}

export interface DamagedDisk {
  readonly before: DiskImage;
  readonly after: DiskImage;
}

/** What an entry needs besides the value, at most. */
const entryExtraBytes = 400;
const recordHeaderBytes = 56;

/**
 * `isExact` promises that damage to the log has hit the values of items only. Otherwise it may have
 * hit any partition's entry, so nothing after it counts.
 */
export function intactItems(
  items: readonly Item[],
  disks: readonly DamagedDisk[],
  isExact: boolean,
): Item[] {
  const rows = new Set(disks.flatMap((disk) => intactRows(items, disk, isExact)));
  const files = disks.flatMap((disk) =>
    [...disk.after.keys()].map((path) => ({
      usable: usableBytes(disk, path, isExact),
      written: writtenBytes(disk, path),
    })),
  );
  return items.filter(
    (item) =>
      rows.has(item) &&
      files.some(
        ({ usable, written }) => usable.includes(item.value) && written.includes(item.value),
      ),
  );
}

/** The items whose rows this disk still holds. */
export function intactRows(items: readonly Item[], disk: DamagedDisk, isExact: boolean): Item[] {
  const log = isExact ? filesOf(disk.after, ".wal") : logBeforeDamage(disk);
  return [...new Set(items.map(({ directory }) => directory))].flatMap((directory) => {
    const own = [...disk.before].filter(([path]) => path.includes(`/${directory}/`));
    if (own.some(([path]) => isChanged(disk, path))) return [];
    const all = items.filter((item) => item.directory === directory);
    const end = all.findIndex(
      ({ key, value }) =>
        !own.some(([, bytes]) => bytes.includes(key)) &&
        !log.some((bytes) => bytes.includes(value)),
    );
    return end < 0 ? all : all.slice(0, end);
  });
}

function usableBytes(disk: DamagedDisk, path: string, isExact: boolean): Buffer {
  const bytes = must(disk.after.get(path));
  const lacksIndex = isChanged(disk, path.replace(/\.(pack|val)$/, ".idx"));
  if (path.includes("spare-") || (path.endsWith(".pack") && lacksIndex)) return Buffer.alloc(0);
  // Without an index, a value is found by the header of its entry.
  return isExact || !lacksIndex ? bytes : beforeDamage(disk, path);
}

/** A segment's bytes up to its last own record, which is a commit record. Other files count whole. */
function writtenBytes({ before, after }: DamagedDisk, path: string): Buffer {
  const id = /\/wal\/([0-9a-f]{16})\.(?:wal|val)$/.exec(path)?.[1];
  const bytes = id === undefined ? undefined : before.get(path);
  if (bytes === undefined) return must(after.get(path));
  // The offsets are those of a record header in docs/inside/wal-format.md.
  const isOwnRecord = (at: number): boolean =>
    at + recordHeaderBytes <= bytes.length && bytes.readBigUInt64LE(at + 32) === BigInt(`0x${id}`);
  let end = 0;
  for (let at = 0; (at = bytes.indexOf("TWAL", at + 1)) > 0;) if (isOwnRecord(at)) end = at;
  return bytes.subarray(0, end);
}

function logBeforeDamage(disk: DamagedDisk): Buffer[] {
  const paths = [...disk.before.keys()].filter((path) => path.endsWith(".wal"));
  const first = paths.findIndex((path) => isChanged(disk, path));
  return paths.slice(0, first < 0 ? undefined : first + 1).map((path) => beforeDamage(disk, path));
}

function beforeDamage({ before, after }: DamagedDisk, path: string): Buffer {
  const bytes = after.get(path) ?? Buffer.alloc(0);
  const first = before.get(path)?.findIndex((byte, at) => byte !== bytes[at]) ?? -1;
  return first < 0 ? bytes : bytes.subarray(0, Math.max(0, first - entryExtraBytes));
}

function isChanged({ before, after }: DamagedDisk, path: string): boolean {
  const [old, current] = [before.get(path), after.get(path)];
  return old !== undefined && current?.equals(old) !== true;
}

function filesOf(image: DiskImage, ending: string): Buffer[] {
  return [...image].flatMap(([path, bytes]) => (path.endsWith(ending) ? [bytes] : []));
}
