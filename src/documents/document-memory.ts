/** Estimates the heap memory that documents use. test/machines/item-memory.test.ts measures it. */
import type { Json } from "../base/json.ts";
import { isArray } from "../patch/canonical.ts";
import { stringBytes } from "../state/heap-meter.ts";
import type { Document } from "./document.ts";

/** The objects of an empty document. */
const unloadedBytes = 5_500;
const loadedBytes = 10_000;
/** The copies of its text that a document holds once it has been written and read. */
const textFactor = 2;
/** A payload is held as text, as a parsed patch, and in the records that undo it. */
const payloadFactor = 3;
const transactionBytes = 600;
/** V8 stores an object with more members as a hash table. */
const fastMembersMaxCount = 19;

export class DocumentMemory {
  /** The weight of each tree when it was last walked, and its memory then. */
  readonly #walks = new WeakMap<Document, { weight: number; bytes: number }>();

  of(document: Document): number {
    const { tail } = document;
    if (!document.isLoaded) return unloadedBytes + tail.bytes + tail.length * transactionBytes;
    const { weight, transactions, firstPlaced } = document.replica;
    const held = transactions - firstPlaced + 1;
    return (
      loadedBytes +
      weight * textFactor +
      this.#treeBytes(document) +
      tail.bytes * payloadFactor +
      held * transactionBytes
    );
  }

  /**
   * A tree needs from one to twenty times the size of its text, depending on its shape. It is walked
   * again once its weight has changed by a quarter, so the walks cost about as much as the changes.
   */
  #treeBytes(document: Document): number {
    const { weight, value } = document.replica;
    let walk = this.#walks.get(document);
    if (walk === undefined || 4 * Math.abs(weight - walk.weight) > walk.weight)
      this.#walks.set(document, (walk = { weight, bytes: bytesOf(value) }));
    return Math.ceil((walk.bytes * weight) / walk.weight);
  }
}

/** Without the slot that refers to the value. Small objects share the names of their members. */
function bytesOf(value: Json): number {
  if (typeof value === "string") return stringBytes(value);
  if (typeof value === "number") return (value | 0) === value ? 0 : 16;
  if (typeof value !== "object" || value === null) return 0;
  if (isArray(value)) return value.reduce<number>((sum, each) => sum + 8 + bytesOf(each), 48);
  const names = Object.keys(value);
  const isTable = names.length > fastMembersMaxCount;
  let bytes = 24 + 8 * Math.max(4, names.length);
  for (const name of names)
    bytes += bytesOf(value[name] as Json) + (isTable ? 48 + stringBytes(name) : 0);
  return bytes;
}
