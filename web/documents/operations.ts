/** JSON Patch operations (RFC 6902) in their JSON form, applied with the node's patch engine. */
import type { Json } from "../../src/base/json.ts";
import { childOf, copyOf, isContainer } from "../../src/patch/container.ts";
import type { OperationName } from "../../src/patch/patch.ts";
import { parsePointer, pointerText } from "../../src/patch/pointer.ts";
import { Tree } from "../../src/patch/tree.ts";

export type Operation = {
  readonly op: OperationName;
  readonly path: string;
  readonly from?: string;
  readonly value?: Json;
};

/** Values longer than this get no guarding `test` operation. */
const guardMaxLength = 2_000;

/** The cast is safe, because the node sends only validated operations. */
export function operationsOf(sent: { readonly operations: readonly Json[] }): readonly Operation[] {
  return sent.operations as readonly Operation[];
}

export function childPointer(pointer: string, key: string | number): string {
  return pointer + pointerText([String(key)]);
}

export function valueAt(document: Json, pointer: string): Json | undefined {
  return parsePointer(pointer).reduce<Json | undefined>(childOf, document);
}

/** Whether the operations, not applied yet, leave every container with the members that it has. */
export function keepsShape(document: Json, operations: readonly Operation[]): boolean {
  return operations.every(({ op, path, value }) => {
    const old = valueAt(document, path);
    const overwrites = op === "replace" && path !== "" && old !== undefined;
    return overwrites && !isContainer(old) && !isContainer(value);
  });
}

/** Applies all operations in place, or none. Returns whether it did. */
export function maybeApply(tree: Tree, operations: readonly Operation[]): boolean {
  const patch = operations.map(({ path, from, ...rest }) => ({
    ...rest,
    path: parsePointer(path),
    ...((rest.op === "move" || rest.op === "copy") && { from: parsePointer(from ?? "") }),
  }));
  return tree.apply(patch, undefined, { upsert: true, maxWeight: Infinity }) === undefined;
}

/** Inserts a `test` of the current value before each operation that overwrites or removes it. */
export function guarded(operations: readonly Operation[], document: Json): Operation[] {
  const tree = new Tree(copyOf(document));
  const tested = new Set<string>();
  const result: Operation[] = [];
  for (const [at, operation] of operations.entries()) {
    const { op, path, from = "" } = operation;
    const target = op === "move" ? from : path;
    const value = valueAt(tree.value, target);
    if (op === "test") tested.add(path);
    const overwrites = op === "replace" || op === "remove" || op === "move";
    if (overwrites && !tested.has(target) && value !== undefined)
      if (JSON.stringify(value).length <= guardMaxLength)
        result.push({ op: "test", path: target, value: copyOf(value) });
    result.push(operation);
    // After a failing operation the rest never run, so they need no guards.
    if (!maybeApply(tree, [operation])) return [...result, ...operations.slice(at + 1)];
  }
  return result;
}
