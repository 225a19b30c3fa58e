/**
 * The replicas of a running node. `partitions` has an object for every partition, so loops need no
 * special case. Without a local replica, the object is empty and accepts no operations.
 *
 * Installing a peer's checkpoint replaces a replica's entire state and its {@link Partition}
 * object.
 */
import { must } from "../../base/assert.ts";
import { delay } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Removal } from "../../cluster/cluster-parts.ts";
import { decodeToken } from "../../log/raft/log-token.ts";
import type { RaftGroup } from "../../log/raft/raft-group.ts";
import type { RaftLog } from "../../log/raft/raft-log.ts";
import type { RaftLogs } from "../../log/raft/raft-logs.ts";
import type { SharedLog } from "../../log/shared-log.ts";
import { AbsentLog } from "../../partition/absent-log.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import { readManifestState } from "../../partition/manifest-state.ts";
import type { LogClock } from "../../partition/log-clock.ts";
import { type PartitionParts, Partition } from "../../partition/partition.ts";
import type { Message } from "../../raft/vocabulary.ts";
import type { ReceivedCheckpoint } from "../../state/checkpoint-transfer.ts";
import type { KeyOrder } from "../../state/key-order.ts";
import { TimeSlice } from "../../state/time-slice.ts";
import type { ValueStore } from "../../values/value-store.ts";
import type { Wal } from "../../wal/wal.ts";
import {
  type DiskReplicas,
  isDamage,
  stageNewReplica,
  stageMark,
  stageRetired,
} from "./disk-replicas.ts";
import { releasedOutcomesMaxBytes } from "../../machines/once/released-outcomes.ts";
import type { ReplicaPlan } from "./replication.ts";

/** The replicas of these partitions cannot be used, because their data on disk is damaged. */
export class ReplicaDamage extends Error {
  override readonly name = "ReplicaDamage";
  readonly partitions: readonly number[];
  readonly damage: TrubaError;

  constructor(partitions: readonly number[], damage: TrubaError) {
    super(damage.message, { cause: damage });
    this.partitions = partitions;
    this.damage = damage;
  }
}

/** The parts that all partitions of a node share. */
export type SharedParts = Omit<
  PartitionParts,
  | "id"
  | "log"
  | "store"
  | "logClock"
  | "partitionsCount"
  | "releasedMaxBytes"
  | "waiters"
  | "values"
>;

interface ReplicasParts {
  /** Indexed by partition. Updated when replicas are added or removed. */
  readonly plans: (ReplicaPlan | undefined)[];
  readonly logs: RaftLogs;
  /**
   * The logs by partition, if they are in a database. In that case there are no plans or groups.
   */
  readonly databaseLogs: readonly SharedLog[] | undefined;
  readonly wal: Wal;
  readonly disk: DiskReplicas;
  readonly values: ValueStore;
  readonly shared: SharedParts;
  readonly logClock: LogClock;
  /** The order of the records in all replicas of the cluster. */
  readonly keyOrder: KeyOrder;
  readonly hasEnded: () => boolean;
  /**
   * Whether this incarnation of the node has set its session kinds in the partition, locally or via
   * a host.
   */
  readonly hasSetKinds: (partition: number) => boolean;
}

export class Replicas {
  /** The log clock shared by all partitions whose entries this node timestamps. */
  readonly logClock: LogClock;
  readonly partitions: Partition[] = [];
  readonly raftGroups: (RaftGroup | undefined)[] = [];
  readonly #logs: (RaftLog | undefined)[] = [];
  readonly #parts: ReplicasParts;
  /** The pending change of each partition whose replica is being added, removed or replaced. */
  readonly #changing = new Map<number, Promise<unknown>>();
  /**
   * Partitions whose kinds must not be set again, since that would reopen kinds closed meanwhile.
   */
  readonly #withoutKinds = new Set<number>();
  #loading = Promise.resolve();
  /** A damaged log may have document changes that no peer has, and that a repair would bring back. */
  #awaitsDocuments: boolean;

  constructor(parts: ReplicasParts) {
    this.#parts = parts;
    this.logClock = parts.logClock;
    this.#awaitsDocuments = parts.wal.wasDamaged;
    for (const id of parts.plans.keys()) {
      this.#open(id);
      this.partitions[id] = this.#make(id);
    }
  }

