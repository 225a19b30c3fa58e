/**
 * Creates a single-node cluster from a backup, on either engine. Empty nodes can then join it. The
 * cluster may also get more partitions (split.ts) or start as several nodes (restored-members.ts).
 *
 *     1. mark the directory as incomplete        2. unpack, and detach each partition
 *     3. commit the checkpoints to the database     4. remove the mark
 *
 * A crash before step 4 leaves a directory that nodes refuse to use. Step 3 ends the one
 * transaction that has also received the values.
 */
import { assert, must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { randomHex, randomSafeInteger } from "../../base/random.ts";
import type { DatabaseImport } from "../../log/database/log-database.ts";
import { encodeToken } from "../../log/raft/log-token.ts";
import { tokenOfMark } from "../../log/database/database-token.ts";
import type { OfflinePartition } from "../../partition/offline-partition.ts";
import { DiskReplicas } from "../replicas/disk-replicas.ts";
import {
  type StoredIdentity,
  beginRestore,
  finishRestore,
  identityFormat,
  randomName,
} from "../identity/identity.ts";
import { firstReplicationFactor } from "../identity/replication-factor.ts";
import { soleReplica } from "../replicas/replication.ts";
import { upload } from "../database/database-transfer.ts";
import type { BackupHeader } from "./backup-format.ts";
import { openOfflineWal } from "./offline-wal.ts";
import { RestoredInbox } from "./restored-inbox.ts";
import { MemberShare, type NewMembers, checkMembers, documentHolder } from "./restored-members.ts";
import { restoredNumber } from "./restored-number.ts";
import { RestoredPacks } from "./restored-packs.ts";
import {
  type PartitionCounts,
  checkCounts,
  childrenOf,
  ownersOf,
  parentDirectory,
  splitPartition,
} from "./split.ts";
import { type BackupInput, type Unpacked, unpackBackup } from "./unpacking.ts";
import { UntaggedNames } from "./untagged-names.ts";

export interface RestoreOptions extends BackupInput {
  /** Must be empty and locked by the caller. */
  readonly directory: string;
  /** If it throws, the restore stays unfinished. */
  readonly beforeFinish?: () => void;
  /** An empty database for the log. If absent, the log is kept in the data directory. */
  readonly database?: DatabaseImport | undefined;
  /** The least count of operation numbers to skip. See restored-number.ts. */
  readonly bump?: number | undefined;
  /** Must be a multiple of the backup's partition count. Defaults to that count. */
  readonly partitions?: number | undefined;
  /**
   * The initial nodes of the new cluster. The directory receives one node's share. Excludes
   * `database`.
   */
  readonly members?: NewMembers | undefined;
  /**
   * Must be equal on all members if and only if their data is. Defaults to the backup's SHA-256.
   */
  readonly contentId?: string | undefined;
  readonly withoutDocuments?: boolean | undefined;
  /** Receives the list of what lacks a tag, before a split is completed or refused. */
  readonly onUntagged?: ((text: string) => void) | undefined;
}

export interface Restored extends Unpacked {
  readonly identity: StoredIdentity;
  /** How many partitions the directory holds. */
  readonly kept: number;
  /** The number of inbox rows that those partitions rejected, by error code (restored-inbox.ts). */
  readonly refusals: ReadonlyMap<string, number>;
}

/**
 * Rejects with TrubaError BADVALUE if `bump`, `partitions` or `members` is invalid, with CROSSSLOT
 * if more partitions would separate related data, or with an error of `unpackBackup` or
 * `DatabaseImport`. The caller must then empty the directory, except after UNKNOWNOUTCOME, when the
 * database may have committed the restore.
 */
export async function restoreBackup(
  environment: Environment,
  options: RestoreOptions,
): Promise<Restored> {
  const inbox = new RestoredInbox(environment.files, options.directory);
  const packs = new RestoredPacks(environment, options.directory);
  try {
    return { ...(await restore(environment, options, { inbox, packs })), refusals: inbox.refusals };
  } finally {
    inbox.close();
    packs.close();
  }
}

async function restore(
  environment: Environment,
  options: RestoreOptions,
  { inbox, packs }: { inbox: RestoredInbox; packs: RestoredPacks },
): Promise<Omit<Restored, "refusals">> {
  const { files, random } = environment;
  const { directory, database, members, bump } = options;
  assert(
    database === undefined || members === undefined,
    "database and members are mutually exclusive",
  );
  if (members !== undefined) checkMembers(members);
  const term = 1;
  const token =
    database === undefined
      ? encodeToken({ ...soleReplica.bootstrap, term, configurationIndex: 0 })
      : tokenOfMark(randomSafeInteger(random));
  let made: StoredIdentity | undefined;
  let share: MemberShare | undefined;
  let counts: PartitionCounts = { from: 1, to: 1 };
  let kept = 0;
  let createdAtMs = 0;
  let hasThreshold = false;
  let importing: Promise<void> | undefined;
  // As late as possible, since an open transaction holds back the database's vacuum.
  const beginImport = (target: DatabaseImport): Promise<void> =>
    (importing ??= target.begin(must(made)).then(async () => {
      if (hasThreshold) await target.mustKeepValues();
    }));
  const isKept = (partition: number): boolean => share?.keeps(partition) ?? true;
  const write = async (partition: OfflinePartition): Promise<void> => {
    share?.addRoster(partition);
    if (database === undefined) await inbox.pushInto(partition, createdAtMs);
    // Mark it as installed: like a peer's checkpoint, it is ahead of the node's empty log.
    await partition.write({ term, token: token.toString("hex"), installed: 1 });
    kept++;
  };
  const isUnpacked = (parent: number): boolean => childrenOf(parent, counts).some(isKept);
  const untagged = new UntaggedNames();
  // Only a backup with one partition has ties, so a refusal lists all, and precedes every write.
  const checkTags = ({ id, stack }: OfflinePartition): void => {
    untagged.addPartition(stack);
    const later = Array.from({ length: counts.from - id - 1 }, (_, at) => id + at + 1);
    if (untagged.hasTies || !later.some(isUnpacked))
      options.onUntagged?.(untagged.notice(counts.to));
    untagged.mustHaveNoTies(counts.to);
  };
  const skipsDocuments = members !== undefined && members.name !== documentHolder(members);
  const summary = await unpackBackup(environment, {
    ...options,
    withoutDocuments: options.withoutDocuments === true || skipsDocuments,
    async begin(header) {
      counts = { from: header.partitions, to: options.partitions ?? header.partitions };
      checkCounts(counts);
      createdAtMs = header.createdAtMs;
      const settings = { ...header, partitions: counts.to };
      share = members && new MemberShare(members, settings, header.level);
      const placed =
        database === undefined ? { placement: header.placement } : { log: "store" as const };
      const fresh = newIdentity(environment, settings);
      made = { ...fresh, ...(share?.identity(random, fresh.nodeId) ?? placed) };
      await beginRestore(files, directory, made);
    },
    inbox(rows) {
      // With several partitions such a row was invalid already.
      if (counts.from === 1 && counts.to > 1) untagged.addInbox(rows);
      // A database has one inbox for all partitions.
      return inbox.add(rows, database === undefined ? counts.to : 1);
    },
    directoryOf: (parent) =>
      isUnpacked(parent) ? parentDirectory(directory, parent, counts) : undefined,
    async partition(partition) {
      if (counts.to > counts.from) checkTags(partition);
      hasThreshold ||= partition.stack.values.minBytes < Infinity;
      partition.detach(restoredNumber(environment, partition, bump));
      if (counts.to === counts.from) await write(partition);
      else await splitPartition(environment, partition, { directory, counts, isKept, write });
    },
    ownersOf: (parent, slot) =>
      counts.to === counts.from ? [parent] : ownersOf(parent, slot, counts).filter(isKept),
    async values(values) {
      if (database === undefined) return packs.add(values);
      await beginImport(database);
      await database.addValues(values);
    },
  });
  await packs.finish();
  let identity = must(made);
  if (share !== undefined) {
    // The restore id depends on the backup's hash, which is known only after it is fully read.
    const content = [summary.clusterId, options.contentId ?? summary.sha256];
    const restoreId = share.restoreId([content, bump, options.withoutDocuments === true]);
    identity = { ...identity, format: 2, clusterId: restoreId, restoreId };
    await beginRestore(files, directory, identity);
  }
  const wal = await openOfflineWal(environment, { path: directory, nodeId: identity.nodeId });
  await wal.close();
  await inbox.sync();
  if (database !== undefined) {
    await beginImport(database);
    await importIntoDatabase(database, environment, { directory, identity, inbox });
  }
  options.beforeFinish?.();
  await finishRestore(files, directory);
  return { ...summary, identity, kept };
}

function newIdentity({ random }: Environment, header: BackupHeader): StoredIdentity {
  const { clusterName, partitions, replicationFactor } = header;
  return {
    format: identityFormat,
    // A new id prevents nodes of the old cluster from joining.
    clusterId: randomHex(random, 16),
    clusterName,
    nodeId: randomSafeInteger(random),
    name: randomName(random),
    partitions,
    ...firstReplicationFactor(replicationFactor || undefined),
  };
}

async function importIntoDatabase(
  database: DatabaseImport,
  environment: Environment,
  {
    directory,
    identity,
    inbox,
  }: { directory: string; identity: StoredIdentity; inbox: RestoredInbox },
): Promise<void> {
  const { partitions, nodeId: node } = identity;
  const disk = new DiskReplicas(environment, directory);
  try {
    await disk.openStores(partitions, false);
    for await (const rows of inbox.pages(0)) await database.addToInbox(rows);
    for (let log = 0; log < partitions; log++)
      await upload({ database, log, node, disk: disk.store(log) });
    await database.commit();
  } finally {
    await disk.close();
  }
}
