/** Opens a data directory: its lock, identity, checkpoints and log. No state is loaded yet. */
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import type { Environment } from "../../base/environment.ts";
import { delay } from "../../base/time/clock.ts";
import { type Build, maxLevel } from "../../base/feature-level.ts";
import type { DirectoryLock, FileSystem, LockListener } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import type { ClusterOptions } from "../../cluster/cluster-parts.ts";
import { assignmentOf } from "../../cluster/roster/roster.ts";
import { type KindSettings, checkKinds } from "../../machines/sessions/kinds.ts";
import { type OpenedCatalog, openCatalog } from "../../values/files/catalog.ts";
import type { DiskSpace } from "../../wal/wal-options.ts";
import { Wal } from "../../wal/wal.ts";
import type { ArchiveOptions } from "../archive/archive-options.ts";
import { type OpenedArchive, checkArchiveOptions, openArchive } from "../archive/archive-start.ts";
import { DiskReplicas } from "../replicas/disk-replicas.ts";
import {
  type BootstrapOptions,
  type Identity,
  type StoredIdentity,
  confirmIdentity,
  isConfirmed,
  lockOutOldVersions,
  makeDataDirectory,
  mustNotBeRestoring,
} from "../identity/identity.ts";
import { identify } from "./joining.ts";
import { mustHoldLog } from "./lost-log.ts";
import type { MemoryOptions } from "../memory-budget.ts";
import { type ReplicaPlan, memberReplica, soleReplica } from "../replicas/replication.ts";
import type { UpgradeOptions } from "../upgrade.ts";
import {
  type OpenedDatabase,
  type DatabaseOptions,
  openDatabase,
} from "../database/database-start.ts";

export interface DocumentOptions {
  /** Days to keep document history after all members have it. If absent, it is kept forever. */
  readonly historyDays?: number | undefined;
}

export interface NodeOptions extends BootstrapOptions, UpgradeOptions {
  readonly dataDirectory: string;
  /** Defaults to `limits.walSegmentBytes`, or to `limits.walSegmentMinBytes` on a small disk. */
  readonly walSegmentBytes?: number | undefined;
  /**
   * Disk space that new data must leave free. Default `limits.diskReserveBytes`; less on small
   * disks.
   */
  readonly diskReserveBytes?: number | undefined;
  /** How long to wait for another process to release the data directory. Default 0. */
  readonly waitForDataMs?: number | undefined;
  /** The session kinds. If absent, the stored kinds are kept. Invalid kinds cause BADCONFIG. */
  readonly kinds?: readonly KindSettings[] | undefined;
  readonly documents?: DocumentOptions | undefined;
  /** Memory for request ids. Default `limits.requestIdsBytes`. */
  readonly requestIdsBytes?: number | undefined;
  /** For tests. By default, values from `limits.referenceMinBytes` on stay in the log. */
  readonly values?: ValueOptions | undefined;
  /** If absent, memory is not limited. */
  readonly memory?: MemoryOptions | undefined;
  /** If absent, other nodes cannot join, and a cluster member's data directory is rejected. */
  readonly cluster?: ClusterOptions | undefined;
  /** Keeps the log in a database and uses the directory as a cache. Excludes `cluster`. */
  readonly log?: DatabaseOptions | undefined;
  /** The continuous backup. Excludes `log`. */
  readonly archive?: ArchiveOptions | undefined;
}

/** The data keeps its threshold when it is opened without these options. */
export interface ValueOptions {
  /** Values of at least this size become references. */
  readonly minBytes?: number;
  /** Overrides the size of the cache. */
  readonly cacheBytes?: number | undefined;
}

export function ownBuild(options: NodeOptions): Build {
  return { version: options.cluster?.version ?? "", maxLevel: options.maxLevel ?? maxLevel };
}

/** The maximum number of bytes that a log record adds to its entry. */
const recordExtraBytes = 1_024;

function entryMaxBytesOf(segmentBytes: number): number {
  return Math.min(limits.raftEntryMaxBytes, segmentBytes / 2 - recordExtraBytes);
}

function segmentBytesOf(files: FileSystem, options: NodeOptions): number {
  if (options.walSegmentBytes !== undefined) return options.walSegmentBytes;
  const isSmall = files.totalBytesSync(options.dataDirectory) < limits.smallDiskBytes;
  return isSmall ? limits.walSegmentMinBytes : limits.walSegmentBytes;
}

