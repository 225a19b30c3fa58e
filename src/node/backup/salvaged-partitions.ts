/**
 * Rebuilds the replicas of a data directory: each from its checkpoint, and its log up to the first
 * missing entry. Only one is loaded at a time, and its new checkpoint stays in memory.
 *
 * Entries above the commit index are applied too. A follower learns that index late, so they may
 * contain acknowledged writes.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { firstLevel } from "../../base/feature-level.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import type { Roster } from "../../cluster/roster/roster.ts";
import { fromStoredBody } from "../../log/raft/stored-entry.ts";
import { type ExportedPartition, exportPartition } from "../../partition/exported-partition.ts";
import { type ManifestState, readManifestState } from "../../partition/manifest-state.ts";
import { OfflinePartition } from "../../partition/offline-partition.ts";
import { entryKinds } from "../../raft/vocabulary.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import { TimeSlice } from "../../state/time-slice.ts";
import type { PartitionValues } from "../../values/partition-values.ts";
import { recordHeaderBytes } from "../../wal/format.ts";
import { readLog } from "../../wal/recovery.ts";
import { SalvagedLog, type SalvagedReplica } from "../../wal/salvaged-log.ts";
import { pathOf, segmentFile } from "../../wal/segment.ts";
import { isDamage } from "../replicas/disk-replicas.ts";
import { mustHoldLog } from "../start/lost-log.ts";
import { partitionDirectory, retiredDirectory } from "../replicas/partition-directory.ts";
import { movedMarkName } from "../replicas/retired-files.ts";
import type { StoppedDirectory } from "./folder-backup.ts";
import { partitionInMemory } from "./partition-in-memory.ts";
import { type ValueCopies, valuesFrom } from "./salvaged-values.ts";
import type { SourceDisk } from "./source-disk.ts";

export interface SalvagedPartition {
  readonly part: ExportedPartition;
  /** Whether the replica has had later entries, or may have. */
  readonly isCut: boolean;
}

interface SalvageParts {
  readonly folder: StoppedDirectory;
  readonly disk: SourceDisk;
  readonly values: ValueCopies;
}

interface Loaded {
  readonly partition: OfflinePartition;
  readonly values: PartitionValues;
  readonly checkpoint?: ManifestState | undefined;
  /** Why the checkpoint cannot be used. */
  readonly damage?: string;
}

/** The constructor and the methods throw TrubaError DATAVERSION or a system error. */
export class SalvagedPartitions {
  /** The highest feature level of the partitions that were replayed. */
  level = firstLevel;
  /** The members according to partition 0, once it is replayed. */
  roster: Roster | undefined;
  readonly warnings: string[] = [];
  readonly #environment: Environment;
  readonly #parts: SalvageParts;
  readonly #directory: string;
  readonly #log: SalvagedLog;
  /** Whether a start would find damage in the log, rather than only the end of a torn write. */
  readonly #isLogDamaged: boolean;
  readonly #stores: CheckpointStore[] = [];
  #longLog: SalvagedLog | undefined;

