/**
 * Blocking reads that wait at a local replica for a queue or run. They write nothing to the log.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { checkAfter, type Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type ErrorOutcome, errorOf } from "../../machines/outcome.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Watcher, Watchers } from "../../partition/watchers.ts";

export interface WaitingRead<Answer> {
  /** See {@link Watcher}. */
  readonly subject: string;
  /** The task or run to wait for. If absent, any event of the subject wakes the read. */
  itemOf?(answer: Answer): number;
  /** Otherwise its timer may fire late, which suits readers that just retry after a timeout. */
  readonly endsOnTime?: boolean;
  read(partition: Partition): Answer;
  /** Called once after each read, when the answer's values may not be read yet. */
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
  readonly #woken: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Repeats the read until it has a result or times out. Rejects if the signal aborts. */
  async until<Answer>(wait: WaitingRead<Answer>, within: WaitLimits): Promise<Answer> {
    const { replica, waitMs, signal } = within;
    signal?.throwIfAborted();
    const partition = replica();
    const { answer, reads } = partition.answers.collect(() => wait.read(partition));
    if (wait.isAnswer(answer) || waitMs <= 0) return reads?.resolve(answer) ?? answer;
    partition.mustAcceptWaiters();
    if (this.#waiting >= limits.waitersMaxCount)
      throw new TrubaError(
        "OVERLOADED",
        `too many waiting reads; the limit is ${limits.waitersMaxCount}`,
        { retryAfterMs: limits.overloadedRetryAfterMs },
      );
    this.#waiting++;
    const watcher = new ReadWatcher(wait, within, this.#defer);
    const end = (): void => watcher.end();
    const delayMs = Math.ceil(waitMs);
    const timer = checkAfter(
      this.#clock,
      delayMs,
      end,
      wait.endsOnTime === true ? delayMs : Infinity,
    );
    onAbort(signal, end);
    try {
      return await watcher.begin(partition, answer);
    } finally {
      this.#waiting--;
      timer.cancel();
      offAbort(signal, end);
      watcher.leave();
    }
  }

  /** One microtask serves all the reads that a turn has woken. */
  readonly #defer = (read: () => void): void => {
    if (this.#woken.push(read) > 1) return;
    queueMicrotask(() => {
      for (const each of this.#woken.splice(0)) each();
    });
  };
}

/** Has one promise for a whole wait, because a stream of events may wake it many times. */
class ReadWatcher<Answer> implements Watcher {
  readonly subject: string;
  item = 0;
  readonly #wait: WaitingRead<Answer>;
  readonly #within: WaitLimits;
  readonly #defer: (read: () => void) => void;
  #isAsleep = false;
  #isOver = false;
  #watchers: Watchers | undefined;
  #resolve: ((answer: Answer | Promise<Answer>) => void) | undefined;
  #reject: ((error: unknown) => void) | undefined;

  constructor(wait: WaitingRead<Answer>, within: WaitLimits, defer: (read: () => void) => void) {
    this.subject = wait.subject;
    this.#wait = wait;
    this.#within = within;
    this.#defer = defer;
  }

  begin(partition: Partition, answer: Answer): Promise<Answer> {
    this.#sleep(partition, answer);
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  wake(refusal?: ErrorOutcome): void {
    if (!this.#isAsleep) return;
    this.#isAsleep = false;
    if (refusal === undefined) this.#defer(this.#read);
    else this.#reject?.(errorOf(refusal));
  }

  /** The wait has timed out, or its signal has aborted. */
  end(): void {
    this.#isOver = true;
    this.wake();
  }

  leave(): void {
    this.#watchers?.leave(this);
  }

  readonly #read = (): void => {
    try {
      this.#within.signal?.throwIfAborted();
      const partition = this.#within.replica();
      const { answer, reads } = partition.answers.collect(() => this.#wait.read(partition));
      if (this.#wait.isAnswer(answer) || this.#isOver)
        return this.#resolve?.(reads?.resolve(answer) ?? answer);
      partition.mustAcceptWaiters();
      this.#sleep(partition, answer);
    } catch (error) {
      this.#reject?.(error);
    }
  };

  #sleep({ waiters: { watchers } }: Partition, answer: Answer): void {
    const item = this.#wait.itemOf?.(answer) ?? 0;
    this.#isAsleep = true;
    if (watchers === this.#watchers && item === this.item) return;
    this.leave();
    this.#watchers = watchers;
    this.item = item;
    watchers.enter(this);
  }
}
