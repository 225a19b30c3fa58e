/**
 * Splits a partition when a backup is restored into more partitions. Partitions own equal ranges of
 * slots. If the new count is a multiple of the old, each child has exactly one parent and can
 * continue from the parent's operation number. Partitions cannot be merged, because they have used
 * the same operation numbers.
 */
import { assert, must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { RowSlot } from "../../machines/row-slots.ts";
import { OfflinePartition, type TableRows } from "../../partition/offline-partition.ts";
import { partitionOfSlot } from "../../slots/slots.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import { partitionDirectory, removeFiles } from "../replicas/partition-directory.ts";

/** The counts of partitions in the backup and after the restore. */
export type PartitionCounts = Readonly<Record<"from" | "to", number>>;

/** Throws TrubaError BADVALUE. */
export function checkCounts({ from, to }: PartitionCounts): void {
  const max = limits.partitionsMaxCount;
  if (to >= from && to <= max && to % from === 0) return;
  const examples = [from, 2 * from, 3 * from].filter((count) => count <= max).join(", ");
  const merging = to < from ? ", and partitions cannot be merged" : "";
  const text = `partitions is ${to}; the backup has ${from}${merging}: it must be a multiple of ${from} up to ${max}, such as ${examples}`;
  throw new TrubaError("BADVALUE", text);
}

export function childrenOf(parent: number, { from, to }: PartitionCounts): number[] {
  const count = to / from;
  return Array.from({ length: count }, (_, place) => parent * count + place);
}

/** The children that get a row of `parent`. */
export function ownersOf(parent: number, slot: RowSlot, counts: PartitionCounts): number[] {
  if (typeof slot === "number") return [partitionOfSlot(slot, counts.to)];
  return childrenOf(parent, counts).slice(0, slot === "all" ? undefined : 1);
}

/**
 * A parent is unpacked into its first child's directory: its own may already hold another child.
 */
export function parentDirectory(
  directory: string,
  parent: number,
  counts: PartitionCounts,
): string {
  return partitionDirectory(directory, must(childrenOf(parent, counts)[0]));
}

interface Split {
  /** The data directory. */
  readonly directory: string;
  readonly counts: PartitionCounts;
  /** Whether the child is restored into this data directory. */
  isKept(child: number): boolean;
  /** Writes a child. Called for one child at a time. */
  write(child: OfflinePartition): Promise<void>;
}

/** Replaces the files of a detached parent. Throws TrubaError DATADAMAGED, or a system error. */
export async function splitPartition(
  environment: Environment,
  parent: OfflinePartition,
  split: Split,
): Promise<void> {
  const { counts } = split;
  const children = rowsByChild(parent, counts);
  await parent.store.close();
  await removeFiles(environment.files, parentDirectory(split.directory, parent.id, counts));
  for (const [id, tables] of children) {
    if (!split.isKept(id)) continue;
    const directory = partitionDirectory(split.directory, id);
    const { store } = await CheckpointStore.open({ ...environment, directory, partition: id });
    try {
      const child = new OfflinePartition(environment, { id, partitions: counts.to, store });
      await child.inherit(parent, tables);
      await split.write(child);
    } finally {
      await store.close();
    }
  }
}

function rowsByChild(parent: OfflinePartition, counts: PartitionCounts): Map<number, TableRows[]> {
  const ids = childrenOf(parent.id, counts);
  const first = must(ids[0]);
  const children = new Map<number, TableRows[]>(ids.map((id) => [id, []]));
  let rows = 0;
  for (const { table, slotOf } of parent.stack.rowSlots()) {
    const own = ids.map((): number[] => []);
    const shared: number[] = [];
    table.each((address) => {
      const slot = slotOf(address);
      const id = slot === "all" ? first : must(ownersOf(parent.id, slot, counts)[0]);
      const addresses = slot === "all" ? shared : own[id - first];
      if (addresses === undefined) {
        const text = `table ${table.id} has a row of slot ${slot}, which belongs to another partition`;
        throw new TrubaError("DATADAMAGED", text);
      }
      addresses.push(address);
    });
    for (const [id, tables] of children)
      tables.push({ table, addresses: shared }, { table, addresses: must(own[id - first]) });
    rows += table.count;
  }
  assert(rows === parent.state.rows, "every table must map its rows to slots");
  return children;
}