  constructor(environment: Environment, parts: SalvageParts) {
    const files = parts.disk.overlay();
    this.#environment = { ...environment, files };
    this.#parts = parts;
    this.#directory = `${parts.folder.path}/wal`;
    try {
      mustHoldLog(files, parts.folder.path);
      readLog(files, this.#directory, parts.folder.identity.nodeId);
    } catch (error) {
      this.warnings.push(damageOf(error));
    }
    this.#isLogDamaged = this.warnings.length > 0;
    this.#log = this.#readLog(files);
  }

  /** Returns the current replica and the retired one, or else the reasons why none is usable. */
  async replicasOf(id: number): Promise<(SalvagedPartition | string)[]> {
    const { path } = this.#parts.folder;
    this.#undoUnfinishedMove(id);
    const current = await this.#replica(id, false).catch(damageOf);
    if (!this.#environment.files.existsSync(`${retiredDirectory(path, id)}/${movedMarkName}`))
      return [current ?? `${path} has neither a checkpoint of it nor the first entry of its log`];
    const retired = await this.#replica(id, true).catch(damageOf);
    return [current, retired ?? `its replica in ${path} was retired`].filter(
      (it) => it !== undefined,
    );
  }

  async close(): Promise<void> {
    for (const store of this.#stores) await store.close();
  }

  /** A retired checkpoint moves file by file, and a mark is written last. */
  #undoUnfinishedMove(id: number): void {
    const { files } = this.#environment;
    const { path } = this.#parts.folder;
    const from = retiredDirectory(path, id);
    if (!files.existsSync(from) || files.existsSync(`${from}/${movedMarkName}`)) return;
    if (must(this.#log.replicasOf(id).at(-1)).lastIndex > 0) return;
    for (const name of files.listSync(from))
      files.renameSync(`${from}/${name}`, `${partitionDirectory(path, id)}/${name}`);
  }

  async #replica(id: number, isRetired: boolean): Promise<SalvagedPartition | string | undefined> {
    const { path } = this.#parts.folder;
    const directory = isRetired ? retiredDirectory(path, id) : partitionDirectory(path, id);
    const { partition, values, checkpoint, damage } = await this.#load(id, directory);
    const { moment, stack, store } = partition;
    const log = this.#entriesOf(id, { isRetired, position: moment.position });
    const term = await this.#replay(partition, log, checkpoint);
    if (moment.position === 0) return damage;
    if (damage !== undefined)
      this.warnings.push(`partition ${id} of ${path} was rebuilt from its log: ${damage}`);
    await partition.write({ term, token: "", installed: 0 });
    this.level = Math.max(this.level, stack.level.current);
    if (stack.members.version > (this.roster?.version ?? 0))
      this.roster = JSON.parse(stack.members.text) as Roster;
    // Only a checkpoint from a peer or a backup is ever ahead of an intact log.
    const isStale = checkpoint?.installed === 0 && checkpoint.position > log.lastIndex;
    const isCut = isStale || this.#lacksEntries(log, moment.position);
    return { part: await exportPartition({ partition: id, store, values }), isCut };
  }

  /** Returns an empty partition if the checkpoint is damaged. */
  async #load(id: number, directory: string): Promise<Loaded> {
    const environment = this.#environment;
    const values = valuesFrom(environment, id, this.#parts.values);
    const parts = { id, partitions: this.#parts.folder.identity.partitions, values };
    try {
      const { store } = await CheckpointStore.open({ ...environment, directory, partition: id });
      this.#stores.push(store);
      const partition = new OfflinePartition(environment, { ...parts, store });
      await partition.checkpointer.load();
      return { partition, values, checkpoint: store.state && readManifestState(store.state, id) };
    } catch (error) {
      const damage = damageOf(error);
      return { partition: await partitionInMemory(environment, parts), values, damage };
    }
  }

  /** Returns the entries that belong to the checkpoint at `position`. */
  #entriesOf(
    id: number,
    { isRetired, position }: { isRetired: boolean; position: number },
  ): SalvagedReplica {
    const replicaIn = (log: SalvagedLog): SalvagedReplica => {
      const replicas = log.replicasOf(id);
      const current = must(replicas.at(-1));
      // The log removes a replica before its checkpoint is moved or deleted.
      if (!isRetired && (position === 0 || current.lastIndex > 0)) return current;
      return replicas.slice(0, -1).findLast(({ lastIndex }) => lastIndex > 0) ?? current;
    };
    const own = replicaIn(this.#log);
    if (position >= own.trimmedTo) return own;
    // A later checkpoint is lost. The segments that were kept for their values may replace it.
    const long = replicaIn((this.#longLog ??= this.#readWithKeptSegments()));
    const between = long.entries.filter(({ index }) => index > position && index <= own.trimmedTo);
    return between.length === own.trimmedTo - position ? long : own;
  }

  /** Returns the term of the last entry. */
  async #replay(
    partition: OfflinePartition,
    log: SalvagedReplica,
    checkpoint: ManifestState | undefined,
  ): Promise<number> {
    const { position } = partition.moment;
    const slice = new TimeSlice(this.#environment.clock);
    let term = checkpoint?.term ?? 0;
    // The term in a manifest without a token may be later than that of its entry.
    if (checkpoint?.token === "")
      term = Math.min(term, log.entries.find(({ index }) => index >= position)?.term ?? term);
    for (const entry of log.after({ index: position, term })) {
      const { kind, data } = fromStoredBody(entry.body);
      const batch = kind === entryKinds.normal ? data : Buffer.alloc(0);
      await partition.apply({ position: entry.index, batch });
      term = entry.term;
      if (slice.isOver()) await slice.yieldToEventLoop();
    }
    return term;
  }

  #lacksEntries(log: SalvagedReplica, position: number): boolean {
    const { segment, offset } = this.#log.end;
    const next = { start: offset, end: offset + recordHeaderBytes };
    // Unreadable sectors look like the end of the log.
    if (this.#parts.disk.hasFailed(pathOf(this.#directory, segmentFile(segment)), next))
      return true;
    return position < log.lastIndex || (this.#isLogDamaged && log.mayLackEnd);
  }

  #readWithKeptSegments(): SalvagedLog {
    const files = this.#parts.disk.overlay();
    for (const name of files.listSync(this.#directory)) {
      const path = pathOf(this.#directory, name);
      if (name.endsWith(".val")) files.renameSync(path, path.replace(/val$/, "wal"));
    }
    return this.#readLog(files);
  }

  #readLog(files: FileSystem): SalvagedLog {
    const { nodeId, membership } = this.#parts.folder.identity;
    const isAppendOnly = membership === undefined;
    return new SalvagedLog({ files, directory: this.#directory, nodeId, isAppendOnly });
  }
}

/** Returns the message of a DATADAMAGED error, and throws any other error. */
function damageOf(error: unknown): string {
  if (isDamage(error)) return error.message;
  throw error;
}
