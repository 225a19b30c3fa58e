/** The memory of a process that runs nothing but a node. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { OwnProcess } from "../node/memory-budget.ts";

type Collector = (options?: { type: "minor" }) => void;

export class ProcessMemory implements OwnProcess {
  /** The fewest bytes that were allocated beside the data since the last such collection. */
  #sinceFull = Infinity;
  #sinceMinor = Infinity;
  #collect: Collector | undefined;

  /**
   * Rows live outside the heap, so V8 gives the heap little room to grow. But it counts the buffers
   * of requests against that room, and under load would collect the whole heap five times a second.
   */
  constructor() {
    if (!process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag)))
      setFlagsFromString("--heap-growing-percent=100");
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  /** V8 does not know the limit: it lets over 100 MiB of unused buffers pile up, or keeps them. */
  boundGarbage({ dataBytes, maxBytes }: { dataBytes: number; maxBytes: number }): void {
    const overhead = allocatedBytes() - dataBytes;
    this.#sinceFull = Math.min(this.#sinceFull, overhead);
    this.#sinceMinor = Math.min(this.#sinceMinor, overhead);
    const isFull = overhead - this.#sinceFull >= maxBytes;
    // Most buffers die young, and a minor collection takes about a millisecond.
    if (!isFull && overhead - this.#sinceMinor < maxBytes / 4) return;
    this.#collect ??= collector();
    this.#sinceMinor = Infinity;
    if (!isFull) return this.#collect({ type: "minor" });
    this.#sinceFull = Infinity;
    this.#collect();
  }
}

function allocatedBytes(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

/** The flag takes effect in new contexts only. */
function collector(): Collector {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Collector;
}
