/**
 * Finds values in all files of a log's directory, without the catalog. A reference has its value's
 * checksum, so any file may be tried: a segment beyond damage, one of a retired replica, or the
 * leftover of a pass.
 */
import { must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import type { Environment } from "../../base/environment.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import { nextTurn } from "../../base/time/clock.ts";
import { type Extent, FileIndex } from "../../values/files/file-index.ts";
import { PartitionValues } from "../../values/partition-values.ts";
import type { NodeReference } from "../../values/reference.ts";
import { ValueCache } from "../../values/value-cache.ts";
import type { ValueStorage } from "../../values/value-storage.ts";
import { kinds, recordHeaderBytes, saltOf } from "../../wal/format.ts";
import { recordsOf } from "../../wal/segment-records.ts";
import type { StoredIdentity } from "../identity/identity.ts";
import type { StoppedDirectory } from "./folder-backup.ts";

/** `bytes` is verified, and valid during the call only. */
export type ValueFound = (reference: NodeReference, bytes: Buffer) => void;

export interface ValueCopies {
  /** Visits each of the partition's references whose value is intact here, once. */
  read(partition: number, references: readonly NodeReference[], found: ValueFound): Promise<void>;
}

interface IndexedFile {
  readonly path: string;
  readonly index: FileIndex;
}

export class SalvagedValues implements ValueCopies {
  readonly #files: FileSystem;
  readonly #indexed: readonly IndexedFile[];
  /** Where the last value was found. The next ones are mostly in that file or its successor. */
  #latest = 0;
  #buffer = Buffer.alloc(0);

  private constructor(files: FileSystem, indexed: readonly IndexedFile[]) {
    this.#files = files;
    this.#indexed = indexed;
  }

  /** Reads every segment, since even an intact index may be stale. Throws only system errors. */
  static async open(
    { files, clock }: Environment,
    folder: StoppedDirectory,
  ): Promise<SalvagedValues> {
    const directory = `${folder.path}/wal`;
    const indexed: IndexedFile[] = [];
    for (const name of files.existsSync(directory) ? files.listSync(directory) : []) {
      if (!/^[0-9a-f]{16}(\.wal|\.val|-\d+\.pack)$/.test(name)) continue;
      const path = `${directory}/${name}`;
      const indexPath = path.replace(/\w+$/, "idx");
      const segment = Number.parseInt(name, 16);
      const indexes = name.endsWith(".pack")
        ? []
        : withFile(files, path, (handle) => indexesOf(handle, segment, folder.identity));
      if (files.existsSync(indexPath)) indexes.push(withFile(files, indexPath, storedIndex));
      indexed.push(...indexes.map((index) => ({ path, index })));
      await nextTurn(clock);
    }
    return new SalvagedValues(files, indexed);
  }

  async read(_: number, references: readonly NodeReference[], found: ValueFound): Promise<void> {
    const { length } = this.#indexed;
    const first = this.#latest;
    let missing = references;
    for (let at = first; at < first + length && missing.length > 0; at++) {
      const rest = this.#readFrom(must(this.#indexed[at % length]), missing, found);
      if (rest.length < missing.length) this.#latest = at % length;
      missing = rest;
    }
  }

  /** Returns the references whose values the file lacks. */
  #readFrom(
    { path, index }: IndexedFile,
    references: readonly NodeReference[],
    found: ValueFound,
  ): readonly NodeReference[] {
    if (references.every((each) => index.find(each) === undefined)) return references;
    return withFile(this.#files, path, (handle) =>
      references.filter((reference) => {
        const { length } = reference;
        const offset = index.find(reference);
        if (offset === undefined) return true;
        if (this.#buffer.length < length) this.#buffer = Buffer.allocUnsafe(2 * length);
        const bytes = this.#buffer.subarray(0, length);
        const isIntact =
          handle.readSync(bytes, offset) === length && checksum(bytes) === reference.checksum;
        if (isIntact) found(reference, bytes);
        return !isIntact;
      }),
    );
  }
}

/** The values of a partition that is replayed and exported. One that `copies` lacks is damaged. */
export function valuesFrom(
  { clock }: Environment,
  partition: number,
  copies: ValueCopies,
): PartitionValues {
  const damage = { damage: "no file has the value intact", mayPass: false };
  const storage: ValueStorage = {
    // Nothing is compacted, so nothing needs to be counted.
    open() {},
    close() {},
    count() {},
    forget() {},
    frozen() {},
    async prepareCheckpoint() {},
    checkpointed() {},
    damagedCount: 0,
    unreadable: { count: 0, cause: "" },
    tick() {},
    read(reference, sink) {
      let copy: Buffer | undefined;
      // Only a comparison reads. Without the bytes, their length and checksum decide it.
      const done = (): void => sink(copy ?? damage);
      copies
        .read(partition, [reference], (_, bytes) => (copy = Buffer.from(bytes)))
        .then(done, done);
    },
    pin: () => ({
      async read(references, visit) {
        const missing = new Set(references);
        await copies.read(partition, references, (reference, bytes) => {
          missing.delete(reference);
          visit(reference, bytes, undefined);
        });
        for (const reference of missing) visit(reference, Buffer.alloc(0), damage);
      },
      release() {},
    }),
  };
  const counters = { hits: 0, misses: 0, readBytes: 0, waitedMs: 0, pendingBytes: 0 };
  return new PartitionValues(partition, { clock, cache: new ValueCache(0), counters, storage });
}

/** An index has one place for each position, so an entry that replaces another begins a new one. */
function indexesOf(
  handle: FileHandle,
  segment: number,
  { nodeId, partitions }: StoredIdentity,
): FileIndex[] {
  const lists: Extent[][] = [[]];
  const last = new Map<number, number>();
  for (const { kind, group, index, offset } of recordsOf(handle, {
    segment,
    salt: saltOf(nodeId),
  })) {
    if (kind !== kinds.entry || group >= partitions) continue;
    if (index <= (last.get(group) ?? 0)) lists.push([]);
    last.set(group, index);
    const fileOffset = offset + recordHeaderBytes;
    must(lists.at(-1)).push({ partition: group, position: index, offset: 0, fileOffset });
  }
  return lists.map((extents) => FileIndex.of(extents));
}

function storedIndex(handle: FileHandle): FileIndex {
  const bytes = Buffer.alloc(handle.sizeSync());
  handle.readSync(bytes, 0);
  return FileIndex.decode(bytes);
}

function withFile<T>(files: FileSystem, path: string, use: (handle: FileHandle) => T): T {
  const handle = files.openSync(path, "read");
  try {
    return use(handle);
  } finally {
    handle.closeSync();
  }
}
