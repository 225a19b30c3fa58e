/** Lets a request wait until the inbox rows that committed before it are claimed or refused. */
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { InboxAnswer } from "../../log/database/inbox.ts";

interface Barrier {
  /** Whether a read has begun since the barrier was made. An earlier read may lack its rows. */
  isAsked: boolean;
  /** The number of the last row to wait for. */
  last: number;
  readonly release: () => void;
}

export class InboxBarriers {
  readonly #clock: Clock;
  readonly #barriers = new Set<Barrier>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isWaiting(): boolean {
    return this.#barriers.size > 0;
  }

  /** Gives up after `limits.inboxBarrierMaxMs`, so that a blocked inbox blocks no reads. */
  wait(): Promise<void> {
    return new Promise((resolve) => {
      const release = (): void => {
        timer.cancel();
        this.#barriers.delete(barrier);
        resolve();
      };
      const barrier = { isAsked: false, last: Infinity, release };
      const timer = this.#clock.after(limits.inboxBarrierMaxMs, release, true);
      this.#barriers.add(barrier);
    });
  }

  asked(): void {
    for (const barrier of this.#barriers) barrier.isAsked = true;
  }

  answered({ first, last = Infinity }: InboxAnswer): void {
    for (const barrier of this.#barriers) {
      if (!barrier.isAsked) continue;
      barrier.last = Math.min(barrier.last, last);
      if (first === 0 || first > barrier.last) barrier.release();
    }
  }

  releaseAll(): void {
    for (const { release } of this.#barriers) release();
  }
}
