/** Runs a handler for each task of a queue. */
import type { HandlerContext } from "../attempt.ts";
import type { BackoffOptions } from "../backoff.ts";
import type { ConsumerParts } from "./consumer.ts";
import type { Duration } from "../duration.ts";
import { HandlerPool } from "../handler-pool.ts";
import type { HeldTask } from "./held-task.ts";
import { atLeastOne, type NamesOf } from "../options.ts";
import { nackManner, Task, taskOf } from "./task.ts";
import { TaskFeed } from "./task-feed.ts";
import { processing } from "../traced-caller.ts";

/** Options of `work`. */
export interface WorkOptions {
  /** Handlers at one time. Default 1. */
  readonly concurrency?: number;
  /**
   * The most tasks held, running ones included; at least `concurrency`. Default: twice
   * `concurrency`, or once if the definition has a concurrency or a rate. Only first deliveries
   * are fetched ahead.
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
export class Worker<Out> extends HandlerPool<Task<unknown>> {
  readonly #parts: ConsumerParts<Out>;
  readonly #handler: TaskHandler<Out>;
  readonly #feed: TaskFeed;
  #inHand = 0;
  #settling = 0;

  constructor(parts: ConsumerParts<Out>, options: WorkOptions, handler: TaskHandler<Out>) {
    super(parts.caller, parts.running, `queue "${parts.keeper.queue}"`, options);
    this.#parts = parts;
    this.#handler = handler;
    const ahead = parts.isLimited ? 0 : this.concurrency;
    const prefetch = atLeastOne(options.prefetch ?? this.concurrency + ahead, "prefetch");
    const feed = {
      prefetch: Math.max(prefetch, this.concurrency),
      lease: options.lease,
      freeHandlers: () => this.concurrency - this.#inHand,
    };
    this.#feed = new TaskFeed(parts, feed, {
      ready: () => this.#fill(),
      ended: (error) => this.fail(error),
    });
    this.start();
  }

  /** Handlers that run now. */
  get inHand(): number {
    return this.#inHand;
  }

  protected isBusy(): boolean {
    return this.#inHand > 0 || this.#settling > 0;
  }

  protected unsubscribe(): void {
    this.#feed.close();
  }

  protected override givenBack(): Promise<void> {
    return this.#parts.keeper.settled();
  }

  #fill(): void {
    while (this.isTaking && this.#inHand < this.concurrency) {
      const held = this.#feed.take();
      if (held === undefined) return;
      this.#inHand++;
      void this.#handle(held);
    }
  }

  async #handle(held: HeldTask): Promise<void> {
    const { caller, keeper, results } = this.#parts;
    held.kept = true;
    const attempt = this.attempt([held]);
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
      const hasResult = results !== undefined && returned !== undefined && !task.settled;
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
      this.#feed.handlersChanged();
      this.maybeFinish();
    }
  }

  #putOff(held: HeldTask, reason: unknown): Promise<void> {
    const isDone = held.unstored !== undefined && held.unstored.error === reason;
    // A handler that the end of the worker interrupted has not failed.
    if (isDone || this.isClosed) return this.#parts.keeper.giveBack(held);
    const delay = this.backoff.delayMs(held.deliveries);
    return this.#parts.keeper.nack(held, nackManner({ delay, reason }));
  }

  /** `stop` and `finished` wait for the settlement; the next handler does not. */
  #settle(task: Task<Out>, settlement: Promise<void>): void {
    this.#settling++;
    settlement
      .catch((error: unknown) => this.#tell(error, task))
      .finally(() => {
        this.#settling--;
        this.maybeFinish();
      });
  }

  #tell(error: unknown, task: Task<unknown>): void {
    this.report(error, task, { task: task.task, deliveries: task.deliveries });
  }
}
