/** Random numbers that are the same on every node and in every replay. */
import type { Moment } from "./machine.ts";

/** From 0 to below 1, and different for each item of an operation (MurmurHash3 finalizer). */
export function jitterOf({ seed, number }: Moment, item: number): number {
  let hash = seed | 0;
  for (const value of [number, Math.floor(number / 0x1_0000_0000), item]) {
    hash ^= value | 0;
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    hash ^= hash >>> 16;
  }
  return (hash >>> 0) / 0x1_0000_0000;
}
