/**
 * The YAML configuration file. Its top level maps options to plain values, and sections to lists
 * and maps. Each part keeps its line number.
 */
import { readFileSync, statSync } from "node:fs";
import {
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  parseDocument,
  type YAMLMap,
} from "yaml";
import { errorText, systemErrorCode } from "../../base/errors.ts";
import { readText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { hiddenBlanks } from "./hidden-blanks.ts";
import type { Variables } from "./variables.ts";

/** Reads configuration files. Tests substitute their own implementation. */
export interface ConfigurationFiles {
  /** Returns `undefined` for a missing file. Throws any other error of the operating system. */
  read(path: string): Uint8Array | undefined;
}

/** Reads from the real file system. */
export const systemConfigurationFiles: ConfigurationFiles = {
  read(path) {
    try {
      return readFileSync(path);
    } catch (error) {
      if (systemErrorCode(error) === "ENOENT") return undefined;
      throw error;
    }
  },
};

/** Reads regular files only, for reloads. A pipe was drained at startup and could block forever. */
export const regularFiles: ConfigurationFiles = {
  read(path) {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === false)
      throw new Error("it is not a regular file");
    return systemConfigurationFiles.read(path);
  },
};

/** A value in the configuration file. */
export type FileNode =
  | {
      readonly kind: "plain";
      /** The text without quotes, after variable substitution. */
      readonly text: string;
      /** The text before substitution. Messages show this, as a variable may hold a secret. */
      readonly written: string;
      readonly source: string;
    }
  | { readonly kind: "list"; readonly items: readonly FileNode[]; readonly source: string }
  | { readonly kind: "map"; readonly settings: readonly FileSetting[]; readonly source: string }
  /** A YAML alias. Aliases are rejected, because a line would not identify a single setting. */
  | { readonly kind: "other"; readonly source: string };

/** A key of the file and its value. */
export interface FileSetting {
  readonly key: string;
  readonly value: FileNode;
  /** The location, such as `truba.yaml:12`. */
  readonly source: string;
}

interface FileContent {
  readonly settings: readonly FileSetting[];
  readonly problems: readonly ConfigurationProblem[];
  /** See {@link hiddenBlanks}. */
  readonly blanks?: readonly ConfigurationProblem[];
}

/** Reads the file; never throws. A missing file is a problem only if it is `required`. */
export function readConfigurationFile(
  files: ConfigurationFiles,
  path: string,
  { required, variables }: { required: boolean; variables: Variables },
): FileContent {
  const failed = (text: string): FileContent => ({
    settings: [],
    problems: [{ source: path, text }],
  });
  let bytes: Uint8Array | undefined;
  try {
    bytes = files.read(path);
  } catch (error) {
    return failed(`cannot be read: ${errorText(error)}`);
  }
  if (bytes === undefined)
    return required ? failed("does not exist") : { settings: [], problems: [] };
  if (bytes.length > limits.configurationMaxBytes) {
    const max = limits.configurationMaxBytes.toLocaleString("en-US");
    return failed(`is ${bytes.length.toLocaleString("en-US")} bytes; the limit is ${max}`);
  }
  const reading = readText(bytes);
  if ("problem" in reading) return failed(reading.problem);
  // Old Macs end lines with a lone CR, which YAML treats as white space inside a comment.
  const text = reading.text.replaceAll(/\r\n?/g, "\n");
  if (isNestedTooDeeply(text))
    return failed("is nested too deeply; it must consist of NAME: VALUE lines");
  return { ...parseSettings(path, text, variables), blanks: hiddenBlanks(path, text) };
}

/**
 * Whether nesting could exhaust the stack of the recursive parser. That cannot be caught: V8 aborts
 * if it must compile a regular expression near the end of the stack. Brackets and markers on one
 * line (`- - -`) nest cheaply, so both are limited. The file size limits nesting by indentation.
 */
function isNestedTooDeeply(text: string): boolean {
  let depth = 0;
  let onThisLine = 0;
  for (const token of new Lexer().lex(text)) {
    if (token === "\n" || token === "\r\n") onThisLine = 0;
    else if (token === "[" || token === "{") depth++;
    else if (token === "]" || token === "}") depth = Math.max(0, depth - 1);
    // Inside brackets, a colon only separates a key from its value and adds no nesting.
    else if (token === "-" || token === "?" || (token === ":" && depth === 0)) onThisLine++;
    if (depth > 16 || onThisLine > 8) return true;
  }
  return false;
}

