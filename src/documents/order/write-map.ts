/**
 * Tracks the last write at each path, and array shifts, during a pass over the order. Paths follow
 * the document: after an insert at /list/0, an earlier write of /list/0 is at /list/1.
 */
import { prefixLength } from "../../base/bisect.ts";
import type { Json } from "../../base/json.ts";
import { jsonEqual } from "../../patch/canonical.ts";
import { childOf } from "../../patch/container.ts";
import { arrayIndex } from "../../patch/pointer.ts";
import type { PlacedTransaction } from "../vocabulary.ts";

export interface Write {
  readonly transaction: PlacedTransaction;
  /** The transaction's position in the order. */
  readonly at: number;
  /** The path as its author wrote it. */
  readonly path: readonly string[];
  /** `undefined` for a removal, and absent for a copy or move. */
  readonly value?: Json | undefined;
}

/** An overwritten write. `rest` is its path relative to the overwritten location. */
export interface LostWrite {
  readonly write: Write;
  readonly rest: readonly string[];
}

/** A write that shifted the array elements from index `least` on. */
interface Shift {
  readonly write: Write;
  least: number;
}

interface PathNode {
  write: Write | undefined;
  /** The last write at or below this node. */
  latest: Write | undefined;
  members: Map<string, PathNode> | undefined;
  /** Replaces `members` for an array whose elements have been shifted. Sorted by index. */
  elements: Element[] | undefined;
  /** For an array: one shift per transaction. */
  shifts: Shift[] | undefined;
}

interface Element {
  index: number;
  readonly place: PathNode;
}

/** Only this many elements of an array are tracked, which bounds the cost of a shift. */
const elementsMaxCount = 4_000;

export class WriteMap {
  readonly #root: PathNode = newPlace();
  /**
   * The final document, used to distinguish arrays from objects where no write reveals the type.
   */
  readonly #value: Json;

  constructor(value: Json) {
    this.#value = value;
  }

