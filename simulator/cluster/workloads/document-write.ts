/** Writes to documents, each marked by a unique word, and their fates. */
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import type { Verdict } from "../../../src/documents/vocabulary.ts";
import type { JsonObject } from "../../../src/base/json.ts";

export interface DocumentWrite {
  /** A marker that appears only in this write. */
  readonly word: string;
  readonly document: string;
  readonly host: number;
  /** The host's disk at the time of the write; see `DocumentNodes.disk`. */
  readonly disk: string;
  /** With `put`, the node generates the operations. */
  readonly operations: readonly JsonObject[] | "put";
  /**
   * `unknown`: it may have been done or not. `failed`: an operation could not be done, so there is
   * no transaction.
   */
  fate: "open" | "acknowledged" | "failed" | "unknown";
  /** Why it is unknown. */
  trouble?: string;
  source?: string;
  id?: number;
  /** Set if the writer waited for it. */
  finalVerdict?: Verdict;
}

/** `safe`: only operations that succeed at any place in the order. */
export function drawOperations(random: Random, word: string, safe: boolean): JsonObject[] {
  const key = `/k${randomBelow(random, 6)}`;
  const set = { op: "add", path: key, value: word };
  if (safe) return [set];
  const other = `/k${randomBelow(random, 6)}`;
  const mark = { op: "add", path: "/last", value: word };
  return must(
    [
      [set],
      [{ op: "add", path: "/list", value: [word] }],
      [{ op: "add", path: "/list/-", value: word }],
      [{ op: "add", path: "/list/0", value: word }],
      [{ op: "remove", path: "/list/0" }, mark],
      [{ op: "replace", path: key, value: { of: word } }],
      [{ op: "remove", path: key }, mark],
      [{ op: "move", from: key, path: other }, mark],
      [{ op: "copy", from: key, path: "/list/-" }, mark],
      [{ op: "add", path: "/map", value: { word } }],
      [{ op: "add", path: `/map${key}`, value: word }],
      [{ op: "test", path: key, value: "nothing" }, mark],
    ][randomBelow(random, 12)],
  );
}
