/** The state of `repeats.ts` that outlasts a delivery, since a retry may open thousands of calls. */
import type { Call } from "../calls/call-tree.ts";
import { KeptEvents } from "./kept-events.ts";
import { PastCalls } from "./past-calls.ts";
import type { Replay } from "../replay/replay.ts";

export class RetriedCalls {
  readonly past = new PastCalls();
  /** The calls whose keys are not certain yet. */
  readonly undecided = new Set<Call>();
  /** Of those, the ones that were made since the last check for doubtful calls. */
  readonly unchecked: Call[] = [];
  readonly kept: KeptEvents;

  constructor({ calls, order }: Replay) {
    this.kept = new KeptEvents(order);
    for (const call of calls.open.values()) this.#add(call);
    calls.onAdd = (call) => this.#add(call);
  }

  #add(call: Call): void {
    this.undecided.add(call);
    this.unchecked.push(call);
    this.kept.add(call);
  }
}
