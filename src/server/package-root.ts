/** Locates the files of the installed package: package.json, dist/ and docs/. */
import { existsSync, readFileSync } from "node:fs";
import { TrubaError } from "../base/errors.ts";

/** The package's root is two levels above both src/server/ and dist/chunks/. */
export function packageFile(path: string): URL {
  return new URL(`../../${path}`, import.meta.url);
}

/** Throws TrubaError BADCONFIG if a bundler has separated this code from the package's files. */
export function packageVersion(): string {
  // import.meta is empty in a CommonJS bundle.
  const file = URL.canParse(import.meta.url) ? packageFile("package.json") : undefined;
  const text = file !== undefined && existsSync(file) ? readFileSync(file, "utf8") : "";
  const version = /"name":\s*"truba",\s*"version":\s*"([^"]+)"/.exec(text)?.[1];
  if (version !== undefined) return version;
  throw new TrubaError(
    "BADCONFIG",
    'the server cannot find the files of its package; if this program is bundled, mark "truba" as external',
  );
}
