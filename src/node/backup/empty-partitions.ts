/**
 * Makes the checkpoints that replace lost partitions in a recovery. They hold only the settings
 * that all partitions share: the feature level, session kinds and workflow definitions. Clients
 * write those once, and then expect them in every partition.
 */
import type { Environment } from "../../base/environment.ts";
import { MemoryFileSystem } from "../../base/files/memory-file-system.ts";
import { limits } from "../../base/limits.ts";
import { type ExportedPartition, exportPartition } from "../../partition/exported-partition.ts";
import { OfflinePartition, type TableRows } from "../../partition/offline-partition.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";

interface EmptyPartitions {
  readonly ids: readonly number[];
  /** The partition count of the old cluster. */
  readonly partitions: number;
  /** The surviving partition whose settings and log time they get. */
  readonly model: { readonly id: number; readonly part: ExportedPartition };
  /** The operation number from which the restore skips ahead (restored-number.ts). */
  readonly number: number;
}

/** Returns a checkpoint in memory for each id. Throws TrubaError DATADAMAGED or DATAVERSION. */
export async function emptyPartitions(
  given: Environment,
  { ids, partitions, model, number }: EmptyPartitions,
): Promise<Map<number, ExportedPartition>> {
  const open = async (id: number): Promise<OfflinePartition> => {
    const environment = { ...given, files: new MemoryFileSystem() };
    const { store } = await CheckpointStore.open({
      ...environment,
      directory: "/partition",
      partition: id,
    });
    return new OfflinePartition(environment, { id, partitions, store });
  };
  const source = await open(model.id);
  await load(source, model.part);
  const settings = settingRows(source);
  const parts = new Map<number, ExportedPartition>();
  for (const id of ids) {
    const partition = await open(id);
    await partition.inherit(source, settings);
    partition.moment.number = number;
    await partition.write({ term: 1, token: "", installed: 0 });
    parts.set(id, await exportPartition({ partition: id, store: partition.store }));
  }
  return parts;
}

async function load(
  { store, checkpointer }: OfflinePartition,
  part: ExportedPartition,
): Promise<void> {
  try {
    const receiver = store.receive();
    await receiver.begin(part.manifest);
    for (const { name, bytes } of part.files) {
      for (let offset = 0; offset < bytes; offset += limits.backupPieceBytes) {
        const length = Math.min(limits.backupPieceBytes, bytes - offset);
        await receiver.write(name, await part.read(name, offset, length));
      }
    }
    await store.adopt(await receiver.finish());
    await checkpointer.load();
  } finally {
    await store.close();
  }
}

function settingRows({ stack }: OfflinePartition): TableRows[] {
  const tables = stack.rowSlots().filter(({ holdsSettings }) => holdsSettings === true);
  return tables.map(({ table }) => {
    const addresses: number[] = [];
    table.each((address) => addresses.push(address));
    return { table, addresses };
  });
}
