/**
 * Takes cuts of this node's replicas for a backup. A cut is a pinned checkpoint that contains every
 * write acknowledged before the cut was requested.
 */
import { must } from "../../base/assert.ts";
import { TrubaError, errorText, systemErrorCode } from "../../base/errors.ts";
import type { ExportedPartition } from "../../partition/exported-partition.ts";
import type { Partition } from "../../partition/partition.ts";

export interface Cut extends ExportedPartition {
  /** The feature level of the partition. */
  readonly level: number;
}

/** Maps each partition to its cut, or to the error that prevented it. */
export type Cuts = Map<number, Cut | TrubaError>;

export interface CutSource {
  /** The partition objects may be replaced during any `await`. */
  readonly partitions: readonly Partition[];
}

/** Checkpoints the partitions as of the same turn. `mustRun` throws once the node has stopped. */
export async function cutReplicas(
  node: CutSource,
  ids: readonly number[],
  mustRun: () => void,
): Promise<Cuts> {
  const cuts: Cuts = new Map();
  const replica = (id: number): Partition => must(node.partitions[id]);
  const remaining = (): number[] => ids.filter((id) => !cuts.has(id));
  const failed = (id: number) => (error: unknown) => void cuts.set(id, failureOf(error));
  const barriers = new Map<number, number>();
  const pass = async (id: number): Promise<void> => {
    const asked = replica(id);
    await asked.barrier();
    // The partition may have been replaced by one that passed the barrier, or by an empty one.
    barriers.set(id, Math.max(asked.position, replica(id).position));
  };
  await Promise.all(ids.map((id) => pass(id).catch(failed(id))));
  // Verify the sorted files. A corrupted file is rewritten from memory.
  for (const id of remaining()) {
    mustRun();
    const { checkpointer } = replica(id);
    if (checkpointer.position > 0) await checkpointer.check().catch(failed(id));
  }
  for (const id of remaining()) {
    if (!replica(id).hasState || replica(id).position < must(barriers.get(id)))
      cuts.set(id, new TrubaError("STOPPED", `the replica of partition ${id} is being replaced`));
  }
  const replicas = remaining().map(replica);
  // A checkpoint in progress started before the barriers, so wait for it instead of reusing it.
  const cut = Promise.all(replicas.map(({ checkpointer }) => checkpointer.settled()));
  let queued: Promise<ExportedPartition | undefined> = Promise.resolve(undefined);
  const exports = replicas.map(async (partition) => {
    const { id, checkpointer } = partition;
    const exported = await (queued = checkpointer.exportAt({ cut, queued }));
    const text = `partition ${id} could not write a checkpoint; see the node's log for the cause`;
    if (exported === undefined) cuts.set(id, new TrubaError("STOPPED", text));
    else cuts.set(id, Object.assign(exported, { level: partition.level }));
  });
  await Promise.all(exports);
  return cuts;
}

export function releaseCuts(cuts: Cuts): void {
  for (const cut of cuts.values()) if (!(cut instanceof TrubaError)) cut.release();
}

/**
 * Converts a system error so that it fails the backup but not the node. Rethrows unexpected errors.
 */
export function failureOf(cause: unknown): TrubaError {
  if (cause instanceof TrubaError) return cause;
  if (systemErrorCode(cause) === undefined) throw cause;
  return new TrubaError("STOPPED", `the backup failed: ${errorText(cause)}`, { cause });
}