/** A log failure, or a change in the available disk space. */
export type DiskEvent = Error | DiskSpace;

export interface OpenedDirectory {
  readonly path: string;
  readonly identity: Identity;
  readonly lock: DirectoryLock;
  readonly wal: Wal;
  readonly catalog: OpenedCatalog;
  readonly disk: DiskReplicas;
  /** The maximum size of a log entry, chosen so that two entries fit into a segment. */
  readonly entryMaxBytes: number;
  /** Whether no node has served from this directory yet. */
  readonly isNew: boolean;
  /** How long documents keep their history. */
  readonly historyDays: number | undefined;
  /** The replicas that may be opened, by partition. */
  readonly plans: readonly (ReplicaPlan | undefined)[];
  /**
   * Whether other nodes can replace a damaged replica, so that the node may start without it.
   */
  readonly mayRetire: boolean;
  /** `undefined` unless the log is in a database. */
  readonly database: OpenedDatabase | undefined;
  readonly archive: OpenedArchive | undefined;
  /** Sets the single listener for disk events. Earlier events are delivered immediately. */
  watch(listener: (event: DiskEvent) => void): void;
  /** Releases the directory without writing anything. */
  abandon(): Promise<void>;
}

/** Buffers disk events until a listener is set. */
class DiskEvents {
  #failure: Error | undefined;
  #space: DiskSpace | undefined;
  #listener: ((event: DiskEvent) => void) | undefined;

  failed(error: Error): void {
    this.#failure = error;
    this.#listener?.(error);
  }

