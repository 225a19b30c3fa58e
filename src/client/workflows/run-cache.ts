/**
 * The waiting runs that a worker keeps in memory, so that a wake replays only the new records. Any
 * of them may be dropped at any time, and none is used before it was compared with its delivery.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { heapLimitBytes } from "../../base/machine-memory.ts";
import { shown } from "../../base/shown-value.ts";
import { type Clock, type Timer, checkAfter } from "../../base/time/clock.ts";
import type { RunMemory } from "./runner/delivery/run-memory.ts";

export interface CacheOptions {
  readonly cacheRuns?: number | undefined;
  readonly cacheBytes?: number | undefined;
}

interface CachedRun {
  readonly session: string;
  readonly memory: RunMemory;
  readonly bytes: number;
  /** By the monotonic clock. */
  readonly untilMs: number;
  /** Whether its delivery has stored it. The next delivery may overtake that response. */
  readonly isStored: Promise<boolean>;
  /** The runs of its worker. */
  readonly among: Map<string, CachedRun>;
}

/** The bounds of one or more caches. It drops the runs that have waited longest. */
export class CacheBudget {
  readonly maxBytes: number;
  readonly #maxCount: number;
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #runs = new Set<CachedRun>();
  #bytes = 0;
  #timer: Timer | undefined;

  /** Throws TrubaError BADVALUE. */
  constructor(clock: Clock, { cacheRuns, cacheBytes }: CacheOptions) {
    this.#clock = clock;
    this.#maxCount = checkedBound(cacheRuns ?? limits.runCacheDefaultCount, "cacheRuns");
    this.maxBytes = checkedBound(cacheBytes ?? defaultBytes(), "cacheBytes");
  }

  get isOff(): boolean {
    return this.#maxCount === 0 || this.maxBytes === 0;
  }

  add(run: CachedRun): void {
    run.among.set(run.session, run);
    this.#runs.add(run);
    this.#bytes += run.bytes;
    this.#trim();
  }

  drop(run: CachedRun | undefined): void {
    if (run === undefined) return;
    run.among.delete(run.session);
    this.#runs.delete(run);
    this.#bytes -= run.bytes;
    if (this.#runs.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #trim(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const run of this.#runs) {
      const fits = this.#runs.size <= this.#maxCount && this.#bytes <= this.maxBytes;
      if (fits && nowMs < run.untilMs) return this.#trimAfter(Math.ceil(run.untilMs - nowMs));
      this.drop(run);
    }
  }

  #trimAfter(delayMs: number): void {
    this.#timer ??= checkAfter(this.#clock, delayMs, () => {
      this.#timer = undefined;
      this.#trim();
    });
  }
}

interface CacheParts {
  readonly budget: CacheBudget;
  readonly clock: Clock;
  readonly onTooLarge: (memory: RunMemory) => void;
}

/** Each worker has its own, since a run in memory belongs to its code. */
export class RunCache {
  readonly #parts: CacheParts;
  /** By session, since a later run may have the same id. */
  readonly #runs = new Map<string, CachedRun>();
  #isClosed = false;

  constructor(parts: CacheParts) {
    this.#parts = parts;
  }

  /**
   * A short history is not cached. Its replay is cheap, and shows in the first tests of a workflow
   * whether its code is deterministic.
   */
  offer(session: string, memory: RunMemory, stored: Promise<boolean>): void {
    const { budget, clock, onTooLarge } = this.#parts;
    if (this.#isClosed || budget.isOff || memory.records.all.length <= limits.historyShortCount)
      return;
    budget.drop(this.#runs.get(session));
    const bytes = memory.heapBytes;
    if (bytes > budget.maxBytes) return onTooLarge(memory);
    memory.records.pack();
    const untilMs = clock.monotonicMs() + limits.runCacheIdleMs;
    const isStored = stored.catch(() => false);
    budget.add({ session, memory, bytes, untilMs, isStored, among: this.#runs });
  }

  /** Removes the run, so that no two deliveries share it. */
  async take(session: string): Promise<RunMemory | undefined> {
    const run = this.#runs.get(session);
    this.#parts.budget.drop(run);
    return (await run?.isStored) ? run?.memory : undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const run of this.#runs.values()) this.#parts.budget.drop(run);
  }
}

function defaultBytes(): number {
  return Math.min(limits.runCacheDefaultBytes, Math.floor(heapLimitBytes() / 4));
}

function checkedBound(value: number, name: string): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  const text = `${name} is ${shown(value)}; it must be a whole number, or 0 to keep no runs in memory`;
  throw new TrubaError("BADVALUE", text);
}
