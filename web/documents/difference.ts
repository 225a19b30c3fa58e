/** The difference between two values as a JSON Patch. Arrays are compared from both ends. */
import type { Json, JsonArray, JsonObject } from "../../src/base/json.ts";
import { isArray, jsonEqual } from "../../src/patch/canonical.ts";
import { isContainer, member } from "../../src/patch/container.ts";
import { type Operation, childPointer } from "./operations.ts";

export function differenceOf(from: Json, to: Json, path = ""): Operation[] {
  if (from === to) return [];
  if (isContainer(from) && isContainer(to)) {
    if (isArray(from) && isArray(to)) return arrayDifference(from, to, path);
    if (!isArray(from) && !isArray(to)) return objectDifference(from, to, path);
  }
  return [{ op: "replace", path, value: to }];
}

function objectDifference(from: JsonObject, to: JsonObject, path: string): Operation[] {
  const names = new Set([...Object.keys(from), ...Object.keys(to)]);
  return [...names].flatMap((name) =>
    childDifference(member(from, name), member(to, name), childPointer(path, name)),
  );
}

function arrayDifference(from: JsonArray, to: JsonArray, path: string): Operation[] {
  const shorter = Math.min(from.length, to.length);
  const isSame = (at: number): boolean => jsonEqual(from.at(at) ?? null, to.at(at) ?? null);
  let head = 0;
  while (head < shorter && isSame(head)) head++;
  let tail = 0;
  while (tail < shorter - head && isSame(-1 - tail)) tail++;
  const before = from.slice(head, from.length - tail);
  const after = to.slice(head, to.length - tail);
  const changes = Array.from({ length: Math.max(before.length, after.length) }, (_, at) =>
    childDifference(before[at], after[at], childPointer(path, head + at)),
  );
  // Remove from the end first, so that earlier indexes stay valid.
  return (before.length > after.length ? changes.toReversed() : changes).flat();
}

function childDifference(from: Json | undefined, to: Json | undefined, path: string): Operation[] {
  if (to === undefined) return [{ op: "remove", path }];
  return from === undefined ? [{ op: "add", path, value: to }] : differenceOf(from, to, path);
}
