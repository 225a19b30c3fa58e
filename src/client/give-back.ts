/**
 * Gives back tasks and sessions that arrive after their caller has stopped waiting. If the node is
 * unreachable, it reclaims them when the lease or the session's silence timeout expires.
 */
import {
  type AnyRequest,
  type DeliveredSession,
  type DeliveredTask,
  giveBackRequest,
  type ResponseOf,
} from "../protocol/verbs/requests.ts";
import type { Channel } from "../protocol/channel.ts";

/** Gives back the items in a response to `queue.pop` or `session.take`. */
export function giveBack(channel: Channel, asked: AnyRequest, response: object): void {
  if (asked.verb === "queue.pop")
    void giveBackTasks(channel, asked.request.queue, (response as ResponseOf<"queue.pop">).tasks);
  if (asked.verb === "session.take")
    void giveBackSessions(channel, (response as ResponseOf<"session.take">).sessions);
}

/** Never rejects. */
export async function giveBackTasks(
  channel: Channel,
  queue: string,
  tasks: readonly DeliveredTask[],
): Promise<void> {
  if (tasks.length > 0)
    await channel.call("queue.nack", giveBackRequest(queue, tasks)).catch(() => {});
}

/** Never rejects. */
export async function giveBackSessions(
  channel: Channel,
  sessions: readonly DeliveredSession[],
): Promise<void> {
  const sent = sessions.map(({ session, epoch }) =>
    channel.call("session.turn", { session, epoch, next: "release" }),
  );
  await Promise.allSettled(sent);
}
