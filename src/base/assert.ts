/**
 * Assertions detect bugs in Truba; coded errors (`errors.ts`) report bad input, a full disk or a
 * lost peer. Assertions stay enabled in production, because a node with a broken invariant must not
 * acknowledge further writes.
 */

/** Thrown when an internal invariant is violated. Never catch it in order to continue. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Throws {@link AssertionError} unless the condition holds. One condition per call. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Returns the value. Throws {@link AssertionError} on `undefined` and `null`. */
export function must<T>(value: T | undefined | null, message = "a required value is missing"): T {
  if (value === undefined || value === null) throw new AssertionError(message);
  return value;
}

/** Ends an exhaustive `switch` over a union, so that the compiler reports a missing case. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
