/** Measures memory and controls garbage collection in a process that runs only a node. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { limits } from "../base/limits.ts";
import type { OwnProcess } from "../node/memory-budget.ts";

type Collector = (options?: { type: "minor" }) => void;

interface GarbageBound {
  readonly dataBytes: number;
  readonly maxBytes: number;
}

/** V8 collects buffers by itself before they reach this size, so a larger bound needs no timer. */
const watchedMaxBytes = 268_435_456;
/** Below this memory limit, the young generation keeps the size that it has at the start. */
const smallLimitBytes = 402_653_184;
/** The interval between checks of the garbage, and the interval while it grows quickly. */
const idleCheckMs = 50;
const busyCheckMs = 2;
/** Growth between two checks that counts as quick, and for how many checks. */
const busyBytes = 524_288;
const busyChecksCount = 50;

const hasV8Flags = !("bun" in process.versions || "deno" in process.versions);

/** `undefined` on Bun and Deno. Only the data counts there. */
export function processMemory(limitBytes: number | undefined): OwnProcess | undefined {
  return hasV8Flags ? new ProcessMemory(limitBytes) : undefined;
}

/** The young generation grows to 32 MiB or more, even if it is collected every few MiB. */
export function setYoungGrowth(mayGrow: boolean): void {
  if (hasV8Flags) setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
}

export class ProcessMemory implements OwnProcess {
  /** The lowest overhead (allocated bytes minus data) since the last collection of each type. */
  #sinceFull = Infinity;
  #sinceMinor = Infinity;
  #collect: Collector | undefined;
  #bound: GarbageBound = { dataBytes: 0, maxBytes: Infinity };
  #timer: NodeJS.Timeout | undefined;
  #checkedBytes = 0;
  #busyChecks = 0;

  /**
   * Rows live outside the heap, so the heap is small and V8 allows it little growth. Request
   * buffers count against that allowance, so under load V8 would run five full collections a
   * second.
   */
  constructor(limitBytes = Infinity) {
    if (!process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag)))
      setFlagsFromString("--heap-growing-percent=100");
    setYoungGrowth(limitBytes >= smallLimitBytes);
  }

  /**
   * `malloc` returns memory only from the top of its heap, so one live buffer there can keep all
   * the memory of a past peak resident. New data reuses that memory, so it does not count.
   */
  residentBytes(): number {
    const { total_physical_size: heap, external_memory: external } = getHeapStatistics();
    return Math.min(process.memoryUsage.rss(), limits.memoryRuntimeBytes + heap + external);
  }

  /** Forces garbage collection: V8 ignores our limit and lets over 100 MiB of buffers pile up. */
  boundGarbage(bound: GarbageBound): void {
    this.#bound = bound;
    this.#maybeCollect(allocatedBytes());
    this.#watch();
  }

  /**
   * The node calls {@link boundGarbage} when its data changes. Backups, checkpoint transfers and
   * large reads change no data, but leave hundreds of MiB of buffers a second.
   */
  #watch(): void {
    if (this.#timer !== undefined || this.#bound.maxBytes > watchedMaxBytes) return;
    const check = (): void => {
      const bytes = allocatedBytes();
      this.#busyChecks =
        bytes - this.#checkedBytes >= busyBytes ? busyChecksCount : this.#busyChecks - 1;
      this.#checkedBytes = bytes;
      this.#maybeCollect(bytes);
      this.#timer = undefined;
      this.#watch();
    };
    this.#timer = setTimeout(check, this.#busyChecks > 0 ? busyCheckMs : idleCheckMs).unref();
  }

  #maybeCollect(allocated: number): void {
    const { dataBytes, maxBytes } = this.#bound;
    const overhead = allocated - dataBytes;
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
