/**
 * Returns tasks and sessions that arrive after their caller has gone. If the node cannot be told,
 * the lease or the session's silence ends by itself.
 */
import type {
  AnyRequest,
  DeliveredSession,
  DeliveredTask,
  ResponseOf,
} from "../protocol/requests.ts";
import type { Channel } from "./channel.ts";

/** Returns the items in the response to a take. */
export function giveBack(channel: Channel, asked: AnyRequest, response: object): void {
  if (asked.verb === "queue.pop")
    giveBackTasks(channel, asked.request.queue, (response as ResponseOf<"queue.pop">).tasks);
  if (asked.verb === "session.take")
    giveBackSessions(channel, (response as ResponseOf<"session.take">).sessions);
}

export function giveBackTasks(
  channel: Channel,
  queue: string,
  tasks: readonly DeliveredTask[],
): void {
  if (tasks.length === 0) return;
  const leases = tasks.map(({ task, lease }) => ({ task, lease }));
  channel.call("queue.nack", { queue, leases, uncounted: true }).catch(() => {});
}

export function giveBackSessions(channel: Channel, sessions: readonly DeliveredSession[]): void {
  for (const { session, epoch } of sessions) {
    const told =
      (channel.level ?? 1) < 2
        ? channel.call("session.store", { session, epoch, afterMs: 0 })
        : channel.call("session.turn", { session, epoch, next: "release" });
    told.catch(() => {});
  }
}
