/** Reads what remains of a cluster, a data directory or a backup file, as parts for recovery. */
import { must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileHandle } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import type { ExportedDocument } from "../../documents/document-export.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import {
  type NodeReference,
  type Reference,
  compareReferences,
  referenceBefore,
  referenceBytes,
  referenceKey,
} from "../../values/reference.ts";
import { decodeBlock } from "../../values/value-block.ts";
import type { BackupHeader, PinnedFiles } from "./backup-format.ts";
import { BackupReader } from "./backup-reader.ts";
import { type StoppedDirectory, isAssigned, settingsOf } from "./folder-backup.ts";
import { RecoveryRefusal } from "./recovery-refusal.ts";
import { salvageDocuments } from "./salvaged-documents.ts";
import { type SalvagedPartition, SalvagedPartitions } from "./salvaged-partitions.ts";
import { SalvagedValues, type ValueCopies, type ValueFound } from "./salvaged-values.ts";
import type { SourceDisk } from "./source-disk.ts";

/** A backup does not show how far its cluster has got since, so it has no `isCut`. */
export type SurvivingReplica = Pick<SalvagedPartition, "part"> & Partial<SalvagedPartition>;

/** A backup file. `path` names its origin, such as the archive from which it was made. */
export interface BackupSource {
  readonly path: string;
  readonly file: string;
}

export interface Survivor {
  readonly path: string;
  readonly cluster: Omit<BackupHeader, "createdAtMs" | "estimatedBytes">;
  /** Per partition: each replica, or a description of its damage. */
  readonly partitions: readonly (readonly (SurvivingReplica | string)[])[];
  /** The intact documents. */
  readonly documents: readonly ExportedDocument[];
  /** Warnings about damage to the log and to documents. */
  readonly warnings: readonly string[];
  readonly values: ValueCopies;
  /** The parts remain readable until this is called. */
  close(): Promise<void>;
}

/** Replays the directory without modifying it. Throws TrubaError DATAVERSION or a system error. */
export async function survivingFolder(
  environment: Environment,
  folder: StoppedDirectory,
  disk: SourceDisk,
): Promise<Survivor> {
  const { path, identity } = folder;
  const values = await SalvagedValues.open({ ...environment, files: disk.overlay() }, folder);
  const salvage = new SalvagedPartitions(environment, { folder, disk, values });
  try {
    const partitions: (SurvivingReplica | string)[][] = [];
    for (let id = 0; id < identity.partitions; id++) {
      // Read unassigned partitions too: a replica awaiting deletion may be the only one left.
      const replicas = await salvage.replicasOf(id);
      partitions.push(replicas.filter((it) => typeof it !== "string" || isAssigned(identity, id)));
    }
    const found = await salvageDocuments({ ...environment, files: disk.overlay() }, folder);
    return {
      path,
      cluster: { ...settingsOf(identity), level: salvage.level },
      partitions,
      documents: found.documents,
      warnings: [...salvage.warnings, ...found.warnings],
      values,
      close: () => found.close().finally(() => salvage.close()),
    };
  } catch (error) {
    await salvage.close();
    throw error;
  }
}

/**
 * Reads the whole file once, to validate it and index its parts. Throws TrubaError DATADAMAGED or
 * DATAVERSION, or a system error.
 */
