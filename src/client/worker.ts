/** Runs a handler for each task of a queue. */
import { offAbort, onAbort } from "../base/abort.ts";
import { TrubaError } from "../base/errors.ts";
import { Attempt, type HandlerContext } from "./attempt.ts";
import { Backoff, type BackoffOptions } from "./backoff.ts";
import { Complaints } from "./complaints.ts";
import type { ConsumerParts, Running } from "./consumer.ts";
import { type Duration, optionalMs } from "./duration.ts";
import type { HeldTask } from "./held-task.ts";
import { atLeastOne, type NamesOf } from "./options.ts";
import { nackManner, Task, taskOf } from "./task.ts";
import { TaskFeed } from "./task-feed.ts";
import { processing } from "./traced-caller.ts";

/** Options of `work`. */
export interface WorkOptions {
  /** Handlers at one time. Default 1. */
  readonly concurrency?: number;
  /**
   * The most tasks held, running ones included; at least `concurrency`. Default: twice
   * `concurrency`, or once if the definition has a concurrency or a rate.
   */
  readonly prefetch?: number;
  /** The length of a lease, which is extended while the handler runs. Default: the queue's. */
  readonly lease?: Duration;
  /** After this time the handler's signal aborts and the task backs off. Default: no limit. */
  readonly timeout?: Duration;
  /** Delay of a failed task: 1 s, doubled per delivery up to 5 min, less up to half at random. */
  readonly backoff?: BackoffOptions;
  /** Stops the worker: it takes no more tasks and finishes the running ones. */
  readonly signal?: AbortSignal;
  /**
   * Receives handler errors, failed settlements, and the error that ended the worker. Default: they
   * are logged (`logger` of `open`, else the console).
   */
  readonly onError?: (error: unknown, task: Task<unknown> | undefined) => void;
}

export const workNames: NamesOf<WorkOptions> = {
  concurrency: true,
  prefetch: true,
  lease: true,
  timeout: true,
  backoff: true,
  signal: true,
  onError: true,
};

/**
 * Returning acknowledges the task; with a `result` schema the returned value is its result.
 * Throwing gives it back with back-off and the error as reason. A handler may also settle its task
 * itself.
 */
export type TaskHandler<Out> = (task: Task<Out>, context: HandlerContext) => unknown;

/** Runs until it is stopped, its signal aborts, the queue ends or the database is closed. */
export class Worker<Out> implements AsyncDisposable, Running {
  readonly #parts: ConsumerParts<Out>;
  readonly #signal: AbortSignal | undefined;
  readonly #complaints: Complaints<Task<unknown>>;
  readonly #handler: TaskHandler<Out>;
  readonly #feed: TaskFeed;
  readonly #backoff: Backoff;
  readonly #concurrency: number;
  readonly #timeoutMs: number | undefined;
  /** Aborted when the database is closed under the handlers. */
  readonly #closed = new AbortController();
  readonly #stop = (): void => this.#stopTaking();
  #inHand = 0;
  #settling = 0;
  #open = true;
  #failure: Error | undefined;
  #finished: (() => void)[] = [];

