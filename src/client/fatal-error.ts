/** The error with which a handler declines further attempts. */
import { recognizeCopies } from "../base/realm.ts";

/**
 * Throw this, or a subclass, if another attempt cannot succeed. A task or a session is dead at
 * once, and a step fails without further attempts.
 * @example await ctx.step("charge", () => { throw new FatalError("the card was declined"); });
 */
export class FatalError extends Error {
  override readonly name: string = "FatalError";
}

recognizeCopies(FatalError, "FatalError");
