/** Lets tests and benchmarks change which values stay on disk, and how many are cached. */
import { TrubaError } from "../base/errors.ts";

/** The data keeps its threshold when it is opened without these options. */
export interface ValueOptions {
  /** Values of at least this size become references. */
  readonly minBytes: number;
  /** Overrides the size of the cache. */
  readonly cacheBytes?: number | undefined;
}

/** Holds `MIN-BYTES` or `MIN-BYTES,CACHE-BYTES`. */
export const testValuesVariable = "TRUBA_TEST_VALUES";

/** Throws TrubaError BADCONFIG. */
export function testValueOptions(
  variables: Readonly<Record<string, string | undefined>>,
): ValueOptions | undefined {
  const text = variables[testValuesVariable] ?? "";
  if (text === "") return undefined;
  const [, min, cache] = /^([1-9]\d{0,8})(?:,(\d+))?$/.exec(text) ?? [];
  if (min === undefined)
    throw new TrubaError(
      "BADCONFIG",
      `${testValuesVariable} is ${JSON.stringify(text)}; it must be a size from 1 byte, optionally followed by a comma and the size of the cache`,
    );
  return { minBytes: Number(min), cacheBytes: cache === undefined ? undefined : Number(cache) };
}
