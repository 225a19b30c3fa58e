/** A bounded buffer of a queue's delivered tasks, for consumers and workers. */
import { Fifo } from "../base/fifo.ts";
import { present } from "../base/present.ts";
import type { DeliveredTask } from "../protocol/requests.ts";
import type { Caller } from "./caller.ts";
import { type Duration, optionalMs } from "./duration.ts";
import type { FeedListener } from "./feed-reader.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";
import { LastingSubscription } from "./lasting-subscription.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";

export class TaskFeed implements TaskHolder {
  readonly #keeper: LeaseKeeper;
  readonly #subscription: LastingSubscription<DeliveredTask>;
  readonly #waiting = new Fifo<HeldTask>();

  /** At most `prefetch` tasks are here or handed out. */
  constructor(
    { caller, keeper }: { readonly caller: Caller; readonly keeper: LeaseKeeper },
    prefetch: number,
    lease: Duration | undefined,
    listener: FeedListener,
  ) {
    this.#keeper = keeper;
    const request = { queue: keeper.queue, ...present({ leaseMs: optionalMs(lease, "lease") }) };
    this.#subscription = new LastingSubscription({
      caller,
      credit: prefetch,
      subscribe: (credit, sink) => caller.channel.tasks({ ...request, credit }, sink),
      items: (tasks) => {
        for (const task of tasks) this.#waiting.push(keeper.hold(task, this));
        listener.ready();
      },
      settled: () => keeper.settled(),
      lost: (error) => keeper.loseOf(this, error),
      ended: (error) => listener.ended(error),
    });
  }

  /** The next task that is still ours; `undefined` if none is here. */
  take(): HeldTask | undefined {
    for (let held = this.#waiting.shift(); held !== undefined; held = this.#waiting.shift()) {
      if (held.fate !== "held") continue;
      held.buffered = false;
      if (!this.#keeper.hasEnded(held)) return held;
      // It would be done twice: somebody else may have it already.
      this.#keeper.refuse(held);
    }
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
