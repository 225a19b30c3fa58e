/**
 * This node's clock promise: "I issue nothing at or before this stamp". The promise must survive a
 * crash, so it never exceeds a ceiling stored in the journal, and a restart begins at that ceiling.
 * The ceiling is raised by a few seconds whenever a promise approaches it.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { HybridClock } from "./order/hybrid-clock.ts";
import { compareStamps, earlierStamp, firstStamp, laterStamp } from "./order/stamp.ts";
import type { Journal } from "./storage/journal.ts";
import type { Stamp } from "./vocabulary.ts";

export class OwnClock {
  readonly hybrid: HybridClock;
  readonly #journal: Journal;
  readonly #wake: () => void;
  #ceiling = firstStamp;
  /** A ceiling that has been journaled but is not durable yet. */
  #pending: { readonly ceiling: Stamp; readonly index: number } | undefined;
  #wanted = false;

  /** `wake` requests a turn of the node. */
  constructor(clock: Clock, journal: Journal, wake: () => void) {
    this.hybrid = new HybridClock(clock);
    this.#journal = journal;
    this.#wake = wake;
  }

  /** Starts at the highest ceiling in the journal. */
  recover(ceiling: Stamp): void {
    this.hybrid.observe(ceiling);
    this.#ceiling = ceiling;
  }

  /** Makes the next batch raise the ceiling, if the clock is close to it. */
  requestCeiling(): void {
    this.#wanted = true;
    if (this.due) this.#wake();
  }

  /** The ceiling that will apply once all journaled ceilings are durable. */
  get pendingCeiling(): Stamp {
    return laterStamp(this.#ceiling, this.#pending?.ceiling ?? firstStamp);
  }

  /**
   * Returns the stamp, capped at the committed ceiling, or `undefined` if there is no ceiling yet.
   */
  promise(stamp = this.hybrid.now()): Stamp | undefined {
    this.requestCeiling();
    const most = earlierStamp(stamp, this.#ceiling);
    return most.ms === 0 ? undefined : most;
  }

  /** Whether the next batch should raise the ceiling. */
  get due(): boolean {
    if (!this.#wanted || this.#pending !== undefined) return false;
    return this.hybrid.now().ms + limits.documentClockReserveMs / 2 > this.#ceiling.ms;
  }

  /**
   * Journals a higher ceiling if due. With `restate`, repeats the current ceiling before a trim.
   */
  beforeSeal(restate = false): void {
    if (!restate && !this.due) return;
    this.#wanted = false;
    const { ms } = this.hybrid.now();
    const raised = restate ? firstStamp : { ms: ms + limits.documentClockReserveMs, counter: 0 };
    const ceiling = laterStamp(this.pendingCeiling, raised);
    if (ceiling.ms > 0)
      this.#pending = { ceiling, index: this.#journal.append({ kind: "ceiling", clock: ceiling }) };
  }

  /** Adopts a journaled ceiling once it is durable. Returns whether the ceiling rose. */
  confirm(durable: number): boolean {
    if (this.#pending === undefined || this.#pending.index > durable) return false;
    const before = this.#ceiling;
    this.#ceiling = laterStamp(before, this.#pending.ceiling);
    this.#pending = undefined;
    return compareStamps(this.#ceiling, before) > 0;
  }
}
