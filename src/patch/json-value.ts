/** Validates JSON values passed by programs, and copies them in case the caller mutates them. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { setMember, type MutableObject } from "./container.ts";
import type { Json } from "../base/json.ts";

/**
 * A deep copy without `undefined` members, as from `JSON.stringify`. `what` names it in errors.
 * Throws TrubaError BADPATCH for non-JSON values such as NaN, which would silently become `null`,
 * and TOOLARGE beyond `documentDepthMaxCount`.
 */
export function copiedJson(value: unknown, what: string): Json {
  return copied(value, what, limits.documentDepthMaxCount);
}

/** Whether all numbers in the value are finite. `JSON.parse` turns `1e999` into Infinity. */
export function isFiniteJson(value: Json): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object" || value === null) return true;
  return Object.values(value).every(isFiniteJson);
}

function copied(value: unknown, what: string, levels: number): Json {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number" && Number.isFinite(value)) return value;
  if (Array.isArray(value)) {
    const copy: Json[] = [];
    const inside = deeper(what, levels);
    // Holes in a sparse array read as undefined, and are rejected because that is not JSON.
    for (const element of value as readonly unknown[]) copy.push(copied(element, what, inside));
    return copy;
  }
  if (typeof value === "object" && isPlain(value)) {
    const copy: MutableObject = {};
    const inside = deeper(what, levels);
    for (const [name, member] of Object.entries(value))
      if (member !== undefined) setMember(copy, name, copied(member, what, inside));
    return copy;
  }
  throw new TrubaError("BADPATCH", `${what} has ${shown(value)} in it, which is not JSON`);
}

function deeper(what: string, levels: number): number {
  if (levels > 0) return levels - 1;
  const max = limits.documentDepthMaxCount;
  throw new TrubaError(
    "TOOLARGE",
    `${what} nests deeper than ${max} levels (documentDepthMaxCount)`,
  );
}

/** Whether the value is a plain object, from any realm. Dates, maps and class instances are not. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
