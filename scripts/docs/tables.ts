/**
 * Generates the tables in docs/reference/errors.md and docs/reference/limits.md from
 * src/base/error-table.ts and src/base/limits.ts. Values come from the code, and explanations from
 * the doc comments. `npm run docs` writes the tables, and a test checks that they are current.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseSync, Visitor } from "oxc-parser";
import type { Comment } from "oxc-parser";
import { errorCodes, errorTable } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { substitutes } from "../../src/server/resp/unknown-command.ts";
import { withDeclarations } from "./api-tables.ts";
import { commandsTable } from "./command-tables.ts";
import { metricsTable, routesTable } from "./http-tables.ts";
import { libraryDeclarations } from "./library-declarations.ts";

// @inputs src/

/** The documents that hold a generated table, and the source it comes from. */
const tables = [
  { path: "docs/reference/errors.md", source: "src/base/error-table.ts", table: errorsTable },
  { path: "docs/reference/limits.md", source: "src/base/limits.ts", table: limitsTable },
  {
    path: "docs/reference/commands.md",
    source: "src/server/resp/command-table.ts",
    table: commandsTable,
  },
  {
    path: "docs/guides/from-redis.md",
    source: "src/server/resp/unknown-command.ts",
    table: substitutesTable,
  },
  { path: "docs/reference/http.md", source: "src/server/http/http-port.ts", table: routesTable },
  {
    path: "docs/reference/metrics.md",
    source: "src/server/metrics/node-metrics.ts",
    table: metricsTable,
  },
] as const;

/** Each page with generated parts, and a function that brings its text up to date. */
export const documents = [
  ...tables.map(({ path, source, table }) => ({
    path,
    source,
    updated: async (page: string) =>
      withTable(
        page,
        await table(readFileSync(join(import.meta.dirname, "..", "..", source), "utf8")),
      ),
  })),
  {
    path: "docs/reference/api.md",
    source: "src/index.ts",
    updated: (page: string) => withDeclarations(page, libraryDeclarations()),
  },
];

const begin = "<!-- The table is made by `npm run docs`. -->";
const end = "<!-- End of the table. -->";

/** Replaces the table between the document's two markers. Throws if the markers are missing. */
export function withTable(document: string, table: string): string {
  const from = document.indexOf(begin);
  const to = document.indexOf(end);
  if (from < 0 || to < from) throw new Error(`the document has no "${begin}" before "${end}"`);
  return `${document.slice(0, from)}${begin}\n\n${table}\n${document.slice(to)}`;
}

function substitutesTable(): string {
  const rows = substitutes.map(
    ([names, advice]) => `| ${names.replaceAll(" ", ", ")} | ${advice} |`,
  );
  return ["| Redis | Truba |", "| --- | --- |", ...rows, ""].join("\n");
}

/** A row per error code, under the headings of the source. */
function errorsTable(source: string): string {
  const head = ["| Code | HTTP | Retry | Meaning |", "| --- | --- | --- | --- |"];
  return grouped(
    describedEntries("error-table.ts", source, "errorKinds"),
    errorCodes,
    head,
    (name) => {
      const kind = errorTable[name];
      return `| \`${name}\` | ${kind.status} | ${kind.retryable ? "yes" : "no"} | <a id="${name.toLowerCase()}"></a>${cell(kind.meaning)} |`;
    },
  );
}

/** A row per limit that is not internal, under the headings of the source. */
function limitsTable(source: string): string {
  const entries = describedEntries("limits.ts", source, "limits");
  const names = (Object.keys(limits) as readonly (keyof typeof limits)[]).filter(
    (name) => !entries.get(name)?.heading.endsWith("(internal)"),
  );
  const head = ["| Limit | Value | Meaning |", "| --- | --- | --- |"];
  return grouped(entries, names, head, (name) => {
    const text = entries.get(name)?.text ?? "";
    return `| \`${name}\` | ${quantity(name, limits[name])} | ${cell(text)} |`;
  });
}

interface Described {
  /** The `// Heading` above the entry. */
  readonly heading: string;
  /** The text of its doc comment, on one line. */
  readonly text: string;
}

function grouped<Name extends string>(
  entries: ReadonlyMap<string, Described>,
  names: readonly Name[],
  head: readonly string[],
  row: (name: Name) => string,
): string {
  const lines: string[] = [];
  let heading: string | undefined;
  for (const name of names) {
    const entry = entries.get(name);
    if (entry === undefined) throw new Error(`${name} is not in the source as \`${name}: …\``);
    if (entry.heading !== heading) {
      heading = entry.heading;
      if (lines.length > 0) lines.push("");
      lines.push(`## ${heading}`, "", ...head);
    }
    lines.push(row(name));
  }
  return `${lines.join("\n")}\n`;
}

/** The entries of the object literal assigned to `constant`, each with its preceding comments. */
export function describedEntries(
  file: string,
  source: string,
  constant: string,
): Map<string, Described> {
  const parsed = parseSync(file, source);
  if (parsed.errors.length > 0) throw new Error(`${file}: ${parsed.errors[0]?.message}`);
  const entries = new Map<string, Described>();
  let heading = "General";
  let depth = 0;
  let previousEnd = 0;
  const inside = (name: string): boolean => name === constant;
  new Visitor({
    VariableDeclarator: (node) => {
      if (node.id.type === "Identifier" && inside(node.id.name)) {
        depth = 1;
        previousEnd = node.start;
      }
    },
    "VariableDeclarator:exit": (node) => {
      if (node.id.type === "Identifier" && inside(node.id.name)) depth = 0;
    },
    Property: (node) => {
      if (depth++ !== 1) return;
      const between = parsed.comments.filter((c) => c.start >= previousEnd && c.end <= node.start);
      const title = between.findLast((comment) => comment.type === "Line");
      if (title !== undefined) heading = title.value.trim();
      if (node.key.type === "Identifier") {
        entries.set(node.key.name, { heading, text: commentText(between.at(-1)) });
      }
    },
    "Property:exit": (node) => {
      if (--depth === 1) previousEnd = node.end;
    },
  }).visit(parsed.program);
  return entries;
}

function commentText(comment: Comment | undefined): string {
  if (comment?.type !== "Block" || !comment.value.startsWith("*")) return "";
  return comment.value
    .slice(1)
    .split("\n")
    .map((line) => line.replace(/^\s*\*/, "").trim())
    .join(" ")
    .trim();
}

/** Formats a number with the unit that its name's suffix implies: `1,048,576 bytes (1 MiB)`. */
function quantity(name: string, value: number): string {
  const digits = Number.isInteger(value) ? value.toLocaleString("en-US") : String(value);
  if (name.endsWith("Bytes")) return `${digits} bytes${binary(value)}`;
  if (name.endsWith("Ms")) return `${digits} ms`;
  if (name.endsWith("Seconds")) return `${digits} s`;
  return digits;
}

function binary(bytes: number): string {
  for (const [unit, size] of [
    ["GiB", 2 ** 30],
    ["MiB", 2 ** 20],
    ["KiB", 2 ** 10],
  ] as const) {
    if (bytes >= size && bytes % size === 0) return ` (${bytes / size} ${unit})`;
  }
  return "";
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}
