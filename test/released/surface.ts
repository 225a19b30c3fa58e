/**
 * The names that programs use, one line for each: the library's exports with their members, the
 * command line, settings, commands, routes, their fields, metrics, SQL arguments and error codes.
 * `node test/released/surface.ts > test/released/VERSION.txt` stores those of a release.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Visitor, parseSync } from "oxc-parser";
import { errorCodes } from "../../src/base/errors.ts";
import { handlerParts } from "../../src/cli/config/handler-settings.ts";
import {
  documentKeyOf,
  environmentNameOf,
  keyOf,
  optionNames,
} from "../../src/cli/config/options.ts";
import { open } from "../../src/index.ts";
import { namedPush } from "../../src/postgres/push-function.ts";
import { Field, type FieldFacts, type Fields } from "../../src/protocol/verbs/field.ts";
import { verbs } from "../../src/protocol/verbs/verbs.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import { jsonSchemaOf } from "../../src/server/http/json-schema.ts";
import { metricsTable } from "../../scripts/docs/http-tables.ts";
import { exportsOf, libraryDeclarations } from "../../scripts/docs/library-declarations.ts";
import { HttpWorld } from "../server/http/http-world.ts";
import { repository } from "../support/repository.ts";

// @inputs src/ test/released/command-line.ts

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
    ...entryPoints(),
    ...members(),
    ...exported("bullmq"),
    ...members(["src/bullmq.ts"]).map((line) => `bullmq ${line}`),
    ...commandLine(),
    ...settings(),
    ...Object.entries(verbs).flatMap(([verb, { request, response }]) => [
      ...pathsOf(request).map((path) => `request ${verb} ${path}`),
      ...pathsOf(response).map((path) => `response ${verb} ${path}`),
    ]),
    ...[...(await metricsTable()).matchAll(/`(truba_\w+)` \| (\w+)/g)].map(
      ([, name, type]) => `metric ${name} ${type}`,
    ),
    ...namedPush.options.map(
      ([name, type], index) => `sql push option ${index + 1} ${name} ${type}`,
    ),
  ];
}

function entryPoints(): readonly string[] {
  const { bin, exports } = JSON.parse(
    readFileSync(join(repository, "package.json"), "utf8"),
  ) as Record<string, object>;
  return Object.keys({ ...bin, ...exports }).map((name) => `entry ${name}`);
}

/** The options, fields and methods of the exported interfaces and classes. */
function members(entries?: string[]): readonly string[] {
  return libraryDeclarations(entries)
    .filter(({ isFunction }) => !isFunction)
    .flatMap((type) => type.members.map(({ name }) => `member ${type.name}.${name}`));
}

function commandLine(): readonly string[] {
  const args = ["test/released/command-line.ts"];
  return execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" })
    .trim()
    .split("\n");
}

/** The variables, and the keys in the sections of truba.yaml. Its other keys are the flags. */
function settings(): readonly string[] {
  const sections = {
    tokens: keysOf("tokenParts"),
    sessions: [...keysOf("kindParts"), ...Object.keys(handlerParts)],
    queues: [...keysOf("queueParts"), ...Object.keys(handlerParts)],
    documents: optionNames.flatMap((name) => documentKeyOf(name) ?? []),
  };
  return [
    ...optionNames.map((name) => `variable ${environmentNameOf(name)}`),
    ...Object.entries(sections).flatMap(([name, keys]) =>
      keys.map((key) => `setting ${name}.${key}`),
    ),
  ];
}

/** Reads a section's table from its source, since the module does not export it. */
function keysOf(constant: string): string[] {
  const file = join(repository, "src/cli/config/configuration-sections.ts");
  const keys: string[] = [];
  new Visitor({
    VariableDeclarator({ id, init }) {
      const table = init?.type === "TSAsExpression" ? init.expression : init;
      if (!("name" in id) || id.name !== constant || table?.type !== "ObjectExpression") return;
      for (const each of table.properties)
        if ("key" in each && each.key.type === "Identifier") keys.push(each.key.name);
    },
  }).visit(parseSync(file, readFileSync(file, "utf8")).program);
  return keys;
}

/** The fields at every depth, and their choices: `tasks`, `tasks.state`, `tasks.state=dead`. */
function pathsOf(fields: Fields | Field = {}): string[] {
  if (fields instanceof Field)
    return pathsBelow(fields.facts).map((path) => path.replace(/^\./, ""));
  return Object.entries(fields).flatMap(([name, { facts }]) =>
    ["", ...pathsBelow(facts)].map((path) => name + path),
  );
}

function pathsBelow(facts: FieldFacts): string[] {
  const { choices = [], item, variants = [] } = facts;
  return [
    ...choices.map((choice) => `=${choice}`),
    ...pathsOf(facts.members).map((path) => `.${path}`),
    ...(item === undefined ? variants : [item]).flatMap(pathsBelow),
  ];
}

/** The values and types that an entry point exports. */
function exported(door: string): readonly string[] {
  return exportsOf(repository, `src/${door}.ts`).map(({ name }) => `export ${door}: ${name}`);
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
  // These are listed once, under their verbs.
  const ofVerbs = new Set<unknown>(Object.values(verbs).map(({ response }) => response));
  const world = await HttpWorld.start();
  try {
    return world.routes.flatMap(({ method, path, query, body, headers = [], answers }) => {
      const fields = [query, body?.json].flatMap((schema) =>
        schema === undefined ? [] : Object.keys(jsonSchemaOf(schema).properties ?? {}),
      );
      const route = `route ${method} ${path}`;
      const answered = Object.entries(answers).flatMap(([status, answer]) => [
        status,
        ...Object.keys(answer.headers ?? {}).map((name) => `${status} header ${name}`),
        ...(ofVerbs.has(answer.json) ? [] : pathsOf(answer.json)).map(
          (field) => `${status} ${field}`,
        ),
      ]);
      const parts = [...fields, ...headers.map(({ name }) => `header ${name}`), ...answered];
      return [route, ...parts.map((part) => `${route} ${part}`)];
    });
  } finally {
    await world.stop();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  console.log([...new Set(await surface())].join("\n"));
