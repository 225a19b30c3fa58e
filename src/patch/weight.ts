/**
 * A value's weight: the UTF-8 bytes of its canonical text, plus one spare comma per non-empty
 * container. The weight limit bounds memory, disk and network use. Weights are additive, so a
 * change is weighed without reading the rest of the document.
 *
 *     null, true, false, numbers, strings    the bytes of their canonical text
 *     an array                               2 + for each element 1 + its weight
 *     an object                              2 + for each member 2 + name weight + value weight
 */
import { isArray } from "./canonical.ts";
import type { Json } from "../base/json.ts";

/** The overhead of an array element. */
export const elementWeight = 1;

/** The overhead of an object member. */
export function nameWeight(name: string): number {
  return 2 + textWeight(name);
}

export function weightOf(value: Json): number {
  if (typeof value === "string") return textWeight(value);
  if (typeof value === "number") return numberWeight(value);
  if (typeof value !== "object" || value === null) return value === false ? 5 : 4;
  let weight = 2;
  if (isArray(value)) for (const element of value) weight += elementWeight + weightOf(element);
  else
    for (const name of Object.keys(value))
      weight += nameWeight(name) + weightOf(value[name] as Json);
  return weight;
}

/** Whether the weight is at most `max`. Stops early, but may list all names of one object. */
export function isLighter(value: Json, max: number): boolean {
  return remainder(value, max) >= 0;
}

/** Levels of containers: 0 for a scalar, 1 for `[]`. */
export function depthOf(value: Json): number {
  if (typeof value !== "object" || value === null) return 0;
  let depth = 0;
  if (isArray(value)) for (const element of value) depth = Math.max(depth, depthOf(element));
  else for (const name of Object.keys(value)) depth = Math.max(depth, depthOf(value[name] as Json));
  return depth + 1;
}

/** `max` minus the weight; negative if the value is heavier. */
function remainder(value: Json, max: number): number {
  if (typeof value !== "object" || value === null) return max - weightOf(value);
  let left = max - 2;
  if (isArray(value)) {
    for (let at = 0; at < value.length && left >= 0; at++)
      left = remainder(value[at] as Json, left - elementWeight);
    return left;
  }
  for (const name of Object.keys(value)) {
    if (left < 0) break;
    left = remainder(value[name] as Json, left - nameWeight(name));
  }
  return left;
}

function numberWeight(value: number): number {
  // Fast path for small integers, the common case. -0 is written without its sign.
  if (value >= 0 && value < 1_000 && Number.isInteger(value))
    return value < 10 ? 1 : value < 100 ? 2 : 3;
  return String(value).length;
}

/** Matches characters that take more than one byte in JSON. */
const multiByte = /[^ !#-[\]-~]/;

/** Returns the UTF-8 length of a string as `JSON.stringify` writes it, including the quotes. */
function textWeight(text: string): number {
  // Most long strings are plain, and this test costs a third of the loop below.
  if (text.length >= 32 && !multiByte.test(text)) return 2 + text.length;
  let weight = 2 + text.length;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code < 0x80) {
      if (code < 0x20) weight += isShortEscape(code) ? 1 : 5;
      else if (code === 0x22 || code === 0x5c) weight += 1;
    } else if (code < 0x800) weight += 1;
    else if (code < 0xd800 || code > 0xdfff) weight += 2;
    else if (code < 0xdc00 && isLowSurrogate(text.charCodeAt(at + 1))) {
      // A surrogate pair takes four bytes for its two code units.
      weight += 2;
      at++;
    } else weight += 5;
  }
  return weight;
}

/** Whether the character has a two-byte escape: \b, \t, \n, \f or \r. */
function isShortEscape(code: number): boolean {
  return code >= 0x08 && code <= 0x0d && code !== 0x0b;
}

function isLowSurrogate(code: number): boolean {
  return code >= 0xdc00 && code <= 0xdfff;
}
