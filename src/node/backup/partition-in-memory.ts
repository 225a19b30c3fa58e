/** Offline partitions whose checkpoint files are in memory. */
import type { Environment } from "../../base/environment.ts";
import { MemoryFileSystem } from "../../base/files/memory-file-system.ts";
import { limits } from "../../base/limits.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import { OfflinePartition } from "../../partition/offline-partition.ts";
import { CheckpointStore } from "../../state/checkpoint-store.ts";
import type { PartitionValues } from "../../values/partition-values.ts";

type Place = Readonly<Record<"id" | "partitions", number>>;

/** Returns an empty partition. */
export async function partitionInMemory(
  given: Environment,
  parts: Place & { readonly values?: PartitionValues },
): Promise<OfflinePartition> {
  const environment = { ...given, files: new MemoryFileSystem() };
  const place = { directory: "/partition", partition: parts.id };
  const { store } = await CheckpointStore.open({ ...environment, ...place });
  return new OfflinePartition(environment, { ...parts, store });
}

/** Loads the rows of `part`, for reading only. Throws TrubaError DATADAMAGED or DATAVERSION. */
export async function loadedPartition(
  environment: Environment,
  { part, ...place }: Place & { readonly part: ExportedPartition },
): Promise<OfflinePartition> {
  const partition = await partitionInMemory(environment, place);
  const { store, checkpointer } = partition;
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
    return partition;
  } finally {
    await store.close();
  }
}
