/**
 * Reads transactions from files that no checkpoint describes, skipping whatever is damaged. An Id's
 * payload never changes, so an intact record is valid wherever it is found.
 */
import { readU64 } from "../../base/bytes.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { DocumentStore } from "./document-store.ts";
import { decodeHistory } from "./history-record.ts";
import type { RecordSegment } from "./record-files.ts";
import {
  decodeRecord,
  fileHeaderBytes,
  recordBytes,
  recordFileName,
  recordFileNumber,
  recordHeaderBytes,
} from "./record-format.ts";

export interface StrayRecords {
  /** History beyond the checkpoint: a later checkpoint was interrupted, or has been lost. */
  readonly surplus: readonly StoredTransaction[];
  readonly rescued: readonly StoredTransaction[];
}

/** Reads nothing if the files match their checkpoint. Throws only file system errors. */
export function strayRecords(files: FileSystem, store: DocumentStore): StrayRecords {
  const { directory, history } = store;
  const after = history.segments.at(-1);
  return {
    surplus: history.hasCleanEnd ? [] : intactRecords(files, directory, { kind: "history", after }),
    rescued: store.hasRescued ? intactRecords(files, directory, { kind: "rescued" }) : [],
  };
}

/** The intact records in all files of one kind, oldest first. Throws only file system errors. */
export function intactRecords(
  files: FileSystem,
  directory: string,
  { kind, after }: { kind: "history" | "rescued"; after?: RecordSegment | undefined },
): StoredTransaction[] {
  return (files.existsSync(directory) ? files.listSync(directory) : [])
    .flatMap((name) => recordFileNumber(kind, name) ?? [])
    .filter((file) => file >= (after?.file ?? 1))
    .toSorted((a, b) => a - b)
    .flatMap((file) => {
      const offset = file === after?.file ? after.bytes : fileHeaderBytes;
      return recordsIn(readFrom(files, `${directory}/${recordFileName(kind, file)}`, offset));
    });
}

function readFrom(files: FileSystem, path: string, offset: number): Buffer {
  const handle = files.openSync(path, "read");
  try {
    const bytes = Buffer.allocUnsafe(Math.max(0, handle.sizeSync() - offset));
    return bytes.subarray(0, handle.readSync(bytes, offset));
  } finally {
    handle.closeSync();
  }
}

function recordsIn(bytes: Buffer): StoredTransaction[] {
  const found: StoredTransaction[] = [];
  for (let at = 0; at + recordHeaderBytes < bytes.length;) {
    const number = readU64(bytes, at + 8);
    const body = number > 0 && number < Infinity ? decodeRecord(bytes, at, number) : undefined;
    if (body !== undefined) found.push(decodeHistory(body));
    at += body === undefined ? 1 : recordBytes(body);
  }
  return found;
}
