/** Reads what remains of a cluster, a data directory or a backup file, as parts for recovery. */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileHandle } from "../../base/files/file-system.ts";
import { firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { type ExportedDocument, exportDocuments } from "../../documents/document-export.ts";
import { salvageDocument } from "../../documents/document-salvage.ts";
import type { Documents } from "../../documents/documents.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import type { OtherReplicas } from "../../values/file-reader.ts";
import type { NodeReference } from "../../values/reference.ts";
import type { ValueFiles } from "../../values/value-files.ts";
import type { BackupHeader, PinnedFiles } from "./backup-format.ts";
import { BackupReader } from "./backup-reader.ts";
import { DirectoryReplay, type StoppedDirectory, isAssigned, settingsOf } from "./folder-backup.ts";

export interface Survivor {
  readonly path: string;
  readonly cluster: Omit<BackupHeader, "createdAtMs" | "estimatedBytes">;
  /**
   * Per partition: the replica, a description of its damage, or `undefined` if none was assigned.
   */
  readonly partitions: readonly (ExportedPartition | string | undefined)[];
  /** The intact documents. */
  readonly documents: readonly ExportedDocument[];
  /** Warnings about damaged documents. */
  readonly warnings: readonly string[];
  /** Set for a data directory. */
  readonly values?: ValueFiles;
  /** The parts remain readable until this is called. */
  close(): Promise<void>;
}

/**
 * Replays the directory without modifying it. A damaged value is later read from any of
 * `survivors`. Throws TrubaError DATAVERSION or a system error.
 */
export async function survivingFolder(
  environment: Environment,
  given: StoppedDirectory,
  survivors: readonly Survivor[],
): Promise<Survivor> {
  const { path, identity } = given;
  const ids = Array.from({ length: identity.partitions }, (_, id) => id);
  const folder = await DirectoryReplay.open(
    environment,
    given,
    "retire",
    copiesIn(survivors),
  ).catch(damageOf);
  if (typeof folder === "string") {
    return {
      path,
      cluster: { ...settingsOf(identity), level: firstLevel },
      partitions: ids.map((id) => (isAssigned(identity, id) ? folder : undefined)),
      documents: [],
      warnings: [`the documents of ${path} were skipped: ${folder}`],
      close: async () => {},
    };
  }
  try {
    const partitions: (ExportedPartition | string | undefined)[] = [];
    for (const id of ids) {
      // Read unassigned partitions too: a replica awaiting deletion may be the only one left.
      const part = await folder.partition(id).catch(damageOf);
      partitions.push(typeof part === "string" && !isAssigned(identity, id) ? undefined : part);
    }
    const cluster = { ...settingsOf(identity), level: folder.level };
    const documents = await intactDocuments(environment, folder, path);
    const values = folder.values.files;
    return { path, cluster, partitions, ...documents, values, close: () => folder.close() };
  } catch (error) {
    await folder.close();
    throw error;
  }
}

function copiesIn(survivors: readonly Survivor[]): OtherReplicas {
  const copiesOf: OtherReplicas["copiesOf"] = async (references) => {
    const copies = new Map<NodeReference, Buffer>();
    for (const { values } of survivors)
      await values?.readIntact(references, (each, bytes) => copies.set(each, Buffer.from(bytes)));
    return copies;
  };
  return { exist: true, copiesOf };
}

async function intactDocuments(
  environment: Environment,
  folder: DirectoryReplay,
  path: string,
): Promise<Pick<Survivor, "documents" | "warnings">> {
  const documents: ExportedDocument[] = [];
  const warnings: string[] = [];
  const { journalDamage } = folder;
  if (journalDamage !== undefined)
    warnings.push(`the documents of ${path} may be missing their latest changes: ${journalDamage}`);
  const all = await folder.documents().catch(damageOf);
  if (typeof all === "string")
    return { documents, warnings: [`the documents of ${path} were skipped: ${all}`] };
  for (const document of all.stored) {
    // Export one at a time, because an export stops at the first damaged document.
    const one: Pick<Documents, "stored"> = { stored: [document] };
    try {
      for await (const each of exportDocuments(one, folder.files)) documents.push(each);
    } catch (error) {
      const damage = damageOf(error);
      const saved = await salvageDocument({ ...environment, files: folder.files }, document);
      if (saved !== undefined) documents.push(saved.document);
      const outcome = saved === undefined ? "was skipped" : `keeps ${saved.summary}`;
      warnings.push(`document ${document.name} of ${path} ${outcome}: ${damage}`);
    }
  }
  return { documents, warnings };
}

/** Returns the message of a data damage error. Rethrows any other error. */
function damageOf(error: unknown): string {
  const isDamage =
    error instanceof TrubaError && ["DATADAMAGED", "DOCUMENTDAMAGED"].includes(error.code);
  if (isDamage) return error.message;
  throw error;
}

/**
 * Reads the whole file once, to validate it and index its parts. Throws TrubaError DATADAMAGED or
 * DATAVERSION, or a system error.
 */
export async function survivingBackup({ files }: Environment, path: string): Promise<Survivor> {
  const handle = files.openSync(path, "read");
  const reader = new BackupReader();
  const partitions: ExportedPartition[] = [];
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
    }
    const close = async (): Promise<void> => handle.closeSync();
    return { path, cluster: reader.end(), partitions, documents, warnings: [], close };
  } catch (error) {
    handle.closeSync();
    if (!(error instanceof TrubaError)) throw error;
    throw new TrubaError(error.code, `${path}: ${error.message}`, { cause: error });
  }
}

/** `offset` is the piece's offset in its original file; `at` is its offset in the backup. */
type Piece = Readonly<Record<"offset" | "at" | "bytes", number>>;

/** The files of one partition or document, read directly from a backup file. */
class FilesInBackup implements PinnedFiles {
  valueBytes = 0;
  readonly #blocks: Omit<Piece, "offset">[] = [];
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
    this.#blocks.push({ at, bytes: bytes.length });
    this.valueBytes += bytes.length;
  }

  async *values(): AsyncGenerator<Buffer> {
    for (const { at, bytes } of this.#blocks) {
      const block = Buffer.allocUnsafe(bytes);
      yield block.subarray(0, await this.#handle.read(block, at));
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
}
