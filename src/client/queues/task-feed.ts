/** A bounded buffer of a queue's delivered tasks, for consumers and workers. */
import { Fifo } from "../../base/fifo.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { Timer } from "../../base/time/clock.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";
import type { TaskDemand } from "../../protocol/channel.ts";
import { type Duration, optionalMs } from "../duration.ts";
import type { FeedListener } from "../feed-reader.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";
import { LastingSubscription } from "../lasting-subscription.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";

export interface TaskFeedOptions {
  /** How many tasks the feed may buffer, given `started` unsettled ones. */
  capacity(started: number): number;
  /** Whether to ask the node for the default rule of prefetching. */
  readonly cautious: boolean;
  /** If set, tasks that wait too long for a handler go back, and this is called. */
  readonly onOverdue?: (() => void) | undefined;
  readonly lease: Duration | undefined;
  readonly name?: string | undefined;
  readonly isolates?: boolean;
  readonly detached?: boolean | undefined;
  /** How many more tasks could start now, given `started` unsettled ones. */
  freeHandlers(started: number): number;
  /** The feed subscribes only at its first `resume`. */
  readonly isSuspended?: boolean;
}

export class TaskFeed implements TaskHolder {
  readonly isDetached: boolean;
  readonly isolates: boolean;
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
  #overdueTimer: Timer | undefined;
  #drained = Promise.resolve();

  constructor(
    { keeper }: { readonly keeper: LeaseKeeper },
    options: TaskFeedOptions,
    listener: FeedListener,
  ) {
    this.#options = options;
    this.isDetached = options.detached === true;
    this.isolates = options.isolates === true;
    this.#keeper = keeper;
    this.#listener = listener;
    const name = options.name?.slice(0, limits.workerNameMaxLength);
    this.#demand = {
      queue: keeper.queue,
      ...(this.isDetached && { detached: true }),
      ...present({ leaseMs: optionalMs(options.lease, "lease"), name, isolates: options.isolates }),
    };
    keeper.usersCount++;
    if (options.isSuspended !== true) this.resume();
  }

  get bufferedCount(): number {
    return this.#bufferedCount;
  }

  /** Subscribes, or updates the credit of the subscription. */
  resume(): void {
    if (this.#subscription !== undefined) return this.handlersChanged();
    const keeper = this.#keeper;
    const options = this.#options;
    const { caller } = keeper;
    const subscription: LastingSubscription<DeliveredTask> = new LastingSubscription({
      caller,
      wanted: () => options.capacity(this.#started) - this.#bufferedCount,
      subscribe: (credit, sink, ahead) => {
        const flags = { cautious: options.cautious, confirms: caller.channel.level === maxLevel };
        return caller.channel.tasks({ ...this.#demand, credit, ahead, ...flags }, sink);
      },
      ahead: (credit) =>
        Math.max(0, credit + this.#bufferedCount - options.freeHandlers(this.#started)),
      items: (tasks) => this.#receive(tasks, subscription),
      settled: () => keeper.settled(),
      lost: (loss) => keeper.disconnected(loss, subscription),
      ended: (error) => this.#listener.ended(error),
    });
    this.#subscription = subscription;
  }

  /** Returns the next buffered task that may still start, if any. */
  take(): HeldTask | undefined {
    for (let held = this.#waiting.first; held !== undefined; held = this.#waiting.first) {
      // Until the task is reclaimed, another worker may be running it.
      if (this.#keeper.isReclaiming(held)) return undefined;
      if (this.#keeper.maybePostpone(this)) return undefined;
      this.#waiting.shift();
      if (held.fate !== "held") continue;
      if (this.#keeper.hasExpired(held)) {
        this.#keeper.refuse(held);
        continue;
      }
      held.take();
      this.#bufferedCount--;
      this.#started++;
      return held;
    }
    return undefined;
  }

  /**
   * Returns the buffered tasks if the oldest has waited too long, or else checks again at that
   * time. A worker also calls it before it takes tasks, since a handler may have blocked the timer.
   */
  checkOverdue(): void {
    const oldest = this.#waiting.first;
    const options = this.#options;
    if (oldest === undefined || options.onOverdue === undefined) return;
    if (this.#bufferedCount <= options.freeHandlers(this.#started)) return;
    // The end of the reclaim returns them.
    if (this.#keeper.isReclaiming(oldest)) return;
    const { clock } = this.#keeper.caller;
    const leftMs = oldest.receivedMs + limits.prefetchWaitMaxMs - clock.monotonicMs();
    if (leftMs > 0) {
      this.#overdueTimer ??= clock.after(Math.ceil(leftMs), () => {
        this.#overdueTimer = undefined;
        this.checkOverdue();
      });
      return;
    }
    options.onOverdue();
    // Unused credit would bring the tasks back.
    this.suspend();
    this.resume();
  }

  /** Whether a task that was handed out is neither settled nor lost. */
  get hasUnsettled(): boolean {
    return this.#started > 0;
  }

  gone(held: HeldTask): void {
    while ((this.#waiting.first?.fate ?? "held") !== "held") this.#waiting.shift();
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
    this.#unsubscribe();
    this.#overdueTimer?.cancel();
    this.#overdueTimer = undefined;
    for (let held = this.#waiting.shift(); held !== undefined; held = this.#waiting.shift())
      if (held.fate === "held") this.#keeper.refuse(held);
  }

  close(): void {
    const wasOpen = !this.isClosed;
    this.isClosed = true;
    this.suspend();
    if (wasOpen) void this.#drained.then(() => this.#keeper.usersCount--);
  }

  /** Resolves when the tasks of its closed subscriptions are back, and all settlements are made. */
  givenBack(): Promise<void> {
    return this.#drained.then(() => this.#keeper.settled());
  }

  #receive(tasks: readonly DeliveredTask[], subscription: HeldTask["subscription"]): void {
    const nowMs = this.#keeper.caller.clock.monotonicMs();
    for (const task of tasks) {
      const held = this.#keeper.hold(task, this);
      held.subscription = subscription;
      held.receivedMs = nowMs;
      this.#waiting.push(held);
    }
    this.#bufferedCount += tasks.length;
    this.#listener.ready();
  }

  #unsubscribe(): void {
    this.#drained = this.#subscription?.close(this.#drained) ?? this.#drained;
    this.#subscription = undefined;
  }
}
