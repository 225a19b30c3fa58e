/**
 * Asserts are for our bugs; coded errors (`errors.ts`) are for bad input, a full disk or a lost
 * peer. Asserts stay on in production: after a broken invariant nothing more may be acknowledged.
 */

/** Thrown when an invariant of the program itself is broken. Never caught to go on. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Throws {@link AssertionError} unless the condition holds. One condition per call. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Returns the value. Throws {@link AssertionError} on `undefined` and `null`. */
export function must<T>(
  value: T | undefined | null,
  message = "a value that must exist is missing",
): T {
  if (value === undefined || value === null) throw new AssertionError(message);
  return value;
}

/** Closes a `switch` over a union: the compiler refuses a case that was forgotten. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
