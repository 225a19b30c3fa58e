/** Measures memory and controls garbage collection in a process that runs only a node. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { OwnProcess } from "../node/memory-budget.ts";

type Collector = (options?: { type: "minor" }) => void;

export class ProcessMemory implements OwnProcess {
  /** The lowest overhead (allocated bytes minus data) since the last collection of each type. */
  #sinceFull = Infinity;
  #sinceMinor = Infinity;
  #collect: Collector | undefined;

  /**
   * Rows live outside the heap, so the heap is small and V8 allows it little growth. Request
   * buffers count against that allowance, so under load V8 would run five full collections a
   * second.
   */
  constructor() {
    if (!process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag)))
      setFlagsFromString("--heap-growing-percent=100");
  }

  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  /** Forces garbage collection: V8 ignores our limit and lets over 100 MiB of buffers pile up. */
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

/** Returns V8's `gc` function. `--expose-gc` takes effect only in new contexts. */
function collector(): Collector {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Collector;
}
