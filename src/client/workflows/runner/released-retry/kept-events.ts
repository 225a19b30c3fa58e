/** Finds the kept event that the code must receive next. */
import { must } from "../../../../base/assert.ts";
import type { HistoryOrder } from "../../../../protocol/history-order.ts";
import { type Call, stopperOf } from "../calls/call-tree.ts";

/** A sleep's deadline and its record read the clock one after the other. */
const sleepToleranceMs = 100;

interface KeptEvent {
  readonly call: Call;
  readonly place: number;
  /** Its rank among the kept events, by the order before the retry. */
  readonly rank: number;
}

export class KeptEvents {
  readonly #order: HistoryOrder;
  /** The next one of each open call. Last first, unless {@link #isSorted} is false. */
  readonly #events: KeptEvent[] = [];
  #isSorted = true;

  constructor(order: HistoryOrder) {
    this.#order = order;
  }

  /** Call it for each call that is open or is made. */
  add(call: Call): void {
    const [place] = this.#order.keptOf(call.key);
    if (place === undefined || call.state === "closed") return;
    const rank = must(this.#order.kept.get(place));
    this.#isSorted &&= rank < (this.#events.at(-1)?.rank ?? Infinity);
    this.#events.push({ call, place, rank });
  }

  /** The event of the lowest rank that its call can receive now. */
  first(fits: (call: Call, place: number) => boolean): KeptEvent | undefined {
    const isUsedUp = ({ call, place }: KeptEvent): boolean =>
      call.state === "closed" || !this.#order.kept.has(place);
    for (;;) {
      if (!this.#isSorted) this.#events.sort((a, b) => b.rank - a.rank);
      this.#isSorted = true;
      const at = this.#events.findLastIndex(
        (each) => isUsedUp(each) || fits(each.call, each.place),
      );
      const event = this.#events[at];
      if (event === undefined || !isUsedUp(event)) return event;
      this.#events.splice(at, 1);
      this.add(event.call);
    }
  }
}

/** Whether this call can receive its kept event at `place` now. */
export function fitsKeptEvent(call: Call, { events }: HistoryOrder, place: number): boolean {
  const event = must(events[place]);
  const { inner } = call;
  if (!("deadline" in call)) return true;
  if (stopperOf(call) !== undefined) return false;
  // All sleeps have one name, so only the same duration identifies one.
  if (call.type === "sleep" && event.event === "begun")
    return Math.abs(call.deadline(event.atMs) - must(event.untilMs)) <= sleepToleranceMs;
  if (inner === undefined) return true;
  if (event.event === "begun" || event.event === "timeout") return inner.state === "open";
  // The end of a scope fits once its function has ended in the same way as before.
  return (
    inner.stop !== undefined ||
    (inner.state === "settled" && inner.hasReturned === (event.event === "done"))
  );
}
