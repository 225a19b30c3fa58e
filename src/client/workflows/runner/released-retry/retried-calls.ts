/**
 * Relates the open calls of a retried run to their past. It outlasts a delivery, since a retry may
 * open thousands of calls.
 */
import { must } from "../../../../base/assert.ts";
import type { Call } from "../calls/call-tree.ts";
import type { Replay } from "../replay/replay.ts";
import { KeptEvents } from "./kept-events.ts";
import { type PastCall, PastCalls } from "./past-calls.ts";
import { TrialReplay } from "./trial-replay.ts";

export class RetriedCalls {
  readonly past = new PastCalls();
  /** The calls for which `key-renewal.ts` has yet to decide whether to renew the key. */
  readonly undecided = new Set<Call>();
  /** Of those, the ones that were made since `mix-ups.ts` last checked them. */
  readonly unchecked: Call[] = [];
  readonly kept: KeptEvents;
  readonly trial: TrialReplay;
  readonly #replay: Replay;

  constructor(replay: Replay) {
    this.#replay = replay;
    this.kept = new KeptEvents(replay.order);
    this.trial = new TrialReplay(replay);
    for (const call of replay.calls.open.values()) this.add(call);
  }

  /** Call it for each call that the code makes from now on. */
  add(call: Call): void {
    this.undecided.add(call);
    this.unchecked.push(call);
    this.kept.add(call);
  }

  /** Brings {@link past} up to date with the history. */
  follow(): void {
    this.past.follow(this.#replay.records, this.#replay.order.events);
  }

  /** The past of a step or task that was in doubt when the code made it again. */
  pastInDoubt({ type, key, cause, places }: Call): PastCall | undefined {
    const past = type === "step" || type === "task" ? this.past.byKey.get(key) : undefined;
    return past?.isInDoubt && places.length === 0 && must(past.used).place < this.givenAt(cause)
      ? past
      : undefined;
  }

  /** Whether the code has made a call in doubt again, after the outcome of another call than before. */
  hasOtherCause(call: Call): boolean {
    return this.past.areOfDifferentCalls(call.cause, this.pastInDoubt(call)?.cause);
  }

  /** When the code received an event: at its own place, or at that of its `reuse` note. Else -1. */
  givenAt(place: number): number {
    return this.#replay.order.applied.get(place) ?? -1;
  }
}
