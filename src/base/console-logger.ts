/** The default logger: warnings and errors go to the console, in Node to standard error. */
import type { Logger } from "./logger.ts";
import { isDate, isError } from "./realm.ts";
import { escaped, unescapedInJson } from "./shown-value.ts";

export const consoleLogger: Logger = {
  debug() {},
  info() {},
  warn: (fields, message) => console.warn(...line(fields, message)),
  error: (fields, message) => console.error(...line(fields, message)),
};

/** Escapes the line, because user text must not control the terminal or forge a log line. */
function line(fields: object, message: string): [string, object?] {
  const safe = Object.entries(fields).map(
    ([name, value]) => [escaped(name), safeValue(value)] as const,
  );
  const text = `truba: ${escaped(message)}`;
  if (safe.length === 0) return [text];
  // The console treats the first of several arguments as a format string.
  return [text.replaceAll("%", "%%"), Object.fromEntries(safe)];
}

/**
 * The console prints error stacks unescaped, including nested ones. In strings it escapes control
 * characters, but not those that hide text or reverse its direction.
 */
function safeValue(value: unknown): unknown {
  if (typeof value === "string") return value.replace(unescapedInJson, escaped);
  if (typeof value !== "object" || value === null || isDate(value)) return value;
  try {
    if (isError(value)) return safeValue(String(value.stack));
    // The second backslash keeps `parse` from restoring the character.
    return JSON.parse(
      JSON.stringify(value).replace(unescapedInJson, (found) =>
        escaped(found).replaceAll("\\", "\\\\"),
      ),
    );
  } catch {
    return "an object";
  }
}
