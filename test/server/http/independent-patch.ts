/** A third-party JSON Patch implementation, used to apply the changes that streams send. */
import library, { type Operation } from "fast-json-patch";

/** Applies the patch and returns the result. Throws if the patch fails. */
export function patched(document: unknown, operations: readonly unknown[]): unknown {
  return library.applyPatch(document, operations as Operation[], true).newDocument;
}
