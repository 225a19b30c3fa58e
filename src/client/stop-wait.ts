/**
 * Limits how long a client's stops wait for an absent node. The wait covers a restart, an election
 * or a takeover, so that finished work is not repeated. It ends before a supervisor would kill the
 * process. A program stops its workers and its database in turn, so they all share one limit.
 */
import { limits } from "../base/limits.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import type { Channel } from "../protocol/channel.ts";

export class StopWait {
  readonly #clock: Clock;
  readonly #channel: Pick<Channel, "isNodeComing">;
  readonly #retryNow: () => void;
  /** How long stops have waited since the last successful write. */
  #waitedMs = 0;
  /** When {@link #waitedMs} was last increased, by the monotonic clock. */
  #countedAtMs = -Infinity;
  #isClosed = false;

  /** `retryNow` ends the client's back-offs, which could miss a node that returns in time. */
  constructor(clock: Clock, channel: Pick<Channel, "isNodeComing">, retryNow: () => void) {
    this.#clock = clock;
    this.#channel = channel;
    this.#retryNow = retryNow;
  }

  /** A write has succeeded. A node that is only slow is waited for. */
  answered(): void {
    this.#waitedMs = 0;
  }

  /** The channel is closed, so the remaining waits are for handlers, and need no timer. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Resolves with true when `done` resolves, or with false at the limit. The time in which
   * `isWorking` returns true does not count. `done` must not reject.
   */
  until(done: Promise<unknown>, isWorking = (): boolean => false): Promise<boolean> {
    let timer: Timer | undefined;
    const overdue = new Promise<boolean>((resolve) => {
      const schedule = (): void => {
        if (this.#isClosed) return;
        // A handler that ends just before a check must have time for its write.
        const wasWorking = isWorking();
        timer = this.#clock.after(limits.clientStopRetryMs, () => {
          if (!wasWorking && !isWorking() && this.#count() >= limits.clientStopMaxMs)
            resolve(false);
          else schedule();
        });
      };
      schedule();
    });
    return Promise.race([done.then(() => true), overdue]).finally(() => timer?.cancel());
  }

  /** Adds the time since any stop's last check, and returns the total. */
  #count(): number {
    const nowMs = this.#clock.monotonicMs();
    const gapMs = nowMs - this.#countedAtMs;
    this.#countedAtMs = nowMs;
    // A much later stop may meet another outage.
    if (gapMs > limits.clientStopMaxMs) this.#waitedMs = 0;
    // No response could be read during a stall of this process.
    this.#waitedMs += Math.min(gapMs, limits.clientStopRetryMs);
    // A deploy stops all processes at once, and the last ones need a takeover for their results.
    if (this.#channel.isNodeComing?.() === true) this.#waitedMs = 0;
    this.#retryNow();
    return this.#waitedMs;
  }
}
