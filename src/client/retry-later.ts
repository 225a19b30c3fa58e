/** The error with which a handler chooses the time of its next attempt. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { recognizeCopies } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { delayMsOf, type Duration } from "./duration.ts";

/**
 * Throw this from a step, or from the handler of a task or session, to replace the back-off with
 * `delay`. The attempt counts as failed, like any other.
 * @example await ctx.step("charge", () => { throw new RetryLater("rate limited", "40s"); });
 */
export class RetryLater extends Error {
  override readonly name: string = "RetryLater";
  readonly delayMs: number;

  /** Throws TrubaError BADVALUE unless `delay` is a duration of at most ten years. */
  constructor(message: string, delay: Duration, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.delayMs = delayMsOf(delay, "the delay of RetryLater");
    if (this.delayMs > limits.delayMaxMs)
      throw new TrubaError(
        "BADVALUE",
        `the delay of RetryLater is ${shown(delay)}; the limit is ten years`,
      );
  }
}

recognizeCopies(RetryLater, "RetryLater");
