/**
 * The order in which the code receives the events of a history. At first that is the order of their
 * places. A retry skips events, which takes them out of it. A retry up to 0.8.0 may have kept some
 * of those, and a `reuse` note puts them back at the end.
 *
 * Every replica runs this while it applies a retry, so a change of its results needs a feature level.
 */
import { type HistoryEvent, keyOfCall } from "./workflow-history.ts";

export class HistoryOrder {
  readonly events: HistoryEvent[] = [];
  /** The places of the applied events, by rank. Each maps to itself, or to its `reuse` note. */
  readonly applied = new Map<number, number>();
  /** The places of the kept events that are not reused yet, each with its rank among them. */
  readonly kept = new Map<number, number>();
  readonly #keptByCall = new Map<string, number[]>();

  constructor(events: readonly HistoryEvent[]) {
    for (const event of events) this.add(event);
  }

  add(event: HistoryEvent): void {
    const place = this.events.length;
    if (event.event === "reuse") for (const each of event.places) this.reuse(each);
    else if (event.event === "failed") this.skip(event.skips);
    else if (event.event === "rewind") {
      this.skip(event.skips);
      this.#keep(event.keeps ?? []);
    } else {
      // A call that gets a new event is running again, so its kept events no longer apply.
      if (this.kept.size > 0 && "type" in event) this.skip(this.keptOf(keyOfCall(event)));
      this.applied.set(place, place);
    }
    this.events.push(event);
  }

  /** The next record must be the note that lists this place. */
  reuse(place: number): void {
    if (this.kept.delete(place)) this.applied.set(place, this.events.length);
  }

  skip(places: readonly number[]): void {
    for (const place of places) if (!this.applied.delete(place)) this.kept.delete(place);
  }

  /** The places of the kept events of the call with this key. */
  keptOf(key: string): number[] {
    return this.#keptByCall.get(key)?.filter((place) => this.kept.has(place)) ?? [];
  }

  /** Each `rewind` event lists all kept events, also those of earlier retries. */
  #keep(places: readonly number[]): void {
    this.kept.clear();
    this.#keptByCall.clear();
    for (const place of places) {
      const event = this.events[place];
      if (event === undefined || !("type" in event)) continue;
      const ofCall = this.#keptByCall.get(keyOfCall(event)) ?? [];
      this.#keptByCall.set(keyOfCall(event), ofCall);
      ofCall.push(place);
      this.kept.set(place, this.kept.size);
    }
  }
}
