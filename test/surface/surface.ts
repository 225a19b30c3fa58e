/**
 * The names that programs use: the library's exports with their members, the command line,
 * settings, commands, routes, their fields, metrics, SQL arguments and error codes.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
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
import type { Name } from "./snapshot.ts";

// @inputs src/ test/surface/command-line.ts

export async function surface(): Promise<readonly Name[]> {
  const metrics = [...(await metricsTable()).matchAll(/`(truba_\w+)` \| (\w+)/g)];
  return [
    ...entryPoints(),
    ...exported(),
    ...members("member"),
    ...members("bullmq member", ["src/bullmq.ts"]),
    ...(await methods()),
    ...commandLine(),
    ...settings(),
    ...commands(),
    ...(await routes()),
    ...Object.entries(verbs).flatMap(([verb, { request, response }]) => [
      ...fieldsOf(`request ${verb}`, request),
      ...fieldsOf(`response ${verb}`, response),
    ]),
    ...owned("error", errorCodes),
    ...metrics.map(([, name = "", type]): Name => [`metric ${type}`, name]),
    ...namedPush.options.map(([name, type], at): Name => ["sql push", `${at + 1}:${name}:${type}`]),
  ];
}

function owned(owner: string, names: Iterable<string>): Name[] {
  return [...names].map((name) => [owner, name.replaceAll(" ", "_")]);
}

function entryPoints(): Name[] {
  const { bin, exports } = JSON.parse(
    readFileSync(join(repository, "package.json"), "utf8"),
  ) as Record<string, object>;
  return owned("entry", Object.keys({ ...bin, ...exports }));
}

/** The values and types that the entry points export. */
function exported(): Name[] {
  const [index, browser] = [exportedBy("index"), exportedBy("browser")];
  return [
    ...owned("export of index and browser", index.intersection(browser)),
    ...owned("export of index alone", index.difference(browser)),
    ...owned("export of browser alone", browser.difference(index)),
    ...owned("export of bullmq", exportedBy("bullmq")),
  ];
}

function exportedBy(door: string): Set<string> {
  return new Set(exportsOf(repository, `src/${door}.ts`).map(({ name }) => name));
}

/** The options, fields and methods of the exported interfaces and classes. */
function members(kind: string, entries?: string[]): Name[] {
  return libraryDeclarations(entries)
    .filter(({ isFunction }) => !isFunction)
    .flatMap((type) =>
      owned(
        `${kind} ${type.name}`,
        type.members.map(({ name }) => name),
      ),
    );
}

function commandLine(): Name[] {
  const args = ["test/surface/command-line.ts"];
  const printed = execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" });
  return JSON.parse(printed) as Name[];
}

/** The commands of RESP, with their arguments and subcommands. */
function commands(): Name[] {
  return commandTable().flatMap(({ name, arguments: given = [], subcommands = [] }) => [
    ...owned("command", [name]),
    ...owned(`command ${name}`, [
      ...given.map(({ usage }) => usage.replace(/^\[(\w+).*$/, "$1")),
      ...subcommands.map((each) => each.name),
    ]),
  ]);
}

/** The flags, the variables, and the keys in the sections of truba.yaml. Its other keys are the flags. */
function settings(): Name[] {
  return [
    ...owned(
      "flag",
      optionNames.map((name) => `--${keyOf(name)}`),
    ),
    ...owned("variable", optionNames.map(environmentNameOf)),
    ...owned("setting tokens", keysOf("tokenParts")),
    ...owned("setting sessions", [...keysOf("kindParts"), ...Object.keys(handlerParts)]),
    ...owned("setting queues", [...keysOf("queueParts"), ...Object.keys(handlerParts)]),
    ...owned(
      "setting documents",
      optionNames.flatMap((name) => documentKeyOf(name) ?? []),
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

/** The fields at every depth. A field owns its members; its choices are beside it, as `state=dead`. */
function fieldsOf(owner: string, fields: Fields | Field = {}): Name[] {
  if (fields instanceof Field) return namesBelow(owner, "", fields.facts);
  return Object.entries(fields).flatMap(([name, { facts }]) => [
    ...owned(owner, [name]),
    ...namesBelow(owner, name, facts),
  ]);
}

function namesBelow(owner: string, field: string, facts: FieldFacts): Name[] {
  const { choices = [], item, variants = [] } = facts;
  return [
    ...owned(
      owner,
      choices.map((choice) => `${field}=${choice}`),
    ),
    ...fieldsOf(`${owner} ${field}`.trimEnd(), facts.members),
    ...(item === undefined ? variants : [item]).flatMap((each) => namesBelow(owner, field, each)),
  ];
}

function inheritedNames(part: object): string[] {
  const prototype = Object.getPrototypeOf(part) as object;
  if (prototype === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(prototype), ...inheritedNames(prototype)];
}

async function methods(): Promise<Name[]> {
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
      owned(
        `method ${name}`,
        inheritedNames(part).filter((method) => method !== "constructor"),
      ),
    );
  } finally {
    await db.close();
  }
}

async function routes(): Promise<Name[]> {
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
        ...owned(route, [status]),
        ...owned(
          `${route} ${status}`,
          Object.keys(answer.headers ?? {}).map((name) => `header:${name}`),
        ),
        ...(ofVerbs.has(answer.json) ? [] : fieldsOf(`${route} ${status}`, answer.json)),
      ]);
      const asked = [...fields, ...headers.map(({ name }) => `header:${name}`)];
      return [...owned(route, asked), ...answered];
    });
  } finally {
    await world.stop();
  }
}
