/** Delivers tasks to their handler. A 2xx status acknowledges the task; anything else nacks it. */
import type { Caller } from "../client/caller.ts";
import type { Subscription, SubscriptionSink } from "../protocol/channel.ts";
import type { HeldTask } from "../client/queues/held-task.ts";
import { LeaseKeeper } from "../client/queues/lease-keeper.ts";
import { reasonOf } from "../protocol/reason.ts";
import { isSalted, uidOf } from "../protocol/task-uid.ts";
import { slotOfAscii } from "../slots/slots.ts";
import type { DeliveredTask } from "../protocol/verbs/requests.ts";
import type { Courier } from "./dispatcher.ts";
import { isFatalReply } from "./failed-reply.ts";
import { isUncounted, type RemoteHandler } from "./remote-handler.ts";
import { jsonBytes } from "./webhook.ts";

export class TaskCourier implements Courier<DeliveredTask> {
  readonly #caller: Caller;
  readonly #keeper: LeaseKeeper;
  readonly #handler: RemoteHandler;

  constructor(caller: Caller, handler: RemoteHandler) {
    this.#caller = caller;
    this.#keeper = new LeaseKeeper(caller, handler.settings.name);
    this.#handler = handler;
    // An aborted request would lose the answer that the run waits for.
    this.#keeper.onStop = () => {};
    caller.channel.onLoss?.((loss) => this.#keeper.disconnected(loss));
    caller.channel.onTimeJump?.(() => this.#keeper.checkLeases());
    caller.channel.onNotice?.((notice) => {
      if ("queue" in notice && notice.queue === this.#keeper.queue) this.#keeper.noticed(notice);
    });
  }

  subscribe(credit: number, sink: SubscriptionSink<DeliveredTask>): Subscription {
    return this.#caller.channel.tasks({ queue: this.#keeper.queue, credit }, sink);
  }

  async deliver(delivered: DeliveredTask): Promise<void> {
    const keeper = this.#keeper;
    const held = keeper.hold(delivered, undefined);
    held.wasSeen = !keeper.hasExpired(held);
    if (!held.wasSeen) return keeper.refuse(held);
    held.beginHandler();
    // If the ack or nack fails, the task is redelivered when its lease expires.
    await this.#settle(held, delivered).catch(() => {});
  }

  abandon(error: Error): void {
    this.#keeper.loseAll(error);
  }

  async #settle(held: HeldTask, delivered: DeliveredTask): Promise<void> {
    const { queue } = this.#keeper;
    const { task, lease, deliveries: attempt, pushedAtMs, group, key, traceparent } = delivered;
    const idempotencyKey = uidOf(slotOfAscii(queue), delivered);
    const labels = { name: delivered.name, group, key, idempotencyKey };
    const data = { queue, task, attempt, lease, ...labels, payload: jsonBytes(delivered.payload) };
    // The lease is left out, so every attempt has the same id and the handler can deduplicate.
    // A task that an earlier version may have posted keeps the id that it had there.
    const identity = isSalted(idempotencyKey) ? [queue, idempotencyKey] : [queue, task, pushedAtMs];
    const event = { type: "task.due", identity, atMs: pushedAtMs, data, traceparent } as const;
    try {
      const work = { key: String(task), attempt, isLast: held.isLast };
      await this.#handler.ask(work, event, held.signal);
    } catch (error) {
      held.mustBeHeld(queue);
      const delayMs = this.#handler.failed(error, { id: task, attempt }, held.backoff);
      if (isUncounted(error)) return this.#keeper.nack(held, { delayMs, uncounted: true });
      return this.#keeper.nack(held, {
        delayMs,
        reason: reasonOf(error),
        dead: isFatalReply(error),
      });
    }
    return this.#keeper.ack(held);
  }
}