  constructor(parts: ConsumerParts<Out>, options: WorkOptions, handler: TaskHandler<Out>) {
    this.#parts = parts;
    this.#signal = options.signal;
    const of = `queue "${parts.keeper.queue}"`;
    this.#complaints = new Complaints(parts.caller, of, options.onError);
    this.#handler = handler;
    this.#backoff = Backoff.of(parts.caller.random, options.backoff);
    this.#concurrency = atLeastOne(options.concurrency ?? 1, "concurrency");
    this.#timeoutMs = optionalMs(options.timeout, "timeout");
    const ahead = parts.isLimited ? 0 : this.#concurrency;
    const prefetch = atLeastOne(options.prefetch ?? this.#concurrency + ahead, "prefetch");
    this.#feed = new TaskFeed({
      caller: parts.caller,
      keeper: parts.keeper,
      prefetch: Math.max(prefetch, this.#concurrency),
      leaseMs: optionalMs(options.lease, "lease"),
      ready: () => this.#fill(),
      ended: (error) => {
        this.#failure = error;
        this.#complaints.ended(error);
        this.#stopTaking();
      },
    });
    parts.running.add(this);
    if (options.signal?.aborted === true) this.#stopTaking();
    else onAbort(options.signal, this.#stop);
  }

  /** Handlers that run now. */
  get inHand(): number {
    return this.#inHand;
  }

  /** Takes no more tasks and waits until those in hand settle. Rejects if an error ended it. */
  async stop(): Promise<void> {
    this.#stopTaking();
    await this.#whenFinished();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Resolves when the worker has stopped; rejects if an error ended it. */
  async finished(): Promise<void> {
    await this.#whenFinished();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Stops at once: the handlers' signals are aborted. */
  close(): void {
    this.#stopTaking();
    this.#closed.abort(new TrubaError("CLOSED", "the database was closed"));
  }

  /** As {@link stop}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #stopTaking(): void {
    if (!this.#open) return;
    this.#open = false;
    offAbort(this.#signal, this.#stop);
    this.#feed.close();
    this.#maybeFinish();
  }

  #whenFinished(): Promise<void> {
    return new Promise((resolve) => {
      this.#finished.push(resolve);
      this.#maybeFinish();
    });
  }

  #maybeFinish(): void {
    if (this.#open || this.#inHand > 0 || this.#settling > 0) return;
    this.#parts.running.delete(this);
    const finished = this.#finished.splice(0);
    if (finished.length === 0) return;
    // Prefetched tasks are on their way back.
    void this.#parts.keeper.settled().then(() => {
      for (const resolve of finished) resolve();
    });
  }

  #fill(): void {
    while (this.#open && this.#inHand < this.#concurrency) {
      const held = this.#feed.take();
      if (held === undefined) return;
      this.#inHand++;
      void this.#handle(held);
    }
  }

  async #handle(held: HeldTask): Promise<void> {
    const { caller, keeper, results } = this.#parts;
    held.kept = true;
    const attempt = new Attempt(caller.clock, this.#timeoutMs, [
      () => held.signal,
      () => this.#closed.signal,
    ]);
    const made = taskOf(held, keeper, this.#parts);
    const task = made instanceof Promise ? await made : made;
    try {
      const { traceparent, deliveries } = held;
      const work = { destination: keeper.queue, id: held.task, attempt: deliveries, traceparent };
      const returned = await processing(caller, work, () =>
        attempt.run(() => {
          // A value that does not fit the schema fails before the handler runs.
          void task.value;
          return this.#handler(task, attempt);
        }),
      );
      const hasResult = results !== undefined && !task.settled;
      const result = hasResult ? await Task.encodeResult(task, returned) : undefined;
      // Its work was in vain, and will be done again.
      if (held.lostBy !== undefined) throw held.lostBy;
      if (!task.settled) this.#settle(task, keeper.ack(held, result));
    } catch (error) {
      if (!task.settled) this.#settle(task, this.#putOff(held, error));
      this.#tell(error, task);
    } finally {
      attempt.end();
      this.#inHand--;
      this.#fill();
      this.#maybeFinish();
    }
  }

  #putOff(held: HeldTask, reason: unknown): Promise<void> {
    // A handler that the end of the worker interrupted has not failed.
    if (this.#closed.signal.aborted) return this.#parts.keeper.nack(held, { uncounted: true });
    const delay = this.#backoff.delayMs(held.deliveries);
    return this.#parts.keeper.nack(held, nackManner({ delay, reason }));
  }

  /** `stop` and `finished` wait for the settlement; the next handler does not. */
  #settle(task: Task<Out>, settlement: Promise<void>): void {
    this.#settling++;
    settlement
      .catch((error: unknown) => this.#tell(error, task))
      .finally(() => {
        this.#settling--;
        this.#maybeFinish();
      });
  }

  #tell(error: unknown, task: Task<unknown>): void {
    // Failures are expected once the database is closed.
    if (this.#closed.signal.aborted) return;
    const { task: number, deliveries } = task;
    this.#complaints.failed(error, task, { task: number, deliveries });
  }
}
