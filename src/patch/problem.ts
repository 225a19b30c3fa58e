/** Messages for failed operations. Their size is bounded, because transactions retain them. */
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import { isArray } from "./canonical.ts";
import { childOf, copyOf, isContainer } from "./container.ts";
import type { FailureReason, PatchFailure } from "./failure.ts";
import { arrayIndex, pointerText } from "./pointer.ts";
import { isLighter } from "./weight.ts";

/** A failure that does not yet name its operation. `Tree.apply` completes it. */
export interface PatchProblem extends Omit<PatchFailure, "operation" | "op" | "path"> {
  readonly path: readonly string[];
}

/** Values above this weight are omitted from the report of a failed test. */
const shownMaxWeight = 1_024;

/** The maximum number of characters of a pointer or name that a message quotes. */
const quotedMaxLength = 128;

/** Explains why a path does not exist, or why a value cannot be added at it. */
export function pathNotFound(root: Json, path: readonly string[]): PatchProblem {
  if (path.length === 0)
    return { path, reason: "missing", text: "the whole document cannot be removed" };
  let value = root;
  for (let at = 0; at < path.length; at++) {
    const token = path[at] as string;
    const place = at === 0 ? "the document" : quoted(path.slice(0, at));
    const next = childOf(value, token);
    if (next === undefined) return missingChild(path, value, token, place);
    value = next;
  }
  return { path, reason: "missing", text: `${quoted(path)} does not exist` };
}

function missingChild(
  path: readonly string[],
  value: Json,
  token: string,
  place: string,
): PatchProblem {
  const absent = (reason: FailureReason, why: string): PatchProblem => ({
    path,
    reason,
    text: `${quoted(path)} does not exist: ${why}`,
  });
  if (!isContainer(value)) return absent("not-container", `${place} is ${kindOf(value)}`);
  if (!isArray(value)) return absent("missing", `${place} has no member ${clipped(token)}`);
  if (token === "-") return absent("bad-index", `"-" refers past the last element of ${place}`);
  if (arrayIndex(token) < 0)
    return absent(
      "bad-index",
      `${place} is an array, and ${clipped(token)} is not an array index (RFC 6901 §4)`,
    );
  const text = `${quoted(path)} is out of range: ${place} has ${value.length} elements`;
  return { path, reason: "out-of-range", text };
}

/** Describes a `test` operation that found a different value, or no value. */
export function mismatch(
  root: Json,
  path: readonly string[],
  wanted: Json,
  found: Json | undefined,
): PatchProblem {
  const expected = isLighter(wanted, shownMaxWeight) ? { expected: copyOf(wanted) } : {};
  if (found === undefined) return { ...pathNotFound(root, path), ...expected };
  return {
    path,
    reason: "test-failed",
    text: `${quoted(path)} does not equal the value of the "test" operation`,
    ...expected,
    ...(isLighter(found, shownMaxWeight) ? { actual: copyOf(found) } : {}),
  };
}

export function intoItself(from: readonly string[], path: readonly string[]): PatchProblem {
  return {
    path,
    reason: "into-itself",
    text: `${quoted(from)} cannot be moved into itself (RFC 6902 §4.4)`,
  };
}

export function tooLarge(path: readonly string[], weight: number, maxWeight: number): PatchProblem {
  return {
    path,
    reason: "too-large",
    text: `with ${quoted(path)} the document would be about ${weight} bytes; the limit is ${maxWeight} (documentMaxBytes)`,
  };
}

export function tooMuchWork(path: readonly string[], maxWeight: number): PatchProblem {
  return {
    path,
    reason: "too-large",
    text: `at ${quoted(path)} the patch has copied and moved more than ${maxWeight} bytes of the document (documentMaxBytes)`,
  };
}

export function tooDeep(path: readonly string[]): PatchProblem {
  return {
    path,
    reason: "too-deep",
    text: `with ${quoted(path)} the document would nest deeper than ${limits.documentDepthMaxCount} levels (documentDepthMaxCount)`,
  };
}

function quoted(path: readonly string[]): string {
  return clipped(pointerText(path));
}

function clipped(text: string): string {
  return JSON.stringify(
    text.length > quotedMaxLength ? `${text.slice(0, quotedMaxLength)}…` : text,
  );
}

function kindOf(value: Json): string {
  if (value === null) return "null";
  return typeof value === "string" ? "a string" : `a ${typeof value}`;
}
