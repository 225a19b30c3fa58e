/** Selects the pushes or atomic groups that a run sends together. */
import type { Call, Scope } from "../calls/call-tree.ts";
import type { AtomicAsk, TaskAsk } from "../calls/asks.ts";

export type AtomicCall = Call<AtomicAsk> | Call<TaskAsk>;

/** Whether the call has a group that is still to be applied. */
export function isAtomic(call: Call): call is AtomicCall {
  return call.type === "atomic" || (call.type === "task" && call.begun === undefined);
}

interface Candidates {
  /** The startable calls after the first of the batch, in the order of their calls. */
  readonly later: readonly AtomicCall[];
  readonly maxCount: number;
  readonly isReady: (call: AtomicCall) => boolean;
}

/**
 * The next pushes to one queue. They are applied all or none, so each follows the one before it.
 * None passes an atomic group of its own item, or one outside maps.
 */
export function pushBatch(first: Call<TaskAsk>, candidates: Candidates): Call<TaskAsk>[] {
  const batch = [first];
  const waiting = new Set<Scope | undefined>();
  for (const call of candidates.later) {
    if (batch.length === candidates.maxCount || waiting.has(undefined)) break;
    if (call.type === "atomic") waiting.add(call.scope.item);
    else if (call.push.queue !== first.push.queue) continue;
    else if (waiting.has(call.scope.item) || !candidates.isReady(call)) break;
    else batch.push(call);
  }
  return batch;
}

/**
 * The next atomic group of each item. These are applied independently, so a batch must not have two
 * of one item, nor any outside maps: the failure of one may keep the next from being applied.
 */
export function groupBatch(first: Call<AtomicAsk>, candidates: Candidates): Call<AtomicAsk>[] {
  const batch = [first];
  const seen = new Set([first.scope.item]);
  for (const call of candidates.later) {
    const isNextOfItem = !seen.has(call.scope.item);
    seen.add(call.scope.item);
    if (batch.length === candidates.maxCount || seen.has(undefined)) break;
    if (isNextOfItem && call.type === "atomic" && candidates.isReady(call)) batch.push(call);
  }
  return batch;
}
