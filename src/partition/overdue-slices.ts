/**
 * Proposes an operation that handles one slice of overdue rows. A leader waits for it before it
 * proposes more, so with few partitions a backlog gets several slices for each commit.
 */
import { limits } from "../base/limits.ts";
import type { Operation } from "../machines/operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import type { ProposalTarget } from "./proposal-target.ts";

interface Slices {
  readonly operation: Omit<Operation, "slot">;
  /** Whether the previous slice has left overdue rows. */
  readonly isBehind: boolean;
  /** Receives the outcome of the last slice. */
  readonly sink: OutcomeSink;
}

const ignored: OutcomeSink = { settle() {} };

export function proposeSlices(
  { partition, stack }: { readonly partition: ProposalTarget; readonly stack: MachineStack },
  { operation, isBehind, sink }: Slices,
): void {
  for (let left = isBehind ? stack.shareOf(limits.dueSlicesMaxCount) : 1; left > 1; left--) {
    partition.open().write(operation, undefined);
    partition.enqueue(ignored, 0);
    // The event loop can run between two entries.
    partition.seal();
  }
  partition.open().write(operation, undefined);
  partition.enqueue(sink, 0);
}
