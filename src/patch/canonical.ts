/**
 * Canonical JSON (RFC 8785): keys sorted by UTF-16 code unit, no whitespace, ECMAScript numbers.
 */
import type { Json, JsonArray, JsonObject } from "../base/json.ts";

/** Serializes equal values to equal text. `-0` is written as `0`; lone surrogates are escaped. */
export function canonicalText(value: Json): string {
  if (typeof value === "string") return stringText(value);
  // String(-0) is "0".
  if (typeof value !== "object" || value === null) return String(value);
  return isArray(value) ? arrayText(value) : objectText(value);
}

/**
 * RFC 6902 §4.6: numbers compare by value, and member order does not matter. The cost is linear in
 * `a`, plus listing the names of one object of `b`.
 */
export function jsonEqual(a: Json, b: Json): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (isArray(a)) {
    if (!isArray(b) || a.length !== b.length) return false;
    for (let at = 0; at < a.length; at++)
      if (!jsonEqual(a[at] as Json, b[at] as Json)) return false;
    return true;
  }
  if (isArray(b)) return false;
  const names = Object.keys(a);
  for (const name of names) {
    if (!Object.hasOwn(b, name) || !jsonEqual(a[name] as Json, b[name] as Json)) return false;
  }
  return names.length === Object.keys(b).length;
}

/** `Array.isArray` as a type guard for readonly arrays. */
export function isArray(value: JsonArray | JsonObject): value is JsonArray {
  return Array.isArray(value);
}

function arrayText(value: JsonArray): string {
  if (value.length === 0) return "[]";
  let text = "[";
  for (let at = 0; at < value.length; at++) {
    if (at > 0) text += ",";
    text += canonicalText(value[at] as Json);
  }
  return `${text}]`;
}

function objectText(value: JsonObject): string {
  const names = sortedNames(value);
  if (names.length === 0) return "{}";
  let text = "{";
  for (let at = 0; at < names.length; at++) {
    const name = names[at] as string;
    if (at > 0) text += ",";
    text += `${stringText(name)}:${canonicalText(value[name] as Json)}`;
  }
  return `${text}}`;
}

/** Skips the sort if the names are already in order, which is common. */
function sortedNames(value: JsonObject): string[] {
  const names = Object.keys(value);
  for (let at = 1; at < names.length; at++) {
    // Both `>` and `sort` without a function compare code units.
    if ((names[at - 1] as string) > (names[at] as string)) return names.sort();
  }
  return names;
}

/** Avoids `JSON.stringify` if nothing needs escaping: it is twice as slow for short strings. */
function stringText(text: string): string {
  return needsEscapes.test(text) ? JSON.stringify(text) : `"${text}"`;
}

/** Matches control characters, quotes, backslashes and surrogates. */
const needsEscapes = /[^ !#-[\]-\ud7ff\ue000-\uffff]/;
