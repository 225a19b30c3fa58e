/**
 * Whether a history is linearizable (Herlihy, Wing 1990). Each operation must fit between its call
 * and its answer, in an order where a sequential model gives the same answers. The search is that
 * of Wing and Gong (1993) with the memoization of Lowe (2017). It goes depth first, and visits each
 * pair of done operations and state once. Three things keep it near linear on correct histories:
 *
 *     a read is linearized as early as possible, since delaying it never helps
 *     ranks: where answers tell the order of some operations, only the lowest is tried
 *     operations of unknown outcome are tried last, and interchangeable ones count as one
 */
import { must } from "../../../src/base/assert.ts";

/** The sequential specification of an object. */
export interface SequentialModel<State, Action> {
  readonly initial: State;
  /**
   * The possible states after the action. Empty if the action cannot produce its recorded answer in
   * this state.
   */
  step(state: State, action: Action): readonly State[];
  /** Returns the same text for equal states. */
  textOf(state: State): string;
}

export interface TimedAction<Action> {
  readonly action: Action;
  /** Measured in events of the run, which gives one order across all clients. */
  readonly invoked: number;
  /** Infinity: its outcome is unknown; it takes effect some time after `invoked`, or never. */
  readonly returned: number;
  /**
   * Whether the operation, given its answer, is read-only in every state. It can only narrow the
   * set of possible states.
   */
  readonly looks?: boolean;
  /** Ranked operations happened in rising order, as their answers say. */
  readonly rank?: number;
  /**
   * For operations with an unknown outcome: equal for actions that are interchangeable in every
   * state.
   */
  readonly kind?: string;
}

export type Verdict =
  | { readonly kind: "linearizable" }
  /**
   * Describes the furthest point of the search: the number of operations linearized, the state
   * there, and the candidates for the next operation.
   */
  | {
      readonly kind: "violated";
      readonly done: number;
      readonly state: string;
      readonly next: readonly number[];
    }
  /** The search reached its step limit. */
  | { readonly kind: "undecided" };

export const stepsMaxDefault = 200_000;

export function checkLinearizable<State, Action>(
  model: SequentialModel<State, Action>,
  history: readonly TimedAction<Action>[],
  stepsMax = stepsMaxDefault,
): Verdict {
  return new Search(model, history).run(stepsMax);
}

/** An operation whose answer is known. */
interface Known<Action> extends TimedAction<Action> {
  /** Index in the history. */
  readonly place: number;
}

/** A set of interchangeable unanswered operations. */
interface Optional<Action> {
  readonly action: Action;
  /** Invocation times, ascending. */
  readonly invoked: readonly number[];
}

interface Choice<State> {
  readonly state: State;
  readonly text: string;
  /** Index of a known operation, or -1 - index of an optional one. */
  readonly which: number;
}

interface Frame<State> {
  readonly choices: readonly Choice<State>[];
  at: number;
  /** The operation that led here. */
  readonly by: number;
}

class Search<State, Action> {
  readonly #model: SequentialModel<State, Action>;
  /** In invocation order. */
  readonly #known: readonly Known<Action>[];
  readonly #optional: readonly Optional<Action>[];
  /** Indices of the ranked operations, in rank order. */
  readonly #ranked: readonly number[];
  /** Each known operation's index in `#ranked`, or Infinity if it has no rank. */
  readonly #rankedAt: readonly number[];
  readonly #done: Uint8Array;
  readonly #taken: number[];
  #doneCount = 0;
  /** All known operations below this index are linearized. */
  #low = 0;
  #rankedLow = 0;
  /** Done operations and state → the fewest optional operations that led there. */
  readonly #visited = new Map<string, number[][]>();
  #furthest = -1;
  #furthestState = "";
  #furthestNext: readonly number[] = [];

