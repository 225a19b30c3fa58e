/** A third-party JSON Patch implementation, used to apply the changes that streams send. */
import { createRequire } from "node:module";

interface FastJsonPatch {
  applyPatch(
    document: unknown,
    operations: readonly unknown[],
    validate: boolean,
  ): { readonly newDocument: unknown };
}

// The package ships TypeScript sources beside its modules, and tsx would resolve those first.
const library = createRequire(import.meta.url)("fast-json-patch/commonjs/core.js") as FastJsonPatch;

/** Applies the patch and returns the result. Throws if the patch fails. */
export function patched(document: unknown, operations: readonly unknown[]): unknown {
  return library.applyPatch(document, operations, true).newDocument;
}
