/**
 * Reads a page's file from the checkout. The build replaces this module by one that contains the
 * files (scripts/build/bundle.mjs), so that they survive an application's bundler.
 */
import { readFileSync } from "node:fs";
import { TrubaError, systemErrorCode } from "../../base/errors.ts";

// @inputs web/ web/main.tsx web/exercise/main.tsx scripts/build/bundle.mjs docs/reference/errors.md

/** `path` is relative to the repository. */
export function readServedFile(path: string): Buffer {
  try {
    return readFileSync(new URL(`../../../${path}`, import.meta.url));
  } catch (error) {
    if (systemErrorCode(error) !== "ENOENT") throw error;
    throw new TrubaError("NOROUTE", `${path} is missing; run npm run build`);
  }
}
