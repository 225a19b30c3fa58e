/** Returns the items of a pop or take whose values cannot be read now: uncounted, with a delay. */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { DeliveredSession } from "../protocol/verbs/requests.ts";
import type { UnreadableOf } from "../values/answer-reads.ts";
import type { Unreadable } from "../values/value-source.ts";
import type { Delivery } from "./damaged-items.ts";
import type { Operation } from "./operation.ts";
import { detached } from "./owner.ts";
import { queueOperation } from "./queues/queue-operation.ts";
import { sessionOperation } from "./sessions/session-operation.ts";
import { turnOperation } from "./workflows/run-turn-operation.ts";

/** Omits the unreadable items. It proposes the operations that their holder could have sent. */
export function withoutUnreadable(
  delivery: Delivery,
  unreadableOf: UnreadableOf,
  propose: (operation: Operation) => void,
): Delivery {
  if (delivery.kind === "sessions") {
    const sessions = delivery.sessions.filter((session) => {
      const unreadable = unreadableOf(session.records);
      if (unreadable !== undefined) propose(postponement(session, delayOf(unreadable, 0)));
      return unreadable === undefined;
    });
    return { kind: "sessions", sessions };
  }
  const tasks = delivery.tasks.filter(({ task, lease, payload }) => {
    const unreadable = unreadableOf([payload]);
    if (unreadable === undefined) return true;
    const { queue, intervalMs } = must(delivery.source);
    const delayMs = delayOf(unreadable, intervalMs);
    const request = { queue, leases: [{ task, lease }], uncounted: true, delayMs };
    propose(queueOperation("queue.nack", request, detached));
    return false;
  });
  return { kind: "tasks", tasks };
}

/** The release of a run takes no delay, so the run waits instead. An early wake only replays it. */
function postponement({ session, epoch, run }: DeliveredSession, afterMs: number): Operation {
  if (run === undefined) {
    const request = { session, epoch, next: "release", afterMs } as const;
    return sessionOperation("session.turn", request, { owner: detached, tag: "" });
  }
  const untilMs = run.atMs + afterMs;
  return turnOperation({ session, epoch, seen: run.sent, next: "waiting", untilMs });
}

/**
 * The delay is as long as the trouble has lasted. A returned task regains its place in the queue,
 * so the longest delay must let a consumer get past all unreadable tasks, even under a rate limit.
 */
function delayOf({ forMs, count }: Unreadable, intervalMs: number): number {
  const passMs = count * Math.max(limits.unreadableItemMs, 2 * intervalMs);
  const maxMs = Math.max(limits.unreadableDelayMaxMs, passMs);
  return Math.ceil(Math.min(Math.max(forMs, limits.unreadableDelayMinMs), maxMs));
}
