/**
 * Backs up the data directory of a stopped node. The log is replayed into checkpoints that exist
 * only in an overlay file system, so the directory is not modified. Only one partition is loaded at
 * a time.
 */
import { must } from "../../base/assert.ts";
import { nextTurn } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { firstLevel } from "../../base/feature-level.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import { OverlayFileSystem } from "../../base/files/overlay-file-system.ts";
import { memberOf, sourceOf } from "../../cluster/roster/roster.ts";
import { exportDocuments } from "../../documents/document-export.ts";
import { Documents, type DocumentsParts } from "../../documents/documents.ts";
import { RecoveredReplica } from "../../log/raft/recovered-replica.ts";
import { fromStoredBody } from "../../log/raft/stored-entry.ts";
import {
  type ExportedPartition,
  exportPartition,
  exportedBytesOf,
} from "../../partition/exported-partition.ts";
import { OfflinePartition } from "../../partition/offline-partition.ts";
import { entryKinds } from "../../raft/vocabulary.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import { type OpenedCatalog, openCatalog } from "../../values/files/catalog.ts";
import { noOtherReplicas } from "../../values/files/file-reader.ts";
import { ValueFiles } from "../../values/files/value-files.ts";
import { ValueStore } from "../../values/value-store.ts";
import type { Wal } from "../../wal/wal.ts";
import { partitionDirectory } from "../replicas/partition-directory.ts";
import type { StoredIdentity } from "../identity/identity.ts";
import { mustHoldLog } from "../start/lost-log.ts";
import { ReplicationFactor } from "../identity/replication-factor.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { type ClusterSettings, clusterOf } from "./cluster-settings.ts";
import { openOfflineWal } from "./offline-wal.ts";
import type { BackupStream } from "./online-backup.ts";

export interface StoppedDirectory {
  /** The directory must contain its own log. The caller must keep nodes from starting on it. */
  readonly path: string;
  readonly identity: StoredIdentity;
}

/**
 * Throws TrubaError BADCONFIG if the directory holds only some of the partitions. Also throws
 * DATADAMAGED, DOCUMENTDAMAGED or DATAVERSION.
 */
export async function* backUpFolder(
  environment: Environment,
  given: StoppedDirectory,
): BackupStream {
  mustHoldAll(given);
  const createdAtMs = environment.clock.wallMs();
  const folder = await DirectoryReplay.open(environment, given);
  try {
    const checkpoints: ExportedPartition[] = [];
    for (let id = 0; id < given.identity.partitions; id++)
      checkpoints.push(await folder.partition(id));
    const documents = await folder.documents();
    const header = {
      ...settingsOf(given.identity),
      level: folder.level,
      createdAtMs,
      estimatedBytes: exportedBytesOf(checkpoints) + documents.fileBytes,
    };
    const parts = async function* (): AsyncGenerator<BackupPart> {
      yield* checkpoints;
      yield* exportDocuments(documents, folder.files);
    };
    yield* encodeBackup(header, parts());
  } finally {
    await folder.close();
  }
}

export function settingsOf(identity: StoredIdentity): ClusterSettings {
  return clusterOf(identity, new ReplicationFactor(identity, () => {}).explicitFactor);
}

/**
 * Whether the node should have a replica of the partition. Always true unless placement is spread.
 */
export function isAssigned({ membership, nodeId }: StoredIdentity, partition: number): boolean {
  if (membership?.roster.placement === undefined) return true;
  return (memberOf(membership.roster, nodeId)?.replicas[partition] ?? 0) !== 0;
}

function mustHoldAll({ path, identity }: StoppedDirectory): void {
  const ids = Array.from({ length: identity.partitions }, (_, id) => id);
  const held = ids.filter((id) => isAssigned(identity, id)).length;
  if (held === ids.length) return;
  const text = `${path} holds ${held} of the ${ids.length} partitions of its cluster; back up a running node with --address, or combine the data directories of stopped nodes with "truba recover --data DIR --with DIR..."`;
  throw new TrubaError("BADCONFIG", text);
}

interface ReplayParts {
  readonly wal: Wal;
  readonly catalog: OpenedCatalog;
}

