/** What is left of a cluster: a stopped folder or a backup file, as parts to choose from. */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileHandle } from "../../base/files/file-system.ts";
import { firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { type ExportedDocument, exportDocuments } from "../../documents/document-export.ts";
import type { Documents } from "../../documents/documents.ts";
import type { BackupHeader, PinnedFiles } from "./backup-format.ts";
import { BackupReader } from "./backup-reader.ts";
import { FolderReplay, type StoppedFolder, isAssigned, settingsOf } from "./folder-backup.ts";

export type PartitionPart = PinnedFiles & { readonly manifest: Buffer };

export interface Survivor {
  readonly path: string;
  readonly cluster: Omit<BackupHeader, "createdAtMs" | "estimatedBytes">;
  /** By partition: its replica, or why that is not sound; `undefined`: it was to have none. */
  readonly partitions: readonly (PartitionPart | string | undefined)[];
  /** The sound ones. */
  readonly documents: readonly ExportedDocument[];
  /** Sentences on damaged documents. */
  readonly warnings: readonly string[];
  /** The parts can be read until then. */
  close(): Promise<void>;
}

/** Replays the folder without changing it. Throws TrubaError DATAVERSION, or a system error. */
export async function survivingFolder(
  environment: Environment,
  given: StoppedFolder,
): Promise<Survivor> {
  const { path, identity } = given;
  const ids = Array.from({ length: identity.partitions }, (_, id) => id);
  const folder = await FolderReplay.open(environment, given, "retire").catch(damageOf);
  if (typeof folder === "string") {
    return {
      path,
      cluster: { ...settingsOf(identity), level: firstLevel },
      partitions: ids.map((id) => (isAssigned(identity, id) ? folder : undefined)),
      documents: [],
      warnings: [`the documents of ${path} are not used: ${folder}`],
      close: async () => {},
    };
  }
  try {
    const partitions: (PartitionPart | string | undefined)[] = [];
    for (const id of ids) {
      // A replica that was about to be deleted may be the last one.
      const part = await folder.partition(id).catch(damageOf);
      partitions.push(typeof part === "string" && !isAssigned(identity, id) ? undefined : part);
    }
    const cluster = { ...settingsOf(identity), level: folder.level };
    const documents = await soundDocuments(folder, path);
    return { path, cluster, partitions, ...documents, close: () => folder.close() };
  } catch (error) {
    await folder.close();
    throw error;
  }
}

async function soundDocuments(
  folder: FolderReplay,
  path: string,
): Promise<Pick<Survivor, "documents" | "warnings">> {
  const documents: ExportedDocument[] = [];
  const warnings: string[] = [];
  const { journalDamage } = folder;
  if (journalDamage !== undefined)
    warnings.push(`the documents of ${path} lack their last changes: ${journalDamage}`);
  const all = await folder.documents().catch(damageOf);
  if (typeof all === "string")
    return { documents, warnings: [`the documents of ${path} are not used: ${all}`] };
  for (const document of all.stored) {
    // One at a time, because an export ends at the first damaged document.
    const one: Pick<Documents, "stored"> = { stored: [document] };
    try {
      for await (const each of exportDocuments(one, folder.files)) documents.push(each);
    } catch (error) {
      warnings.push(`document ${document.name} of ${path} is not used: ${damageOf(error)}`);
    }
  }
  return { documents, warnings };
}

/** Throws any other error again. */
function damageOf(error: unknown): string {
  const isDamage =
    error instanceof TrubaError && ["DATADAMAGED", "DOCUMENTDAMAGED"].includes(error.code);
  if (isDamage) return error.message;
  throw error;
}

/**
 * Reads the whole file once, to check it and to note where its parts are. Throws TrubaError
 * DATADAMAGED or DATAVERSION, or a system error.
 */
export async function survivingBackup({ files }: Environment, path: string): Promise<Survivor> {
  const handle = files.openSync(path, "read");
  const reader = new BackupReader();
  const partitions: PartitionPart[] = [];
  const documents: ExportedDocument[] = [];
  try {
    let part: FilesInBackup | undefined;
    for (let offset = 0; offset < handle.sizeSync(); offset += limits.backupPieceBytes) {
      const chunk = Buffer.allocUnsafe(limits.backupPieceBytes);
      for (const item of reader.push(chunk.subarray(0, await handle.read(chunk, offset)))) {
        if (item.kind === "piece") must(part).add(item);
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

/** `offset` is the place in its own file, and `at` that in the backup. */
type Piece = Readonly<Record<"offset" | "at" | "bytes", number>>;

/** The files of one partition or document, read from their places in a backup. */
class FilesInBackup implements PinnedFiles {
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
