/** Reads a feed of tasks or document events, until a signal, an error or a close ends it. */
import { offAbort, onAbort } from "../base/abort.ts";
import type { StopOptions } from "./stop-options.ts";

/** A background activity. Closing the database stops it. */
export interface Running {
  close(): void;
  /** Only a worker has this. */
  stop?(options: StopOptions): Promise<void>;
  /** @internal Likewise: the number of its handlers and steps whose code is running. */
  readonly handlersCount?: number;
}

export interface FeedListener {
  /** The feed has an item to take. */
  ready(): void;
  /** The feed has failed permanently. Called once, and never after the feed was closed. */
  ended(error: Error): void;
}

export class FeedReader<Feed extends Running> implements Running {
  readonly feed: Feed;
  readonly #running: Set<Running>;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.close();
  readonly #waiters: ((shouldContinue: true) => void)[] = [];
  #open = true;
  #failure: Error | undefined;

  constructor(
    running: Set<Running>,
    signal: AbortSignal | undefined,
    open: (listener: FeedListener) => Feed,
  ) {
    this.#running = running;
    this.#signal = signal;
    this.feed = open({ ready: () => this.#wake(), ended: (error) => this.close(error) });
    running.add(this);
    if (signal?.aborted === true) this.close();
    else onAbort(signal, this.#abort);
  }

  get isOpen(): boolean {
    return this.#open;
  }

  /** Waits for the feed to change. Once closed, returns false, or throws the feed's error once. */
  wait(): Promise<true> | false {
    if (this.#open) return new Promise((resolve) => void this.#waiters.push(resolve));
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    return false;
  }

  close(failure?: Error): void {
    if (!this.#open) return;
    this.#open = false;
    this.#failure = failure;
    offAbort(this.#signal, this.#abort);
    this.#running.delete(this);
    this.feed.close();
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#waiters.splice(0)) wake(true);
  }
}