  /** Whether the path refers to an array element, existing or not. */
  isElement(path: readonly string[]): boolean {
    const token = path.at(-1);
    if (token === undefined) return false;
    let place: PathNode | undefined = this.#root;
    let written = place.write?.value;
    for (const name of path.slice(0, -1)) {
      place = place === undefined ? undefined : inside(place, name);
      written = place?.write === undefined ? childOf(written, name) : place.write.value;
    }
    for (const container of [written, valueAt(this.#value, path.slice(0, -1))])
      if (typeof container === "object" && container !== null) return Array.isArray(container);
    return token === "-" || arrayIndex(token) >= 0;
  }

  /** Returns the overwritten writes at and below the path. */
  overwrite(path: readonly string[], write: Write): readonly LostWrite[] {
    const place = this.#reach(path, path.length, write);
    const lost = lostIn(place);
    place.write = write;
    place.members = undefined;
    place.elements = undefined;
    place.shifts = undefined;
    return lost;
  }

  /** Records the insertion of an element into an array. */
  insert(path: readonly string[], write: Write): void {
    const array = this.#reach(path, path.length - 1, write);
    const index = arrayIndex(path.at(-1) ?? "");
    // The index that "-" refers to is unknown, but appending shifts no element.
    shift(array, index < 0 ? Infinity : index, 1, write);
    if (index < 0) return;
    const element = newPlace();
    element.write = write;
    element.latest = write;
    setInside(array, String(index), element);
  }

  /** Removes an array element. Returns the writes at and below it. */
  takeOut(path: readonly string[], write: Write): readonly LostWrite[] {
    const array = this.#reach(path, path.length - 1, write);
    const token = path.at(-1) ?? "";
    const index = arrayIndex(token);
    const elements = elementsOf(array);
    const at = placeOf(elements, index);
    const taken = elements[at]?.index === index ? elements.splice(at, 1) : [];
    shift(array, index, -1, write);
    return taken.flatMap(({ place }) => lostIn(place));
  }

  /** The last write at, below or above the path, or the last shift along it. */
  lastAt(path: readonly string[]): Write | undefined {
    let place: PathNode | undefined = this.#root;
    let last: Write | undefined;
    for (const token of path) {
      last = later(last, later(place.write, place.shifts?.at(-1)?.write));
      place = inside(place, token);
      if (place === undefined) return last;
    }
    return later(last, place.latest);
  }

  /**
   * The last shift along the path that matches `isMeant`. Set `inserts` if the path is an insert.
   */
  moverOf(
    path: readonly string[],
    inserts: boolean,
    isMeant: (write: Write) => boolean,
  ): { readonly write: Write; readonly depth: number } | undefined {
    let place: PathNode | undefined = this.#root;
    for (let depth = 0; depth < path.length && place !== undefined; depth++) {
      const token = path[depth] as string;
      const index = arrayIndex(token);
      if (place.shifts !== undefined && index >= 0) {
        // An insert is not displaced by another insert at the same index.
        const most = inserts && depth === path.length - 1 ? index - 1 : index;
        const found = place.shifts.findLast(({ least, write }) => least <= most && isMeant(write));
        if (found !== undefined) return { write: found.write, depth };
      }
      place = inside(place, token);
    }
    return undefined;
  }

  #reach(path: readonly string[], length: number, write: Write): PathNode {
    let place = this.#root;
    place.latest = write;
    for (let depth = 0; depth < length; depth++) {
      const token = path[depth] as string;
      let next = inside(place, token);
      if (next === undefined) {
        next = newPlace();
        setInside(place, token, next);
      }
      next.latest = write;
      place = next;
    }
    return place;
  }
}

/** The value at the path, if any. */
export function valueAt(value: Json | undefined, path: readonly string[]): Json | undefined {
  let found = value;
  for (const token of path) found = childOf(found, token);
  return found;
}

/** Whether both values are `undefined` or both are equal. */
export function sameOrNothing(a: Json | undefined, b: Json | undefined): boolean {
  return a === undefined || b === undefined ? a === b : jsonEqual(a, b);
}

function newPlace(): PathNode {
  return {
    write: undefined,
    latest: undefined,
    members: undefined,
    elements: undefined,
    shifts: undefined,
  };
}

function later(a: Write | undefined, b: Write | undefined): Write | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return b.at >= a.at ? b : a;
}

function lostIn(place: PathNode): LostWrite[] {
  const lost: LostWrite[] = [];
  gather(place, [], lost);
  return lost;
}

function gather(place: PathNode, rest: readonly string[], lost: LostWrite[]): void {
  if (place.write !== undefined) lost.push({ write: place.write, rest });
  for (const [token, inner] of place.members ?? []) gather(inner, [...rest, token], lost);
  for (const { index, place: inner } of place.elements ?? [])
    gather(inner, [...rest, String(index)], lost);
}

/** Shifts the elements from index `least` on by `step`. */
function shift(array: PathNode, least: number, step: 1 | -1, write: Write): void {
  const shifts = (array.shifts ??= []);
  const last = shifts.at(-1);
  if (last?.write.transaction === write.transaction) last.least = Math.min(last.least, least);
  else shifts.push({ write, least });
  const elements = elementsOf(array);
  for (let at = placeOf(elements, least); at < elements.length; at++) {
    const element = elements[at];
    if (element !== undefined) element.index += step;
  }
}

function inside(place: PathNode, token: string): PathNode | undefined {
  const { elements } = place;
  if (elements === undefined) return place.members?.get(token);
  const index = arrayIndex(token);
  const element = elements[placeOf(elements, index)];
  return element?.index === index ? element.place : undefined;
}

function setInside(place: PathNode, token: string, inner: PathNode): void {
  const { elements } = place;
  if (elements === undefined) {
    (place.members ??= new Map()).set(token, inner);
    return;
  }
  const index = arrayIndex(token);
  if (index < 0) return;
  elements.splice(placeOf(elements, index), 0, { index, place: inner });
  if (elements.length > elementsMaxCount) elements.pop();
}

/** Returns a node's elements, converting it to an array node on first use. */
function elementsOf(array: PathNode): Element[] {
  if (array.elements !== undefined) return array.elements;
  const elements: Element[] = [];
  for (const [token, place] of array.members ?? []) {
    const index = arrayIndex(token);
    if (index >= 0) elements.push({ index, place });
  }
  elements.sort((a, b) => a.index - b.index);
  elements.length = Math.min(elements.length, elementsMaxCount);
  array.members = undefined;
  array.elements = elements;
  return elements;
}

/** The position of the first element at or after the index. */
function placeOf(elements: readonly Element[], index: number): number {
  return prefixLength(elements, (element) => element.index < index);
}
