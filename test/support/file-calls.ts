/** Replaces calls of `node:fs` for one test, to imitate a mount or to act between two calls. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";

/** `replacement` gets the real call, bound to its arguments, and then those arguments. */
export function replaceFileCall<Result>(
  t: TestContext,
  name: Extract<keyof typeof fs, `${string}Sync`>,
  replacement: (real: () => Result, ...given: unknown[]) => Result,
): void {
  const real = fs[name] as (...given: unknown[]) => Result;
  const set = (call: unknown): void => {
    Object.assign(fs, { [name]: call });
    syncBuiltinESMExports();
  };
  set((...given: unknown[]) => replacement(() => real(...given), ...given));
  t.after(() => set(real));
}
