/** Explains a failed `import()` of code that needs CommonJS packages. */
import { TrubaError, errorText } from "./errors.ts";

/** They cannot load Node's modules after esbuild has bundled them into an ES module. */
export function unloadable(cause: unknown): never {
  const text = `cannot load the server: ${errorText(cause)}; if this program is bundled, mark "truba" as external`;
  throw new TrubaError("BADCONFIG", text, { cause });
}
