/** A partition's newest checkpoint together with the values that its rows refer to. */
import { must } from "../base/assert.ts";
import { referringTables } from "../machines/threshold.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import type { ExportedCheckpoint } from "../state/checkpoint-transfer.ts";
import { type DurableRows, eachReference } from "../values/files/durable-references.ts";
import type { PartitionValues } from "../values/partition-values.ts";
import type { ReferenceScan } from "../values/sorted-references.ts";
import { valueStream } from "../values/value-stream.ts";
import { readManifestState } from "./manifest-state.ts";

export interface ExportedPartition extends Pick<ExportedCheckpoint, "manifest" | "files"> {
  /** See `ExportedCheckpoint.read`. */
  read(name: string, offset: number, length: number): Promise<Buffer>;
  /** The total length of the values. */
  readonly valueBytes: number;
  /**
   * Yields the blocks (value-block.ts) of the values above the position `after`. It can be read
   * once. Throws TrubaError STOPPED or DATADAMAGED, or a system error.
   */
  values(after?: number): AsyncIterable<Buffer>;
  /** Allows the files and values to be deleted. Idempotent. */
  release(): void;
}

interface Exporter {
  readonly partition: number;
  readonly store: CheckpointStore;
  /** May be absent if no row has a reference. */
  readonly values?: PartitionValues | undefined;
}

/** No checkpoint may be in progress, since `values` would not know yet whether it is durable. */
export async function exportPartition({
  partition,
  store,
  values,
}: Exporter): Promise<ExportedPartition> {
  const { position, valueBytes } = readManifestState(must(store.state), partition);
  const pinned = valueBytes === 0 ? undefined : must(values).pin(position);
  const exported = await store.exportFiles();
  return {
    manifest: exported.manifest,
    files: exported.files,
    valueBytes,
    read: (name, offset, length) => exported.read(name, offset, length),
    async *values(after = 0) {
      if (pinned !== undefined)
        yield* valueStream(referenceScan(exported, partition), pinned, after);
    },
    release() {
      exported.release();
      pinned?.release();
    },
  };
}

export function referenceScan(exported: ExportedCheckpoint, partition: number): ReferenceScan {
  const rows: DurableRows = {
    tables: referringTables,
    each: (_, visit) => exported.eachRow(visit),
  };
  return (visit) => eachReference(rows, partition, visit);
}

/** The size of all their files and values. */
export function exportedBytesOf(
  parts: readonly (Pick<ExportedPartition, "files"> & { readonly valueBytes?: number })[],
): number {
  return parts
    .flatMap(({ files, valueBytes = 0 }) => [valueBytes, ...files.map(({ bytes }) => bytes)])
    .reduce((sum, bytes) => sum + bytes, 0);
}
