/** `json<T>()` checks nothing, so a Date is read back as a string while its type still says Date. */
import { consoleLogger } from "../base/console-logger.ts";
import { shown } from "../base/shown-value.ts";
import type { OnDate } from "./json-value.ts";

/**
 * A definition belongs to no database, and a program may make it anew for each request. So the
 * process remembers the names, and warns on its console.
 */
const warned = new Set<string>();
/** A program may have a queue for each tenant. */
const warnedMaxCount = 10;

/** `name` is that of the queue, kind or other definition. */
export function dateHint(name: string): OnDate {
  return (key) => {
    if (warned.has(name) || warned.size === warnedMaxCount) return;
    warned.add(name);
    const place = key === "" ? "the value" : `field ${shown(key)}`;
    const text = `${name}: ${place} is a Date, which json() delivers as a string; write date.toISOString() and declare a string, or use a schema that converts it, such as z.coerce.date()`;
    consoleLogger.warn({}, text);
  };
}
