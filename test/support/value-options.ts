/** Lets tests and benchmarks choose which values stay on disk, and how many are cached. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { ValueOptions } from "../../src/node/start/node-start.ts";
import { repository } from "./repository.ts";

// @inputs test/support/processes/values-preload.mjs

/** Holds `MIN-BYTES` or `MIN-BYTES,CACHE-BYTES`. `truba serve` rejects it as an unknown option. */
export const testValuesVariable = "TRUBA_TEST_VALUES";

export function testValueOptions(variables = process.env): ValueOptions | undefined {
  const text = variables[testValuesVariable] ?? "";
  if (text === "") return undefined;
  const [, min, cache] = /^([1-9]\d{0,8})(?:,(\d+))?$/.exec(text) ?? [];
  if (min === undefined)
    throw new Error(`${testValuesVariable} is "${text}"; it must be MIN-BYTES[,CACHE-BYTES]`);
  return { minBytes: Number(min), cacheBytes: cache === undefined ? undefined : Number(cache) };
}

/** The variables that pass these options to a `truba serve` that is started from `dist`. */
export function valuesEnvironment(
  values: ValueOptions | undefined,
  nodeOptions = process.env["NODE_OPTIONS"] ?? "",
): { NODE_OPTIONS: string } {
  if (values === undefined) return { NODE_OPTIONS: nodeOptions };
  const preload = pathToFileURL(join(repository, "test/support/processes/values-preload.mjs"));
  preload.searchParams.set("values", JSON.stringify(values));
  return { NODE_OPTIONS: `${nodeOptions} --import ${preload.href}` };
}
