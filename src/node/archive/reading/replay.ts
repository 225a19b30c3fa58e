/**
 * Unpacks a base into a scratch directory, applies the pieces after it, and encodes the result as an
 * ordinary backup. Rows are in memory, as they were on the writer. Values stay on disk.
 */
import { must } from "../../../base/assert.ts";
import type { Environment } from "../../../base/environment.ts";
import { TrubaError } from "../../../base/errors.ts";
import { removeTree } from "../../../base/files/remove-tree.ts";
import { nextTurn } from "../../../base/time/clock.ts";
import { documentsWalGroup } from "../../../documents/storage/journal.ts";
import { type ExportedPartition, exportedBytesOf } from "../../../partition/exported-partition.ts";
import type { OfflinePartition } from "../../../partition/offline-partition.ts";
import type { CheckpointStore } from "../../../state/checkpoint-store.ts";
import type { GroupEntry } from "../../../wal/log-cursor.ts";
import { type BackupHeader, type BackupPart, encodeBackup } from "../../backup/backup-format.ts";
import type { BackupStream } from "../../backup/online-backup.ts";
import { type UnpackOptions, type Unpacked, unpackBackup } from "../../backup/unpacking.ts";
import { partitionDirectory } from "../../replicas/partition-directory.ts";
import { type Base, type Piece, decodeEntries, timeOfEntry } from "../archive-format.ts";
import { type ArchiveContents, entryBytesAfter } from "./archive-contents.ts";
import { type Route, type WalkEnd, walkHistory } from "./history-walk.ts";
import { asDamage, fetchBase } from "./object-fetching.ts";
import { ReplayedDocuments } from "./replayed-documents.ts";
import { ReplayedPartition, spooledValues } from "./replayed-partition.ts";
import { mustHaveSpace, scratchName } from "./scratch-space.ts";
import { ValueSpool } from "./value-spool.ts";

interface ReplayOptions {
  /** The scratch directory is created in it. */
  readonly directory: string;
  readonly withoutDocuments?: boolean | undefined;
  /** Receives the fraction of the present run that is done. */
  readonly onProgress?: (share: number) => void;
  /** Receives each partition of the base, before any entry is applied. */
  readonly onPartition?: (partition: OfflinePartition, values: ValueSpool) => void;
  /** Receives each entry of a partition, once it is applied. */
  readonly onEntry?: (entry: GroupEntry) => void;
}

export interface ReplayedBackup {
  readonly chunks: BackupStream;
  readonly bytes: number;
  /** Depends on the data alone, and not on the base or the time that led to it. */
  readonly contentId: string;
}

export class Replay {
  readonly #environment: Environment;
  readonly #contents: ArchiveContents;
  readonly #options: ReplayOptions;
  readonly #scratch: string;
  readonly #partitions: ReplayedPartition[] = [];
  readonly #spools: ValueSpool[] = [];
  readonly #stores: CheckpointStore[] = [];
  #documents: ReplayedDocuments | undefined;
  #header: BackupHeader | undefined;

  constructor(environment: Environment, contents: ArchiveContents, options: ReplayOptions) {
    this.#environment = environment;
    this.#contents = contents;
    this.#options = options;
    this.#scratch = `${options.directory}/${scratchName}`;
  }