function parseSettings(path: string, text: string, variables: Variables): FileContent {
  const lines = new LineCounter();
  const document = parseDocument(text, {
    lineCounter: lines,
    prettyErrors: false,
  });
  const sourceAt = (offset: number): string => `${path}:${Math.max(1, lines.linePos(offset).line)}`;
  const settings: FileSetting[] = [];
  const problems: ConfigurationProblem[] = [...document.errors, ...document.warnings].map(
    (error) => ({
      source: sourceAt(error.pos[0]),
      text:
        error.code === "DUPLICATE_KEY"
          ? "duplicate key"
          : `is not valid YAML: ${error.message}${quotingHint(lineAt(text, error.pos[0]))}`,
    }),
  );
  // After a syntax error the rest is guesswork and would only add noise.
  if (document.errors.some((error) => error.code !== "DUPLICATE_KEY"))
    return { settings, problems };

  const root = document.contents;
  if (root === null || (isScalar(root) && root.value === null)) return { settings, problems };
  if (!isMap(root)) {
    const source = sourceAt(root.range?.[0] ?? 0);
    problems.push({ source, text: "must consist of NAME: VALUE lines" });
    return { settings, problems };
  }
  const reader = new NodeReader(sourceAt, problems, variables);
  settings.push(...reader.settingsOf(root));
  // Likewise, return no settings if a variable could not be substituted.
  return { settings: reader.isFilled ? settings : [], problems };
}

function lineAt(text: string, offset: number): string {
  const start = text.lastIndexOf("\n", offset - 1) + 1;
  const end = text.indexOf("\n", start);
  return text.slice(start, end === -1 ? text.length : end).slice(0, 1_000);
}

/** A hint for text that starts with a YAML indicator: `listen: [::1]:8765`. */
function quotingHint(line: string): string {
  const value = /^\s*(?:- +|[\w-]+: +)([[{*&!%@`].*)$/.exec(line)?.[1];
  return value === undefined ? "" : `; a value that begins with ${value[0] ?? ""} must be quoted`;
}

/** Converts the YAML parser's nodes into {@link FileNode} values. */
class NodeReader {
  isFilled = true;
  readonly #variables: Variables;
  readonly #sourceAt: (offset: number) => string;
  readonly #problems: ConfigurationProblem[];

  constructor(
    sourceAt: (offset: number) => string,
    problems: ConfigurationProblem[],
    variables: Variables,
  ) {
    this.#variables = variables;
    this.#sourceAt = sourceAt;
    this.#problems = problems;
  }

  settingsOf(map: YAMLMap): FileSetting[] {
    const settings: FileSetting[] = [];
    for (const { key, value } of map.items) {
      const keyText = plainText(key);
      const source = this.#sourceAt(offsetOf(key));
      if (keyText === undefined) {
        this.#problems.push({ source, text: "the name of an option must be plain text" });
      } else if (/(?<!\$)\$\{/.test(keyText)) {
        const text = `key ${shown(keyText)} contains a variable, but variables are substituted only in values; write $$ for a literal $`;
        this.#problems.push({ source, text });
      } else {
        const name = keyText.replaceAll(/\$(?=\$\{)/g, "");
        settings.push({ key: name, value: this.#node(value, source, name), source });
      }
    }
    return settings;
  }

  /** `source` is the location to report, even for an empty value. */
  #node(value: unknown, source: string, key: string): FileNode {
    const written = value === null ? "" : plainText(value);
    // A plain value is reported at the line of its key, even if it starts on the next line.
    if (written !== undefined)
      return { kind: "plain", text: this.#filled(written, source, key), written, source };
    if (isMap(value)) return { kind: "map", settings: this.settingsOf(value), source };
    if (!isSeq(value)) return { kind: "other", source };
    const items = value.items.map((item) => this.#node(item, this.#sourceAt(offsetOf(item)), key));
    return { kind: "list", items, source };
  }

  #filled(written: string, source: string, key: string): string {
    const filled = this.#variables.substitute(written);
    if ("text" in filled) return filled.text;
    this.#problems.push({ source, text: `${key} ${filled.problem}` });
    this.isFilled = false;
    return written;
  }
}

/** A scalar as written: `1e3` stays `1e3`, so that one rule checks numbers from every source. */
function plainText(node: unknown): string | undefined {
  if (!isScalar(node)) return undefined;
  if (node.value === null) return "";
  return typeof node.value === "string" ? node.value : (node.source ?? "");
}

function offsetOf(node: unknown): number {
  return isNode(node) ? (node.range?.[0] ?? 0) : 0;
}
