/** Reads that wait: for the end of a task, or for events of a queue. They cost the log nothing. */
import { offAbort, onAbort } from "../base/abort.ts";
import { must } from "../base/assert.ts";
import { checkAfter, type Clock, nextTurn } from "../base/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { checkedCount, checkedMilliseconds } from "../machines/checked-count.ts";
import { errorOf, outcomeOf } from "../machines/outcome.ts";
import type { Partition } from "../partition/partition.ts";
import type { Watcher } from "../partition/watchers.ts";
import { partitionOfSlot, slotOf } from "../placement/slots.ts";
import { isPending, type RequestOf, type ResponseOf } from "../protocol/requests.ts";
import type { ItemsSink, TakeSubscription } from "./takes.ts";

type Page = ResponseOf<"queue.events">;

interface Wait<Response> {
  readonly queue: string;
  readonly task?: number;
  readonly waitMs?: number;
  readonly signal: AbortSignal | undefined;
  read(partition: Partition): Response;
  isAnswer(response: Response): boolean;
}

/** The caller takes the barrier first. Reads reject with TrubaError, or the signal's reason. */
export class Watches {
  readonly #clock: Clock;
  readonly #partitions: () => readonly Partition[];
  #waiting = 0;

  constructor(clock: Clock, partitions: () => readonly Partition[]) {
    this.#clock = clock;
    this.#partitions = partitions;
  }

  task(request: RequestOf<"queue.task">, signal?: AbortSignal): Promise<ResponseOf<"queue.task">> {
    return this.#until({
      ...request,
      signal,
      read: ({ stack }) => stack.queues.read("queue.task", request),
      isAnswer: ({ state }) => !isPending(state),
    });
  }

  events(request: RequestOf<"queue.events">, signal?: AbortSignal): Promise<Page> {
    let next = request;
    const mustBeSameQueue = this.#sameQueue(request.queue);
    return this.#until({
      ...request,
      signal,
      read: ({ stack }) => {
        mustBeSameQueue();
        const page = stack.queues.read("queue.events", next);
        next = { ...request, after: page.last };
        return page;
      },
      isAnswer: hasNews,
    });
  }

  /** Brings one answer of `queue.events` for each credit. Throws TrubaError for a bad request. */
  subscribe(
    request: RequestOf<"queue.events">,
    credit: number,
    sink: ItemsSink<Page>,
  ): TakeSubscription {
    const { queue } = request;
    const { last } = this.#partitionOf(queue).stack.queues.read("queue.events", { queue });
    const mustBeSameQueue = this.#sameQueue(queue);
    const closed = new AbortController();
    let after = request.after ?? last;
    let left = 0;
    const run = async (): Promise<void> => {
      while (left > 0) {
        await nextTurn(this.#clock);
        mustBeSameQueue();
        const page = await this.events(
          { ...request, after, waitMs: limits.waitMaxMs },
          closed.signal,
        );
        if (closed.signal.aborted) return;
        if (!hasNews(page)) continue;
        after = page.last;
        sink.items([page]);
        left--;
      }
    };
    const give = (count: number): void => {
      left += checkedCount("credit", count, 0, limits.creditMaxCount);
      if (left > count) return;
      run().catch((error: unknown) => {
        if (!closed.signal.aborted) sink.ended(errorOf(outcomeOf(error)));
      });
    };
    give(credit);
    return { credit: give, close: () => closed.abort() };
  }

  async #until<Response>(wait: Wait<Response>): Promise<Response> {
    const waitMs = checkedMilliseconds("waitMs", wait.waitMs ?? 0, 0, limits.waitMaxMs);
    const endMs = this.#clock.monotonicMs() + waitMs;
    for (;;) {
      wait.signal?.throwIfAborted();
      const partition = this.#partitionOf(wait.queue);
      const response = wait.read(partition);
      const leftMs = endMs - this.#clock.monotonicMs();
      if (leftMs <= 0 || wait.isAnswer(response)) return response;
      await this.#woken(partition, wait, Math.ceil(leftMs));
    }
  }

  /** Resolves at an event, at the end of the time, and when the signal aborts. */
  #woken(partition: Partition, wait: Wait<unknown>, leftMs: number): Promise<void> {
    partition.mustTake();
    if (this.#waiting >= limits.waitersMaxCount)
      throw new TrubaError("OVERLOADED", `${this.#waiting} reads wait, which is the limit`, {
        retryAfterMs: limits.overloadedRetryAfterMs,
      });
    const { watchers } = partition.waiters;
    return new Promise((resolve, reject) => {
      const watcher: Watcher = {
        queue: wait.queue,
        task: wait.task ?? 0,
        wake: (refusal) => {
          this.#waiting--;
          watchers.leave(watcher);
          timer.cancel();
          offAbort(wait.signal, wake);
          if (refusal === undefined) resolve();
          else reject(errorOf(refusal));
        },
      };
      const wake = (): void => watcher.wake();
      // A reader of events only asks again after an empty answer, so that answer may be late.
      const latestMs = wait.task === undefined ? Infinity : leftMs;
      const timer = checkAfter(this.#clock, leftMs, wake, latestMs);
      this.#waiting++;
      watchers.enter(watcher);
      onAbort(wait.signal, wake);
    });
  }

  /** Event numbers begin anew in a queue that is created again, so its readers must not go on. */
  #sameQueue(queue: string): () => void {
    const numberNow = (): number => this.#partitionOf(queue).stack.queues.numberOf(queue);
    const number = numberNow();
    return () => {
      if (numberNow() === number) return;
      throw new TrubaError("NOQUEUE", `queue ${JSON.stringify(queue)} was deleted`);
    };
  }

  #partitionOf(queue: string): Partition {
    const partitions = this.#partitions();
    const slot = slotOf(Buffer.from(queue, "latin1"));
    return must(partitions[partitionOfSlot(slot, partitions.length)]);
  }
}

function hasNews({ events, missed }: Page): boolean {
  return events.length > 0 || missed > 0;
}
