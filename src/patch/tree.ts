/**
 * A document that patches change in place, atomically (RFC 6902). Only inserted values are copied,
 * so a patch costs the same on an object of 23,000 members as on an object of three.
 *
 * The outcome depends only on the document's value and the patch, not on member order, time or
 * earlier undos. Replicas rely on this.
 *
 * Where RFC 6902 is silent: the root can be replaced but not removed; a move in place does nothing.
 */
import { must } from "../base/assert.ts";
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import { jsonEqual } from "./canonical.ts";
import {
  childOf,
  type Container,
  copyOf,
  isContainer,
  member,
  type MutableObject,
  setMember,
} from "./container.ts";
import type { PatchFailure } from "./failure.ts";
import type { ParsedOperation, Patch } from "./patch.ts";
import { arrayIndex, pointerText } from "./pointer.ts";
import {
  intoItself,
  mismatch,
  noPlace,
  type PatchProblem,
  tooDeep,
  tooLarge,
  tooMuchWork,
} from "./problem.ts";
import { insertElement, removeElement, Undo } from "./undo.ts";
import { depthOf, elementWeight, nameWeight, weightOf } from "./weight.ts";

export interface ApplyOptions {
  /** A `replace` of a missing member of an object makes it. */
  readonly upsert: boolean;
  /** Limits both the document's weight and the amount that one patch copies and moves. */
  readonly maxWeight: number;
  /** Gets the numbers of the operations for which `upsert` was needed. */
  readonly upserted?: number[];
}

const rootKey = "root";

/** Shifting so many array elements counts as the work of copying one byte. */
const shiftedPerByte = 16;

export class Tree {
  /** The document is a member of this, so that it is changed as all else. */
  readonly #holder: MutableObject;
  #weight: number;
  /** Copying, scanning and shifting by the current patch. A tiny patch could ask for hours. */
  #work = 0;
  /** The undo log and the options of the current patch. */
  #undo: Undo | undefined;
  #options: ApplyOptions = { upsert: false, maxWeight: 0 };

  /** The value belongs to the tree from now on. It nests at most `documentDepthMaxCount` levels. */
  constructor(value: Json) {
    this.#holder = { [rootKey]: value };
    this.#weight = weightOf(value);
  }

  /** Not to be changed, and not to be kept over a change. */
  get value(): Json {
    return this.#holder[rootKey] as Json;
  }

  /** See `weight.ts`. */
  get weight(): number {
    return this.#weight;
  }

  /** For `Undo`. */
  setWeight(weight: number): void {
    this.#weight = weight;
  }

  /** The value at the path, or `undefined`. Do not modify it. */
  find(path: readonly string[]): Json | undefined {
    return this.#walk(path, path.length);
  }

  /** Applies the whole patch, recorded in a fresh `undo`; or changes nothing and returns why. */
  apply(patch: Patch, undo: Undo | undefined, options: ApplyOptions): PatchFailure | undefined {
    const steps = undo ?? new Undo();
    steps.begin(this.#weight);
    this.#work = 0;
    this.#undo = steps;
    this.#options = options;
    let failure: PatchFailure | undefined;
    for (let at = 0; at < patch.length && failure === undefined; at++) {
      const operation = must(patch[at]);
      const problem = this.#do(operation, at);
      if (problem === undefined) continue;
      steps.revert(this);
      const { path, ...rest } = problem;
      failure = { operation: at, op: operation.op, path: pointerText(path), ...rest };
    }
    // The log holds removed values, which the tree must not keep alive.
    this.#undo = undefined;
    return failure;
  }

  #do(operation: ParsedOperation, at: number): PatchProblem | undefined {
    const { op, path, value } = operation;
    switch (op) {
      case "add":
        return this.#bring(path, value as Json);
      case "replace":
        return this.#replace(path, value as Json, at);
      case "remove":
        return this.#remove(path);
      case "test":
        return this.#test(path, value as Json);
      case "copy":
        return this.#copy(must(operation.from), path);
      case "move":
        return this.#move(must(operation.from), path);
      default:
        return op satisfies never;
    }
  }

