/**
 * Blocking takes and event reads. Replies come in order, so a take that blocked at the node would
 * delay all later requests. Instead it tries without waiting, then subscribes until the first items
 * arrive. All items delivered before the node confirms the close belong to the take, so none is
 * lost.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Clock, Timer } from "../base/clock.ts";
import { limits } from "../base/limits.ts";
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  RequestOf,
  ResponseOf,
} from "../protocol/requests.ts";
import type { CallOptions, Channel, SubscriptionSink } from "./channel.ts";
import type { RespSubscription } from "./resp-subscription.ts";

type Take = Extract<AnyRequest, { readonly verb: "queue.pop" | "session.take" }>;

export type EventsPage = ResponseOf<"queue.events">;

/** The channel, as far as it is needed here. */
interface TakingChannel {
  call: Channel["call"];
  tasks(
    request: Parameters<Channel["tasks"]>[0],
    sink: SubscriptionSink<DeliveredTask>,
  ): RespSubscription<DeliveredTask>;
  sessions(
    request: Parameters<Channel["sessions"]>[0],
    sink: SubscriptionSink<DeliveredSession>,
  ): RespSubscription<DeliveredSession>;
  events(
    from: { readonly queue: string; readonly after: number },
    sink: SubscriptionSink<EventsPage>,
  ): RespSubscription<EventsPage>;
}

export async function takeWaiting(
  channel: TakingChannel,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs?: number },
  asked: Take,
  { signal, untilMs }: CallOptions,
): Promise<object> {
  const options = {
    ...(signal === undefined ? {} : { signal }),
    ...(untilMs === undefined ? {} : { untilMs }),
  };
  const { waitMs = 0, ...now } = asked.request;
  const wait = { clock, signal, timeoutMs, waitMs: Math.min(waitMs, limits.waitMaxMs) };
  const credit = asked.request.count ?? 1;
  if (asked.verb === "queue.pop") {
    const { queue, leaseMs } = asked.request;
    const taken = await channel.call("queue.pop", { ...now, queue }, options);
    if (taken.tasks.length > 0) return taken;
    const request = { queue, credit, ...(leaseMs === undefined ? {} : { leaseMs }) };
    const tasks = await firstItems<DeliveredTask>((sink) => channel.tasks(request, sink), wait);
    return { tasks };
  }
  const { kinds } = asked.request;
  const taken = await channel.call("session.take", { ...now, kinds }, options);
  if (taken.sessions.length > 0) return taken;
  const sessions = await firstItems<DeliveredSession>(
    (sink) => channel.sessions({ kinds, credit }, sink),
    wait,
  );
  return { sessions };
}

export async function eventsWaiting(
  channel: TakingChannel,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs?: number },
  { waitMs = 0, ...now }: RequestOf<"queue.events">,
  options: CallOptions,
): Promise<EventsPage> {
  const page = await channel.call("queue.events", now, options);
  if (page.events.length > 0 || page.missed > 0) return page;
  const from = { queue: now.queue, after: page.last };
  const wait = { clock, timeoutMs, waitMs, signal: options.signal };
  return (await firstItems<EventsPage>((sink) => channel.events(from, sink), wait))[0] ?? page;
}

interface Wait {
  readonly clock: Clock;
  readonly waitMs: number;
  /** How long the node may take to say that nothing more comes. */
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** The first items of a subscription; empty if none come in time. */
function firstItems<Item>(
  subscribe: (sink: SubscriptionSink<Item>) => RespSubscription<Item>,
  { clock, waitMs, timeoutMs, signal }: Wait,
): Promise<readonly Item[]> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const came: Item[] = [];
    let finishing = false;
    let draining: Timer | undefined;
    const finish = (): void => {
      if (finishing) return;
      finishing = true;
      stopWaiting();
      // Hand out the received items even if the node hangs: they are leased already.
      if (timeoutMs !== undefined) draining = clock.after(timeoutMs, () => resolve(came));
      subscription.closeDrained(() => {
        draining?.cancel();
        resolve(came);
      });
    };
    const abort = (): void => {
      stopWaiting();
      if (finishing) return;
      finishing = true;
      // The channel gives back late items.
      subscription.close();
      reject(signal?.reason as Error);
    };
    const stopWaiting = (): void => {
      timer.cancel();
      offAbort(signal, abort);
    };
    const timer = clock.after(waitMs, finish);
    onAbort(signal, abort);
    const subscription = subscribe({
      items: (items) => {
        came.push(...items);
        finish();
      },
      ended: (error) => {
        stopWaiting();
        draining?.cancel();
        reject(error);
      },
    });
  });
}
