/** The next kept event of each open call, in the order that the events had before the retry. */
import { must } from "../../../../base/assert.ts";
import type { HistoryOrder } from "../../../../protocol/history-order.ts";
import type { Call } from "../calls/call-tree.ts";

interface KeptEvent {
  readonly call: Call;
  readonly place: number;
  readonly position: number;
}

export class KeptEvents {
  readonly #order: HistoryOrder;
  /** Last first, unless {@link #isSorted} is false. */
  readonly #events: KeptEvent[] = [];
  #isSorted = true;

  constructor(order: HistoryOrder) {
    this.#order = order;
  }

  /** Call it for each call that is open or is made. */
  add(call: Call): void {
    const [place] = this.#order.keptOf(call.key);
    if (place === undefined || call.state === "closed") return;
    const position = must(this.#order.kept.get(place));
    this.#isSorted &&= position < (this.#events.at(-1)?.position ?? Infinity);
    this.#events.push({ call, place, position });
  }

  first(fits: (call: Call, place: number) => boolean): KeptEvent | undefined {
    const isOver = ({ call, place }: KeptEvent): boolean =>
      call.state === "closed" || !this.#order.kept.has(place);
    for (;;) {
      if (!this.#isSorted) this.#events.sort((a, b) => b.position - a.position);
      this.#isSorted = true;
      const at = this.#events.findLastIndex((each) => isOver(each) || fits(each.call, each.place));
      const event = this.#events[at];
      if (event === undefined || !isOver(event)) return event;
      this.#events.splice(at, 1);
      this.add(event.call);
    }
  }
}
