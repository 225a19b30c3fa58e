/** The errors that a run's code has received, and what a retry must skip to repeat their calls. */
import type { Call, CallTree } from "./call-tree.ts";

export interface Failure {
  /** The call in which the error began. */
  readonly call?: Call | undefined;
  readonly places: readonly number[];
  /** Work was undone because of it, so it cannot be repeated. */
  readonly isFinal: boolean;
}

export interface RetryPlan {
  readonly skips: readonly number[];
  /** The code has made calls since the failure. Their records may or may not depend on it. */
  readonly isDoubtful: boolean;
}

export class Failures {
  /** The code's own rollback has run an undo. */
  hasRolledBack = false;
  readonly #calls: CallTree;
  readonly #byError = new Map<unknown, Failure>();
  /** Each with the number of calls that the code had made before it. */
  readonly #all: { readonly failure: Failure; readonly callsCount: number }[] = [];

  constructor(calls: CallTree) {
    this.#calls = calls;
  }

  /** Whether the code has received an error, or has undone work. */
  get hasAny(): boolean {
    return this.#byError.size > 0 || this.hasRolledBack;
  }

  get hasSeveral(): boolean {
    return this.#byError.size > 1;
  }

  add(failure: Failure, error?: unknown): void {
    if (error !== undefined) this.#byError.set(error, failure);
    this.#all.push({ failure, callsCount: this.#calls.count });
  }

  /** Finds the failure that threw this error or its `cause`. */
  of(error: unknown): Failure | undefined {
    return this.#byError.get(error) ?? this.#byError.get((Object(error) as Error).cause);
  }

  /** Repeats the call that threw `error`, and all that failed after the code's last call. */
  planRetry(error: unknown): RetryPlan | undefined {
    const origin = this.of(error);
    const last = this.#all.flatMap(({ failure, callsCount }) =>
      callsCount === this.#calls.count ? failure : [],
    );
    // Code that throws an error of its own after a rollback has caught one too.
    const hasGivenUp = this.hasRolledBack && this.#byError.size > 0 && last.length === 0;
    if (origin?.isFinal ?? hasGivenUp) return undefined;
    const repeated = [...last.filter(({ isFinal }) => !isFinal), ...(origin ? [origin] : [])];
    const skips = [...new Set(repeated.flatMap(({ places }) => places))];
    return { skips, isDoubtful: origin !== undefined && !last.includes(origin) };
  }
}
