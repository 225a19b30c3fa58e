/** Exports what is intact of a data directory's documents, whatever has happened to its log. */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { type ExportedDocument, exportDocuments } from "../../documents/document-export.ts";
import { salvageDocument } from "../../documents/document-salvage.ts";
import type { Documents } from "../../documents/documents.ts";
import { Journal } from "../../documents/storage/journal.ts";
import type { Wal } from "../../wal/wal.ts";
import { mustHoldLog } from "../start/lost-log.ts";
import { type StoppedDirectory, openDocuments, stopDocuments } from "./folder-backup.ts";
import { openOfflineWal } from "./offline-wal.ts";

interface SalvagedDocuments {
  readonly documents: ExportedDocument[];
  readonly warnings: string[];
  /** The documents remain readable until this is called. */
  close(): Promise<void>;
}

/** `environment.files` must be an overlay. Throws TrubaError DATAVERSION or a system error. */
export async function salvageDocuments(
  environment: Environment,
  folder: StoppedDirectory,
): Promise<SalvagedDocuments> {
  const { path } = folder;
  const { wal, journalDamage } = await openJournal(environment, folder);
  const documents: ExportedDocument[] = [];
  const warnings: string[] = [];
  let all: Documents | undefined;
  const close = (): Promise<void> => {
    if (all !== undefined) stopDocuments(all);
    return wal.abandon();
  };
  try {
    all = await openDocuments(environment, { ...folder, wal, journalDamage });
    if (journalDamage !== undefined)
      warnings.push(
        `the documents of ${path} may be missing their latest changes: ${journalDamage}`,
      );
    // Export one at a time, because an export stops at the first damaged document.
    for (const document of all.stored) {
      try {
        for await (const each of exportDocuments({ stored: [document] }, environment.files))
          documents.push(each);
      } catch (error) {
        if (!isDamage(error)) throw error;
        const saved = await salvageDocument(environment, document);
        if (saved !== undefined) documents.push(saved.document);
        const outcome = saved === undefined ? "was skipped" : `keeps ${saved.summary}`;
        warnings.push(`document ${document.name} of ${path} ${outcome}: ${error.message}`);
      }
    }
  } catch (error) {
    if (!isDamage(error)) {
      await close();
      throw error;
    }
    warnings.push(`the documents of ${path} were skipped: ${error.message}`);
  }
  return { documents, warnings, close };
}

async function openJournal(
  environment: Environment,
  { path, identity: { nodeId } }: StoppedDirectory,
): Promise<{ wal: Wal; journalDamage: string | undefined }> {
  try {
    mustHoldLog(environment.files, path);
    const wal = await openOfflineWal(environment, { path, nodeId, onDamage: "retire" });
    return { wal, journalDamage: Journal.damageOf(wal) };
  } catch (error) {
    if (!isDamage(error)) throw error;
    // The documents salvage the old segments themselves, and need a log only to write to.
    const wal = await openOfflineWal(environment, { path: `${path}/scratch`, nodeId });
    return { wal, journalDamage: error.message };
  }
}

function isDamage(error: unknown): error is TrubaError {
  return error instanceof TrubaError && ["DATADAMAGED", "DOCUMENTDAMAGED"].includes(error.code);
}
