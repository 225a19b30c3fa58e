/**
 * Makes the checkpoints that replace lost partitions in a recovery. They hold only the settings
 * that all partitions share: the feature level, session kinds and workflow definitions. Clients
 * write those once, and then expect them in every partition.
 */
import type { Environment } from "../../base/environment.ts";
import { type ExportedPartition, exportPartition } from "../../partition/exported-partition.ts";
import type { OfflinePartition, TableRows } from "../../partition/offline-partition.ts";
import { loadedPartition, partitionInMemory } from "./partition-in-memory.ts";

interface EmptyPartitions {
  readonly ids: readonly number[];
  /** The partition count of the old cluster. */
  readonly partitions: number;
  /** The surviving partition whose settings and log time they get, if any has survived. */
  readonly model: { readonly id: number; readonly part: ExportedPartition } | undefined;
  /** The operation number from which the restore skips ahead (restored-number.ts). */
  readonly number: number;
}

/** Returns a checkpoint in memory for each id. Throws TrubaError DATADAMAGED or DATAVERSION. */
export async function emptyPartitions(
  environment: Environment,
  { ids, partitions, model, number }: EmptyPartitions,
): Promise<Map<number, ExportedPartition>> {
  const source = model && (await loadedPartition(environment, { ...model, partitions }));
  const parts = new Map<number, ExportedPartition>();
  for (const id of ids) {
    const partition = await partitionInMemory(environment, { id, partitions });
    if (source === undefined) partition.moment.position = 1;
    else await partition.inherit(source, settingRows(source));
    partition.moment.number = number;
    await partition.write({ term: 1, token: "", installed: 0 });
    parts.set(id, await exportPartition({ partition: id, store: partition.store }));
  }
  return parts;
}

function settingRows({ stack }: OfflinePartition): TableRows[] {
  const tables = stack.rowSlots().filter(({ holdsSettings }) => holdsSettings === true);
  return tables.map(({ table }) => {
    const addresses: number[] = [];
    table.each((address) => addresses.push(address));
    return { table, addresses };
  });
}