  space(space: DiskSpace): void {
    this.#space = space;
    this.#listener?.(space);
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  watch(listener: (event: DiskEvent) => void): void {
    this.#listener = listener;
    if (this.#failure !== undefined) listener(this.#failure);
    if (this.#space !== undefined) listener(this.#space);
  }
}

/**
 * Throws TrubaError DATALOCKED, DATADAMAGED, DATAVERSION or BADCONFIG, after releasing the
 * directory. `damage` lists replicas that are known to be damaged; pass it only if they can be
 * replaced.
 */
export async function openDirectory(
  environment: Environment,
  options: NodeOptions,
  damage: ReadonlyMap<number, string>,
): Promise<OpenedDirectory> {
  try {
    return await openWritable(environment, options, damage);
  } catch (error) {
    if (Error.isError(error) && isUnwritable(error))
      error.message = `the data directory "${options.dataDirectory}" is not writable; check whether it is read-only or owned by another user: ${error.message}`;
    throw error;
  }
}

/** Node.js reports ENOENT for `mkdir` on a read-only file system. */
function isUnwritable(error: Error): boolean {
  const code = systemErrorCode(error) ?? "";
  return ["EROFS", "EACCES", "EPERM"].includes(code) || /^ENOENT.* mkdir /.test(error.message);
}

async function openWritable(
  environment: Environment,
  options: NodeOptions,
  damage: ReadonlyMap<number, string>,
): Promise<OpenedDirectory> {
  const { files } = environment;
  const path = options.dataDirectory;
  const [problem] = checkKinds(options.kinds ?? []);
  if (problem !== undefined)
    throw new TrubaError("BADCONFIG", `invalid session kinds: ${problem.text}`);
  checkArchiveOptions(options);
  await makeDataDirectory(files, path);
  const events = new DiskEvents();
  const lock = await lockWhenFree(environment, options, events);
  const disk = new DiskReplicas(environment, path);
  let wal: Wal | undefined;
  let archive: OpenedArchive | undefined;
  const abandon = async (): Promise<void> => {
    await archive?.stopAlive();
    await archive?.state.settled();
    await wal?.abandon();
    await disk.close();
    lock.release();
  };
  try {
    archive = await openArchive(environment, options);
    mustNotBeRestoring(files, path);
    // The next steps may wait for a database or for other nodes.
    await lockOutOldVersions(files, path);
    const database =
      options.log &&
      (await openDatabase(environment, { ...options, ...ownBuild(options) }, options.log));
    const cluster = options.cluster && { ...options.cluster, ...ownBuild(options) };
    const stored = database?.identity ?? (await identify(environment, { ...options, cluster }));
    const mayRetire = stored.membership?.isReplaceable === true;
    const isNew = !isConfirmed(files, path);
    if (!isNew) mustHoldLog(files, path);
    await disk.openStores(stored.partitions, mayRetire || database !== undefined);
    if (database !== undefined) await disk.dropDamaged(damage);
    const hasPeers = mayRetire || (stored.membership?.roster.members.length ?? 0) > 1;
    const catalog = openCatalog(files, `${path}/wal`, hasPeers ? "retire" : "refuse");
    if (catalog.repair !== undefined) environment.logger.warn({}, catalog.repair);
    if (catalog.damage !== undefined)
      environment.logger.error({ damage: catalog.damage }, "value files are lost");
    const segmentBytes = segmentBytesOf(files, options);
    wal = await openWal(environment, { ...options, segmentBytes, mayRetire }, stored, events);
    const identity = await confirmIdentity(files, path, stored);
    let plans: (ReplicaPlan | undefined)[] = Array.from(
      { length: identity.partitions },
      (_, partition) => planOf(partition, stored),
    );
    if (stored.membership !== undefined) {
      disk.mustBeKnown(wal, stored.membership.roster);
      const damaged = new Map([...wal.damaged, ...damage]);
      plans = await disk.reconcileWithPlans({
        wal,
        plans,
        damage: damaged,
        flush: flusher(wal, environment, events),
      });
    }
    const watch = events.watch.bind(events);
    const entryMaxBytes = entryMaxBytesOf(segmentBytes);
    const historyDays = options.documents?.historyDays;
    return {
      path,
      identity,
      lock,
      wal,
      catalog,
      disk,
      entryMaxBytes,
      isNew,
      historyDays,
      plans,
      mayRetire: mayRetire || database !== undefined,
      database,
      archive,
      watch,
      abandon,
    };
  } catch (error) {
    await abandon();
    throw error;
  }
}

function planOf(
  partition: number,
  { membership, nodeId, log }: StoredIdentity,
): ReplicaPlan | undefined {
  if (log !== undefined) return undefined;
  if (membership === undefined) return soleReplica;
  const seat = assignmentOf(membership.roster, { node: nodeId, partition });
  return seat === undefined ? undefined : memberReplica(seat);
}

/** Locks the directory, waiting up to `waitForDataMs` for it. Throws TrubaError DATALOCKED. */
async function lockWhenFree(
  { files, clock, logger }: Environment,
  { dataDirectory, waitForDataMs = 0 }: NodeOptions,
  events: DiskEvents,
): Promise<DirectoryLock> {
  const listener: LockListener = {
    note: (text) => logger.warn({}, text),
    lost: (error) => events.failed(error),
  };
  const end = clock.monotonicMs() + waitForDataMs;
  for (let tries = 0; ; tries++) {
    try {
      return await files.lock(dataDirectory, listener);
    } catch (error) {
      const isLocked = error instanceof TrubaError && error.code === "DATALOCKED";
      if (!isLocked || clock.monotonicMs() >= end) throw error;
      if (tries === 0)
        logger.info({ waitForDataMs }, `${error.message}; waiting for the lock to be released`);
    }
    await delay(clock, lockRetryMs);
  }
}

/** The interval between attempts to lock the data directory. */
const lockRetryMs = 100;

function openWal(
  { files, clock, logger }: Environment,
  options: NodeOptions & { readonly segmentBytes: number; readonly mayRetire: boolean },
  { nodeId }: StoredIdentity,
  events: DiskEvents,
): Promise<Wal> {
  return Wal.open({
    files,
    clock,
    logger,
    directory: `${options.dataDirectory}/wal`,
    segmentBytes: options.segmentBytes,
    nodeId,
    reserveBytes: options.diskReserveBytes,
    onDamage: options.mayRetire ? "retire" : "refuse",
    awaitsKeeper: true,
    onFailure: (error) => events.failed(error),
    onSpace: (space) => events.space(space),
  });
}

/** Returns a function that makes the log's staged records durable. */
function flusher(wal: Wal, { clock }: Environment, events: DiskEvents): () => Promise<void> {
  return async () => {
    wal.flush(() => {});
    while (wal.busy && events.failure === undefined) await delay(clock, 1);
    if (events.failure !== undefined) throw events.failure;
  };
}
