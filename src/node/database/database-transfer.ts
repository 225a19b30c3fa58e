/**
 * Uploads and downloads checkpoints between a node's disk and the database, in pieces.
 *
 * A run is stored under a key that starts with the uploading node's id. A node that downloads the
 * run gives it a new run id, but records the key in its manifest. Its own checkpoints can then
 * refer to the stored file.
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
import { type RunInfo, runFileName } from "../../state/sorted-file-format.ts";

interface Upload {
  readonly database: CheckpointTarget;
  readonly log: number;
  readonly node: number;
  readonly disk: CheckpointStore;
  /** Omit it if the runs have just been verified. */
  readonly checkpointer?: Checkpointer;
  /** The database's current checkpoint, whose runs are not uploaded again. */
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

type KeyedRun = Required<RunInfo>;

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
  const own = new Set(disk.runs.map((run) => ownKey(node, run)));
  const present = unfinished.filter(({ key }) => own.has(key) || isRunning(Number.parseInt(key)));
  const keys = new Set(unfinished.map(({ key }) => key));
  for (const { key } of present) keys.delete(key);
  if (keys.size > 0) await database.dropFiles(log, [...keys]);
  return { present, dropped: unfinished.length - present.length };
}

/** Uploads the newest local checkpoint. Resolves with whether the database accepted it. */
export async function upload(given: Upload): Promise<boolean> {
  const { database, log, node, disk, checkpointer, stored, present = [] } = given;
  const known = new Map(stored && keyed(stored, log).runs.map((run) => [run.key, run]));
  const asStored = (run: RunInfo): KeyedRun =>
    known.get(run.key ?? "") ?? { ...run, key: ownKey(node, run) };
  const isNew = (run: RunInfo): boolean => !known.has(asStored(run).key);
  const sent = new Set(present.map(({ key, offset }) => `${key} ${offset}`));
  // Verify the runs first: the log entries that they replace are deleted permanently.
  await checkpointer?.check(isNew);
  const exported = await disk.exportFiles();
  try {
    const own = decodeManifest(exported.manifest, "the manifest to store", log);
    for (const run of own.runs.filter(isNew)) {
      const key = ownKey(node, run);
      for (let offset = 0; offset < run.bytes; offset += limits.databasePieceBytes) {
        if (sent.has(`${key} ${offset}`)) continue;
        const piece = await exported.read(runFileName(run.id), offset, limits.databasePieceBytes);
        await database.writePiece({ log, key, offset }, piece);
      }
    }
    const runs = own.runs.map(asStored);
    const manifest = encodeManifest({ ...own, runs: runs.map(withoutKey) });
    const { position, token, valueBytes } = stateOfManifest(manifest, "the manifest to store", log);
    const keepsValues = given.keepsValues === true || valueBytes > 0;
    const mark = markOfToken(Buffer.from(token, "hex"));
    const files = runs.map(({ key, bytes }) => ({ key, bytes }));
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
  // This node's later runs will share a manifest with the stored ones, so their ids must differ.
  const receiver = disk.receive(manifest.nextRun);
  try {
    await receiver.begin(encodeManifest(manifest));
    if (!(await copyRuns(given, manifest.runs, receiver))) {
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
async function copyRuns(
  { database, log }: Download,
  runs: readonly KeyedRun[],
  receiver: CheckpointReceiver,
): Promise<boolean> {
  for (const { id, key, bytes } of runs) {
    for (let offset = 0; offset < bytes;) {
      const piece = await database.checkpoints.readPiece({ log, key, offset });
      if (piece === undefined || piece.length === 0) return false;
      await receiver.write(runFileName(id), piece);
      offset += piece.length;
    }
  }
  return true;
}

/** Decodes the manifest of a stored checkpoint and adds each run's key. */
function keyed(
  { manifest, files }: StoredCheckpoint,
  log: number,
  place = "the database",
): Omit<Manifest, "runs"> & { readonly runs: readonly KeyedRun[] } {
  const decoded = decodeManifest(manifest, `the checkpoint in ${place}`, log);
  return {
    ...decoded,
    runs: decoded.runs.map((run, at) => ({ ...run, key: must(files[at]).key })),
  };
}

function withoutKey({ id, kind, rows, bytes, checksum }: RunInfo): RunInfo {
  return { id, kind, rows, bytes, checksum };
}

function ownKey(node: number, { id, bytes, checksum }: RunInfo): string {
  return `${node}-${id}-${bytes}-${checksum}`;
}
