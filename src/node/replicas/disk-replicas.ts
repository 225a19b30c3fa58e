/**
 * Reconciles the replicas on disk with the wanted ones, before anything is loaded. A replica is
 * either in both the log and the checkpoints, or in neither.
 *
 *     on disk             wanted          action
 *     nothing             a replica       create it
 *     a replica           the same        keep it; if it is damaged, untouched and out of service
 *     a replica           another, none   remove it; create the other, if any
 *     a retired replica   the same        leave it retired: it has lost its promises (P7)
 *     a retired replica   another, none   create the other, if any
 *
 * A replica is first removed from the log, which permanently keeps its last term and vote, followed
 * by a mark with its id. Then its checkpoints are deleted, or kept for a while if this node gets a
 * replacement (retired-files.ts).
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { MemoryFileSystem } from "../../base/files/memory-file-system.ts";
import type { Roster } from "../../cluster/roster/roster.ts";
import { decodeToken, encodeToken } from "../../log/raft/log-token.ts";
import type { ReplicaIdentity } from "../../log/raft/raft-group.ts";
import { type Configuration, type ReplicaId, noReplicaId } from "../../raft/vocabulary.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import type { Wal, WalGroup } from "../../wal/wal.ts";
import { damagedReplicaText } from "../damage-remedy.ts";
import { partitionDirectory, removeFiles } from "./partition-directory.ts";
import type { ReplicaPlan, UnusableReplica } from "./replication.ts";
import { RetiredFiles } from "./retired-files.ts";

const noMembers: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * A placeholder id for an unwanted replica whose id cannot be read from its damaged log. It differs
 * from the id of any replica that is wanted later, since ids are never reused.
 */
const noneWanted: ReplicaId = Number.MAX_SAFE_INTEGER;

/** The replica found in a log. `retired` means that only its mark remains. */
interface FoundReplica {
  readonly replica: ReplicaId;
  readonly retired: boolean;
}

export class DiskReplicas {
  readonly retired: UnusableReplica[] = [];
  /** By partition. The running node retires them: see cluster/damaged-replicas.ts. */
  readonly damaged = new Map<number, UnusableReplica>();
  readonly retiredFiles: RetiredFiles;
  readonly #environment: Environment;
  readonly #directory: string;
  readonly #stores: (CheckpointStore | undefined)[] = [];
  /** Why a partition's checkpoints cannot be opened. */
  readonly #damage = new Map<number, string>();

  /** `directory` is the node's data directory. */
  constructor(environment: Environment, directory: string) {
    this.#environment = environment;
    this.#directory = directory;
    this.retiredFiles = new RetiredFiles(environment.files, directory);
  }

  /**
   * Opens all checkpoint stores. Records damage if `tolerateDamage`; otherwise throws DATADAMAGED.
   */
  async openStores(partitions: number, tolerateDamage: boolean): Promise<void> {
    for (let partition = 0; partition < partitions; partition++) {
      try {
        this.#stores[partition] = await this.#openStore(partition);
      } catch (error) {
        if (!tolerateDamage || !isDamage(error)) throw error;
        this.#stores[partition] = undefined;
        this.#damage.set(partition, errorText(error));
      }
    }
  }

