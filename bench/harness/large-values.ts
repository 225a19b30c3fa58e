/** Shared by the benchmarks with gigabytes of values. */
import { randomBytes } from "node:crypto";
import { inFlight } from "./callers.ts";

const IN_FLIGHT = 64;

/** The values are incompressible, and different for each number. */
export function numberedValues(valueBytes: number): (number: number) => Buffer {
  const noise = randomBytes(valueBytes + 1_000_003);
  return (number) => {
    const value = Buffer.from(noise.subarray(number % 1_000_003).subarray(0, valueBytes));
    value.writeUInt32LE(number);
    return value;
  };
}

export async function times(
  total: number,
  step: (index: number) => Promise<unknown>,
): Promise<void> {
  await inFlight(total, IN_FLIGHT, step);
}
