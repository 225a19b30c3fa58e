/** Numbered test data. */

/** The numbers from 0 to `length` - 1. */
export const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** The numbers from 1 to `length`. */
export const oneTo = (length: number): number[] => Array.from({ length }, (_, i) => i + 1);

/** The numbers from 0 to `length` - 1, as strings. */
export const numerals = (length: number): string[] => upTo(length).map(String);

/** Returns a distinct UUID key for each number. */
export function keyOf(number: number): string {
  return `00000000-0000-4000-8000-${String(number).padStart(12, "0")}`;
}
