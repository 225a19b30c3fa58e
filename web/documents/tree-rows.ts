/** Flattens a JSON value into tree rows, tracks which containers are open, and finds rows. */
import { must } from "../../src/base/assert.ts";
import type { Json } from "../../src/base/json.ts";
import { isArray } from "../../src/patch/canonical.ts";
import { childOf, isContainer } from "../../src/patch/container.ts";
import { parsePointer } from "../../src/patch/pointer.ts";
import { childPointer } from "./operations.ts";

interface Place {
  readonly pointer: string;
  /** Absent for the root. */
  readonly key?: string | number;
  readonly value: Json;
}

export interface Row extends Place {
  /** A `more` row ends a partly shown container, and has that container's pointer. */
  readonly kind: "open" | "closed" | "leaf" | "more";
  readonly depth: number;
  /** The row's position among its siblings, starting at 1. */
  readonly position: number;
  readonly siblings: number;
}

/** The pointers of the open containers, each with the number of children that it may show. */
export type Expansion = ReadonlyMap<string, number>;

/** The number of children that a container shows at first, and adds on each request for more. */
export const childrenStep = 5_000;
const openAllMaxRows = 20_000;
const openAtFirstMaxRows = 60;

export const rootOnly: Expansion = new Map([["", childrenStep]]);

/** Consecutive rows of one open container, from its child number `from` on. */
interface Stretch {
  readonly firstRow: number;
  readonly from: number;
  readonly parent: Place;
  readonly keys: readonly (string | number)[];
  readonly shown: number;
  readonly depth: number;
}

/** The layout of a tree. A row is built, and its value read, only when it is asked for. */
export class Rows {
  length = 1;
  readonly #root: Place;
  readonly #expansion: Expansion;
  readonly #stretches: Stretch[] = [];

  constructor(document: Json, expansion: Expansion) {
    this.#root = { pointer: "", value: document };
    this.#expansion = expansion;
    const openIn = new Map<string, Set<string>>();
    for (const pointer of expansion.keys()) {
      const parent = parentOf(pointer);
      if (pointer !== "")
        openIn.set(parent, (openIn.get(parent) ?? new Set()).add(nameOf(pointer)));
    }
    this.#layOut(this.#root, 1, openIn);
  }

  at(index: number): Row {
    if (index === 0) return this.#rowOf(this.#root, { depth: 0, position: 1, siblings: 1 });
    const { firstRow, from, parent, keys, shown, depth } = this.#stretchOf(index);
    const at = from + index - firstRow;
    const rank = { depth, position: at + 1, siblings: keys.length };
    if (at === shown)
      return { kind: "more", pointer: parent.pointer, value: parent.value, ...rank };
    return this.#rowOf(placeOf(parent, must(keys[at])), rank);
  }

  slice(start: number, end: number): Row[] {
    const length = Math.min(end, this.length) - start;
    return Array.from({ length }, (_, offset) => this.at(start + offset));
  }

  /** -1 if the pointer has no row. */
  indexOf(pointer: string): number {
    if (pointer === "") return 0;
    const [above, name] = [parentOf(pointer), nameOf(pointer)];
    const own = this.#stretches.filter(({ parent }) => parent.pointer === above);
    const at = own[0]?.keys.findIndex((key) => String(key) === name) ?? -1;
    const stretch = own.findLast(({ from, shown }) => from <= at && at < shown);
    return stretch === undefined ? -1 : stretch.firstRow + at - stretch.from;
  }

  #stretchOf(index: number): Stretch {
    let [low, high] = [0, this.#stretches.length - 1];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (must(this.#stretches[middle]).firstRow <= index) low = middle;
      else high = middle - 1;
    }
    return must(this.#stretches[low]);
  }

  #layOut(parent: Place, depth: number, openIn: ReadonlyMap<string, ReadonlySet<string>>): void {
    const keys = keysOf(parent.value);
    const shown = Math.min(keys.length, this.#expansion.get(parent.pointer) ?? 0);
    if (shown === 0) return;
    let from = 0;
    const addUpTo = (end: number): void => {
      if (end > from)
        this.#stretches.push({ firstRow: this.length, from, parent, keys, shown, depth });
      this.length += end - from;
      from = end;
    };
    const open = openIn.get(parent.pointer);
    for (let at = 0; at < shown; at++) {
      if (open?.has(String(keys[at])) !== true) continue;
      addUpTo(at + 1);
      this.#layOut(placeOf(parent, must(keys[at])), depth + 1, openIn);
    }
    addUpTo(shown < keys.length ? shown + 1 : shown);
  }

