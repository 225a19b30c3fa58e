/** Tasks of a queue as an async iterator. */
import { guardMethods } from "../../base/surplus-arguments.ts";
import type { Caller } from "../caller.ts";
import type { Duration } from "../duration.ts";
import { type FeedListener, FeedReader, type Running } from "../feed-reader.ts";
import type { HeldTask } from "./held-task.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { atLeastOne, type NamesOf } from "../options.ts";
import { type Task, type TaskCodecs, taskOf } from "./task.ts";
import type { DefinedQueue } from "./queue-creation.ts";
import { PrefetchWindow } from "./prefetch-window.ts";
import { TaskFeed } from "./task-feed.ts";

/** Options of `consume`. */
export interface ConsumeOptions {
  /**
   * The maximum number of tasks held, including those that the loop has not yet settled. Without
   * this option, the consumer prefetches only tasks that a default worker would, and stops
   * prefetching if the loop is slow. Default 16.
   */
  readonly prefetch?: number | undefined;
  /** The lease duration of each task. Default: the queue's. */
  readonly lease?: Duration | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

export const consumeNames: NamesOf<ConsumeOptions> = { prefetch: true, lease: true, signal: true };

export interface ConsumerParts<Out> extends TaskCodecs<Out> {
  readonly caller: Caller;
  readonly keeper: LeaseKeeper;
  readonly definition: DefinedQueue;
  /** True if the queue has a concurrency or rate limit, which prefetched tasks would use up. */
  readonly isLimited: boolean;
  readonly running: Set<Running>;
}

/**
 * Yields tasks as they arrive: `for await (const task of consumer)`. The iteration ends when the
 * loop exits, the signal aborts or the database is closed. It throws if the queue is deleted
 * (NOQUEUE) or access is denied (NOPERM). Prefetched tasks then return to the queue; yielded tasks
 * stay yours. Reconnects are invisible to the loop.
 */
export class Consumer<Out, ResultInput = unknown>
  implements AsyncIterableIterator<Task<Out, ResultInput>>, AsyncDisposable
{
  static {
    guardMethods(this, "consumer", { only: ["close"] });
  }

  readonly #parts: ConsumerParts<Out>;
  readonly #reader: FeedReader<TaskFeed>;
  readonly #prefetch: number;
  /** The number of pending `next` calls. */
  #waiting = 0;
  #last: HeldTask | undefined;
  /** Set once prefetched tasks have waited too long. The loop must then prove quick, like a worker. */
  #window: PrefetchWindow | undefined;
  #yieldedAtMs = -Infinity;

  constructor(parts: ConsumerParts<Out>, options: ConsumeOptions) {
    this.#parts = parts;
    const prefetch = atLeastOne(options.prefetch ?? (parts.isLimited ? 1 : 16), "prefetch");
    this.#prefetch = prefetch;
    // A loop that has settled its task is about to ask for the next.
    const freeHandlers = (started: number): number => Math.max(this.#waiting, 1 - started);
    const feed = {
      capacity: (started: number) =>
        Math.min(prefetch - started, freeHandlers(started) + (this.#window?.count(1) ?? prefetch)),
      onOverdue:
        options.prefetch === undefined
          ? () => void (this.#window = new PrefetchWindow())
          : undefined,
      cautious: options.prefetch === undefined,
      lease: options.lease,
      freeHandlers,
    };
    const open = (listener: FeedListener) =>
      new TaskFeed(parts, feed, {
        ready: () => {
          listener.ready();
          this.#reader.feed.checkOverdue();
        },
        ended: (error) => listener.ended(error),
      });
    this.#reader = new FeedReader(parts.running, options.signal, open);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /**
   * Waits for the next task.
   * @example const { value: task } = await consumer.next();
   */
  async next(): Promise<IteratorResult<Task<Out, ResultInput>, undefined>> {
    const { keeper } = this.#parts;
    const { clock } = this.#parts.caller;
    this.#window?.handlerEnded(clock.monotonicMs() - this.#yieldedAtMs);
    do {
      let held = this.#take();
      while (held?.awaitsBegin === true) {
        await keeper.confirmStart(held);
        if (!this.#reader.isOpen && held.fate === "held") keeper.refuse(held);
        if (held.fate !== "held") held = this.#take();
      }
      if (held === undefined) continue;
      held.wasSeen = true;
      this.#last = held;
      if (this.#window !== undefined) this.#yieldedAtMs = clock.monotonicMs();
      return { done: false, value: await taskOf(held, keeper, this.#parts) };
    } while (await this.#wait());
    await this[Symbol.asyncDispose]();
    return { done: true, value: undefined };
  }

  /**
   * Ends the iteration. A loop calls it on early exit.
   * @example await consumer.return();
   */
  async return(): Promise<IteratorResult<Task<Out, ResultInput>, undefined>> {
    if (this.#reader.isOpen) this.#last?.abandon();
    await this[Symbol.asyncDispose]();
    return { done: true, value: undefined };
  }

  /**
   * Ends the iteration. Prefetched tasks go back.
   * @example consumer.close();
   */
  close(): void {
    this.#reader.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await this.#parts.caller.stopWait.until(this.#reader.feed.givenBack());
  }

  #take(): HeldTask | undefined {
    // A loop that does not await its acknowledgements must pause too while the node is full.
    const mayTake = this.#reader.isOpen && this.#reader.feed.waitingForSpace < this.#prefetch;
    return mayTake ? this.#reader.feed.take() : undefined;
  }

  async #wait(): Promise<boolean> {
    this.#waiting++;
    this.#reader.feed.handlersChanged();
    try {
      return await this.#reader.wait();
    } finally {
      this.#waiting--;
    }
  }
}
