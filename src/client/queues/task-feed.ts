/** A bounded buffer of a queue's delivered tasks, for consumers and workers. */
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { saysQueueDeleted } from "../../protocol/matched-texts.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";
import type { Caller } from "../caller.ts";
import { type Duration, optionalMs } from "../duration.ts";
import type { FeedListener } from "../feed-reader.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";
import { LastingSubscription } from "../lasting-subscription.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";

export interface TaskFeedOptions {
  /** The maximum number of tasks that are buffered or handed out. */
  readonly prefetch: number;
  readonly lease: Duration | undefined;
  readonly name?: string | undefined;
  /** How many more tasks could start now, given `started` unsettled ones. */
  freeHandlers(started: number): number;
  /** If set, the feed waits for a missing queue, and calls this after each attempt. */
  readonly onMissing?: (error: Error) => void;
}

export class TaskFeed implements TaskHolder {
  isClosed = false;
  /** The number of finished tasks that wait for a full node. Each occupies a handler. */
  waitingForSpace = 0;
  readonly #keeper: LeaseKeeper;
  readonly #subscription: LastingSubscription<DeliveredTask>;
  readonly #waiting = new Fifo<HeldTask>();
  readonly #listener: FeedListener;
  #started = 0;

  constructor(
    { caller, keeper }: { readonly caller: Caller; readonly keeper: LeaseKeeper },
    options: TaskFeedOptions,
    listener: FeedListener,
  ) {
    const { prefetch, lease } = options;
    this.#keeper = keeper;
    this.#listener = listener;
    const name = options.name?.slice(0, limits.workerNameMaxLength);
    const request = {
      queue: keeper.queue,
      ...present({ leaseMs: optionalMs(lease, "lease"), name }),
    };
    this.#subscription = new LastingSubscription({
      caller,
      credit: prefetch,
      subscribe: (credit, sink, ahead) => caller.channel.tasks({ ...request, credit, ahead }, sink),
      ahead: () => {
        if (!caller.supports("prefetch")) return undefined;
        return Math.max(0, prefetch - this.#started - options.freeHandlers(this.#started));
      },
      items: (tasks) => {
        for (const task of tasks) this.#waiting.push(keeper.hold(task, this));
        listener.ready();
      },
      settled: () => keeper.settled(),
      lost: (loss) => keeper.disconnected(loss, this),
      retries: (error) => {
        // Nodes use one code for a missing queue, and for one deleted during the subscription.
        if (error.code !== "NOQUEUE" || saysQueueDeleted(error.message)) return false;
        options.onMissing?.(error);
        return options.onMissing !== undefined;
      },
      ended: (error) => listener.ended(error),
    });
  }

  /** Returns the next buffered task whose lease is still valid, if any. */
  take(): HeldTask | undefined {
    for (let held = this.#waiting.first; held !== undefined; held = this.#waiting.first) {
      // Until the task is reclaimed, another worker may be running it.
      if (!this.isClosed && this.#keeper.isReclaiming(held)) return undefined;
      if (!this.isClosed && this.#keeper.maybePostpone(this)) return undefined;
      this.#waiting.shift();
      if (held.fate !== "held") continue;
      held.take();
      this.#started++;
      if (!this.#keeper.hasEnded(held)) return held;
      // The lease has expired, so another consumer may already have the task.
      this.#keeper.refuse(held);
    }
    return undefined;
  }

  gone(held: HeldTask): void {
    if (held.use !== "prefetched") this.#started--;
    this.#subscription.giveBack(1);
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
    this.#subscription.scheduleFlush();
  }

  /** Stops deliveries and returns the buffered tasks uncounted. */
  close(): void {
    this.isClosed = true;
    this.#subscription.close();
    for (let held = this.take(); held !== undefined; held = this.take()) this.#keeper.refuse(held);
  }
}