  store(partition: number): CheckpointStore {
    return must(this.#stores[partition], "a checkpoint store is not open");
  }

  /**
   * A roster is stored before its replicas are created. An older one would remove a replica, and
   * later create it again without its votes. Throws TrubaError DATADAMAGED.
   */
  mustBeKnown(wal: Wal, { nextReplica }: Roster): void {
    for (const { id, reset } of wal.groups()) {
      if (id >= this.#stores.length || reset === undefined) continue;
      const { replica } = decodeToken(reset.token);
      if (replica < nextReplica || replica === noneWanted) continue;
      const text = `${this.#directory}/node.json is older than the log, which has replica ${replica} of partition ${id}`;
      throw new TrubaError("DATADAMAGED", text);
    }
  }

  /**
   * Applies the table above and returns the plans of the replicas that may be opened. `damage` maps
   * each partition with a known damaged replica to the reason. `flush` syncs the log's staged
   * records.
   */
  async reconcileWithPlans(parts: {
    wal: Wal;
    plans: readonly (ReplicaPlan | undefined)[];
    damage: ReadonlyMap<number, string>;
    flush: () => Promise<void>;
  }): Promise<(ReplicaPlan | undefined)[]> {
    const { wal, plans, flush } = parts;
    const opened = [...plans];
    const dropped: number[] = [];
    for (const [partition, plan] of plans.entries()) {
      this.retiredFiles.find(partition);
      const group = wal.group(partition);
      // Must follow `wal.group`: damage to an unknown group is reported only once it is requested.
      const lost = wal.damaged.get(partition);
      const found = foundIn(group, lost !== undefined);
      const damage = parts.damage.get(partition) ?? lost ?? this.#damage.get(partition);
      if (found === undefined && damage === undefined) continue;
      // A damaged log may name an earlier replica, if the record of its successor is the damaged
      // one. In that case the wanted replica may have been stored here.
      const isNamed = lost === undefined && found !== undefined && found.replica !== noReplicaId;
      const known = isNamed ? found.replica : undefined;
      const replica = known ?? plan?.bootstrap.replica ?? noneWanted;
      const isSame = plan?.bootstrap.replica === replica;
      if (isSame && found?.retired !== true && damage === undefined) continue;
      const isStored = found?.retired !== true || lost !== undefined;
      if (isSame && isStored) {
        await this.#takeOutOfService({ partition, replica, reason: must(damage) });
        opened[partition] = undefined;
        continue;
      }
      if (isStored) await this.retiredFiles.delete(partition);
      if (isStored) stageRetired(wal, partition, replica);
      // The unknown replica may have been the wanted one.
      else if (known === undefined) stageMark(wal, partition, replica);
      dropped.push(partition);
      if (!isSame) continue;
      const reason = "it was retired before this start";
      this.retired.push({ partition, replica, reason });
      opened[partition] = undefined;
      this.#environment.logger.error({ partition, replica, reason }, "retired a replica");
    }
    await flush();
    for (const partition of dropped)
      await this.drop(partition, plans[partition] ? "keep" : "delete");
    for (const partition of dropped) {
      const plan = opened[partition];
      if (plan !== undefined) stageNewReplica(wal, partition, plan.bootstrap);
    }
    await flush();
    return opened;
  }

  /**
   * For a disk used as a cache: drops checkpoints that failed to open or are listed in `damage`.
   */
  async dropDamaged(damage: ReadonlyMap<number, string>): Promise<void> {
    for (const [partition, reason] of [...this.#damage, ...damage]) {
      const text =
        "a local checkpoint is damaged; replacing it with the checkpoint from the database";
      this.#environment.logger.error({ partition, reason }, text);
      await this.drop(partition);
    }
  }

  /**
   * Removes files left by crashes. Separate from opening, so that a refused start changes nothing.
   */
  async removeLeftovers(): Promise<void> {
    for (const store of this.#stores) await store?.removeLeftovers();
  }

  async close(): Promise<void> {
    for (const store of this.#stores) await store?.close();
  }

  /**
   * Durably empties a partition's checkpoint store, once the log has removed the replica. With
   * `keep`, its files become {@link retiredFiles}.
   */
  async drop(partition: number, files: "delete" | "keep" = "delete"): Promise<void> {
    await this.#stores[partition]?.close();
    if (files === "keep") await this.retiredFiles.keep(partition);
    await removeFiles(this.#environment.files, this.#path(partition));
    this.#stores[partition] = await this.#openStore(partition);
  }

  /** Its placeholder gets an empty store, which cannot mistake the real files for leftovers. */
  async #takeOutOfService(replica: UnusableReplica): Promise<void> {
    const { partition } = replica;
    await this.#stores[partition]?.close();
    this.#stores[partition] = await this.#openStore(partition, new MemoryFileSystem());
    this.damaged.set(partition, replica);
  }

  /** Separate from opening, which is repeated for each replica that fails to load. */
  logDamage(): void {
    const { files, logger } = this.#environment;
    for (const replica of this.damaged.values())
      logger.error({ ...replica }, damagedReplicaText(files, this.#directory));
  }

  async #openStore(partition: number, files = this.#environment.files): Promise<CheckpointStore> {
    const { clock, logger } = this.#environment;
    const directory = this.#path(partition);
    const { store } = await CheckpointStore.open({ files, clock, logger, directory, partition });
    return store;
  }

  #path(partition: number): string {
    return partitionDirectory(this.#directory, partition);
  }
}

/** Stages the removal of a replica that is not running. */
export function stageRetired(wal: Wal, partition: number, replica: ReplicaId): void {
  const { hardState, removed } = wal.group(partition);
  const last = hardState ?? removed;
  wal.stageRemoved(partition, last?.term ?? 0, last?.votedFor ?? noReplicaId);
  stageMark(wal, partition, replica);
}

/** Stages a removed replica's id after its removal record, as a token without members. */
export function stageMark(wal: Wal, partition: number, replica: ReplicaId): void {
  const mark = { replica, term: 0, configuration: noMembers, configurationIndex: 0 };
  wal.stageReset(partition, 0, 0, encodeToken(mark));
}

/** Stages the first record of a new replica that replaces an earlier one. */
export function stageNewReplica(wal: Wal, partition: number, identity: ReplicaIdentity): void {
  wal.stageReset(partition, 0, 0, encodeToken({ ...identity, term: 0, configurationIndex: 0 }));
}

/** Whether a startup error indicates damaged or malformed data. */
export function isDamage(error: unknown): error is TrubaError {
  return error instanceof TrubaError && error.code === "DATADAMAGED";
}

function foundIn(group: WalGroup, damaged: boolean): FoundReplica | undefined {
  const { reset, hardState, lastIndex, removed } = group;
  if (reset === undefined) {
    // Either a standalone node created this log, or damage has destroyed the replica's id.
    if (hardState !== undefined || lastIndex > 0)
      return damaged ? undefined : { replica: 1, retired: false };
    return removed === undefined ? undefined : { replica: noReplicaId, retired: true };
  }
  const { replica, configuration } = decodeToken(reset.token);
  const members = configuration.voters.length + configuration.learners.length;
  return { replica, retired: members === 0 };
}
