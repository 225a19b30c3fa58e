/** Mutable objects and arrays. Inherited members are ignored; `__proto__` is an ordinary name. */
import type { Json, JsonArray, JsonObject } from "../base/json.ts";
import { isArray } from "./canonical.ts";
import { arrayIndex } from "./pointer.ts";

export type MutableArray = Json[];
export type MutableObject = Record<string, Json>;
export type Container = MutableArray | MutableObject;

export function isContainer(value: Json | undefined): value is JsonArray | JsonObject {
  return typeof value === "object" && value !== null;
}

/** Returns the value of an own member, or `undefined` if there is none. */
export function member(object: JsonObject, name: string): Json | undefined {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

/**
 * Returns the member or element that a pointer token refers to, or `undefined` if there is none.
 */
export function childOf(value: Json | undefined, token: string): Json | undefined {
  if (!isContainer(value)) return undefined;
  // An invalid token has index -1, and `value[-1]` is always undefined in a document's array.
  return isArray(value) ? value[arrayIndex(token)] : member(value, token);
}

export function setMember(object: MutableObject, name: string, value: Json): void {
  if (name !== "__proto__") object[name] = value;
  else
    Object.defineProperty(object, name, {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
}

/** Returns a deep copy. */
export function copyOf(value: Json): Json {
  if (!isContainer(value)) return value;
  if (isArray(value)) return value.map(copyOf);
  const copy: MutableObject = {};
  for (const name of Object.keys(value)) setMember(copy, name, copyOf(value[name] as Json));
  return copy;
}
