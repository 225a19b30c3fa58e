/** Decides which writes keep the order of their calls (P11): those that share a target. */
import { must } from "../base/assert.ts";
import { keyIn } from "../slots/request-slot.ts";
import { slotOfName } from "../slots/slots.ts";
import type { AnyRequest, Verb } from "../protocol/verbs/requests.ts";
import { verbs } from "../protocol/verbs/verbs.ts";

/** A slot, or a name for what has no slot or is ordered on its own. */
export type Target = number | string;

export const noTargets: readonly Target[] = [];

/** These writes wait for no other write, and hold up none. */
const unorderedVerbs: ReadonlySet<Verb> = new Set<Verb>([
  // A full or busy node must still drain.
  ...(["queue.ack", "queue.ackmany", "queue.nack", "queue.extend", "queue.check"] as const),
  ...(["queue.report", "session.touch"] as const),
  // The worker of a run awaits one of these before it sends any that depends on it.
  ...(["workflow.turn", "workflow.carry", "workflow.receipt", "workflow.fail"] as const),
  ...(["workflow.pushtask", "workflow.checktask"] as const),
  // No other call can name the session yet.
  "session.new",
]);

export function isOrdered(verb: Verb): boolean {
  return !unorderedVerbs.has(verb);
}

export function documentTarget(name: string): Target {
  return `document ${name}`;
}

/**
 * A node can check the order only within a partition, and a client does not know the partitions.
 * But the keys of one slot always share a partition, so the slot is the target. With `isNarrow`,
 * each write waits for the response to the one before it, so as few as possible share a target.
 */
export function targetsOf({ verb, request }: AnyRequest, isNarrow = false): readonly Target[] {
  if (!isOrdered(verb)) return noTargets;
  // These are retried for as long as the lease lasts, which other writes must not wait for.
  if (verb === "queue.progress" || verb === "queue.update")
    return [`task ${request.task} of ${request.queue}`];
  if ("document" in request) return [documentTarget(request.document)];
  const { partition } = verbs[verb].traits;
  const key = keyIn(request, partition);
  if (key === undefined) return noTargets;
  if (!isNarrow) {
    const slot = slotOfName(key);
    // With one partition, a task may move to any queue, and a run's group need not be its tag.
    const other =
      verb === "queue.move" ? request.to : verb === "workflow.start" ? request.group : undefined;
    const otherSlot = typeof other === "string" ? slotOfName(other) : slot;
    return otherSlot === slot ? [slot] : [slot, otherSlot];
  }
  const targets = partition === "queue" ? [] : [key];
  if ("group" in request) targets.push(`group ${request.group} of ${ownerOf(request)}`);
  if ("queue" in request && "key" in request) targets.push(`key ${request.key} of ${key}`);
  return targets;
}

/** As {@link targetsOf}, for the requests of an atomic group. Each target appears once. */
export function targetsOfAll(requests: readonly AnyRequest[], isNarrow = false): readonly Target[] {
  if (requests.length === 1) return targetsOf(must(requests[0]), isNarrow);
  const targets = new Set<Target>();
  for (const asked of requests)
    for (const target of targetsOf(asked, isNarrow)) targets.add(target);
  return [...targets];
}

function ownerOf(request: object): string | undefined {
  const { queue, workflow }: { readonly queue?: string; readonly workflow?: string } = request;
  return queue ?? workflow;
}
