/** Applies patches to trees, within the limits of a document. */
import assert from "node:assert/strict";
import { limits } from "../../src/base/limits.ts";
import { canonicalText } from "../../src/patch/canonical.ts";
import type { PatchFailure } from "../../src/patch/failure.ts";
import type { Json } from "../../src/base/json.ts";
import { decodePatch } from "../../src/patch/patch.ts";
import { Tree } from "../../src/patch/tree.ts";

const options = { upsert: false, maxWeight: limits.documentMaxBytes };

export function treeOf(text: string): Tree {
  return new Tree(JSON.parse(text) as Json);
}

export function applyTo(tree: Tree, patch: unknown): PatchFailure | undefined {
  return tree.apply(decodePatch(patch), undefined, options);
}

/** Asserts that the patch fails and leaves the document unchanged. Returns the failure. */
export function failing(document: string, patch: unknown): PatchFailure {
  const tree = treeOf(document);
  const failure = applyTo(tree, patch);
  assert.ok(failure !== undefined, "the patch must fail");
  assert.equal(canonicalText(tree.value), canonicalText(JSON.parse(document) as Json));
  return failure;
}

export const add = (path: string, value: Json) => ({ op: "add", path, value });
export const replace = (path: string, value: Json) => ({ op: "replace", path, value });
export const expect = (path: string, value: Json) => ({ op: "test", path, value });
export const remove = (path: string) => ({ op: "remove", path });
export const copy = (from: string, path: string) => ({ op: "copy", from, path });
export const move = (from: string, path: string) => ({ op: "move", from, path });