class DirectoryReplay {
  /** The highest feature level of the partitions that were replayed. */
  level = firstLevel;
  readonly values: ValueStore;
  readonly #environment: Environment;
  readonly #folder: StoppedDirectory;
  readonly #wal: Wal;
  readonly #stores: CheckpointStore[] = [];
  #documents: Documents | undefined;

  private constructor(environment: Environment, folder: StoppedDirectory, parts: ReplayParts) {
    const files = new ValueFiles({
      ...environment,
      ...parts,
      others: noOtherReplicas,
      directory: `${folder.path}/wal`,
      // It is never started, so it compacts nothing.
      rows: { tables: [], each: async () => {} },
      checkpoint: async () => false,
      onFailure(error) {
        throw error;
      },
    });
    this.values = new ValueStore({ clock: environment.clock, files, cacheBytes: 0 });
    this.#environment = environment;
    this.#folder = folder;
    this.#wal = parts.wal;
  }

  /** Throws TrubaError DATADAMAGED or DATAVERSION. */
  static async open(given: Environment, folder: StoppedDirectory): Promise<DirectoryReplay> {
    const environment = { ...given, files: new OverlayFileSystem(given.files) };
    const { path, identity } = folder;
    mustHoldLog(environment.files, path);
    const catalog = openCatalog(environment.files, `${path}/wal`);
    const wal = await openOfflineWal(environment, { path, nodeId: identity.nodeId });
    return new DirectoryReplay(environment, folder, { wal, catalog });
  }

  /** The overlay file system. */
  get files(): FileSystem {
    return this.#environment.files;
  }

  /**
   * Replays the partition's log and checkpoints it. Throws TrubaError DATADAMAGED or DATAVERSION.
   */
  async partition(id: number): Promise<ExportedPartition> {
    const environment = this.#environment;
    const { path, identity } = this.#folder;
    const directory = partitionDirectory(path, id);
    const { store } = await CheckpointStore.open({ ...environment, directory, partition: id });
    this.#stores.push(store);
    const { partitions } = identity;
    const values = this.values.newState(id);
    const partition = new OfflinePartition(environment, { id, partitions, store, values });
    await replay(partition, this.#wal, environment);
    this.level = Math.max(this.level, partition.stack.level.current);
    return exportPartition({ partition: id, store, values });
  }

  /** Throws TrubaError DATADAMAGED or DATAVERSION. */
  async documents(): Promise<Documents> {
    this.#documents ??= await openDocuments(this.#environment, { ...this.#folder, wal: this.#wal });
    return this.#documents;
  }

  async close(): Promise<void> {
    if (this.#documents !== undefined) stopDocuments(this.#documents);
    for (const store of this.#stores) await store.close();
    await this.#wal.abandon();
  }
}

/**
 * Applies the entire log, including entries above the commit index. A follower learns the commit
 * index late, so those entries may contain acknowledged writes.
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
    throw new TrubaError("DATADAMAGED", `the data directory has no replica of partition ${id}`);
  if (first > moment.position + 1 || last < moment.position) {
    const text = `the log of partition ${id} holds entries ${first} to ${last}, but its checkpoint ends at ${moment.position}`;
    throw new TrubaError("DATADAMAGED", text);
  }
  while (moment.position < last) {
    for (const { index, body } of wal.read(id, moment.position + 1, limits.batchMaxBytes)) {
      const { kind, data } = fromStoredBody(body);
      await partition.apply({
        position: index,
        batch: kind === entryKinds.normal ? data : Buffer.alloc(0),
      });
    }
    await nextTurn(clock);
  }
  await partition.write({ term: must(log.termAt(last)), token: "", installed: 0 });
}

/**
 * Recovers the documents and runs the turns that their checkpoints need, until they are stopped.
 */
export async function openDocuments(
  environment: Environment,
  {
    path,
    identity,
    wal,
    journalDamage,
  }: StoppedDirectory & Pick<DocumentsParts, "wal" | "journalDamage">,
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
    source: sourceOf(identity),
    nodeId: identity.nodeId,
    entryMaxBytes: limits.raftEntryMaxBytes,
    log: "offline",
    journalDamage,
    wake,
  });
  wake();
  return documents;
}

export function stopDocuments(documents: Documents): void {
  documents.refusal = new TrubaError("STOPPED", "the backup has ended");
  documents.fail(documents.refusal);
}
