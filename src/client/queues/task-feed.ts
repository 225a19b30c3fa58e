/** A bounded buffer of a queue's delivered tasks, for consumers and workers. */
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { saysQueueDeleted } from "../../protocol/matched-texts.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";
import type { TaskDemand } from "../../protocol/channel.ts";
import { type Duration, optionalMs } from "../duration.ts";
import type { FeedListener } from "../feed-reader.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";
import { LastingSubscription } from "../lasting-subscription.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";

export interface TaskFeedOptions {
  /** The maximum number of tasks that are buffered or handed out. */
  prefetch(): number;
  readonly lease: Duration | undefined;
  readonly name?: string | undefined;
  readonly isolates?: boolean;
  /** How many more tasks could start now, given `started` unsettled ones. */
  freeHandlers(started: number): number;
  /** If set, the feed waits for a missing queue, and calls this after each attempt. */
  readonly onMissing?: (error: Error) => void;
}

export class TaskFeed implements TaskHolder {
  isClosed = false;
  renewsLeases = true;
  /** The number of finished tasks that wait for a full node. Each occupies a handler. */
  waitingForSpace = 0;
  readonly #keeper: LeaseKeeper;
  readonly #options: TaskFeedOptions;
  readonly #demand: Omit<TaskDemand, "credit">;
  #subscription: LastingSubscription<DeliveredTask> | undefined;
  readonly #waiting = new Fifo<HeldTask>();
  readonly #listener: FeedListener;
  /** The tasks of {@link #waiting} that are still held. */
  #bufferedCount = 0;
  #started = 0;

  constructor(
    { keeper }: { readonly keeper: LeaseKeeper },
    options: TaskFeedOptions,
    listener: FeedListener,
  ) {
    this.#options = options;
    this.#keeper = keeper;
    this.#listener = listener;
    const name = options.name?.slice(0, limits.workerNameMaxLength);
    this.#demand = {
      queue: keeper.queue,
      ...present({ leaseMs: optionalMs(options.lease, "lease"), name, isolates: options.isolates }),
    };
    this.resume();
  }

  /** Subscribes, or updates the credit of the subscription. */
  resume(): void {
    if (this.#subscription !== undefined) return this.handlersChanged();
    const keeper = this.#keeper;
    const options = this.#options;
    const { caller } = keeper;
    const subscription: LastingSubscription<DeliveredTask> = new LastingSubscription({
      caller,
      wanted: () => options.prefetch() - this.#started - this.#bufferedCount,
      subscribe: (credit, sink, ahead) =>
        caller.channel.tasks({ ...this.#demand, credit, ahead }, sink),
      ahead: (credit) => {
        if (!caller.supports("prefetch")) return undefined;
        return Math.max(0, credit + this.#bufferedCount - options.freeHandlers(this.#started));
      },
      items: (tasks) => {
        for (const task of tasks) {
          const held = keeper.hold(task, this);
          held.subscription = subscription;
          this.#waiting.push(held);
        }
        this.#bufferedCount += tasks.length;
        this.#listener.ready();
      },
      settled: () => keeper.settled(),
      lost: (loss) => keeper.disconnected(loss, subscription),
      retries: (error) => {
        // Nodes use one code for a missing queue, and for one deleted during the subscription.
        if (error.code !== "NOQUEUE" || saysQueueDeleted(error.message)) return false;
        options.onMissing?.(error);
        return options.onMissing !== undefined;
      },
      ended: (error) => this.#listener.ended(error),
    });
    this.#subscription = subscription;
  }

  /** Returns the next buffered task whose lease is still valid, if any. */
  take(): HeldTask | undefined {
    for (let held = this.#waiting.first; held !== undefined; held = this.#waiting.first) {
      // Until the task is reclaimed, another worker may be running it.
      if (this.#keeper.isReclaiming(held)) return undefined;
      if (this.#keeper.maybePostpone(this)) return undefined;
      this.#waiting.shift();
      if (held.fate !== "held") continue;
      held.take();
      this.#bufferedCount--;
      this.#started++;
      if (!this.#keeper.hasEnded(held)) return held;
      // The lease has expired, so another consumer may already have the task.
      this.#keeper.refuse(held);
    }
    return undefined;
  }

  gone(held: HeldTask): void {
    if (held.use === "prefetched") this.#bufferedCount--;
    else this.#started--;
    held.subscription?.finished();
    this.handlersChanged();
  }

  waitsChanged(change: 1 | -1): void {
    this.waitingForSpace += change;
    this.handlersChanged();
    if (change < 0) this.#listener.ready();
  }

  mayStart(): void {
    this.#listener.ready();
  }

  /** The number of free handlers has changed. */
  handlersChanged(): void {
    this.#subscription?.scheduleFlush();
  }

  /** Stops deliveries and returns the buffered tasks uncounted. */
  suspend(): void {
    this.#subscription?.close();
    this.#subscription = undefined;
    for (let held = this.#waiting.shift(); held !== undefined; held = this.#waiting.shift())
      if (held.fate === "held") this.#keeper.refuse(held);
  }

  close(): void {
    this.isClosed = true;
    this.suspend();
  }
}
