/** Compares the priorities of queues. A queue may gain priorities, but never lose any (Q70). */
import type { Int64, PriorityName } from "../../protocol/verbs/requests.ts";
import type { QueueRules } from "./rows/queue-rules.ts";

type Priorities = Pick<QueueRules, PriorityName>;

export function isSameType(a: Priorities, b: Priorities): boolean {
  return (
    a.implementation === b.implementation &&
    a.order === b.order &&
    a.priorityMin === b.priorityMin &&
    a.priorityMax === b.priorityMax
  );
}

/** Whether `wide` accepts all priorities of `narrow`, and delivers them in the same order. */
export function includesPriorities(wide: Priorities, narrow: Priorities): boolean {
  const [outer, inner] = [rangeOf(wide), rangeOf(narrow)];
  if (reversesOrder(wide, narrow)) return false;
  if (outer === undefined) return true;
  return inner !== undefined && outer.min <= inner.min && outer.max >= inner.max;
}

export function reversesOrder(wide: Priorities, narrow: Priorities): boolean {
  return narrow.implementation !== "fifo" && wide.order !== narrow.order;
}

/** Returns `undefined` if any priority is accepted. */
export function rangeOf(priorities: Priorities): { min: Int64; max: Int64 } | undefined {
  const { implementation, priorityMin: min, priorityMax: max } = priorities;
  if (implementation === "fifo") return { min: 0, max: 0 };
  return min === null || max === null ? undefined : { min, max };
}
