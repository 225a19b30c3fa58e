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
  pathNotFound,
  type PatchProblem,
  tooDeep,
  tooLarge,
  tooMuchWork,
} from "./problem.ts";
import { insertElement, removeElement, Undo } from "./undo.ts";
import { depthOf, elementWeight, nameWeight, weightOf } from "./weight.ts";

export interface ApplyOptions {
  /** If true, a `replace` of a missing object member creates that member. */
  readonly upsert: boolean;
  /** Limits both the document's weight and the amount that one patch copies and moves. */
  readonly maxWeight: number;
  /** Receives the indexes of the operations that needed `upsert`. */
  readonly upserted?: number[];
}

const rootKey = "root";

/** Shifting this many array elements counts as the same work as copying one byte. */
const shiftedPerByte = 16;

export class Tree {
  /** Holds the document as a member, so that the root can be replaced like any other value. */
  readonly #holder: MutableObject;
  #weight: number;
  /** The work done by the current patch. Without a limit, a tiny patch could run for hours. */
  #work = 0;
  /** The undo log and the options of the current patch. */
  #undo: Undo | undefined;
  #options: ApplyOptions = { upsert: false, maxWeight: 0 };

  /** Takes ownership of the value, which must nest at most `documentDepthMaxCount` levels. */
  constructor(value: Json) {
    this.#holder = { [rootKey]: value };
    this.#weight = weightOf(value);
  }

  /** The document. Callers must not modify it, or keep a reference across a patch. */
  get value(): Json {
    return this.#holder[rootKey] as Json;
  }

  /** The document's approximate size in bytes. See `weight.ts`. */
  get weight(): number {
    return this.#weight;
  }

  /** Called by `Undo` to restore the previous weight. */
  setWeight(weight: number): void {
    this.#weight = weight;
  }

  /** The value at the path, or `undefined`. Do not modify it. */
  find(path: readonly string[]): Json | undefined {
    return this.#walk(path, path.length);
  }

  /**
   * Applies the whole patch and records it in `undo`, which must be empty. On failure, changes
   * nothing and returns the reason.
   */
  apply(patch: Patch, undo: Undo | undefined, options: ApplyOptions): PatchFailure | undefined {
    const steps = undo ?? new Undo();
    steps.begin(this.#weight);
    this.#work = 0;
    this.#undo = steps;
    this.#options = options;
    let failure: PatchFailure | undefined;
    for (let at = 0; at < patch.length && failure === undefined; at++) {
      const operation = must(patch[at]);
      const problem = this.#applyOperation(operation, at);
      if (problem === undefined) continue;
      steps.revert(this);
      const { path, ...rest } = problem;
      failure = { operation: at, op: operation.op, path: pointerText(path), ...rest };
    }
    // The undo log holds removed values, which the tree must not keep alive.
    this.#undo = undefined;
    return failure;
  }

  #applyOperation(operation: ParsedOperation, at: number): PatchProblem | undefined {
    const { op, path, value } = operation;
    switch (op) {
      case "add":
        return this.#addCopy(path, value as Json);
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

  #addCopy(path: readonly string[], value: Json): PatchProblem | undefined {
    if (!isContainer(value)) return this.#add(path, value, weightOf(value));
    if (isTooDeep(path, value)) return tooDeep(path);
    return this.#add(path, copyOf(value), weightOf(value));
  }

  /** Inserts an unshared value, which adds `weight` to the document. */
  #add(path: readonly string[], value: Json, weight: number): PatchProblem | undefined {
    const container = this.#containerOf(path);
    if (container === undefined) return pathNotFound(this.value, path);
    const token = path.length === 0 ? rootKey : (path[path.length - 1] as string);
    if (Array.isArray(container)) {
      const { length } = container;
      const at = token === "-" ? length : arrayIndex(token);
      if (at < 0 || at > length) return pathNotFound(this.value, path);
      const problem =
        this.#grow(elementWeight + weight, path) ??
        this.#chargeWork((length - at) / shiftedPerByte, path);
      if (problem !== undefined) return problem;
      insertElement(container, at, value);
      this.#undo?.addStep("added", container, at, undefined, path);
      return undefined;
    }
    const old = member(container, token);
    const more = old === undefined ? nameWeight(token) + weight : weight - weightOf(old);
    const problem = this.#grow(more, path);
    if (problem !== undefined) return problem;
    setMember(container, token, value);
    this.#undo?.addStep(old === undefined ? "added" : "changed", container, token, old, path);
    return undefined;
  }

