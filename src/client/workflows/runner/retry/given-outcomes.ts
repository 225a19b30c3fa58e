/**
 * The outcomes that a run's code has received in all its passes, to find the results that a retry
 * has changed. A *tick* numbers the events in the order in which they were given, or given again.
 */

interface Outcome {
  /** The key of its call. */
  readonly key: string;
  /** `undefined` for an error. */
  readonly result: string | undefined;
  readonly tick: number;
  /** The tick at which a retry has taken it back. */
  until: number;
}

export class GivenOutcomes {
  #count = 0;
  /** These two are by place, and have the last time that the event was given. */
  readonly #ticks: number[] = [];
  readonly #outcomes = new Map<number, Outcome>();
  readonly #byCall = new Map<string, Outcome[]>();
  /** Those of the calls with a result that another outcome has replaced. */
  readonly #varied = new Set<readonly Outcome[]>();

  /** Without `outcome`, the event has none, or is given again. */
  give(
    place: number,
    outcome: Pick<Outcome, "key" | "result"> | undefined = this.#outcomes.get(place),
  ): void {
    const tick = (this.#ticks[place] = this.#count++);
    if (outcome === undefined) return;
    const given = { ...outcome, tick, until: Infinity };
    const ofCall = this.#byCall.get(given.key) ?? [];
    ofCall.push(given);
    this.#byCall.set(given.key, ofCall);
    this.#outcomes.set(place, given);
    if (ofCall.some(({ result }) => result !== undefined && result !== given.result))
      this.#varied.add(ofCall);
  }

  takeBack(places: readonly number[]): void {
    for (const outcome of places.flatMap((place) => this.#outcomes.get(place) ?? []))
      outcome.until = Math.min(outcome.until, this.#count);
  }

  /** -1 for the start of the code. */
  tickOf(place: number): number {
    return this.#ticks[place] ?? -1;
  }

  /** Whether a result that the code had at the tick `earlier` was replaced by another outcome by `now`. */
  hasChanged({ earlier, now }: { readonly earlier: number; readonly now: number }): boolean {
    return [...this.#varied].some((outcomes) => {
      const before = outcomes.find(({ tick, until }) => tick <= earlier && earlier < until);
      return (
        before?.result !== undefined &&
        before.result !== outcomes.findLast(({ tick }) => tick <= now)?.result
      );
    });
  }
}
