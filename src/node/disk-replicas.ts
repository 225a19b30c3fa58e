/**
 * Reconciles the replicas on disk with the wanted ones, before anything is loaded. A replica is
 * either in both the log and the checkpoints, or in neither.
 *
 *     on disk              wanted          action
 *     nothing              a replica          it begins
 *     a replica               the same        it goes on; if it is damaged it is retired
 *     a replica               another, none   it is removed; the other begins
 *     a retired replica       the same        stays retired: it has forgotten its promises (P7)
 *     a retired replica       another, none   the other begins
 *
 * A replica is removed from the log first, which keeps its last term and vote for ever, followed by
 * a mark with its id. Then its checkpoints go.
 */
import { assert, must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { decodeToken, encodeToken } from "../log/log-token.ts";
import type { ReplicaIdentity } from "../log/raft-group.ts";
import { type Configuration, type ReplicaId, nobody } from "../raft/vocabulary.ts";
import { CheckpointStore } from "../state/checkpoint-store.ts";
import type { Wal, WalGroup } from "../wal/wal.ts";
import type { ReplicaPlan, RetiredReplica } from "./replication.ts";

const noMembers: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * A placeholder id for an unwanted replica whose damaged log does not name it. Any replica wanted
 * later is a different one, since ids are never reused.
 */
const noneWanted: ReplicaId = Number.MAX_SAFE_INTEGER;

/** The replica found in a log; `retired`: only its mark is left. */
interface FoundReplica {
  readonly replica: ReplicaId;
  readonly retired: boolean;
}

export class DiskReplicas {
  readonly retired: RetiredReplica[] = [];
  readonly #environment: Environment;
  readonly #directory: string;
  readonly #stores: (CheckpointStore | undefined)[] = [];
  /** Why a partition's checkpoints cannot be opened. */
  readonly #damage = new Map<number, string>();

  /** `directory` is the node's. */
  constructor(environment: Environment, directory: string) {
    this.#environment = environment;
    this.#directory = directory;
  }

  /** Opens all checkpoints. Damage is noted with `keepOn`, else throws TrubaError DATADAMAGED. */
  async openStores(partitions: number, keepOn: boolean): Promise<void> {
    for (let partition = 0; partition < partitions; partition++) {
      try {
        this.#stores[partition] = await this.#openStore(partition);
      } catch (error) {
        if (!keepOn || !isDamage(error)) throw error;
        this.#damage.set(partition, errorText(error));
      }
    }
  }

  store(partition: number): CheckpointStore {
    return must(this.#stores[partition], "a checkpoint store is not open");
  }

  /**
   * Carries out the table above, and returns the plans of the replicas that may be opened.
   * `damage`: reasons by partition, for replicas known to be damaged. `flush` syncs the log's
   * staged records.
   */
  async settle(parts: {
    wal: Wal;
    plans: readonly (ReplicaPlan | undefined)[];
    damage: ReadonlyMap<number, string>;
    flush: () => Promise<void>;
  }): Promise<(ReplicaPlan | undefined)[]> {
    const { wal, plans, flush } = parts;
    const opened = [...plans];
    const dropped: number[] = [];
    for (const [partition, plan] of plans.entries()) {
      const group = wal.group(partition);
      // After `wal.group`: the log reports a forgotten group's damage only once asked for it.
      const lost = wal.damaged.get(partition);
      const found = foundIn(group, lost !== undefined);
      const damage = parts.damage.get(partition) ?? lost ?? this.#damage.get(partition);
      if (found === undefined && damage === undefined) continue;
      // A damaged log may name an earlier replica, if its successor's record is the damaged one.
      // Then the wanted replica may have been here.
      const isNamed = lost === undefined && found !== undefined && found.replica !== nobody;
      const known = isNamed ? found.replica : undefined;
      const replica = known ?? plan?.bootstrap.replica ?? noneWanted;
      const isSame = plan?.bootstrap.replica === replica;
      if (isSame && found?.retired !== true && damage === undefined) continue;
      if (found?.retired !== true || lost !== undefined) stageRetired(wal, partition, replica);
      // The unknown replica may have been the wanted one.
      else if (known === undefined) stageMark(wal, partition, replica);
      dropped.push(partition);
      if (!isSame) continue;
      const reason = damage ?? "it was retired at an earlier start";
      this.retired.push({ partition, replica, reason });
      opened[partition] = undefined;
      this.#environment.logger.error({ partition, replica, reason }, "a copy is retired");
    }
    await flush();
    for (const partition of dropped) await this.drop(partition);
    for (const partition of dropped) {
      const plan = opened[partition];
      if (plan !== undefined) stageBeginning(wal, partition, plan.bootstrap);
    }
    await flush();
    return opened;
  }

  /** For a disk that is a cache: drops checkpoints that did not open, and those of `damage`. */
  async dropDamaged(damage: ReadonlyMap<number, string>): Promise<void> {
    for (const [partition, reason] of [...this.#damage, ...damage]) {
      const text = "a checkpoint on disk is damaged; the database's takes its place";
      this.#environment.logger.error({ partition, reason }, text);
      await this.drop(partition);
    }
  }

  /** Removes the leftovers of crashes. Not part of opening: a refused start changes nothing. */
  async removeLeftovers(): Promise<void> {
    for (const store of this.#stores) await store?.removeLeftovers();
  }

  async close(): Promise<void> {
    for (const store of this.#stores) await store?.close();
  }

  /** Durably empties a partition's checkpoint store, once the log has removed the replica. */
  async drop(partition: number): Promise<void> {
    await this.#stores[partition]?.close();
    await removeFiles(this.#environment.files, this.#path(partition));
    this.#stores[partition] = await this.#openStore(partition);
  }

  async #openStore(partition: number): Promise<CheckpointStore> {
    const { files, clock, logger } = this.#environment;
    const directory = this.#path(partition);
    const { store } = await CheckpointStore.open({ files, clock, logger, directory, partition });
    return store;
  }

  #path(partition: number): string {
    return partitionDirectory(this.#directory, partition);
  }
}

/** Where the checkpoints of a partition are, in a node's directory. */
export function partitionDirectory(directory: string, partition: number): string {
  return `${directory}/partitions/${String(partition).padStart(4, "0")}`;
}

function stageRetired(wal: Wal, partition: number, replica: ReplicaId): void {
  const { hardState, removed } = wal.group(partition);
  const last = hardState ?? removed;
  wal.stageRemoved(partition, last?.term ?? 0, last?.votedFor ?? nobody);
  stageMark(wal, partition, replica);
}

/** Stages a removed replica's id after its removal record, as a token without members. */
export function stageMark(wal: Wal, partition: number, replica: ReplicaId): void {
  const mark = { replica, term: 0, configuration: noMembers, configurationIndex: 0 };
  wal.stageReset(partition, 0, 0, encodeToken(mark));
}

/** A new replica where another one was. */
export function stageBeginning(wal: Wal, partition: number, identity: ReplicaIdentity): void {
  wal.stageReset(partition, 0, 0, encodeToken({ ...identity, term: 0, configurationIndex: 0 }));
}

/** Whether an error at the start means damaged or malformed data. */
export function isDamage(error: unknown): error is TrubaError {
  return error instanceof TrubaError && error.code === "DATADAMAGED";
}

function foundIn(group: WalGroup, damaged: boolean): FoundReplica | undefined {
  const { reset, hardState, lastIndex, removed } = group;
  if (reset === undefined) {
    // A lone node has made it, or its damaged log does not name the replica.
    if (hardState !== undefined || lastIndex > 0)
      return damaged ? undefined : { replica: 1, retired: false };
    return removed === undefined ? undefined : { replica: nobody, retired: true };
  }
  const { replica, configuration } = decodeToken(reset.token);
  const members = configuration.voters.length + configuration.learners.length;
  return { replica, retired: members === 0 };
}

/** All files of a directory and of those in it. The names are gone for good when this returns. */
export async function removeFiles(files: FileSystem, directory: string): Promise<void> {
  assert(directory.includes("/partitions/"), "only the files of a partition are removed");
  if (!files.existsSync(directory)) return;
  for (const name of files.listSync(directory)) {
    const path = `${directory}/${name}`;
    try {
      await files.unlink(path);
    } catch (error) {
      const code = systemErrorCode(error);
      if (code !== "EISDIR" && code !== "EPERM") throw error;
      await removeFiles(files, path);
    }
  }
  await files.syncDirectory(directory);
}
