/**
 * Rejects values that `JSON.stringify` would silently change: NaN to null, a Map to `{}`. Members
 * that are undefined or functions are omitted, as usual.
 */
import { errorText, TrubaError } from "../base/errors.ts";
import { isDate } from "../base/realm.ts";

export type OnDate = (key: string) => void;

/**
 * Throws TrubaError BADVALUE, citing `of`, if the value would not survive a round trip. In the
 * result of finished work, `undefined` items become null: `Promise.all` of void calls returns them.
 * `onDate` gets the property name of each Date, which is written as a string.
 */
export function jsonText(value: unknown, of: string, isResult = false, onDate?: OnDate): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value) as string | undefined;
  } catch (error) {
    // A cycle, a bigint, or an error from `toJSON`.
    const why = errorText(error).split("\n", 1)[0];
    throw new TrubaError("BADVALUE", `${of} cannot be written as JSON: ${why}`, { cause: error });
  }
  const lost = lostIn(value, "", isResult, onDate);
  if (text !== undefined && lost === undefined) return text;
  const place = lost === undefined || lost.path === "" ? of : `${lost.path} of ${of}`;
  throw new TrubaError(
    "BADVALUE",
    `${place} is ${lost?.what ?? kindOf(value)}, which JSON does not have; convert it to plain data`,
  );
}

/** A part that JSON would change. */
interface Lost {
  /** JSON Pointer. */
  readonly path: string;
  readonly what: string;
}

/** Finds the first part of `given` that JSON would change. `key` is its property name. */
function lostIn(given: unknown, key: string, isResult: boolean, onDate?: OnDate): Lost | undefined {
  const value = asWritten(given, key);
  const kind = typeof value;
  if (onDate !== undefined && kind === "string" && value !== given && isDate(given)) onDate(key);
  if (kind === "number" && !Number.isFinite(value)) return { path: "", what: String(value) };
  if (kind === "undefined" || kind === "function" || kind === "symbol")
    return { path: "", what: kind };
  if (typeof value !== "object") return undefined;
  if (value === null)
    return isDate(given) ? { path: "", what: "a Date without a time" } : undefined;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      if (isResult && value[i] === undefined) continue;
      const lost = lostIn(value[i], String(i), isResult, onDate);
      if (lost !== undefined) return under(i, lost);
    }
    return undefined;
  }
  if (isOpaque(value)) return { path: "", what: kindOf(value) };
  for (const name of Object.keys(value)) {
    const part = (value as Readonly<Record<string, unknown>>)[name];
    if (part === undefined || typeof part === "function" || typeof part === "symbol") continue;
    const lost = lostIn(part, name, isResult, onDate);
    if (lost !== undefined) return under(name, lost);
  }
  return undefined;
}

function under(key: string | number, { path, what }: Lost): Lost {
  const escaped = String(key).replaceAll("~", "~0").replaceAll("/", "~1");
  return { path: `/${escaped}${path}`, what };
}

/** Applies `toJSON` if the value has it, as a Date does. */
function asWritten(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null || !("toJSON" in value)) return value;
  const { toJSON } = value;
  return typeof toJSON === "function" ? (toJSON.call(value, key) as unknown) : value;
}

/**
 * Whether an object's content is not in its properties. Such objects of the platform (Map, File,
 * Headers) all have a tag of their own, which instances of plain classes lack.
 */
function isOpaque(value: object): boolean {
  if (hasMethod(value, "toJSON")) return false;
  return Object.prototype.toString.call(value) !== "[object Object]" || isIterator(value);
}

/** A method `next` alone does not make an iterator of an object with data, such as a page. */
function isIterator(value: object): boolean {
  if (!hasMethod(value, "next")) return false;
  const isIterable = Symbol.iterator in value || Symbol.asyncIterator in value;
  return isIterable || Object.values(value).every((member) => typeof member === "function");
}

function hasMethod(value: object, name: string): boolean {
  return typeof (value as Readonly<Record<string, unknown>>)[name] === "function";
}

/** A value's type, for error messages. */
export function kindOf(value: unknown): string {
  if (value === null) return "null";
  if (typeof value !== "object") return typeof value;
  return isIterator(value) ? "an iterator" : `an object (${value.constructor?.name ?? "none"})`;
}
