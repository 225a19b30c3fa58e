/**
 * The calls that were open when their scope returned. They throw `Cancelled` just before the scope
 * ends, so that their branches run `finally` and free the slots of a limiter. By then the scope is
 * closed, and a rollback in such a branch cannot undo the winner.
 *
 * In version 0.6.0 they never settled, so nothing may be awaiting those branches. Their rejections
 * must not end the process, however late they come. A worker that cannot prevent that leaves its
 * losers unsettled, and the history records the choice.
 */
import { assert } from "../../../../base/assert.ts";
import { canQuietRejections, withQuietRejections } from "../../../../base/quiet-rejections.ts";
import type { Call, Scope } from "../calls/call-tree.ts";

export class Losers {
  readonly #unsettled = new Map<Call, () => Error>();
  /** `loud` is the replay of such a history on a runtime without promise hooks. */
  #settling: "never" | "quiet" | "loud" = "never";

  get hasUnsettled(): boolean {
    return this.#unsettled.size > 0;
  }

  add(call: Call, error: () => Error): void {
    this.#unsettled.set(call, error);
  }

  /** Whether the event that closes these calls must have `settlesLosers`. */
  shouldEnable(calls: readonly Call[]): boolean {
    if (this.#settling !== "never") return false;
    return (
      calls.some(({ inner }) => inner && this.#within(inner).length > 0) && canQuietRejections()
    );
  }

  /** Applies `settlesLosers`, which holds for the rest of the history. */
  enable(): void {
    this.#settling = canQuietRejections() ? "quiet" : "loud";
  }

  maybeReject(closed: Scope): boolean {
    assert(closed.state === "closed", "losers throw before their scope is closed");
    if (this.#settling === "never") return false;
    const losers = this.#within(closed);
    for (const [call, error] of losers) {
      this.#unsettled.delete(call);
      call.reject(error());
    }
    return losers.length > 0;
  }

  /** Everything that lets the code go on must run in here. */
  guard(settle: () => void): void {
    if (this.#settling === "quiet") withQuietRejections(settle);
    else settle();
  }

  #within(scope: Scope): [Call, () => Error][] {
    return [...this.#unsettled].filter(([call]) => scope.contains(call));
  }
}
