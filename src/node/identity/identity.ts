/**
 * A data directory's identity, created once and stored in `node.json`. Like a manifest, the file
 * holds one line of JSON and its checksum.
 *
 * The file is written as `node.json.new` and renamed only after the log has been created. So
 * `node.json` without a log means that the log was lost, and a directory with neither was never
 * used. An interrupted first start is simply repeated.
 *
 * A restore first writes `node.json.restoring` and renames it as its last step. Until then, no node
 * starts on the directory.
 */
import { dirname } from "node:path";
import { runAdvice } from "../../base/advised-commands.ts";
import { must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import { bareText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { isOwnershipFile } from "../../base/ownership/owner-files.ts";
import { type Random, randomHex, randomSafeInteger } from "../../base/random.ts";
import { routineWarnings } from "../../base/routine-warnings.ts";
import type { ClusterMembership, FormerCluster } from "../../cluster/cluster-parts.ts";
import type { Placement } from "../../cluster/cluster-view.ts";
import { freshSource } from "../../documents/source-name.ts";
import { directoryConflictText } from "./option-conflict.ts";
import { type StoredPlacement, acceptPlacement } from "./placement-choice.ts";
import {
  firstReplicationFactor,
  laterReplicationFactor,
  memberReplicationFactor,
  ReplicationFactor,
  type StoredReplicationFactor,
} from "./replication-factor.ts";

interface IdentityFacts {
  /**
   * 2 while `restoreId` is set, so that version 0.5.0 does not start on the directory. Otherwise
   * {@link identityFormat}, or 1 until this version has opened the directory.
   */
  readonly format: 1 | 2 | 3;
  readonly clusterId: string;
  readonly clusterName: string;
  /** Unique to this node, and not reused after the disk is wiped. */
  readonly nodeId: number;
  readonly name: string;
  /** The node's name as an author of document transactions. Defaults to `name`. */
  readonly source?: string | undefined;
  readonly partitions: number;
  /** The number of nodes that this node founded its cluster for. See `Roster.expected`. */
  readonly expected?: number | undefined;
  /**
   * Set if the cluster was restored from a backup, and so replaces the cluster that was backed up.
   */
  readonly wasRestored?: true | undefined;
  /**
   * The feature level of the version that created the data. Its first start may have been killed
   * before the log had that level. Absent before version 0.8.0, and if the data came from elsewhere.
   */
  readonly createdAtLevel?: number | undefined;
}

/** The complete contents of `node.json`. */
export type StoredIdentity = IdentityFacts &
  StoredReplicationFactor &
  StoredPlacement & {
    readonly membership?: ClusterMembership;
    /** The log is not in this directory. */
    readonly log?: "store";
    /** Set from a restore until the first start, which may choose the node's name. */
    readonly isRestored?: true;
    /**
     * Set from a restore onto members until they have met (cluster/joining/restore-meeting.ts).
     * Until then, `clusterId` repeats it, and the roster lacks the other members' node ids and
     * sources.
     */
    readonly restoreId?: string;
    /** Set once this node has been contacted by its former cluster. The node never serves again. */
    readonly formerCluster?: FormerCluster;
  };

export interface Identity extends Omit<IdentityFacts, "format"> {
  readonly replicationFactor: ReplicationFactor;
  /** Applies only while the node is standalone. See {@link StoredPlacement}. */
  readonly placement: Placement | undefined;
  /** Durable on return. Throws system errors. */
  storePlacement(placement: Placement): void;
  /** `undefined` while the node is standalone. */
  readonly membership: ClusterMembership | undefined;
  /** Durable on return. Throws system errors. */
  storeMembership(membership: ClusterMembership): void;
  /** Durable on return. Throws system errors. */
  storeFormerCluster(formerCluster: FormerCluster): void;
}

export const identityFormat = 3;

/** Settings for a new data directory. On later starts they must match or be omitted. */
export interface BootstrapOptions {
  readonly clusterName?: string | undefined;
  readonly name?: string | undefined;
  readonly partitions?: number | undefined;
  readonly replicationFactor?: number | undefined;
  readonly placement?: Placement | undefined;
  /** For tests: with `minLevel`, the node acts as the previous release. */
  readonly maxLevel?: number | undefined;
}

export const identityDefaults = { clusterName: "Truba" } as const;

/**
 * The number of partitions of a new database. With one, any names can change together. A spread
 * cluster needs several for each node, and cannot gain any while it runs: with three replicas,
 * 16 partitions still give two replicas to each of 24 nodes.
 */
export function firstPartitionsCount({ partitions, placement }: BootstrapOptions): number {
  return partitions ?? (placement === "spread" ? 16 : 1);
}

/**
 * Reads or creates the directory's identity. The caller must then call {@link confirmIdentity}.
 * `joined` holds the fields of a new identity that the cluster or database determines. Throws
 * TrubaError DATADAMAGED, DATAVERSION, or BADCONFIG if an option differs from the stored setting.
 */
export async function readOrMakeIdentity(
  environment: Environment,
  directory: string,
  options: BootstrapOptions,
  joined?: Partial<StoredIdentity>,
): Promise<StoredIdentity> {
  const { files, random } = environment;
  if (isConfirmed(files, directory)) return existingIdentity(environment, directory, options);
  const begun = readUnconfirmed(files, directory);
  if (begun === undefined) warnOfUnrelatedFiles(environment, directory);
  const level = options.maxLevel ?? maxLevel;
  const identity: StoredIdentity = {
    format: identityFormat,
    clusterId: (begun?.membership ? undefined : begun?.clusterId) ?? randomHex(random, 16),
    clusterName: options.clusterName ?? identityDefaults.clusterName,
    nodeId: begun?.nodeId ?? randomSafeInteger(random),
    name: options.name ?? begun?.name ?? randomName(random),
    partitions: firstPartitionsCount(options),
    ...firstReplicationFactor(options.replicationFactor),
    ...acceptPlacement({}, { chosen: undefined, option: options.placement }),
    ...(joined ?? { createdAtLevel: level }),
  };
  // Replace the file atomically, because a log that depends on it may already exist.
  await writeIdentity(files, `${directory}/node.json.new`, identity);
  return identity;
}

/** Like {@link readOrMakeIdentity}, for a directory that has `node.json`. */
export function existingIdentity(
  { files, random }: Environment,
  directory: string,
  options: BootstrapOptions,
): StoredIdentity {
  const { isRestored, ...found } = readIdentity(files, `${directory}/node.json`);
  const roster = found.membership?.roster;
  const chosen = roster === undefined ? found.placement : (roster.placement ?? "full");
  const stored = { ...found, ...acceptPlacement(found, { chosen, option: options.placement }) };
  const name = options.name ?? stored.name;
  // The old cluster, or another restore, may have had a document author of this name.
  const identity = isRestored ? { ...stored, name, source: freshSource(random, name) } : stored;
  checkUnchanged(identity, options);
  const option = options.replicationFactor;
  const named = roster?.factor;
  if (named === undefined) return { ...identity, ...laterReplicationFactor(identity, option) };
  return { ...identity, ...memberReplicationFactor(identity, { named, option }) };
}

/**
 * Versions before 0.7.0 know no claims, and may share no system lock with this process. But they
 * refuse today's format of `node.json` before they touch the log. Call it right after the lock.
 */
export async function lockOutOldVersions(files: FileSystem, directory: string): Promise<void> {
  if (!isConfirmed(files, directory)) return;
  const path = `${directory}/node.json`;
  const stored = readIdentity(files, path);
  if (stored.format === 1) await writeIdentity(files, path, { ...stored, format: identityFormat });
}

export function randomName(random: Random): string {
  return `node-${randomHex(random, 4)}`;
}

/** Warns about unrelated files, which suggest a mistyped path. The directory is used anyway. */
function warnOfUnrelatedFiles({ files, logger }: Environment, directory: string): void {
  const others = files
    .listSync(directory)
    .filter(
      (name) =>
        !/^(\.|lost\+found$|node\.json\.|archive\.state)/.test(name) && !isOwnershipFile(name),
    );
  if (others.length === 0) return;
  logger.warn(
    { directory, count: others.length, others: others.slice(0, 5) },
    routineWarnings.foreignFiles,
  );
}

/** Whether `node.json` exists, which means that the directory has been in use. */
export function isConfirmed(files: FileSystem, directory: string): boolean {
  return files.existsSync(`${directory}/node.json`);
}

const temporaryName = "node.json.tmp";
export const restoringName = "node.json.restoring";

/** Marks the directory as incomplete, until {@link finishRestore}. */
export async function beginRestore(
  files: FileSystem,
  directory: string,
  identity: StoredIdentity,
): Promise<void> {
  await writeIdentity(files, `${directory}/${restoringName}`, {
    ...identity,
    // After a restore onto several members, the roster already fixes their names.
    ...(identity.membership === undefined && { isRestored: true }),
    wasRestored: true,
  });
}

/** Marks the restore as complete. Everything else in the directory must already be durable. */
export async function finishRestore(files: FileSystem, directory: string): Promise<void> {
  await files.syncDirectory(directory);
  files.renameSync(`${directory}/${restoringName}`, `${directory}/node.json`);
  await files.syncDirectory(directory);
}

/** Returns the identity left by an unfinished restore, if any. */
export function interruptedRestore(
  files: FileSystem,
  directory: string,
): StoredIdentity | undefined {
  const path = `${directory}/${restoringName}`;
  return files.existsSync(path) ? readIdentity(files, path) : undefined;
}

/** Throws TrubaError DATADAMAGED. */
export function mustNotBeRestoring(files: FileSystem, directory: string): void {
  if (interruptedRestore(files, directory) === undefined) return;
  const text = `the restore into ${directory} was interrupted; ${runAdvice("truba restore")} or "truba recover" again`;
  throw new TrubaError("DATADAMAGED", text);
}

/** Makes the identity permanent. Call after the log has been created. */
export async function confirmIdentity(
  files: FileSystem,
  directory: string,
  stored: StoredIdentity,
): Promise<Identity> {
  let current = stored;
  const write = (change: Partial<StoredIdentity>): void => {
    rewriteIdentity(files, directory, { ...current, ...change });
    current = { ...current, ...change };
  };
  if (!isConfirmed(files, directory)) {
    await syncParent(files, directory);
    files.renameSync(`${directory}/node.json.new`, `${directory}/node.json`);
  }
  if (lineOf(readIdentity(files, `${directory}/node.json`)) !== lineOf(stored))
    await writeIdentity(files, `${directory}/node.json`, stored);
  // Sync even if the file existed: an earlier start may have been killed before syncing the rename.
  await files.syncDirectory(directory);
  const { clusterId, clusterName, nodeId, name, partitions } = stored;
  const { source, expected, wasRestored, createdAtLevel } = stored;
  const replicationFactor = new ReplicationFactor(stored, write);
  return {
    clusterId,
    clusterName,
    nodeId,
    name,
    source,
    partitions,
    expected,
    wasRestored,
    createdAtLevel,
    replicationFactor,
    get placement() {
      return current.placement;
    },
    storePlacement: (placement) => write({ placement }),
    get membership() {
      return current.membership;
    },
    storeMembership: (membership) => write({ membership }),
    storeFormerCluster: (formerCluster) => write({ formerCluster }),
  };
}

/**
 * Durably creates the directory and its parents. Throws TrubaError BADCONFIG if the path or one of
 * its parents is a file.
 */
export async function makeDataDirectory(files: FileSystem, directory: string): Promise<void> {
  try {
    await makeDirectory(files, directory);
    files.listSync(directory);
  } catch (error) {
    if (!/^(ENOTDIR|EEXIST)$/.test(systemErrorCode(error) ?? "")) throw error;
    const text = `cannot create data directory "${directory}": the path or one of its parents is a file`;
    throw new TrubaError("BADCONFIG", text, { cause: error });
  }
}

async function makeDirectory(files: FileSystem, directory: string): Promise<void> {
  const parent = dirname(directory);
  if (!files.existsSync(directory)) {
    if (parent !== directory) await makeDirectory(files, parent);
    files.makeDirectorySync(directory);
    await files.syncDirectory(parent);
  }
}

/** Syncs the directory's own entry, which an operator or a killed start may have left unsynced. */
async function syncParent(files: FileSystem, directory: string): Promise<void> {
  try {
    await files.syncDirectory(dirname(directory));
  } catch (error) {
    // A user without read access to the parent cannot have created the directory.
    if (systemErrorCode(error) !== "EACCES") throw error;
  }
}

/**
 * The identity left by an interrupted first start; `undefined` if there was none. Throws TrubaError
 * DATADAMAGED if `node.json` is lost.
 */
export function readUnconfirmed(files: FileSystem, directory: string): StoredIdentity | undefined {
  const path = `${directory}/node.json.new`;
  let damage: TrubaError | undefined;
  if (files.existsSync(path)) {
    try {
      return readIdentity(files, path);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      damage = error;
    }
  }
  // The log and partitions are created only after this file is durable, so it must have been lost.
  if (files.existsSync(`${directory}/wal`) || files.existsSync(`${directory}/partitions`)) {
    throw new TrubaError(
      "DATADAMAGED",
      `${directory}/node.json is missing, although ${directory} holds a log or partitions`,
      { cause: damage },
    );
  }
  return undefined;
}

export function readIdentity(files: FileSystem, path: string): StoredIdentity {
  const file = files.openSync(path, "read");
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0);
  file.closeSync();
  const [line, sum] = bytes.toString("utf8").split("\n");
  if (line === undefined || sum !== checksumText(line))
    throw new TrubaError("DATADAMAGED", `${path} is damaged: its checksum is wrong`);
  const parsed: unknown = JSON.parse(line);
  if (!isIdentity(parsed))
    throw new TrubaError(
      "DATAVERSION",
      `${path} has a format that this version of Truba cannot read`,
    );
  return parsed;
}

/** Replaces the file atomically and durably. */
async function writeIdentity(
  files: FileSystem,
  path: string,
  identity: StoredIdentity,
): Promise<void> {
  const directory = dirname(path);
  const file = createTemporary(files, directory);
  try {
    await file.write(bytesOf(identity), 0);
    await file.syncData();
  } finally {
    file.closeSync();
  }
  files.renameSync(`${directory}/${temporaryName}`, path);
  await files.syncDirectory(directory);
}

/**
 * Like {@link writeIdentity}, in a running node. It blocks the event loop, so that no message or
 * entry is handled between a change of the roster and its record.
 */
function rewriteIdentity(files: FileSystem, directory: string, identity: StoredIdentity): void {
  const file = createTemporary(files, directory);
  try {
    file.writeSync(bytesOf(identity), 0);
    file.syncDataSync();
  } finally {
    file.closeSync();
  }
  files.renameSync(`${directory}/${temporaryName}`, `${directory}/node.json`);
  files.syncDirectorySync(directory);
}

function createTemporary(files: FileSystem, directory: string): FileHandle {
  const path = `${directory}/${temporaryName}`;
  if (files.existsSync(path)) files.unlinkSync(path);
  return files.openSync(path, "create");
}

function bytesOf(identity: StoredIdentity): Buffer {
  const line = lineOf(identity);
  return Buffer.from(`${line}\n${checksumText(line)}\n`);
}

function lineOf(identity: StoredIdentity): string {
  return JSON.stringify(identity);
}

function checksumText(line: string): string {
  return checksum(Buffer.from(line)).toString(16).padStart(8, "0");
}

function isIdentity(value: unknown): value is StoredIdentity {
  if (typeof value !== "object" || value === null) return false;
  const fields = new Map<string, unknown>(Object.entries(value));
  const isText = (name: string): boolean => typeof fields.get(name) === "string";
  const isCount = (name: string): boolean => Number.isSafeInteger(fields.get(name));
  return (
    (isText("restoreId") ? [2] : [1, 3]).some((format) => fields.get("format") === format) &&
    ["clusterId", "clusterName", "name"].every(isText) &&
    ["nodeId", "partitions", "replicationFactor"].every(isCount) &&
    Number(fields.get("partitions")) <= limits.partitionsMaxCount
  );
}

/** Compares names, ignoring equivalent Unicode forms and quotes that earlier versions stored. */
export function isSame(wanted: string | number, stored: string | number): boolean {
  return normalized(wanted) === normalized(stored);
}

function normalized(given: string | number): string {
  return bareText(String(given))
    .normalize()
    .replaceAll(/\p{Zs}/gu, " ");
}

function checkUnchanged(identity: StoredIdentity, options: BootstrapOptions): void {
  for (const name of ["clusterName", "name", "partitions"] as const) {
    const wanted = options[name];
    if (wanted === undefined || isSame(wanted, identity[name])) continue;
    throw new TrubaError(
      "BADCONFIG",
      directoryConflictText(name, { actual: must(identity[name]), wanted }),
    );
  }
}
