/**
 * Within a map, only the first and the last attempt of a call get a record. The others are counted
 * in a note of the run, which each change replaces, so an outage cannot fill the history.
 */
import { must } from "../../../../base/assert.ts";
import { limits } from "../../../../base/limits.ts";
import { type AttemptCount, attemptCountsIn } from "../../../../protocol/workflow-history.ts";
import { type Call, type CallTree, stopperOf } from "../calls/call-tree.ts";
import type { CallOutcome } from "./event-encoder.ts";
import type { Replay } from "../replay/replay.ts";
import type { Turns } from "./turns.ts";

/** Call it after the replay, with the note of the delivery. */
export function restoreAttemptCounts({ calls, order }: Replay, note: string | undefined): void {
  const byPlace = note === undefined ? undefined : attemptCountsIn(note);
  for (const call of calls.index.work.list()) {
    const place = call.places.at(-1);
    if (place === undefined) continue;
    const [counted, last] = [byPlace?.get(place), order.events[place]];
    if (counted !== undefined) call.omitAttempts(counted);
    // A run from the cache may have a count that the node has lost.
    else if (call.omitted > 0 && last?.event === "attempt")
      call.omitAttempts({ count: 0, untilMs: last.untilMs });
  }
}

/** Returns false if the attempt needs a record. */
export function maybeCountAttempt(
  { calls, turns }: { readonly calls: CallTree; readonly turns: Turns },
  call: Call,
  happened: CallOutcome,
): boolean {
  if (happened.event !== "attempt" || call.scope.item === undefined) return false;
  if (call.attempts === 0 || happened.isLast || stopperOf(call) !== undefined) return false;
  const others = calls.index.work.list().filter((each) => each.omitted > 0 && each !== call);
  if (others.length >= limits.mapConcurrencyMax) return false;
  call.omitAttempts({ count: call.omitted + 1, untilMs: happened.untilMs });
  const counts = [...others, call].map(({ places, omitted, untilMs }): AttemptCount => [
    must(places.at(-1)),
    omitted,
    Math.ceil(untilMs),
  ]);
  turns.noteAttempts(JSON.stringify(counts));
  return true;
}
