/** Turns the `@example` of each public docstring into a program, with docs-scene.ts around it. */
import { join } from "node:path";
import type { Declaration, Docstring } from "../../../scripts/docs/library-declarations.ts";
import type { Example } from "./docs-examples.ts";
import { openScene } from "./docs-scene.ts";

// @inputs test/support/docs/docs-scene.ts

/** Examples that match one of these are compiled, but not run. */
const onlyCompiled = [
  // They need PostgreSQL, a fixed port or another node.
  /\b(client|newToken|listening)\b|\.listen\(|\.evict\(/,
  // They wait for something outside the example, or never return.
  /for await|\.(result|ask)\(|SIGTERM|^await ctx\.sleep|ctx\.restart|throw /,
];

/** One program for each example. Inherited methods count once. */
export async function docstringExamples(library: readonly Declaration[]): Promise<Example[]> {
  await using scene = await openScene();
  const docstrings = library
    .flatMap((declaration): Docstring[] => [declaration, ...declaration.members])
    .filter(({ example }) => example !== "");
  const distinct = new Map(docstrings.map((each) => [`${each.path}:${each.line}`, each]));
  return [...distinct.values()].map((each) => programOf(each, Object.keys(scene)));
}

function programOf({ path, line, example }: Docstring, variables: readonly string[]): Example {
  // `session` is both a function of the library and the usual name of a session.
  const used = variables.filter((name) => name !== "session" || !example.includes(" session("));
  const entry = path.startsWith("src/client/http/") ? "truba/browser" : "truba";
  const isRun = !onlyCompiled.some((pattern) => pattern.test(example));
  const head = [
    `import { createWriteStream } from "node:fs";`,
    `import { createServer } from "node:http";`,
    `import { pipeline } from "node:stream/promises";`,
    `import { createGzip } from "node:zlib";`,
    `import { z } from "zod";`,
    `import { connect } from "${entry}";`,
    `import { bytes, FatalError, json, open, queue, records, RetryLater, session, text, VirtualClock, workflow } from "truba";`,
    `import { type Absent, openScene } from ${JSON.stringify(join(import.meta.dirname, "docs-scene.ts"))};`,
    `declare const { client, listening, newToken }: Absent;`,
    `async function main() {`,
    `await using scene = await openScene();`,
    `const { ${used.join(", ")} } = scene;`,
  ];
  // The head takes no line of its own, so that errors have the line numbers of the source.
  const text = `${head.join(" ")} ${enclosed(example)} }\n${isRun ? "await main();" : ""}`;
  return { path, line, text, expected: [], isFragment: true };
}

/** Puts the example into the callback whose argument it uses, or else into a block. */
function enclosed(example: string): string {
  const needs = (name: string): boolean =>
    example.includes(`${name}.`) && !example.includes(`(${name})`);
  if (needs("ctx")) return `await inWorkflow(async (ctx) => { ${example}\n});`;
  if (needs("group")) return `await db.atomic((group) => { ${example}\n});`;
  return `{ ${example}\n}`;
}
