/** Reads that wait at a local replica for a queue or a run. They cost the log nothing. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { checkAfter, type Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { errorOf } from "../../machines/outcome.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Watcher } from "../../partition/watchers.ts";

export interface WaitingRead<Answer> {
  /** As in {@link Watcher}. */
  readonly subject: string;
  /** Absent: any event of the queue. */
  readonly task?: number;
  read(partition: Partition): Answer;
  isAnswer(answer: Answer): boolean;
}

export interface WaitLimits {
  /** The replica as it is now. What it throws ends the wait. */
  readonly replica: () => Partition;
  readonly waitMs: number;
  readonly signal: AbortSignal | undefined;
}

export class WaitingReads {
  readonly #clock: Clock;
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Reads until there is an answer or the time is over. Rejects if the signal aborts. */
  async until<Answer>(wait: WaitingRead<Answer>, within: WaitLimits): Promise<Answer> {
    const { replica, waitMs, signal } = within;
    const endMs = this.#clock.monotonicMs() + waitMs;
    for (;;) {
      signal?.throwIfAborted();
      const partition = replica();
      const answer = wait.read(partition);
      const leftMs = endMs - this.#clock.monotonicMs();
      if (leftMs <= 0 || wait.isAnswer(answer)) return answer;
      await this.#woken(partition, wait, { leftMs: Math.ceil(leftMs), signal });
    }
  }

  /** Resolves at an event, at the end of the time, and when the signal aborts. */
  #woken(
    partition: Partition,
    { subject, task }: WaitingRead<unknown>,
    { leftMs, signal }: { leftMs: number; signal: AbortSignal | undefined },
  ): Promise<void> {
    partition.mustTake();
    if (this.#waiting >= limits.waitersMaxCount)
      throw new TrubaError("OVERLOADED", `${this.#waiting} reads wait, which is the limit`, {
        retryAfterMs: limits.overloadedRetryAfterMs,
      });
    const { watchers } = partition.waiters;
    return new Promise((resolve, reject) => {
      const watcher: Watcher = {
        subject,
        task: task ?? 0,
        wake: (refusal) => {
          this.#waiting--;
          watchers.leave(watcher);
          timer.cancel();
          offAbort(signal, wake);
          if (refusal === undefined) resolve();
          else reject(errorOf(refusal));
        },
      };
      const wake = (): void => watcher.wake();
      // Readers of events and results only ask again after an empty answer, so it may be late.
      const latestMs = task === undefined ? Infinity : leftMs;
      const timer = checkAfter(this.#clock, leftMs, wake, latestMs);
      this.#waiting++;
      watchers.enter(watcher);
      onAbort(signal, wake);
    });
  }
}
