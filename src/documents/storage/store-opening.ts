/**
 * Opens a document's directory without changing it. The newest good checkpoint decides:
 *
 *     newest     previous        result
 *     good       any             use the newest
 *     damaged    good            use the previous, with all later history; rebuild the order
 *     damaged    damaged, none   DOCUMENTDAMAGED
 *     none       none            empty: other files are unfinished, and the journal has their data
 *
 * History is synced before its checkpoint is written. So if it is intact to the ends of its files,
 * nothing is missing.
 */
import { TrubaError } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import {
  type CheckpointHead,
  checkpointName,
  checkpointNumber,
  readCheckpointHead,
} from "./checkpoint-format.ts";
import { DocumentStore, type FoundFiles, type StoreParts, noFiles } from "./document-store.ts";
import { decodeHistory } from "./history-record.ts";
import { missingHistory } from "./missing-files.ts";
import type { RecordSegment } from "./record-files.ts";
import {
  type RecordKind,
  bodyBytesAt,
  checkFileHeader,
  damagedAt,
  decodeRecord,
  fileHeaderBytes,
  openToRead,
  recordFileName,
  recordFileNumber,
  recordHeaderBytes,
} from "./record-format.ts";

export interface OpenedDocumentStore {
  readonly store: DocumentStore;
  /** Set if the document is damaged, in which case the store must not be used. */
  readonly damage: TrubaError | undefined;
  /** A DATADAMAGED error, set if a history file is missing. */
  readonly missing?: TrubaError | undefined;
}

export function openStore(parts: StoreParts): OpenedDocumentStore {
  const { files, directory, logger } = parts;
  const names = files.listSync(directory);
  const nextFile = nextFilesOf(names);
  const numbers = names
    .map((name) => checkpointNumber(name) ?? 0)
    .filter((number) => number > 0)
    .toSorted((a, b) => b - a);
  const newest = numbers[0] ?? 0;
  let damage: TrubaError | undefined;
  for (const number of numbers) {
    const path = `${directory}/${checkpointName(number)}`;
    try {
      const head = readCheckpointHead(files, path);
      const whole =
        damage === undefined ? head : extendHead(files, directory, head, nextFile.history);
      if (damage !== undefined)
        logger.warn(
          { damage: damage.message, path },
          "a checkpoint is damaged; recovering from the previous checkpoint and history",
        );
      const found: FoundFiles = { head: whole, newest, base: number, nextFile };
      return {
        store: new DocumentStore(parts, found),
        damage: undefined,
        missing: missingHistory(names, directory, whole),
      };
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      damage ??= error;
    }
  }
  return { store: new DocumentStore(parts, { ...noFiles, newest, nextFile }), damage };
}

/** The unused file number of each kind, given a directory listing. */
export function nextFilesOf(names: readonly string[]): FoundFiles["nextFile"] {
  const nextOf = (kind: RecordKind): number =>
    Math.max(0, ...names.map((name) => recordFileNumber(kind, name) ?? 0)) + 1;
  return { history: nextOf("history"), order: nextOf("order"), rescued: nextOf("rescued") };
}

/** Extends an older head over all history. Throws TrubaError DOCUMENTDAMAGED on a torn file. */
function extendHead(
  files: FileSystem,
  directory: string,
  head: CheckpointHead,
  nextFile: number,
): CheckpointHead {
  const counts = new Map(head.counts);
  const history = [...head.history];
  const last = history.pop();
  let number = last === undefined ? 1 : last.first + last.records;
  for (let file = last?.file ?? 1; file < nextFile; file++) {
    const path = `${directory}/${recordFileName("history", file)}`;
    if (file !== last?.file && !files.existsSync(path)) continue;
    const begun =
      file === last?.file
        ? last
        : { file, first: number, records: 0, bytes: fileHeaderBytes, firstMs: 0, lastMs: 0 };
    const segment = extendSegment(files, path, begun, (body) => {
      const { source, id } = decodeHistory(body);
      counts.set(source, Math.max(id, counts.get(source) ?? 0));
    });
    history.push(segment);
    number = segment.first + segment.records;
  }
  return { ...head, history, counts: [...counts], hash: null };
}

function extendSegment(
  files: FileSystem,
  path: string,
  segment: RecordSegment,
  take: (body: Buffer) => void,
): RecordSegment {
  const handle = openToRead(files, path);
  try {
    const size = handle.sizeSync();
    const header = Buffer.alloc(fileHeaderBytes);
    handle.readSync(header, 0);
    checkFileHeader(header, path, { kind: "history", first: segment.first });
    let { records, bytes } = segment;
    const head = Buffer.alloc(recordHeaderBytes);
    while (bytes < size) {
      const got = handle.readSync(head, bytes);
      const length = recordHeaderBytes + (got < recordHeaderBytes ? 0 : bodyBytesAt(head, 0));
      const record = Buffer.alloc(Math.min(length, size - bytes));
      handle.readSync(record, bytes);
      const whole = got === recordHeaderBytes && record.length === length;
      const body = whole ? decodeRecord(record, 0, segment.first + records) : undefined;
      if (body === undefined)
        throw damagedAt(
          path,
          bytes,
          "a record is incomplete or corrupt, so the file's valid length is unknown",
        );
      take(body);
      records++;
      bytes += length;
    }
    return { ...segment, records, bytes };
  } finally {
    handle.closeSync();
  }
}
