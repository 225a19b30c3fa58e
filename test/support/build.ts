/** The build that process tests and benchmarks run. Set `BUILT_MAIN` to use another build. */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type * as library from "../../src/index.ts";
import { repository } from "./repository.ts";

// @inputs dist

/** The built program. */
export const main = process.env["BUILT_MAIN"] ?? programIn(repository);

/** The URL of the built library. */
export const builtLibrary = libraryBeside(main);

export function programIn(checkout: string): string {
  return resolve(checkout, "dist", "cli", "main.js");
}

/** Returns the URL of the library that was built with a program. */
export function libraryBeside(program: string): string {
  return new URL("../index.js", pathToFileURL(program)).href;
}

export async function loadLibrary(program = main): Promise<typeof library> {
  return (await import(libraryBeside(program))) as typeof library;
}
