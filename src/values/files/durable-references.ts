/**
 * Collects references from the durable checkpoints. Rows in memory would not do for a pass: a crash
 * returns to the checkpoint, and a scan can miss a reference that moves to another row meanwhile.
 */
import { TrubaError } from "../../base/errors.ts";
import type { SortedFileRow } from "../../state/sorted-file-merge.ts";
import type { FileMap } from "./file-map.ts";
import { ReferenceLists } from "../reference-lists.ts";
import { type NodeReference, type ReferringTable, inPartition } from "../reference.ts";
import type { ValueFile } from "./value-file.ts";

export interface DurableRows {
  readonly tables: readonly ReferringTable[];
  /** Visits the rows of a partition's checkpoint. Rejects with TrubaError or a system error. */
  each(partition: number, visit: (row: SortedFileRow) => void): Promise<void>;
}

/** Whether the work has ended only because its replica or node has. */
export function isInterruption(error: unknown): boolean {
  return error instanceof TrubaError && error.code === "STOPPED";
}

/** `item` names the value's item, and may be called during the visit only. */
export function eachReference(
  rows: DurableRows,
  partition: number,
  visit: (reference: NodeReference, item: () => string) => void,
): Promise<void> {
  const tables = new Map(rows.tables.map((table) => [table.id, table]));
  return rows.each(partition, ({ table: id, buffer, keyStart, bodyStart, bodyBytes }) => {
    const table = tables.get(id);
    const end = bodyStart + bodyBytes;
    table?.eachReference(buffer, bodyStart, end, (reference, index) =>
      visit(inPartition(partition, reference), () => {
        const key = buffer.subarray(keyStart, bodyStart);
        return table.itemOf({ key, body: buffer.subarray(bodyStart, end) }, index);
      }),
    );
  });
}

/** The references into each of these files. `onRead` is called before each partition is read. */
export async function referencesInto(
  files: readonly ValueFile[],
  { rows, map }: { readonly rows: DurableRows; readonly map: FileMap },
  onRead?: (partition: number) => void,
): Promise<ReferenceLists<ValueFile>> {
  const wanted = new Set(files);
  const found = new ReferenceLists<ValueFile>();
  const partitions = files.flatMap(({ shares }) =>
    [...shares].flatMap(([partition, { durableBytes }]) => (durableBytes > 0 ? partition : [])),
  );
  for (const partition of new Set(partitions)) {
    onRead?.(partition);
    await eachReference(rows, partition, (reference) => {
      // A newer checkpoint may have freed the file meanwhile.
      const file = map.shareOf(partition, reference.position)?.file;
      if (file !== undefined && wanted.has(file)) found.add(file, reference);
    });
  }
  return found;
}
