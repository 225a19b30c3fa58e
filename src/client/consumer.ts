/** Tasks of a queue as an async iterator. */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Caller } from "./caller.ts";
import { type Duration, optionalMs } from "./duration.ts";
import { atLeastOne, type NamesOf } from "./options.ts";
import { type Task, type TaskCodecs, taskOf } from "./task.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { TaskFeed } from "./task-feed.ts";

/** Options of `consume`. */
export interface ConsumeOptions {
  /**
   * The most tasks that this consumer holds, unsettled ones included. Default 16, or 1 if the
   * definition has a concurrency or a rate.
   */
  readonly prefetch?: number;
  /** How long a task is lent. Default: the lease of the queue. */
  readonly lease?: Duration;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal;
}

export const consumeNames: NamesOf<ConsumeOptions> = { prefetch: true, lease: true, signal: true };

/** A background activity. Closing the database stops it. */
export interface Running {
  close(): void;
}

export interface ConsumerParts<Out> extends TaskCodecs<Out> {
  readonly caller: Caller;
  readonly keeper: LeaseKeeper;
  /** The queue has a concurrency or a rate, which tasks fetched ahead would use up. */
  readonly isLimited: boolean;
  readonly running: Set<Running>;
}

/**
 * Tasks as they come: `for await (const task of consumer)`. The iteration ends when the loop is
 * left, the signal aborts or the database is closed. It throws when the queue ends (NOQUEUE) or may
 * not be read (NOPERM). Prefetched tasks then go back; yielded tasks stay yours. Reconnects are
 * invisible to the loop.
 */
export class Consumer<Out> implements AsyncIterableIterator<Task<Out>>, AsyncDisposable, Running {
  readonly #parts: ConsumerParts<Out>;
  readonly #feed: TaskFeed;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.close();
  #wake: (() => void)[] = [];
  #open = true;
  #failure: Error | undefined;

  constructor(parts: ConsumerParts<Out>, options: ConsumeOptions) {
    this.#parts = parts;
    this.#signal = options.signal;
    this.#feed = new TaskFeed({
      caller: parts.caller,
      keeper: parts.keeper,
      prefetch: atLeastOne(options.prefetch ?? (parts.isLimited ? 1 : 16), "prefetch"),
      leaseMs: optionalMs(options.lease, "lease"),
      ready: () => this.#wakeAll(),
      ended: (error) => {
        this.#failure = error;
        this.close();
      },
    });
    parts.running.add(this);
    if (options.signal?.aborted === true) this.close();
    else onAbort(options.signal, this.#abort);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Waits for the next task. */
  async next(): Promise<IteratorResult<Task<Out>, undefined>> {
    for (;;) {
      const held = this.#open ? this.#feed.take() : undefined;
      if (held !== undefined) {
        return { done: false, value: await taskOf(held, this.#parts.keeper, this.#parts) };
      }
      if (!this.#open) {
        const failure = this.#failure;
        this.#failure = undefined;
        if (failure !== undefined) throw failure;
        return { done: true, value: undefined };
      }
      await new Promise<void>((resolve) => void this.#wake.push(resolve));
    }
  }

  /** Ends the iteration. A loop calls it on early exit. */
  async return(): Promise<IteratorResult<Task<Out>, undefined>> {
    this.close();
    await this.#parts.keeper.settled();
    return { done: true, value: undefined };
  }

  /** Ends the iteration. Prefetched tasks go back. */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    offAbort(this.#signal, this.#abort);
    this.#parts.running.delete(this);
    this.#feed.close();
    this.#wakeAll();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #wakeAll(): void {
    for (const wake of this.#wake.splice(0)) wake();
  }
}
