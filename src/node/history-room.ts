/**
 * Makes the histories of finished runs give way before a node must refuse new data. They get a
 * budget that shrinks with the free memory and disk space, and reaches zero at the limit.
 *
 * What is dropped becomes free only after a checkpoint or a compaction. A budget needs no such
 * feedback, so that delay does not make the node drop more than it must.
 */
import type { Logger } from "../base/logger.ts";
import type { Clock } from "../base/time/clock.ts";
import type { HistoryLimits } from "../partition/history-duty.ts";
import type { Partition } from "../partition/partition.ts";

interface HistoryRoomParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly entryMaxBytes: number;
  readonly segmentBytes: number;
  readonly replicas: () => readonly Partition[];
  /** What the partition's replicas can still add. Both may be negative, or Infinity. */
  readonly freeMemoryBytes: (partition: number) => number;
  readonly spareDiskBytes: (partition: number) => number;
}

/** With this factor, histories alone stay below the level at which a node warns of its memory. */
const memoryPerFreeByte = 4;
/** A trim goes down to this share of the budget, so that the next run does not need another. */
const trimmedRatio = 31 / 32;
const warnEveryMs = 3_600_000;

const remedies = {
  memory: "raise the memory limit, or lower keep or keepBytes",
  "disk space": "enlarge the volume, or lower keep or keepBytes",
} as const;

export class HistoryRoom implements HistoryLimits {
  readonly entryMaxBytes: number;
  readonly #parts: HistoryRoomParts;
  #warnedAtMs = -Infinity;

  constructor(parts: HistoryRoomParts) {
    this.#parts = parts;
    this.entryMaxBytes = parts.entryMaxBytes;
  }

  excessBytes(partition: number): number {
    const { replicas, freeMemoryBytes, spareDiskBytes, segmentBytes } = this.#parts;
    const all = replicas();
    const own = all.find(({ id }) => id === partition);
    if (own === undefined) return 0;
    const shareAbove = (budget: number, measure: "bytes" | "memoryBytes"): number => {
      const sizeOf = ({ stack }: Partition): number => stack.workflows.histories[measure];
      // A partition that has less than its equal part of the budget keeps it.
      if (sizeOf(own) * all.length <= budget) return 0;
      const total = all.reduce((sum, each) => sum + sizeOf(each), 0);
      return total <= budget ? 0 : 1 - (trimmedRatio * budget) / total;
    };
    // Space is taken and freed in segments, so the budget must be small while few of them fit.
    const diskBytes = Math.max(0, spareDiskBytes(partition)) ** 2 / (2 * segmentBytes);
    const memoryBytes = Math.max(0, freeMemoryBytes(partition)) * memoryPerFreeByte;
    const forDisk = shareAbove(diskBytes, "bytes");
    const share = Math.max(forDisk, shareAbove(memoryBytes, "memoryBytes"));
    if (share > 0) this.#warn(share === forDisk ? "disk space" : "memory");
    return Math.ceil(share * own.stack.workflows.histories.bytes);
  }

  #warn(resource: keyof typeof remedies): void {
    const { clock, logger } = this.#parts;
    if (clock.monotonicMs() < this.#warnedAtMs + warnEveryMs) return;
    this.#warnedAtMs = clock.monotonicMs();
    const text = `${resource} is short, so the oldest finished runs lose their histories and events`;
    logger.warn({}, `${text}; ${remedies[resource]}`);
  }
}
