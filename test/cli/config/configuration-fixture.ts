/** Loads configurations from in-memory text for tests. */
import assert from "node:assert/strict";
import type { ConfigurationFiles } from "../../../src/cli/config/configuration-file.ts";
import { loadConfiguration } from "../../../src/cli/config/configuration.ts";
import type { LoadedConfiguration } from "../../../src/cli/config/configuration.ts";

/** Files that exist in memory only. */
export function filesOf(
  contents: Readonly<Record<string, string | Uint8Array>>,
): ConfigurationFiles {
  return {
    read: (path) => (Object.hasOwn(contents, path) ? Buffer.from(contents[path] ?? "") : undefined),
  };
}

interface Given {
  readonly flags?: Record<string, unknown>;
  readonly unplaced?: readonly string[];
  readonly environment?: Record<string, string>;
  readonly file?: string | Uint8Array;
  /** Contents of other files, by path. */
  readonly others?: Readonly<Record<string, string>>;
}

/** Loads with `file` as truba.yaml. */
export function load({
  flags = {},
  unplaced = [],
  environment = {},
  file,
  others = {},
}: Given): LoadedConfiguration {
  const files = filesOf(file === undefined ? others : { "truba.yaml": file, ...others });
  return loadConfiguration({ flags, unplaced, environment, files, isForNode: true });
}

/** Returns each problem in its printed form. */
export function problems(given: Given): string[] {
  return load(given).problems.map(({ source, text }) => `${source}: ${text}`);
}

/** Asserts that the first problem matches. */
export function refuses(given: Given, problem: RegExp): void {
  const [first] = problems(given);
  assert.ok(first !== undefined, `no problem in ${JSON.stringify(given)}`);
  assert.match(first, problem);
}