  #replace(path: readonly string[], value: Json, at: number): PatchProblem | undefined {
    const container = this.#containerOf(path);
    if (container === undefined) return pathNotFound(this.value, path);
    const token = path.length === 0 ? rootKey : (path[path.length - 1] as string);
    if (!Array.isArray(container)) {
      if (!Object.hasOwn(container, token)) {
        if (!this.#options.upsert) return pathNotFound(this.value, path);
        this.#options.upserted?.push(at);
      }
      return this.#addCopy(path, value);
    }
    const index = arrayIndex(token);
    const old = index < 0 ? undefined : container[index];
    if (old === undefined) return pathNotFound(this.value, path);
    if (isTooDeep(path, value)) return tooDeep(path);
    const problem = this.#grow(weightOf(value) - weightOf(old), path);
    if (problem !== undefined) return problem;
    container[index] = copyOf(value);
    this.#undo?.addStep("changed", container, index, old, path);
    return undefined;
  }

  #remove(path: readonly string[]): PatchProblem | undefined {
    const value = this.find(path);
    if (value === undefined || path.length === 0) return pathNotFound(this.value, path);
    this.#weight -= weightOf(value);
    return this.#detach(path, value);
  }

  #test(path: readonly string[], value: Json): PatchProblem | undefined {
    const found = this.find(path);
    if (found !== undefined && jsonEqual(value, found)) return undefined;
    return mismatch(this.value, path, value, found);
  }

  #copy(from: readonly string[], path: readonly string[]): PatchProblem | undefined {
    const value = this.find(from);
    if (value === undefined) return pathNotFound(this.value, from);
    const weight = weightOf(value);
    // Check the limit before copying: a few copies of a document into itself would exhaust memory.
    const problem = this.#chargeWork(weight, path);
    if (problem !== undefined) return problem;
    if (isTooDeep(path, value)) return tooDeep(path);
    return this.#add(path, copyOf(value), weight);
  }

  /** Moves the value without copying it, so its own weight does not change the document's. */
  #move(from: readonly string[], path: readonly string[]): PatchProblem | undefined {
    const value = this.find(from);
    if (value === undefined) return pathNotFound(this.value, from);
    if (isPrefix(from, path))
      return from.length === path.length ? undefined : intoItself(from, path);
    if (path.length > from.length && isContainer(value)) {
      const problem = this.#chargeWork(weightOf(value), path);
      if (problem !== undefined) return problem;
      if (isTooDeep(path, value)) return tooDeep(path);
    }
    return this.#detach(from, value) ?? this.#add(path, value, 0);
  }

  /** Removes an existing value other than the root. The caller accounts for the value's weight. */
  #detach(path: readonly string[], value: Json): PatchProblem | undefined {
    const container = must(this.#containerOf(path));
    const token = must(path[path.length - 1]);
    if (Array.isArray(container)) {
      const at = arrayIndex(token);
      const problem = this.#chargeWork((container.length - 1 - at) / shiftedPerByte, path);
      if (problem !== undefined) return problem;
      this.#weight -= elementWeight;
      removeElement(container, at);
      this.#undo?.addStep("removed", container, at, value, path);
      return undefined;
    }
    this.#weight -= nameWeight(token);
    delete container[token];
    this.#undo?.addStep("removed", container, token, value, path);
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

  #chargeWork(more: number, path: readonly string[]): PatchProblem | undefined {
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

/** Whether `path` equals `from` or points inside it. */
function isPrefix(from: readonly string[], path: readonly string[]): boolean {
  for (let at = 0; at < from.length; at++) if (from[at] !== path[at]) return false;
  return true;
}
