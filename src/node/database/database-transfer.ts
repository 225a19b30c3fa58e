/**
 * Uploads and downloads checkpoints between a node's disk and the database, in pieces.
 *
 * A sorted file is stored under a key that starts with the uploading node's id. A node that
 * downloads the file gives it a new id, but records the key in its manifest. Its own checkpoints
 * can then refer to the stored file.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { LogDatabase } from "../../log/database/log-database.ts";
import type {
  CheckpointTarget,
  PiecePlace,
  StoredCheckpoint,
  StoredCheckpoints,
} from "../../log/database/stored-checkpoints.ts";
import { markOfToken } from "../../log/database/database-token.ts";
import type { Checkpointer } from "../../partition/checkpointer.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import type { CheckpointStore } from "../../state/checkpoint-store.ts";
import type { CheckpointReceiver, ReceivedCheckpoint } from "../../state/checkpoint-transfer.ts";
import { type Manifest, decodeManifest, encodeManifest } from "../../state/manifest.ts";
import { type SortedFile, sortedFileName } from "../../state/sorted-file-format.ts";

interface Upload {
  readonly database: CheckpointTarget;
  readonly log: number;
  readonly node: number;
  readonly disk: CheckpointStore;
  /** Omit it if the sorted files have just been verified. */
  readonly checkpointer?: Checkpointer;
  /** The database's current checkpoint, whose sorted files are not uploaded again. */
  readonly stored?: StoredCheckpoint | undefined;
  /** Whether older states may have had values, even if the checkpoint has none. */
  readonly keepsValues?: boolean;
  /** Pieces that an earlier attempt has uploaded. */
  readonly present?: readonly PiecePlace[];
}

interface Download {
  readonly database: LogDatabase;
  readonly log: number;
  readonly disk: CheckpointStore;
}

type KeyedFile = Required<SortedFile>;

/**
 * Deletes the files of unfinished uploads, except those that this node or another running node may
 * still finish. Resolves with the remaining unfinished pieces and the number of deleted ones.
 */
export async function sweep(
  { database, log, node, disk, stored }: Upload & { readonly database: StoredCheckpoints },
  isRunning: (node: number) => boolean,
): Promise<{ present: PiecePlace[]; dropped: number }> {
  const named = new Set(stored?.files.map(({ key }) => key));
  const unfinished = (await database.pieces(log)).filter(({ key }) => !named.has(key));
  const own = new Set(disk.sortedFiles.map((file) => ownKey(node, file)));
  const present = unfinished.filter(({ key }) => own.has(key) || isRunning(Number.parseInt(key)));
  const keys = new Set(unfinished.map(({ key }) => key));
  for (const { key } of present) keys.delete(key);
  if (keys.size > 0) await database.dropFiles(log, [...keys]);
  return { present, dropped: unfinished.length - present.length };
}

/** Uploads the newest local checkpoint. Resolves with whether the database accepted it. */
export async function upload(given: Upload): Promise<boolean> {
  const { database, log, node, disk, checkpointer, stored, present = [] } = given;
  const known = new Map(stored && keyed(stored, log).sortedFiles.map((file) => [file.key, file]));
  const asStored = (file: SortedFile): KeyedFile =>
    known.get(file.key ?? "") ?? { ...file, key: ownKey(node, file) };
  const isNew = (file: SortedFile): boolean => !known.has(asStored(file).key);
  const sent = new Set(present.map(({ key, offset }) => `${key} ${offset}`));
  // Verify the sorted files first: the log entries that they replace are deleted permanently.
  await checkpointer?.check(isNew);
  const exported = await disk.exportFiles();
  try {
    const own = decodeManifest(exported.manifest, "the manifest to store", log);
    for (const file of own.sortedFiles.filter(isNew)) {
      const key = ownKey(node, file);
      for (let offset = 0; offset < file.bytes; offset += limits.databasePieceBytes) {
        if (sent.has(`${key} ${offset}`)) continue;
        const piece = await exported.read(
          sortedFileName(file.id),
          offset,
          limits.databasePieceBytes,
        );
        await database.writePiece({ log, key, offset }, piece);
      }
    }
    const sortedFiles = own.sortedFiles.map(asStored);
    const manifest = encodeManifest({ ...own, sortedFiles: sortedFiles.map(withoutKey) });
    const { position, token, valueBytes } = stateOfManifest(manifest, "the manifest to store", log);
    const keepsValues = given.keepsValues === true || valueBytes > 0;
    const mark = markOfToken(Buffer.from(token, "hex"));
    const files = sortedFiles.map(({ key, bytes }) => ({ key, bytes }));
    return await database.commitCheckpoint(log, { position, mark, manifest, files }, keepsValues);
  } finally {
    exported.release();
  }
}

/**
 * Downloads the stored checkpoint and passes it to `adopt`. Passes `undefined` if there is none, in
 * which case the database has the complete log. Rejects with TrubaError DATADAMAGED.
 */
export async function download(
  given: Download,
  adopt: (received: ReceivedCheckpoint | undefined) => Promise<void>,
): Promise<void> {
  const { database, log, disk } = given;
  const stored = await database.checkpoints.checkpoint(log);
  if (stored === undefined) return adopt(undefined);
  const manifest = keyed(stored, log, database.name);
  // This node's later sorted files will share a manifest with the stored ones, so their ids must
  // differ.
  const receiver = disk.receive(manifest.nextFileId);
  try {
    await receiver.begin(encodeManifest(manifest));
    if (!(await copyFiles(given, manifest.sortedFiles, receiver))) {
      const now = await database.checkpoints.checkpoint(log);
      if (now?.manifest.equals(stored.manifest) !== true)
        throw new Error("the checkpoint was replaced during the download");
    }
    // If pieces are missing, `finish` throws an error that identifies them.
    await adopt(await receiver.finish());
  } finally {
    await receiver.abandon();
  }
}

/** Resolves with `false` at the first missing piece. */
async function copyFiles(
  { database, log }: Download,
  sortedFiles: readonly KeyedFile[],
  receiver: CheckpointReceiver,
): Promise<boolean> {
  for (const { id, key, bytes } of sortedFiles) {
    for (let offset = 0; offset < bytes;) {
      const piece = await database.checkpoints.readPiece({ log, key, offset });
      if (piece === undefined || piece.length === 0) return false;
      await receiver.write(sortedFileName(id), piece);
      offset += piece.length;
    }
  }
  return true;
}

/** Decodes the manifest of a stored checkpoint and adds each sorted file's key. */
function keyed(
  { manifest, files }: StoredCheckpoint,
  log: number,
  place = "the database",
): Omit<Manifest, "sortedFiles"> & { readonly sortedFiles: readonly KeyedFile[] } {
  const decoded = decodeManifest(manifest, `the checkpoint in ${place}`, log);
  return {
    ...decoded,
    sortedFiles: decoded.sortedFiles.map((file, at) => ({ ...file, key: must(files[at]).key })),
  };
}

function withoutKey({ id, kind, rows, bytes, checksum }: SortedFile): SortedFile {
  return { id, kind, rows, bytes, checksum };
}

function ownKey(node: number, { id, bytes, checksum }: SortedFile): string {
  return `${node}-${id}-${bytes}-${checksum}`;
}