  /** Loads the states of all replicas from their checkpoints. Throws {@link ReplicaDamage}. */
  async load(): Promise<void> {
    this.#pinSharedFiles();
    this.#checkEndOfLog();
    for (let first = 0; first < this.partitions.length; first += limits.loadingPartitionsMaxCount) {
      const some = this.partitions.slice(first, first + limits.loadingPartitionsMaxCount);
      // No load may outlive a failed start, which releases the directory.
      const results = await Promise.allSettled(some.map((partition) => this.#load(partition)));
      for (const result of results) if (result.status === "rejected") throw result.reason;
    }
    for (const partition of this.partitions) this.#checkLogMeetsCheckpoint(partition);
  }

  /** Applies the entries that follow the checkpoints, in slices. Throws {@link ReplicaDamage}. */
  async replay(): Promise<void> {
    const slice = new TimeSlice(this.#parts.shared.clock);
    for (const partition of this.partitions) {
      try {
        await partition.replay(slice);
      } catch (error) {
        throw damageOf(partition, error);
      }
    }
  }

  /**
   * Applies committed entries during startup, and returns whether it has finished. Throws
   * {@link ReplicaDamage} if the log cannot be read.
   */
  applyCommitted(partition: Partition, deadlineMs: number): boolean {
    try {
      return partition.applyCommitted(deadlineMs);
    } catch (error) {
      throw damageOf(partition, error);
    }
  }

  /** See `ReplicaChanges.exportCheckpoint`. */
  async exportCheckpoint(id: number, minPosition: number): Promise<ExportedPartition> {
    const { checkpointer } = must(this.partitions[id]);
    const log = this.#logs[id];
    if (log === undefined)
      throw new TrubaError("NOTLEADER", `this node has no replica of partition ${id}`);
    const store = this.#parts.disk.store(id);
    await checkpointer.makeFirst();
    const { token } = readManifestState(must(store.state), id);
    // A replica that joined after the checkpoint is not a member in it, so it needs a newer one.
    if (isOlder(Buffer.from(token, "hex"), log.status().token)) await checkpointer.run();
    if (checkpointer.position < minPosition) await checkpointer.run();
    await checkpointer.check();
    const exported = await checkpointer.export();
    if (exported !== undefined) return exported;
    throw new TrubaError("STOPPED", `the replica of partition ${id} has stopped`);
  }

  /**
   * Replaces this replica's state with a peer's. Resolves with `false`, changing nothing, for a
   * stale message. A crash leaves the old state or the new one. A rejection is fatal for the node.
   */
  async install(id: number, received: ReceivedCheckpoint, message: Message): Promise<boolean> {
    if (this.#changing.has(id) || this.#logs[id] === undefined) return false;
    return this.#change(id, () => this.#install(id, received, message));
  }

  /**
   * Adds a replica, which starts from `checkpoint` or receives everything from its peers. Throws
   * TrubaError BADCHANGE if the partition already has a local replica. Any other rejection is fatal
   * for the node.
   */
  async add(id: number, plan: ReplicaPlan, checkpoint?: ReceivedCheckpoint): Promise<void> {
    if (this.#changing.has(id) || this.raftGroups[id] !== undefined)
      throw new TrubaError("BADCHANGE", `this node already has a replica of partition ${id}`);
    await this.#change(id, () => this.#add(id, plan, checkpoint));
  }

  /** See `ReplicaChanges.remove`. */
  async remove(id: number, files: Removal): Promise<void> {
    if (
      this.#changing.has(id) ||
      (this.raftGroups[id] ?? this.#parts.disk.damaged.get(id)) === undefined
    )
      throw new TrubaError("BADCHANGE", `this node has no replica of partition ${id} to remove`);
    await this.#change(id, () => this.#remove(id, files));
  }

  /** Called while this node has the documents of its connected peers. */
  documentsCaughtUp(): void {
    if (!this.#awaitsDocuments) return;
    this.#awaitsDocuments = false;
    this.#pinSharedFiles();
  }

  /** Does nothing while the partition's replica is changing. Rejects with a system error. */
  async deleteRetiredFiles(id: number): Promise<void> {
    const { disk, shared } = this.#parts;
    if (this.#changing.has(id)) return;
    await this.#change(id, () => disk.retiredFiles.delete(id));
    shared.logger.info({ partition: id }, "deleted the files of a retired replica");
    this.#pinSharedFiles();
  }

  /**
   * Replaces a partition's state with the database's checkpoint, which may be older, or with an
   * empty state. A rejection is fatal for the node.
   */
  restart(id: number, received: ReceivedCheckpoint | undefined): Promise<void> {
    return this.#change(id, async () => {
      const { disk } = this.#parts;
      const before = must(this.partitions[id]);
      before.end("abandon");
      await before.checkpointer.settled();
      await (received === undefined ? disk.drop(id) : disk.store(id).adopt(received));
      await this.#replace(before);
    });
  }

  /** Waits for replica changes in progress. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#changing.values());
  }

  #change<T>(id: number, make: () => Promise<T>): Promise<T> {
    const change = make().finally(() => {
      this.#changing.delete(id);
    });
    this.#changing.set(id, change);
    return change;
  }

  /**
   * Replaces a frozen partition with one that has loaded the checkpoint. Loads are serialized, since
   * each has its own buffers and takes its own slices of time.
   */
  #replace(before: Partition): Promise<void> {
    const partition = this.#make(before.id, before);
    const load = async (): Promise<void> => {
      before.unload();
      await partition.load();
      this.#put(partition);
      partition.releaseReads();
    };
    this.#loading = this.#loading.then(load, load);
    return this.#loading;
  }

  async #install(id: number, received: ReceivedCheckpoint, message: Message): Promise<boolean> {
    const { disk } = this.#parts;
    const log = must(this.#logs[id]);
    const before = must(this.partitions[id]);
    // The received checkpoint may be newer than the one that the message announced.
    const { position, token } = readManifestState(received.state, id);
    const point = { position, token: Buffer.from(token, "hex") };
    // A checkpoint of the old state must not be written over the new one.
    before.checkpointer.stop();
    await before.checkpointer.settled();
    if (token === "" || !log.installing(message, point)) {
      before.checkpointer.resume();
      return false;
    }
    before.end("freeze");
    await disk.store(id).adopt(received);
    await this.#replace(before);
    return true;
  }

  async #add(id: number, plan: ReplicaPlan, checkpoint?: ReceivedCheckpoint): Promise<void> {
    const { plans, logs, wal, disk } = this.#parts;
    const { reset } = wal.group(id);
    if (reset !== undefined) {
      stageNewReplica(wal, id, plan.bootstrap);
      await this.#durable(() => wal.group(id).reset !== reset);
    }
    if (checkpoint !== undefined) await disk.store(id).adopt(checkpoint);
    if (this.#parts.hasSetKinds(id)) this.#withoutKinds.add(id);
    plans[id] = plan;
    this.#open(id);
    const partition = this.#make(id);
    await this.#load(partition);
    logs.start();
    this.#put(partition);
  }

  async #remove(id: number, files: Removal): Promise<void> {
    const { plans, logs, wal, disk, shared } = this.#parts;
    const before = must(this.partitions[id]);
    const damaged = disk.damaged.get(id);
    const { replica } = must(damaged ?? this.raftGroups[id]);
    // After a crash, the files of an earlier replica would be taken for this one's.
    if (disk.retiredFiles.partitions.has(id)) await disk.retiredFiles.delete(id);
    if (files === "keep") disk.retiredFiles.partitions.add(id);
    this.#pinSharedFiles();
    const { reset } = wal.group(id);
    plans[id] = undefined;
    this.raftGroups[id] = undefined;
    this.#logs[id] = undefined;
    this.#retire(before);
    if (damaged === undefined) {
      logs.remove(id);
      stageMark(wal, id, replica);
    } else stageRetired(wal, id, replica);
    const isRecorded = (): boolean => wal.group(id).reset !== reset;
    // A blocked log needs the space first. After a crash, the replica then either replays a whole
    // log, or lacks its checkpoint and stays out of service. So that goes before its values.
    await this.#durable(() => isRecorded() || (files === "discard" && wal.statistics.waits));
    await before.checkpointer.settled();
    await disk.drop(id, files === "keep" ? "keep" : "delete");
    this.#parts.values.files.drop(id);
    if (disk.damaged.delete(id)) shared.logger.warn({ ...damaged }, "retired a replica");
    this.#pinSharedFiles();
    await this.#durable(isRecorded);
    // Recreate the placeholder, so that it uses the new, empty checkpoint store.
    this.#put(this.#make(id));
  }

  #pinSharedFiles(): void {
    const { disk, values } = this.#parts;
    const count = disk.damaged.size + disk.retiredFiles.partitions.size;
    values.files.keepAll(count > 0 || this.#awaitsDocuments);
  }

  /** Retires the partition and replaces it with an empty placeholder. */
  #retire(partition: Partition): void {
    partition.end("retire");
    this.#put(new Partition({ ...this.#partsOf(partition.id), log: new AbsentLog() }));
  }

  /** Waits until `isDone` reports that the staged records are durable. */
  async #durable(isDone: () => boolean): Promise<void> {
    const { clock, wake } = this.#parts.shared;
    while (!isDone()) {
      if (this.#parts.hasEnded()) throw new TrubaError("STOPPED", "the node has stopped");
      wake();
      await delay(clock, 1);
    }
  }

  #open(id: number): void {
    const { plans, logs } = this.#parts;
    const plan = plans[id];
    const log = plan === undefined ? undefined : logs.open(id, plan.bootstrap);
    this.raftGroups[id] = log?.group;
    this.#logs[id] = log;
  }

  #put(partition: Partition): void {
    partition.setRefusal(must(this.partitions[partition.id]).admission.refusal);
    this.partitions[partition.id] = partition;
  }

  #make(id: number, before?: Partition): Partition {
    const partition = new Partition(this.#partsOf(id), before);
    if (!partition.isAbsent) partition.stack.records.reorder(this.#parts.keyOrder);
    return partition;
  }

  #partsOf(id: number): PartitionParts {
    const { shared, disk, plans } = this.#parts;
    const log = this.#logs[id] ?? this.#parts.databaseLogs?.[id] ?? new AbsentLog();
    const { logClock } = this;
    const releasedMaxBytes = Math.floor(releasedOutcomesMaxBytes / plans.length);
    const kinds = this.#withoutKinds.has(id) ? undefined : shared.kinds;
    const { waiters } = this.partitions[id] ?? {};
    return {
      ...shared,
      logClock,
      id,
      log,
      store: disk.store(id),
      partitionsCount: plans.length,
      releasedMaxBytes,
      values: log instanceof AbsentLog ? undefined : this.#parts.values.newState(id),
      kinds,
      waiters,
      isDamaged: disk.damaged.has(id),
    };
  }

  async #load(partition: Partition): Promise<void> {
    if (this.#parts.disk.damaged.has(partition.id)) return;
    if (partition.isAbsent) return this.#parts.values.files.drop(partition.id);
    try {
      await partition.load();
    } catch (error) {
      throw damageOf(partition, error);
    }
  }

  /**
   * A checkpoint beyond the log proves that the end of the shared log is lost, unless it came from
   * a peer. Every replica may then have lost votes and entries.
   */
  #checkEndOfLog(): void {
    const { disk, wal } = this.#parts;
    const ids = this.raftGroups.flatMap((group, id) => (group === undefined ? [] : id));
    for (const id of ids) {
      const { position, installed } = disk.store(id).state ?? {};
      const { lastIndex } = wal.group(id);
      if (typeof position !== "number" || position <= lastIndex || installed === 1) continue;
      const text = `the log of partition ${id} ends at entry ${lastIndex}, but its checkpoint ends at ${position}: the entries in between are lost`;
      throw new ReplicaDamage(ids, new TrubaError("DATADAMAGED", text));
    }
  }

  /** Checks that the log continues from the checkpoint without a gap. */
  #checkLogMeetsCheckpoint({ id, log, position }: Partition): void {
    const { first } = log.status();
    if (first > position + 1) {
      const text = `the log of partition ${id} begins at entry ${first}, but its checkpoint ends at ${position}: the entries in between are lost`;
      throw new ReplicaDamage([id], new TrubaError("DATADAMAGED", text));
    }
  }
}

function damageOf({ id }: Partition, error: unknown): unknown {
  return isDamage(error) ? new ReplicaDamage([id], error) : error;
}

/** Whether `token` has an older membership configuration than `than`. */
function isOlder(token: Uint8Array, than: Uint8Array): boolean {
  return decodeToken(token).configurationIndex < decodeToken(than).configurationIndex;
}
