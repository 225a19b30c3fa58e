/** The default logger: warnings and errors go to the console, in Node to standard error. */
import type { Logger } from "./logger.ts";
import { escaped } from "./shown-value.ts";

export const consoleLogger: Logger = {
  debug() {},
  info() {},
  warn: (fields, message) => console.warn(...line(fields, message)),
  error: (fields, message) => console.error(...line(fields, message)),
};

/** Messages quote users' text, which must neither steer the terminal nor forge a line. */
function line(fields: object, message: string): [string, object] {
  const safe = Object.entries(fields).map(([name, value]) => [name, safeValue(value)] as const);
  // The console reads its first argument as a format.
  return [`truba: ${escaped(message).replaceAll("%", "%%")}`, Object.fromEntries(safe)];
}

/** The console escapes strings, but prints the stack of an error as it is, even of a nested one. */
function safeValue(value: unknown): unknown {
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  try {
    return value instanceof Error ? String(value.stack) : JSON.parse(JSON.stringify(value));
  } catch {
    return "an object";
  }
}
