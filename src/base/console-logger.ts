/** The default logger: warnings and errors go to the console, in Node to standard error. */
import type { Logger } from "./logger.ts";

export const consoleLogger: Logger = {
  debug() {},
  info() {},
  warn: (fields, message) => console.warn(`truba: ${message}`, fields),
  error: (fields, message) => console.error(`truba: ${message}`, fields),
};