  #rowOf(place: Place, rank: Pick<Row, "depth" | "position" | "siblings">): Row {
    const isOpen = this.#expansion.has(place.pointer);
    const kind = !isContainer(place.value) ? "leaf" : isOpen ? "open" : "closed";
    return { kind, ...rank, ...place };
  }
}

/** The root is its own parent. */
export function parentOf(pointer: string): string {
  return pointer.slice(0, pointer.lastIndexOf("/"));
}

function nameOf(pointer: string): string {
  return must(parsePointer(pointer.slice(pointer.lastIndexOf("/")))[0]);
}

/** Opens a closed row, closes an open one, or shows more children. */
export function toggled(expansion: Expansion, { kind, pointer }: Row): Expansion {
  if (kind === "leaf") return expansion;
  const changed = new Map(expansion);
  if (kind === "open") changed.delete(pointer);
  else changed.set(pointer, (expansion.get(pointer) ?? 0) + childrenStep);
  return changed;
}

/** Opens as many whole levels as fit on a screen. */
export function firstExpansion(document: Json): Expansion {
  const expansion = new Map(rootOnly);
  let rows = 1;
  for (const level of levelsOf(document)) {
    for (const { value } of level) rows += sizeOf(value);
    if (rows > openAtFirstMaxRows) break;
    for (const { pointer } of level) expansion.set(pointer, childrenStep);
  }
  return expansion;
}

/** Opens everything from the top down, up to a limit of rows. */
export function fullExpansion(document: Json): { expansion: Expansion; isComplete: boolean } {
  const expansion = new Map(rootOnly);
  let rows = 1;
  let isComplete = true;
  for (const level of levelsOf(document))
    for (const { pointer, value } of level) {
      const size = sizeOf(value);
      rows += Math.min(size, childrenStep);
      if (rows > openAllMaxRows) return { expansion, isComplete: false };
      isComplete &&= size <= childrenStep;
      expansion.set(pointer, childrenStep);
    }
  return { expansion, isComplete };
}

/** Opens the containers above the pointer far enough to show its row. */
export function revealed(expansion: Expansion, document: Json, target: string): Expansion {
  const changed = new Map(expansion);
  let pointer = "";
  let value: Json | undefined = document;
  for (const token of parsePointer(target)) {
    if (!isContainer(value)) break;
    const at = keysOf(value).findIndex((key) => String(key) === token);
    const needed = Math.ceil((at + 1) / childrenStep) * childrenStep;
    changed.set(pointer, Math.max(needed, changed.get(pointer) ?? childrenStep));
    pointer = childPointer(pointer, token);
    value = childOf(value, token);
  }
  return changed;
}

/**
 * Finds names and scalar values that contain the text, ignoring case. Returns the first match after
 * the pointer `after`, or else the first of all. `place` counts from 1.
 */
export function find(document: Json, { text, after }: { text: string; after: string }) {
  const wanted = text.toLowerCase();
  const has = (candidate: string): boolean => candidate.toLowerCase().includes(wanted);
  const matches: string[] = [];
  let passed = 0;
  const visit = (place: Place): void => {
    const { pointer, key, value } = place;
    if ((typeof key === "string" && has(key)) || (!isContainer(value) && has(String(value))))
      matches.push(pointer);
    if (pointer === after) passed = matches.length;
    childrenOf(place, keysOf(value)).forEach(visit);
  };
  visit({ pointer: "", value: document });
  const next = passed < matches.length ? passed : 0;
  return { pointer: matches[next], count: matches.length, place: next + 1 };
}

export function sizeOf(value: Json): number {
  if (!isContainer(value)) return 0;
  return isArray(value) ? value.length : Object.keys(value).length;
}

function keysOf(value: Json): readonly (string | number)[] {
  if (!isContainer(value)) return [];
  return isArray(value) ? value.map((_, at) => at) : Object.keys(value).sort();
}

function childrenOf(parent: Place, keys: readonly (string | number)[]): Place[] {
  return keys.map((key) => placeOf(parent, key));
}

function placeOf({ pointer, value }: Place, key: string | number): Place {
  return { pointer: childPointer(pointer, key), key, value: childOf(value, String(key)) ?? null };
}

/** Yields the containers level by level, visiting the first `childrenStep` children of each. */
function* levelsOf(document: Json): Generator<readonly Place[]> {
  let level: readonly Place[] = [{ pointer: "", value: document }];
  while (level.length > 0) {
    yield level;
    level = level
      .flatMap((place) => childrenOf(place, keysOf(place.value).slice(0, childrenStep)))
      .filter(({ value }) => isContainer(value));
  }
}
