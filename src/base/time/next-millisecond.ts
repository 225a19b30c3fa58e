/** A wait for the time that the program's own code sees, whichever clock a database uses. */

/** Enough for some milliseconds. The fake timers of a test never advance. */
const checksMaxCount = 200_000;

/** Blocks until `Date.now()` has changed. */
export function awaitNextMillisecond(): void {
  const startMs = Date.now();
  for (let left = checksMaxCount; left > 0 && Date.now() === startMs; left--);
}
