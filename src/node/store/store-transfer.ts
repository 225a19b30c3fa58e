/** A checkpoint on its way between a node's disk and the store, in pieces. */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { LogStore } from "../../log/log-store.ts";
import type { CheckpointTarget, StoredCheckpoint } from "../../log/stored-checkpoints.ts";
import { markOfToken } from "../../log/store-token.ts";
import type { Checkpointer } from "../../partition/checkpointer.ts";
import { readManifestState } from "../../partition/manifest-state.ts";
import type { CheckpointStore } from "../../state/checkpoint-store.ts";
import type { CheckpointReceiver, ReceivedCheckpoint } from "../../state/checkpoint-transfer.ts";
import { decodeManifest } from "../../state/manifest.ts";
import { type RunInfo, runFileName } from "../../state/run-format.ts";

interface Upload {
  readonly store: CheckpointTarget;
  readonly log: number;
  readonly node: number;
  readonly disk: CheckpointStore;
  /** Absent: the runs were verified just now. */
  readonly checkpointer?: Checkpointer;
  /** The store's present checkpoint: its runs are not sent again. */
  readonly stored?: StoredCheckpoint | undefined;
}

/** Sends the newest checkpoint on the disk. Resolves with whether the store has taken it. */
export async function upload({
  store,
  log,
  node,
  disk,
  checkpointer,
  stored,
}: Upload): Promise<boolean> {
  const keyOf = ({ id, bytes, checksum }: RunInfo): string => `${node}-${id}-${bytes}-${checksum}`;
  const isNew = (run: RunInfo): boolean =>
    stored?.files.some(({ key }) => key === keyOf(run)) !== true;
  // The entries go for good, so a run that has rotted here must not take their place.
  await checkpointer?.check(isNew);
  const exported = await disk.exportFiles();
  try {
    const { manifest } = exported;
    const { runs, state } = decodeManifest(manifest, "the manifest to store", log);
    for (const run of runs.filter(isNew)) {
      for (let offset = 0; offset < run.bytes; offset += limits.storePieceBytes) {
        const piece = await exported.read(runFileName(run.id), offset, limits.storePieceBytes);
        await store.writePiece({ log, key: keyOf(run), offset }, piece);
      }
    }
    const { position, token } = readManifestState(must(state), log);
    const mark = markOfToken(Buffer.from(token, "hex"));
    const files = runs.map((run) => ({ key: keyOf(run), bytes: run.bytes }));
    return await store.commitCheckpoint(log, { position, mark, manifest, files });
  } finally {
    exported.release();
  }
}

/**
 * `undefined`: no checkpoint, so the store has the whole log. Rejects with TrubaError DATADAMAGED.
 */
export async function download(
  store: LogStore,
  log: number,
  receiver: CheckpointReceiver,
): Promise<ReceivedCheckpoint | undefined> {
  const stored = await store.checkpoints.checkpoint(log);
  if (stored === undefined) return undefined;
  const { runs } = decodeManifest(stored.manifest, `the checkpoint in ${store.name}`, log);
  await receiver.begin(stored.manifest);
  for (const [index, { key, bytes }] of stored.files.entries()) {
    for (let offset = 0; offset < bytes;) {
      const piece = await store.checkpoints.readPiece({ log, key, offset });
      if (piece === undefined) {
        const isReplaced = (await store.checkpoints.checkpoint(log))?.position !== stored.position;
        if (isReplaced) throw new Error("a newer checkpoint has replaced it");
        // The receiver names the missing bytes.
        return receiver.finish();
      }
      await receiver.write(runFileName(must(runs[index]).id), piece);
      offset += piece.length;
    }
  }
  return receiver.finish();
}
