/**
 * A backup of a stopped node's folder. The log is replayed into checkpoints that exist only in an
 * overlay, so the folder is not changed. One partition is in memory at a time.
 */
import { must } from "../../base/assert.ts";
import { nextTurn } from "../../base/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { OverlayFileSystem } from "../../base/overlay-file-system.ts";
import { exportDocuments } from "../../documents/document-export.ts";
import { Documents } from "../../documents/documents.ts";
import { RecoveredReplica } from "../../log/recovered-replica.ts";
import { fromStoredBody } from "../../log/stored-entry.ts";
import { OfflinePartition } from "../../partition/offline-partition.ts";
import { entryKinds } from "../../raft/vocabulary.ts";
import type { ExportedCheckpoint } from "../../state/checkpoint-transfer.ts";
import type { Wal } from "../../wal/wal.ts";
import { DiskReplicas } from "../disk-replicas.ts";
import type { StoredIdentity } from "../identity.ts";
import { mustHoldLog } from "../node-start.ts";
import { ReplicationFactor } from "../replication-factor.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { openOfflineWal } from "./offline-wal.ts";
import type { BackupStream } from "./online-backup.ts";

/**
 * The caller keeps nodes away from the folder, which must have its own log. Throws TrubaError
 * DATADAMAGED, DOCUMENTDAMAGED or DATAVERSION.
 */
export async function* backUpFolder(
  given: Environment,
  { path, identity }: { readonly path: string; readonly identity: StoredIdentity },
): BackupStream {
  const environment = { ...given, files: new OverlayFileSystem(given.files) };
  const { clusterId, clusterName, partitions, membership } = identity;
  const createdAtMs = environment.clock.wallMs();
  mustHoldLog(environment.files, path);
  const wal = await openOfflineWal(environment, { path, nodeId: identity.nodeId });
  const disk = new DiskReplicas(environment, path);
  let documents: Documents | undefined;
  try {
    await disk.openStores(partitions, false);
    const checkpoints: ExportedCheckpoint[] = [];
    let level = firstLevel;
    for (let id = 0; id < partitions; id++) {
      const store = disk.store(id);
      const partition = new OfflinePartition(environment, { id, partitions, store });
      await replay(partition, wal, environment);
      level = Math.max(level, partition.stack.level.current);
      checkpoints.push(await store.exportFiles());
    }
    const opened = await openDocuments(environment, { path, identity, wal });
    documents = opened;
    const runs = checkpoints.flatMap(({ files }) => files);
    const factor = membership?.roster.factor ?? new ReplicationFactor(identity, () => {}).named;
    const header = {
      level,
      clusterId,
      clusterName,
      partitions,
      replicationFactor: factor ?? 0,
      createdAtMs,
      estimatedBytes: runs.reduce((sum, { bytes }) => sum + bytes, opened.fileBytes),
    };
    const parts = async function* (): AsyncGenerator<BackupPart> {
      yield* checkpoints;
      yield* exportDocuments(opened, environment.files);
    };
    yield* encodeBackup(header, parts());
  } finally {
    if (documents !== undefined) {
      documents.refusal = new TrubaError("STOPPED", "the backup has ended");
      documents.fail(documents.refusal);
    }
    await disk.close();
    await wal.abandon();
  }
}

/**
 * Applies the whole log, not only up to the commit index: a follower learns that index late, so
 * acknowledged writes may lie above it.
 */
async function replay(
  partition: OfflinePartition,
  wal: Wal,
  { clock }: Environment,
): Promise<void> {
  const { id, moment } = partition;
  const loaded = await partition.checkpointer.load();
  const log = new RecoveredReplica(wal, id, undefined);
  log.readFrom(moment.position, loaded?.token, loaded?.installed === true);
  const { first, last } = log;
  if (last === 0)
    throw new TrubaError("DATADAMAGED", `the folder has no replica of partition ${id}`);
  if (first > moment.position + 1 || last < moment.position) {
    const text = `the log of partition ${id} holds entries ${first} to ${last}, and its checkpoint ends at ${moment.position}`;
    throw new TrubaError("DATADAMAGED", text);
  }
  while (moment.position < last) {
    for (const { index, body } of wal.read(id, moment.position + 1, limits.batchMaxBytes)) {
      const { kind, data } = fromStoredBody(body);
      partition.apply({
        position: index,
        batch: kind === entryKinds.normal ? data : Buffer.alloc(0),
      });
    }
    await nextTurn(clock);
  }
  await partition.write({ term: must(log.termAt(last)), token: "", installed: 0 });
}

/** Recovers the documents, and gives them the turns that checkpoints need, until they refuse. */
async function openDocuments(
  environment: Environment,
  { path, identity, wal }: { path: string; identity: StoredIdentity; wal: Wal },
): Promise<Documents> {
  let documents: Documents | undefined;
  const wake = (): void => environment.clock.soon(turn);
  const turn = (): void => {
    if (documents?.gathered !== true || documents.refusal !== undefined || wal.busy) return;
    documents.seal();
    wal.flush(() => {
      must(documents).confirm();
      wake();
    });
  };
  documents = await Documents.open({
    ...environment,
    wal,
    directory: `${path}/documents`,
    source: identity.name,
    nodeId: identity.nodeId,
    entryMaxBytes: limits.raftEntryMaxBytes,
    wake,
  });
  wake();
  return documents;
}
