/** Converts a lenient patch to a strict one. Some peers let `replace` create a missing member. */
import { limits } from "../base/limits.ts";
import type { Patch } from "./patch.ts";
import type { Tree } from "./tree.ts";
import { Undo } from "./undo.ts";

/**
 * Turns each `replace` of a member that is missing at that point into an `add`. On this document
 * the result acts as the lenient patch does, or fails at the same operation. Returns `patch` itself
 * if there is no such `replace`. The tree is unchanged.
 */
export function upsertPatch(tree: Tree, patch: Patch): Patch {
  const [first] = patch;
  if (patch.length === 1 && first !== undefined && tree.find(first.path) !== undefined)
    return patch;
  if (!patch.some(({ op }) => op === "replace")) return patch;
  const upserted: number[] = [];
  const undo = new Undo();
  tree.apply(patch, undo, { upsert: true, maxWeight: limits.documentMaxBytes, upserted });
  undo.revert(tree);
  if (upserted.length === 0) return patch;
  const made = new Set(upserted);
  return patch.map((operation, at) => (made.has(at) ? { ...operation, op: "add" } : operation));
}
