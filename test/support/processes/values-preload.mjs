/**
 * Preloaded into `truba serve`, whose node then gets the value options in this module's URL. The
 * program has no flag for them, so this wraps `Node.open` in the chunk of the build that has it.
 */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

// @inputs none

const [, main = "", command] = process.argv;

if (command === "serve") {
  const values = JSON.parse(new URL(import.meta.url).searchParams.get("values") ?? "");
  const folder = join(main, "..", "..", "chunks");
  const chunk = readdirSync(folder)
    .map((name) => join(folder, name))
    .find((path) => readFileSync(path).includes("\nvar Node = class"));
  if (chunk === undefined) throw new Error(`no file in ${folder} defines the class Node`);
  const { Node } = await import(pathToFileURL(chunk).href);
  const open = Node.open.bind(Node);
  /** @type {(environment: unknown, options: object) => unknown} */
  Node.open = (environment, options) => open(environment, { ...options, values });
}
