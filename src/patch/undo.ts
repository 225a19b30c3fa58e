/**
 * The undo log of a patch: its steps, each with the previous value. A step is one object, so a
 * patch of one operation costs about 150 bytes.
 *
 * A step owns the value that it removed. Only a moved value is still shared with the document.
 */
import { assert } from "../base/assert.ts";
import type { Json } from "../base/json.ts";
import { isArray } from "./canonical.ts";
import { type Container, copyOf, type MutableArray, setMember } from "./container.ts";
import type { ParsedOperation } from "./patch.ts";

/** The change made to the container at the key. */
export type StepKind =
  /** An existing value was replaced. */
  | "changed"
  /** A new member or element was inserted. */
  | "added"
  /** A member or element was removed. In an array, the later elements shifted down. */
  | "removed";

export interface UndoStep {
  readonly kind: StepKind;
  readonly container: Container;
  readonly key: string | number;
  /** The previous value; `undefined` for `added`. */
  readonly old: Json | undefined;
  /** The operation's pointer; its parent is the container. Empty: the whole document. */
  readonly path: readonly string[];
  readonly before: UndoStep | undefined;
}

/** The part of a document that `Undo` needs in order to restore its weight. */
export interface Weighed {
  setWeight(weight: number): void;
}

export class Undo {
  #last: UndoStep | undefined;
  /** The document's weight before the patch. */
  #weight = 0;
  /** The number of recorded steps. */
  size = 0;

  /** Called by `Tree` before the first step of a patch. */
  begin(weight: number): void {
    assert(this.#last === undefined, "an undo log can record only one patch");
    this.#weight = weight;
  }

  /** Called by `Tree` to record a step. */
  addStep(
    kind: StepKind,
    container: Container,
    key: string | number,
    old: Json | undefined,
    path: readonly string[],
  ): void {
    this.#last = { kind, container, key, old, path, before: this.#last };
    this.size++;
  }

  /** Reverts the patch. All later patches must have been reverted first. */
  revert(tree: Weighed): void {
    for (let step = this.#last; step !== undefined; step = step.before) revertStep(step);
    if (this.#last !== undefined) tree.setWeight(this.#weight);
    this.#last = undefined;
    this.size = 0;
  }

  /** The inverse patch, which never fails. Valid while this is the tree's latest patch. */
  inverse(): ParsedOperation[] {
    const operations: ParsedOperation[] = [];
    // Each value must be copied as of its step, so undo the steps one by one, then redo them.
    const redo: { step: UndoStep; value: Json | undefined }[] = [];
    for (let step = this.#last; step !== undefined; step = step.before) {
      redo.push({ step, value: step.kind === "removed" ? undefined : valueAt(step) });
      operations.push(inverseOf(step));
      revertStep(step);
    }
    for (const { step, value } of redo.toReversed())
      revertStep({ ...step, kind: opposites[step.kind], old: value });
    return operations;
  }
}

/** Reverting the opposite of a step redoes that step. */
const opposites = { changed: "changed", added: "removed", removed: "added" } as const;

function revertStep({ kind, container, key, old }: UndoStep): void {
  if (Array.isArray(container)) {
    const elements = container;
    const at = key as number;
    if (kind === "changed") elements[at] = old as Json;
    else if (kind === "added") removeElement(elements, at);
    else insertElement(elements, at, old as Json);
    return;
  }
  if (kind === "added") delete container[key as string];
  else setMember(container, key as string, old as Json);
}

function valueAt({ container, key }: UndoStep): Json {
  return isArray(container) ? (container[key as number] as Json) : (container[key] as Json);
}

function inverseOf({ kind, key, old, path }: UndoStep): ParsedOperation {
  const target = path.length === 0 ? path : [...path.slice(0, -1), String(key)];
  if (kind === "added") return { op: "remove", path: target };
  return { op: kind === "changed" ? "replace" : "add", path: target, value: copyOf(old as Json) };
}

/** Avoids `splice` for the last element, which is the most common case. */
export function removeElement(elements: MutableArray, at: number): void {
  if (at === elements.length - 1) elements.pop();
  else elements.splice(at, 1);
}

export function insertElement(elements: MutableArray, at: number, value: Json): void {
  if (at === elements.length) elements.push(value);
  else elements.splice(at, 0, value);
}
