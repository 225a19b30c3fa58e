/**
 * Blocking reads that wait at a local replica for a queue or run. They write nothing to the log.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { checkAfter, type Clock, type Timer } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type ErrorOutcome, errorOf } from "../../machines/outcome.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Watcher, Watchers } from "../../partition/watchers.ts";

export interface WaitingRead<Answer> {
  /** See {@link Watcher}. */
  readonly subject: string;
  /** The task to wait for. If absent, any event of the queue wakes the read. */
  taskOf?(answer: Answer): number;
  read(partition: Partition): Answer;
  /** Called once after each read. */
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
    let watcher: ReadWatcher | undefined;
    try {
      for (;;) {
        signal?.throwIfAborted();
        const partition = replica();
        const answer = wait.read(partition);
        const leftMs = endMs - this.#clock.monotonicMs();
        if (wait.isAnswer(answer) || leftMs <= 0 || watcher?.isOver === true) return answer;
        partition.mustAcceptWaiters();
        const task = wait.taskOf?.(answer) ?? 0;
        watcher ??= this.#begin(wait, { leftMs: Math.ceil(leftMs), signal });
        await watcher.next(partition.waiters.watchers, task);
      }
    } finally {
      if (watcher !== undefined) this.#waiting--;
      watcher?.close();
    }
  }

  #begin(
    wait: Pick<WaitingRead<never>, "subject" | "taskOf">,
    { leftMs, signal }: { leftMs: number; signal: AbortSignal | undefined },
  ): ReadWatcher {
    if (this.#waiting >= limits.waitersMaxCount)
      throw new TrubaError(
        "OVERLOADED",
        `too many waiting reads; the limit is ${limits.waitersMaxCount}`,
        { retryAfterMs: limits.overloadedRetryAfterMs },
      );
    this.#waiting++;
    // Readers of events and results just retry after a timeout, so their timer may fire late.
    const latestMs = wait.taskOf === undefined ? Infinity : leftMs;
    return new ReadWatcher(wait.subject, signal, (end) =>
      checkAfter(this.#clock, leftMs, end, latestMs),
    );
  }
}

/** Lasts for a whole wait, because a stream of events may wake it many times. */
class ReadWatcher implements Watcher {
  readonly subject: string;
  task = 0;
  /** The wait has timed out, or its signal has aborted. */
  isOver = false;
  readonly #signal: AbortSignal | undefined;
  readonly #timer: Timer;
  #watchers: Watchers | undefined;
  #resolve: (() => void) | undefined;
  #reject: ((error: Error) => void) | undefined;

  constructor(
    subject: string,
    signal: AbortSignal | undefined,
    startTimer: (end: () => void) => Timer,
  ) {
    this.subject = subject;
    this.#signal = signal;
    this.#timer = startTimer(this.#end);
    onAbort(signal, this.#end);
  }

  next(watchers: Watchers, task: number): Promise<void> {
    if (watchers !== this.#watchers || task !== this.task) {
      this.#watchers?.leave(this);
      this.#watchers = watchers;
      this.task = task;
      watchers.enter(this);
    }
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  wake(refusal?: ErrorOutcome): void {
    if (refusal === undefined) this.#resolve?.();
    else this.#reject?.(errorOf(refusal));
  }

  close(): void {
    this.#watchers?.leave(this);
    this.#timer.cancel();
    offAbort(this.#signal, this.#end);
  }

  readonly #end = (): void => {
    this.isOver = true;
    this.wake();
  };
}
