/** What waiters know of the work in a partition: from the local state, or from a host's hints. */
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, errorOutcome, outcomeOf } from "../machines/outcome.ts";
import { noQueue } from "../machines/queues/queue-admin.ts";
import type { MachineStack } from "../machines/stack.ts";

/** The queue, or kinds of sessions, that a waiter takes from. */
export type WorkSource = { readonly queue: string } | { readonly kinds: readonly string[] };

export interface WorkView {
  /** Whether the other answers about this source mean anything yet. */
  isKnown(source: WorkSource): boolean;
  /** Why the waiters of this source wait in vain, if they do. */
  missing(source: WorkSource): ErrorOutcome | undefined;
  readyCount(queue: string): number;
  mayPrefetchNext(queue: string): boolean;
  /** Log time at which the first stored session of these kinds is due; Infinity if none. */
  nextStored(kinds: readonly string[]): number;
  /** Due sessions of these kinds, as far as one take needs to know. Hints do not count them. */
  dueCount?(kinds: readonly string[], nowMs: number): number;
}

/** The outcome of a forwarded write whose link broke. A waiter treats it as an empty pop. */
export const hostLost = errorOutcome(
  "UNKNOWNOUTCOME",
  "the write was forwarded to another node, and the link to it ended before the answer came",
);

/** A local waiter has been checked when it entered, so only a deletion concerns it. */
export function localWork({ queues, sessions }: MachineStack): WorkView {
  return {
    isKnown: () => true,
    missing: (source) =>
      "queue" in source && isMissing(queues, source.queue) ? queueDeleted(source.queue) : undefined,
    readyCount: (queue) => queues.readyCount(queue),
    mayPrefetchNext: (queue) => queues.mayPrefetchNext(queue),
    nextStored: (kinds) => sessions.nextStored(kinds),
    dueCount: (kinds, nowMs) =>
      kinds.reduce((sum, kind) => sum + sessions.dueCount(kind, nowMs, limits.takeMaxCount), 0),
  };
}

export function queueDeleted(queue: string): ErrorOutcome {
  return errorOutcome("NOQUEUE", `queue ${JSON.stringify(queue)} was deleted`);
}

/** NOQUEUE or NOKIND, if the state lacks the source. */
export function missingIn(stack: MachineStack, source: WorkSource): ErrorOutcome | undefined {
  if ("queue" in source)
    return isMissing(stack.queues, source.queue) ? noQueue(source.queue) : undefined;
  try {
    for (const kind of source.kinds) stack.sessions.mustHaveKind(kind);
    return undefined;
  } catch (error) {
    return outcomeOf(error);
  }
}

export function keyOf(source: WorkSource): string {
  return "queue" in source ? `queue ${source.queue}` : `kinds ${source.kinds.join(",")}`;
}

/** `default` is created by its first push. */
function isMissing(queues: MachineStack["queues"], queue: string): boolean {
  return queue !== "default" && !queues.has(queue);
}
