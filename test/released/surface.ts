/**
 * The names that programs use: exports, methods of the library, flags, commands with their words,
 * routes with their fields, error codes. One line for each. `node --import tsx
 * test/released/surface.ts > test/released/VERSION.txt` stores those of a version that is released.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { errorCodes } from "../../src/base/errors.ts";
import { keyOf, optionNames } from "../../src/cli/config/options.ts";
import { open } from "../../src/index.ts";
import { commandTable } from "../../src/server/command-table.ts";
import { jsonSchemaOf } from "../../src/server/http/json-schema.ts";
import { exportsOf } from "../../scripts/library-declarations.ts";
import { HttpWorld } from "../server/http/http-world.ts";

export async function surface(): Promise<readonly string[]> {
  return [
    ...exported("index"),
    ...exported("browser"),
    ...(await methods()),
    ...optionNames.map((name) => `flag --${keyOf(name)}`),
    ...commandTable().flatMap(({ name, arguments: given = [], subcommands = [] }) => [
      `command ${name}`,
      ...given.map(({ usage }) => `command ${name} ${usage.replace(/^\[(\w+).*$/, "$1")}`),
      ...subcommands.map((each) => `command ${name} ${each.name}`),
    ]),
    ...(await routes()),
    ...errorCodes.map((code) => `error ${code}`),
  ];
}

/** The values and types that an entry point exports. */
function exported(door: string): readonly string[] {
  const root = join(import.meta.dirname, "..", "..");
  return exportsOf(root, `src/${door}.ts`).map(({ name }) => `export ${door}: ${name}`);
}

function inheritedNames(part: object): string[] {
  const prototype = Object.getPrototypeOf(part) as object;
  if (prototype === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(prototype), ...inheritedNames(prototype)];
}

async function methods(): Promise<readonly string[]> {
  const db = await open({ memory: true } as Parameters<typeof open>[0]);
  try {
    const queue = db.queue("default");
    const parts = {
      db,
      queue,
      document: db.document("notes"),
      records: db.records(),
      sessions: db.sessions("payment"),
      workflows: db.workflows("order"),
      schedules: queue.schedules,
    };
    return Object.entries(parts).flatMap(([name, part]) =>
      inheritedNames(part)
        .filter((method) => method !== "constructor")
        .map((method) => `method ${name}.${method}`),
    );
  } finally {
    await db.close();
  }
}

async function routes(): Promise<readonly string[]> {
  const world = await HttpWorld.start();
  try {
    return world.routes.flatMap(({ method, path, query, body }) => {
      const fields = [query, body?.json].flatMap((schema) =>
        schema === undefined ? [] : Object.keys(jsonSchemaOf(schema).properties ?? {}),
      );
      const route = `route ${method} ${path}`;
      return [route, ...fields.map((field) => `${route} ${field}`)];
    });
  } finally {
    await world.stop();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  console.log([...new Set(await surface())].join("\n"));
