/**
 * Rejects values that `JSON.stringify` would silently change: NaN to null, a Map to `{}`, a Buffer to
 * an object. Undefined members are omitted, and an object with `toJSON` is written as it asks.
 */
import { errorText, TrubaError } from "../base/errors.ts";
import { isBytes, isDate } from "../base/realm.ts";

/**
 * Throws TrubaError BADVALUE, citing `of`, if the value would not survive a round trip. The result
 * of finished work is often incidental, so it may have more: `undefined` items become null, as
 * `Promise.all` of void calls returns them, and methods and the named members of arrays are omitted.
 */
export function jsonText(value: unknown, of: string, isResult = false): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value) as string | undefined;
  } catch (error) {
    // A cycle, a bigint, or an error from `toJSON`.
    const why = errorText(error).split("\n", 1)[0];
    throw new TrubaError("BADVALUE", `${of} cannot be written as JSON: ${why}`, { cause: error });
  }
  const lost = lostIn(value, "", isResult);
  if (text !== undefined && lost === undefined) return text;
  const { path, what, remedy = "convert it to plain data" } = lost ?? lostAs(value);
  const place = path === "" ? of : `${path} of ${of}`;
  throw new TrubaError("BADVALUE", `${place} is ${what}, which JSON does not have; ${remedy}`);
}

/** A part that JSON would change. */
interface Lost {
  /** JSON Pointer. */
  readonly path: string;
  readonly what: string;
  readonly remedy?: string;
}

function lostAs(value: unknown): Lost {
  const remedy = "convert it to text, as Buffer.from(bytes).toString('base64') does";
  return { path: "", what: kindOf(value), ...(isBytes(value) && { remedy }) };
}

/** Finds the first part of `given` that JSON would change. `key` is its property name. */
function lostIn(given: unknown, key: string, isResult: boolean): Lost | undefined {
  const value = asWritten(given, key);
  const kind = typeof value;
  if (value !== given && isBytes(given)) return lostAs(given);
  if (kind === "number" && !Number.isFinite(value)) return { path: "", what: String(value) };
  if (kind === "undefined" || kind === "function" || kind === "symbol")
    return { path: "", what: kind };
  if (typeof value !== "object") return undefined;
  if (value === null)
    return isDate(given) ? { path: "", what: "a Date without a time" } : undefined;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      if (isResult && value[i] === undefined) continue;
      const lost = lostIn(value[i], String(i), isResult);
      if (lost !== undefined) return under(i, lost);
    }
    const named = isResult ? undefined : Object.keys(value)[value.length];
    return named === undefined ? named : under(named, { path: "", what: "a member of an array" });
  }
  if (isOpaque(value)) return lostAs(value);
  const getter = Object.getPrototypeOf(value) === Object.prototype ? undefined : getterOf(value);
  if (getter !== undefined) return under(getter, { path: "", what: "a getter of a class" });
  for (const name of Object.keys(value)) {
    const part = (value as Readonly<Record<string, unknown>>)[name];
    if (part === undefined || (isResult && typeof part === "function")) continue;
    const lost = lostIn(part, name, isResult);
    if (lost !== undefined) return under(name, lost);
  }
  return undefined;
}

function under(key: string | number, lost: Lost): Lost {
  const escaped = String(key).replaceAll("~", "~0").replaceAll("/", "~1");
  return { ...lost, path: `/${escaped}${lost.path}` };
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

/** The name of a getter that an instance inherits. Its type has that member, but its JSON does not. */
function getterOf(instance: object): string | undefined {
  const prototype = Object.getPrototypeOf(instance) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  const found = members.find(([name, member]) => "get" in member && !Object.hasOwn(instance, name));
  return found?.[0] ?? getterOf(prototype);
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
