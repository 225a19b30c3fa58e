/** The errors that a workflow's code throws or catches. */
import { recognizeCopies } from "../../base/realm.ts";

/**
 * Throw this in a step to fail it without further attempts.
 * @example await ctx.step("charge", () => { throw new FatalError("the card was declined"); });
 */
export class FatalError extends Error {
  override readonly name = "FatalError";
}

/** Thrown by `ctx` calls in a cancelled run. Completed steps are undone when the code ends. */
export class Cancelled extends Error {
  override readonly name = "Cancelled";

  constructor() {
    super("the run was cancelled");
  }
}

recognizeCopies(FatalError, "FatalError");
recognizeCopies(Cancelled, "Cancelled");
