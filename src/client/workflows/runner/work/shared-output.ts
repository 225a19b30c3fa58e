/**
 * Writes the events of all runs of a worker together, because a turn for each would cost several
 * times as much. While one write is in flight, the next collects runs. It is never retried: after
 * any failure each run writes a turn, which waits, or finds out that the run is lost.
 */
import { limits } from "../../../../base/limits.ts";
import type { Timer } from "../../../../base/time/clock.ts";
import type { Caller } from "../../../caller.ts";

export interface EmittingRun {
  /** Its item of `workflow.emit`, unless a turn has made that unnecessary. */
  take(): string | undefined;
  /** Adds or defers the run, if it has something to write. */
  schedule(): void;
  settle(isWritten: boolean): void;
}

/**
 * How long a write waits for the one before it. A longer wait lets a slow partition hold up all
 * runs, and makes a busy worker and its server take turns instead of working at once.
 */
const collectMaxMs = 2;

export class SharedOutput {
  readonly #caller: Caller;
  readonly #due: EmittingRun[] = [];
  readonly #deferred = new Set<EmittingRun>();
  #timer: Timer | undefined;
  #isBusy = false;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  add(run: EmittingRun): void {
    this.#due.push(run);
    this.#maybeSend();
  }

  /** All runs share one timer, so a run may be scheduled again sooner or later than it asks. */
  defer(run: EmittingRun, delayMs: number): void {
    this.#deferred.add(run);
    this.#timer ??= this.#caller.clock.after(delayMs, () => {
      const runs = [...this.#deferred];
      this.#deferred.clear();
      this.#timer = undefined;
      for (const each of runs) each.schedule();
    });
  }

  forget(run: EmittingRun): void {
    if (!this.#deferred.delete(run) || this.#deferred.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #maybeSend(): void {
    if (this.#isBusy || this.#due.length === 0) return;
    this.#isBusy = true;
    this.#caller.clock.soon(() => void this.#send());
  }

  async #send(): Promise<void> {
    const writes: Promise<void>[] = [];
    let items = new Map<EmittingRun, string>();
    let bytes = 0;
    for (const run of this.#due.splice(0)) {
      const item = run.take();
      if (item === undefined) continue;
      const itemBytes = Buffer.byteLength(item) + 1;
      if (bytes + itemBytes >= limits.valueMaxBytes) {
        writes.push(this.#write(items));
        [items, bytes] = [new Map(), 0];
      }
      items.set(run, item);
      bytes += itemBytes;
    }
    if (items.size > 0) writes.push(this.#write(items));
    let timer: Timer | undefined;
    await new Promise((resolve) => {
      timer = this.#caller.clock.after(collectMaxMs, () => resolve(undefined));
      void Promise.all(writes).then(resolve);
    });
    timer?.cancel();
    this.#isBusy = false;
    this.#maybeSend();
  }

  async #write(items: ReadonlyMap<EmittingRun, string>): Promise<void> {
    const runs = `[${[...items.values()].join(",")}]`;
    const response = await this.#caller.channel
      .call("workflow.emit", { runs })
      .catch(() => undefined);
    for (const run of items.keys()) run.settle(response?.count === items.size);
  }
}