  /**
   * Replaces the state of any earlier run. Damage is part of the result. Rejects with TrubaError
   * DISKFULL or DATAVERSION, or with an error of the store or the disk.
   */
  async run(route: Route): Promise<WalkEnd & { readonly unpacked?: Unpacked }> {
    const { files } = this.#environment;
    const { base, wholeThrough } = route;
    const bytes = base.bytes + entryBytesAfter(this.#contents, base, wholeThrough);
    const report = (doneBytes: number): void =>
      this.#options.onProgress?.(Math.min(1, doneBytes / bytes));
    await this.clear();
    mustHaveSpace(files, this.#options.directory, bytes);
    files.makeDirectorySync(this.#scratch);
    const unpacked = await this.#unpack(base, (share) =>
      report(Math.min(1, share) * base.bytes),
    ).catch(asDamage);
    if (unpacked instanceof TrubaError) return { piece: base.number, damage: unpacked };
    const end = await walkHistory(this.#contents, route, async (piece, untilMs) => {
      await this.#apply(piece, untilMs);
      if (piece.header.number >= base.lastPiece) this.#documents?.mustBeWhole();
      report(base.bytes + piece.header.totalBytes - base.totalBytes);
      // A starting node must send its signs of life meanwhile.
      await nextTurn(this.#environment.clock);
    });
    if (end.damage === undefined) await this.#documents?.checkpoint();
    return { ...end, unpacked };
  }

  /** Must follow a run without damage, of a base that is not timed. Frees the rows. */
  async backup(createdAtMs: number): Promise<ReplayedBackup> {
    const header = must(this.#header);
    const documents = this.#documents;
    const levels = this.#partitions.map(({ partition }) => partition.stack.level.current);
    const digests = this.#partitions.map(({ partition }) => [
      partition.moment.position,
      partition.digest,
    ]);
    const exported: ExportedPartition[] = [];
    while (this.#partitions.length > 0)
      exported.push(await must(this.#partitions.shift()).export(this.#environment.clock));
    const bytes = exportedBytesOf(exported) + (documents?.fileBytes ?? 0);
    const level = Math.max(header.level, ...levels);
    const parts = this.#parts(exported);
    const chunks = encodeBackup({ ...header, level, createdAtMs, estimatedBytes: bytes }, parts);
    return { chunks, bytes, contentId: JSON.stringify([digests, documents?.counts]) };
  }

  /** Closes all files, and removes the scratch directory. */
  async clear(): Promise<void> {
    this.#partitions.length = 0;
    this.#documents = undefined;
    for (const store of this.#stores.splice(0)) await store.close();
    for (const spool of this.#spools.splice(0)) spool.close();
    removeTree(this.#environment.files, this.#scratch);
  }

  async *#parts(partitions: readonly ExportedPartition[]): AsyncGenerator<BackupPart> {
    yield* partitions;
    yield* this.#documents?.export() ?? [];
    // This precedes the trailer, so that no crash leaves scratch files in a finished restore.
    await this.clear();
  }

  async #unpack(base: Base, onProgress: (share: number) => void): Promise<Unpacked> {
    const environment = this.#environment;
    const { withoutDocuments } = this.#options;
    const directory = this.#scratch;
    const unpacked = await unpackBackup(environment, {
      chunks: fetchBase(this.#contents.store, base),
      directory,
      withoutDocuments,
      onProgress,
      begin: (header) => void (this.#header = header),
      // A timed base is only checked. The partitions of a cluster may not fit in memory together.
      partition: async ({ id }) => removeTree(environment.files, partitionDirectory(directory, id)),
      ...(!base.isTimed && this.#keepingPartitions()),
    });
    if (!base.isTimed && withoutDocuments !== true)
      this.#documents = new ReplayedDocuments(environment, `${directory}/documents`);
    return unpacked;
  }

  #keepingPartitions(): Pick<UnpackOptions, "replay" | "partition" | "values"> {
    const spoolOf = (id: number): ValueSpool =>
      (this.#spools[id] ??= new ValueSpool(this.#environment, `${this.#scratch}/values-${id}`));
    return {
      replay: { valuesOf: (id) => spooledValues(id, spoolOf(id), this.#environment.clock) },
      partition: async (partition) => {
        this.#stores.push(partition.store);
        this.#options.onPartition?.(partition, spoolOf(partition.id));
        this.#partitions.push(new ReplayedPartition(partition, spoolOf(partition.id)));
      },
      async values(values) {
        for (const { reference, bytes, isDamaged } of values)
          if (!isDamaged) spoolOf(reference.partition).add(reference, bytes);
      },
    };
  }

  async #apply(piece: Piece, untilMs: number): Promise<void> {
    const { header } = piece;
    for (const partition of this.#partitions) partition.check(header);
    for (const entry of decodeEntries(piece)) {
      if (untilMs < Infinity && (timeOfEntry(entry) ?? 0) > untilMs) return;
      const partition = this.#partitions[entry.group];
      if (partition !== undefined) {
        await partition.apply(entry);
        partition.check(header);
        this.#options.onEntry?.(entry);
      } else if (entry.group === documentsWalGroup) await this.#documents?.apply(entry);
      else throw new TrubaError("DATADAMAGED", `the base has no partition ${entry.group}`);
    }
    for (const partition of this.#partitions) partition.mustHaveReached(header);
  }
}
