/** The errors that a workflow's code throws or catches. */

/**
 * Thrown by a step, it skips the remaining attempts.
 *
 * ```ts
 * await ctx.step("charge", () => { throw new FatalError("the card was declined"); });
 * ```
 */
export class FatalError extends Error {
  override readonly name = "FatalError";
}

/** What the calls of a cancelled run throw. Its finished steps are undone when its code ends. */
export class Cancelled extends Error {
  override readonly name = "Cancelled";

  constructor() {
    super("the run was cancelled");
  }
}
