/**
 * This node's promise: "I issue nothing at or before this stamp". It must hold after a crash, so it
 * never passes a ceiling in the journal, and a restart begins at that ceiling. The ceiling rises
 * some seconds at a time, when a promise comes near it.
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
  /** Asked of the journal and not durable yet. */
  #asked: { readonly ceiling: Stamp; readonly index: number } | undefined;
  #wanted = false;

  /** `wake` asks for a turn of the node. */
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

  /** Has the next batch raise the ceiling, if the clock is near it. */
  requestCeiling(): void {
    this.#wanted = true;
    if (this.due) this.#wake();
  }

  /** The ceiling when all that was asked for is durable. */
  get toCome(): Stamp {
    return laterStamp(this.#ceiling, this.#asked?.ceiling ?? firstStamp);
  }

  /** The stamp, capped at the committed ceiling; `undefined`: nothing may be promised yet. */
  promise(stamp = this.hybrid.now()): Stamp | undefined {
    this.requestCeiling();
    const most = earlierStamp(stamp, this.#ceiling);
    return most.ms === 0 ? undefined : most;
  }

  /** The ceiling should be raised with the next batch. */
  get due(): boolean {
    if (!this.#wanted || this.#asked !== undefined) return false;
    return this.hybrid.now().ms + limits.documentClockReserveMs / 2 > this.#ceiling.ms;
  }

  /** Journals a higher ceiling if due. `anew`: repeats the present ceiling ahead of a trim. */
  beforeSeal(anew = false): void {
    if (!anew && !this.due) return;
    this.#wanted = false;
    const { ms } = this.hybrid.now();
    const raised = anew ? firstStamp : { ms: ms + limits.documentClockReserveMs, counter: 0 };
    const ceiling = laterStamp(this.toCome, raised);
    if (ceiling.ms > 0)
      this.#asked = { ceiling, index: this.#journal.append({ kind: "ceiling", clock: ceiling }) };
  }

  /** Says whether the ceiling is higher now. */
  confirm(durable: number): boolean {
    if (this.#asked === undefined || this.#asked.index > durable) return false;
    const before = this.#ceiling;
    this.#ceiling = laterStamp(before, this.#asked.ceiling);
    this.#asked = undefined;
    return compareStamps(this.#ceiling, before) > 0;
  }
}
