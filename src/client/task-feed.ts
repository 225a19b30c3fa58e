/** A bounded buffer of a queue's delivered tasks, for consumers and workers. */
import type { DeliveredTask } from "../protocol/requests.ts";
import type { Caller } from "./caller.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";
import { LastingSubscription } from "./lasting-subscription.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";

export interface TaskFeedOptions {
  readonly caller: Caller;
  readonly keeper: LeaseKeeper;
  /** Tasks that may be here, handed out ones included, 1 or more. */
  readonly prefetch: number;
  readonly leaseMs: number | undefined;
  /** There is something to {@link TaskFeed.take}. */
  ready(): void;
  /** Nothing comes any more. Told once, and not after {@link TaskFeed.close}. */
  ended(error: Error): void;
}

export class TaskFeed implements TaskHolder {
  readonly #keeper: LeaseKeeper;
  readonly #subscription: LastingSubscription<DeliveredTask>;
  #waiting: HeldTask[] = [];
  /** Those before this one were taken. */
  #taken = 0;

  constructor(options: TaskFeedOptions) {
    const { caller, keeper, prefetch, leaseMs } = options;
    this.#keeper = keeper;
    const request = { queue: keeper.queue, ...(leaseMs === undefined ? {} : { leaseMs }) };
    this.#subscription = new LastingSubscription({
      caller,
      credit: prefetch,
      subscribe: (credit, sink) => caller.channel.tasks({ ...request, credit }, sink),
      items: (tasks) => {
        for (const task of tasks) this.#waiting.push(keeper.hold(task, this));
        options.ready();
      },
      settled: () => keeper.settled(),
      lost: (error) => keeper.loseOf(this, error),
      ended: (error) => options.ended(error),
    });
  }

  /** The next task that is still ours; `undefined` if none is here. */
  take(): HeldTask | undefined {
    while (this.#taken < this.#waiting.length) {
      const held = this.#waiting[this.#taken++];
      if (held?.fate !== "held") continue;
      held.buffered = false;
      if (!this.#keeper.hasEnded(held)) return held;
      // It would be done twice: somebody else may have it already.
      this.#keeper.refuse(held);
    }
    this.#waiting = [];
    this.#taken = 0;
    return undefined;
  }

  gone(): void {
    this.#subscription.giveBack(1);
  }

  /** Stops deliveries and returns the buffered tasks uncounted. */
  close(): void {
    this.#subscription.close();
    for (let held = this.take(); held !== undefined; held = this.take()) this.#keeper.refuse(held);
  }
}