  #bring(path: readonly string[], value: Json): PatchProblem | undefined {
    if (!isContainer(value)) return this.#add(path, value, weightOf(value));
    if (isTooDeep(path, value)) return tooDeep(path);
    return this.#add(path, copyOf(value), weightOf(value));
  }

  /** Inserts an unshared value, which adds `weight` to the document. */
  #add(path: readonly string[], value: Json, weight: number): PatchProblem | undefined {
    const container = this.#containerOf(path);
    if (container === undefined) return noPlace(this.value, path);
    const token = path.length === 0 ? rootKey : (path[path.length - 1] as string);
    if (Array.isArray(container)) {
      const { length } = container;
      const at = token === "-" ? length : arrayIndex(token);
      if (at < 0 || at > length) return noPlace(this.value, path);
      const problem =
        this.#grow(elementWeight + weight, path) ??
        this.#labour((length - at) / shiftedPerByte, path);
      if (problem !== undefined) return problem;
      insertElement(container, at, value);
      this.#undo?.did("added", container, at, undefined, path);
      return undefined;
    }
    const old = member(container, token);
    const more = old === undefined ? nameWeight(token) + weight : weight - weightOf(old);
    const problem = this.#grow(more, path);
    if (problem !== undefined) return problem;
    setMember(container, token, value);
    this.#undo?.did(old === undefined ? "added" : "changed", container, token, old, path);
    return undefined;
  }

  #replace(path: readonly string[], value: Json, at: number): PatchProblem | undefined {
    const container = this.#containerOf(path);
    if (container === undefined) return noPlace(this.value, path);
    const token = path.length === 0 ? rootKey : (path[path.length - 1] as string);
    if (!Array.isArray(container)) {
      if (!Object.hasOwn(container, token)) {
        if (!this.#options.upsert) return noPlace(this.value, path);
        this.#options.upserted?.push(at);
      }
      return this.#bring(path, value);
    }
    const index = arrayIndex(token);
    const old = index < 0 ? undefined : container[index];
    if (old === undefined) return noPlace(this.value, path);
    if (isTooDeep(path, value)) return tooDeep(path);
    const problem = this.#grow(weightOf(value) - weightOf(old), path);
    if (problem !== undefined) return problem;
    container[index] = copyOf(value);
    this.#undo?.did("changed", container, index, old, path);
    return undefined;
  }

  #remove(path: readonly string[]): PatchProblem | undefined {
    const value = this.find(path);
    if (value === undefined || path.length === 0) return noPlace(this.value, path);
    this.#weight -= weightOf(value);
    return this.#takeOut(path, value);
  }

  #test(path: readonly string[], value: Json): PatchProblem | undefined {
    const found = this.find(path);
    if (found !== undefined && jsonEqual(value, found)) return undefined;
    return mismatch(this.value, path, value, found);
  }

  #copy(from: readonly string[], path: readonly string[]): PatchProblem | undefined {
    const value = this.find(from);
    if (value === undefined) return noPlace(this.value, from);
    const weight = weightOf(value);
    // Before anything is copied: a few copies of a document into itself would fill the memory.
    const problem = this.#labour(weight, path);
    if (problem !== undefined) return problem;
    if (isTooDeep(path, value)) return tooDeep(path);
    return this.#add(path, copyOf(value), weight);
  }

  /** The value itself goes; it is not copied, and its weight stays. */
  #move(from: readonly string[], path: readonly string[]): PatchProblem | undefined {
    const value = this.find(from);
    if (value === undefined) return noPlace(this.value, from);
    if (isPrefix(from, path))
      return from.length === path.length ? undefined : intoItself(from, path);
    if (path.length > from.length && isContainer(value)) {
      const problem = this.#labour(weightOf(value), path);
      if (problem !== undefined) return problem;
      if (isTooDeep(path, value)) return tooDeep(path);
    }
    return this.#takeOut(from, value) ?? this.#add(path, value, 0);
  }

  /** Removes an existing value other than the root. The caller accounts for the value's weight. */
  #takeOut(path: readonly string[], value: Json): PatchProblem | undefined {
    const container = must(this.#containerOf(path));
    const token = must(path[path.length - 1]);
    if (Array.isArray(container)) {
      const at = arrayIndex(token);
      const problem = this.#labour((container.length - 1 - at) / shiftedPerByte, path);
      if (problem !== undefined) return problem;
      this.#weight -= elementWeight;
      removeElement(container, at);
      this.#undo?.did("removed", container, at, value, path);
      return undefined;
    }
    this.#weight -= nameWeight(token);
    delete container[token];
    this.#undo?.did("removed", container, token, value, path);
    return undefined;
  }

  /** Adds weight, or returns a problem. A document over its limit may still shrink. */
  #grow(more: number, path: readonly string[]): PatchProblem | undefined {
    const { maxWeight } = this.#options;
    const weight = this.#weight + more;
    if (weight > maxWeight && more > 0) return tooLarge(path, weight, maxWeight);
    this.#weight = weight;
    return undefined;
  }

  #labour(more: number, path: readonly string[]): PatchProblem | undefined {
    const { maxWeight } = this.#options;
    this.#work += more;
    return this.#work > maxWeight ? tooMuchWork(path, maxWeight) : undefined;
  }

  /** The parent of the path's target, if it is an object or array. */
  #containerOf(path: readonly string[]): Container | undefined {
    if (path.length === 0) return this.#holder;
    const container = this.#walk(path, path.length - 1);
    return isContainer(container) ? (container as Container) : undefined;
  }

  #walk(path: readonly string[], length: number): Json | undefined {
    let value: Json | undefined = this.value;
    for (let at = 0; at < length; at++) value = childOf(value, path[at] as string);
    return value;
  }
}

function isTooDeep(path: readonly string[], value: Json): boolean {
  return isContainer(value) && path.length + depthOf(value) > limits.documentDepthMaxCount;
}

/** Says whether `path` is `from`, or leads into it. */
function isPrefix(from: readonly string[], path: readonly string[]): boolean {
  for (let at = 0; at < from.length; at++) if (from[at] !== path[at]) return false;
  return true;
}