export async function survivingBackup(
  { files }: Environment,
  { path, file }: BackupSource,
  onRead: (bytes: number) => void,
): Promise<Survivor> {
  const handle = files.openSync(file, "read");
  const reader = new BackupReader();
  const partitions: (ExportedPartition & FilesInBackup)[] = [];
  const documents: ExportedDocument[] = [];
  try {
    let part: FilesInBackup | undefined;
    for (let offset = 0; offset < handle.sizeSync(); offset += limits.backupPieceBytes) {
      const chunk = Buffer.allocUnsafe(limits.backupPieceBytes);
      for (const item of reader.push(chunk.subarray(0, await handle.read(chunk, offset)))) {
        if (item.kind === "piece") must(part).add(item);
        else if (item.kind === "values") must(part).addBlock(item);
        else part = new FilesInBackup(handle);
        if (item.kind === "partition")
          partitions.push(Object.assign(must(part), { manifest: Buffer.from(item.manifest) }));
        if (item.kind === "document")
          documents.push(Object.assign(must(part), { name: item.name }));
      }
      onRead(chunk.length);
    }
    return {
      path,
      cluster: reader.end(),
      partitions: partitions.map((each) => [{ part: each }]),
      documents,
      warnings: [],
      values: { read: (id, references, found) => must(partitions[id]).find(id, references, found) },
      close: async () => handle.closeSync(),
    };
  } catch (error) {
    handle.closeSync();
    if (!(error instanceof TrubaError)) throw error;
    throw new RecoveryRefusal(error.code, `${path}: ${error.message}`, { without: path });
  }
}

/** `offset` is the piece's offset in its original file; `at` is its offset in the backup. */
type Piece = Readonly<Record<"offset" | "at" | "bytes", number>>;

/** A block of values, with the first of its references. */
type Block = Omit<Piece, "offset"> & { readonly first: Reference };

/** The files of one partition or document, read directly from a backup file. */
class FilesInBackup implements PinnedFiles {
  valueBytes = 0;
  readonly #blocks: Block[] = [];
  readonly #handle: FileHandle;
  readonly #files = new Map<string, { name: string; bytes: number; pieces: Piece[] }>();

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  get files(): PinnedFiles["files"] {
    return [...this.#files.values()];
  }

  add({ file: name, at, bytes }: { file: string; at: number; bytes: Buffer }): void {
    const file = this.#files.get(name) ?? { name, bytes: 0, pieces: [] };
    file.pieces.push({ offset: file.bytes, at, bytes: bytes.length });
    file.bytes += bytes.length;
    this.#files.set(name, file);
  }

  addBlock({ at, bytes }: { at: number; bytes: Buffer }): void {
    if (bytes.length === 0) return;
    this.#blocks.push({ at, bytes: bytes.length, first: referenceBefore(bytes, referenceBytes) });
    this.valueBytes += bytes.length;
  }

  async *values(): AsyncGenerator<Buffer> {
    for (const block of this.#blocks) yield await this.#readBlock(block);
  }

  /** See `ValueCopies.read`. */
  async find(
    partition: number,
    references: readonly NodeReference[],
    found: ValueFound,
  ): Promise<void> {
    const wanted = new Map(references.map((each) => [referenceKey(each), each]));
    const blocks = references.flatMap((each) => {
      const count = prefixLength(this.#blocks, ({ first }) => compareReferences(first, each) <= 0);
      return this.#blocks[count - 1] ?? [];
    });
    for (const block of new Set(blocks))
      for (const { reference, bytes, isDamaged } of decodeBlock(
        await this.#readBlock(block),
        partition,
      )) {
        const own = isDamaged ? undefined : wanted.get(referenceKey(reference));
        if (own?.checksum === reference.checksum && own.length === bytes.length) found(own, bytes);
      }
  }

  async read(name: string, offset: number, length: number): Promise<Buffer> {
    const chunks: Buffer[] = [];
    for (const piece of this.#files.get(name)?.pieces ?? []) {
      const from = Math.max(offset, piece.offset);
      const to = Math.min(offset + length, piece.offset + piece.bytes);
      if (from >= to) continue;
      const chunk = Buffer.allocUnsafe(to - from);
      const count = await this.#handle.read(chunk, piece.at + from - piece.offset);
      chunks.push(chunk.subarray(0, count));
    }
    return Buffer.concat(chunks);
  }

  release(): void {}

  async #readBlock({ at, bytes }: Block): Promise<Buffer> {
    const block = Buffer.allocUnsafe(bytes);
    return block.subarray(0, await this.#handle.read(block, at));
  }
}
