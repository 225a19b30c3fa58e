/** Numbered test data. */
import { partitionOfSlot, slotOfAscii } from "../../src/slots/slots.ts";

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

/** Returns the first of the names STEM0, STEM1, … that belongs to the partition. */
export function nameInPartition(
  stem: string,
  place: { partition: number; partitions: number },
): string {
  for (let number = 0; ; number++) {
    const name = `${stem}${number}`;
    if (partitionOfSlot(slotOfAscii(name), place.partitions) === place.partition) return name;
  }
}
