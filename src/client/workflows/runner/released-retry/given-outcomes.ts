/**
 * Every outcome that a run's code has received, before and after its retries, to find the results
 * that have changed. An event gets the next sequence number each time that the code receives it.
 * Unlike a rank, that number stays valid when the event is skipped.
 */

interface Outcome {
  /** The key of its call. */
  readonly key: string;
  /** `undefined` for an error. */
  readonly result: string | undefined;
  readonly sequence: number;
  /** The sequence number at which a retry has skipped it. */
  until: number;
}

export class GivenOutcomes {
  #count = 0;
  /** These two are by place. A reused event has the entry of its last reuse. */
  readonly #sequences: number[] = [];
  readonly #outcomes = new Map<number, Outcome>();
  readonly #byCall = new Map<string, Outcome[]>();
  /** The outcomes of each call whose result another outcome has replaced. */
  readonly #varied = new Set<readonly Outcome[]>();

  /** Omit `outcome` if the event ends no call, or is reused. */
  give(
    place: number,
    outcome: Pick<Outcome, "key" | "result"> | undefined = this.#outcomes.get(place),
  ): void {
    const sequence = (this.#sequences[place] = this.#count++);
    if (outcome === undefined) return;
    const given = { ...outcome, sequence, until: Infinity };
    const ofCall = this.#byCall.get(given.key) ?? [];
    ofCall.push(given);
    this.#byCall.set(given.key, ofCall);
    this.#outcomes.set(place, given);
    if (ofCall.some(({ result }) => result !== undefined && result !== given.result))
      this.#varied.add(ofCall);
  }

  skip(places: readonly number[]): void {
    for (const outcome of places.flatMap((place) => this.#outcomes.get(place) ?? []))
      outcome.until = Math.min(outcome.until, this.#count);
  }

  /** -1 for the start of the code. */
  sequenceOf(place: number): number {
    return this.#sequences[place] ?? -1;
  }

  /** Whether a result that the code had at the number `earlier` is another one at `now`. */
  hasChanged({ earlier, now }: { readonly earlier: number; readonly now: number }): boolean {
    return [...this.#varied].some((outcomes) => {
      const before = outcomes.find(({ sequence, until }) => sequence <= earlier && earlier < until);
      return (
        before?.result !== undefined &&
        before.result !== outcomes.findLast(({ sequence }) => sequence <= now)?.result
      );
    });
  }
}