  constructor(model: SequentialModel<State, Action>, history: readonly TimedAction<Action>[]) {
    this.#model = model;
    const placed = history.map((operation, place) => ({ ...operation, place }));
    this.#known = placed
      .filter(({ returned }) => returned !== Infinity)
      .sort((a, b) => a.invoked - b.invoked);
    this.#optional = groupInterchangeable(history);
    this.#ranked = this.#known
      .map((_, index) => index)
      .filter((index) => this.#rank(index) !== undefined)
      .sort((a, b) => (this.#rank(a) ?? 0) - (this.#rank(b) ?? 0));
    const rankedAt = this.#known.map(() => Infinity);
    for (const [at, index] of this.#ranked.entries()) rankedAt[index] = at;
    this.#rankedAt = rankedAt;
    this.#done = new Uint8Array(this.#known.length);
    this.#taken = this.#optional.map(() => 0);
  }

  run(stepsMax: number): Verdict {
    const { initial } = this.#model;
    const stack: Frame<State>[] = [this.#frame(initial, this.#model.textOf(initial), 0)];
    for (let steps = 0; steps < stepsMax; steps++) {
      if (this.#doneCount === this.#known.length) return { kind: "linearizable" };
      const frame = must(stack.at(-1));
      const choice = frame.choices[frame.at++];
      if (choice === undefined) {
        stack.pop();
        if (stack.length === 0) return this.#violation();
        this.#undo(frame.by);
        continue;
      }
      this.#do(choice.which);
      if (this.#isNew(choice.text))
        stack.push(this.#frame(choice.state, choice.text, choice.which));
      else this.#undo(choice.which);
    }
    return { kind: "undecided" };
  }

  #violation(): Verdict {
    return {
      kind: "violated",
      done: Math.max(0, this.#furthest),
      state: this.#furthestState,
      next: this.#furthestNext,
    };
  }

  #frame(state: State, text: string, by: number): Frame<State> {
    const candidates: number[] = [];
    const before = this.#candidates(candidates);
    if (this.#doneCount > this.#furthest) {
      this.#furthest = this.#doneCount;
      this.#furthestState = text;
      this.#furthestNext = candidates.map((index) => must(this.#known[index]).place);
    }
    return { choices: this.#choices(state, text, candidates, before), at: 0, by };
  }

  /**
   * Collects the known operations whose times allow them to go next. Returns the moment before
   * which the next operation must have been invoked.
   */
  #candidates(candidates: number[]): number {
    let before = Infinity;
    for (let index = this.#low; index < this.#known.length; index++) {
      const { invoked, returned } = must(this.#known[index]);
      if (invoked > before) break;
      if (this.#done[index] === 1) continue;
      candidates.push(index);
      before = Math.min(before, returned);
    }
    return before;
  }

  #choices(
    state: State,
    text: string,
    candidates: readonly number[],
    before: number,
  ): Choice<State>[] {
    const choices: Choice<State>[] = [];
    const lowest = this.#ranked[this.#rankedLow];
    const rankMax = lowest === undefined ? Infinity : (this.#rank(lowest) ?? Infinity);
    for (const index of candidates) {
      const { action, rank, looks } = must(this.#known[index]);
      if (rank !== undefined && rank > rankMax) continue;
      for (const next of this.#model.step(state, action)) {
        const choice = { state: next, text: this.#model.textOf(next), which: index };
        if (looks === true && choice.text === text) return [choice];
        choices.push(choice);
      }
    }
    for (const [index, { action, invoked }] of this.#optional.entries()) {
      const free = invoked[must(this.#taken[index])];
      if (free === undefined || free > before) continue;
      for (const next of this.#model.step(state, action)) {
        const choice = { state: next, text: this.#model.textOf(next), which: -1 - index };
        if (choice.text !== text) choices.push(choice);
      }
    }
    return choices;
  }

  #rank(index: number): number | undefined {
    return must(this.#known[index]).rank;
  }

  #do(which: number): void {
    if (which < 0) {
      this.#taken[-1 - which] = must(this.#taken[-1 - which]) + 1;
      return;
    }
    this.#done[which] = 1;
    this.#doneCount++;
    while (this.#done[this.#low] === 1) this.#low++;
    while (this.#rankedLow < this.#ranked.length && this.#isDone(this.#ranked[this.#rankedLow]))
      this.#rankedLow++;
  }

  #undo(which: number): void {
    if (which < 0) {
      this.#taken[-1 - which] = must(this.#taken[-1 - which]) - 1;
      return;
    }
    this.#done[which] = 0;
    this.#doneCount--;
    this.#low = Math.min(this.#low, which);
    this.#rankedLow = Math.min(this.#rankedLow, must(this.#rankedAt[which]));
  }

  #isDone(index: number | undefined): boolean {
    return index !== undefined && this.#done[index] === 1;
  }

  /**
   * Memoizes the current search state. Returns true if it is new, or if every earlier visit used
   * more of some optional operation.
   */
  #isNew(text: string): boolean {
    let key = `${this.#low}`;
    let seen = this.#low;
    for (let index = this.#low; seen < this.#doneCount; index++) {
      if (this.#done[index] !== 1) continue;
      key += `,${index}`;
      seen++;
    }
    key += `|${text}`;
    const before = this.#visited.get(key);
    const taken = [...this.#taken];
    if (before === undefined) {
      this.#visited.set(key, [taken]);
      return true;
    }
    const isWorse = before.some((other) =>
      other.every((count, index) => count <= must(taken[index])),
    );
    if (!isWorse) before.push(taken);
    return !isWorse;
  }
}

function groupInterchangeable<Action>(history: readonly TimedAction<Action>[]): Optional<Action>[] {
  const kinds = new Map<string, { action: Action; invoked: number[] }>();
  for (const [index, { action, invoked, returned, kind }] of history.entries()) {
    if (returned !== Infinity) continue;
    const name = kind ?? `#${index}`;
    const same = kinds.get(name);
    if (same === undefined) kinds.set(name, { action, invoked: [invoked] });
    else same.invoked.push(invoked);
  }
  for (const { invoked } of kinds.values()) invoked.sort((a, b) => a - b);
  return [...kinds.values()];
}
