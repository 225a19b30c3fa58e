/**
 * Blocking reads that wait at a local replica for a queue or run. They write nothing to the log.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { checkAfter, type Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { errorOf } from "../../machines/outcome.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Watcher } from "../../partition/watchers.ts";

export interface WaitingRead<Answer> {
  /** See {@link Watcher}. */
  readonly subject: string;
  /** The task to wait for. If absent, any event of the queue wakes the read. */
  taskOf?(answer: Answer): number;
  read(partition: Partition): Answer;
  isAnswer(answer: Answer): boolean;
}

export interface WaitLimits {
  /** Returns the current replica. If it throws, the wait fails with that error. */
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

  /** Repeats the read until it has a result or times out. Rejects if the signal aborts. */
  async until<Answer>(wait: WaitingRead<Answer>, within: WaitLimits): Promise<Answer> {
    const { replica, waitMs, signal } = within;
    const endMs = this.#clock.monotonicMs() + waitMs;
    for (;;) {
      signal?.throwIfAborted();
      const partition = replica();
      const answer = wait.read(partition);
      const leftMs = endMs - this.#clock.monotonicMs();
      if (leftMs <= 0 || wait.isAnswer(answer)) return answer;
      const watched = { subject: wait.subject, task: wait.taskOf?.(answer) };
      await this.#waitForEvent(partition, watched, { leftMs: Math.ceil(leftMs), signal });
    }
  }

  /** Resolves when an event occurs, the wait times out, or the signal aborts. */
  #waitForEvent(
    partition: Partition,
    { subject, task }: { subject: string; task: number | undefined },
    { leftMs, signal }: { leftMs: number; signal: AbortSignal | undefined },
  ): Promise<void> {
    partition.mustAcceptWaiters();
    if (this.#waiting >= limits.waitersMaxCount)
      throw new TrubaError(
        "OVERLOADED",
        `too many waiting reads; the limit is ${limits.waitersMaxCount}`,
        {
          retryAfterMs: limits.overloadedRetryAfterMs,
        },
      );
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
      // Readers of events and results just retry after a timeout, so their timer may fire late.
      const latestMs = task === undefined ? Infinity : leftMs;
      const timer = checkAfter(this.#clock, leftMs, wake, latestMs);
      this.#waiting++;
      watchers.enter(watcher);
      onAbort(signal, wake);
    });
  }
}
