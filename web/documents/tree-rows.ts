/** Flattens a JSON value into tree rows, tracks which containers are open, and finds rows. */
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

export function rowsOf(document: Json, expansion: Expansion): Row[] {
  const rows: Row[] = [];
  const add = (place: Place, depth: number, position: number, siblings: number): void => {
    const { pointer, value } = place;
    const shown = expansion.get(pointer);
    const kind = !isContainer(value) ? "leaf" : shown === undefined ? "closed" : "open";
    rows.push({ kind, depth, position, siblings, ...place });
    if (kind !== "open" || shown === undefined) return;
    const keys = keysOf(value);
    childrenOf(place, keys.slice(0, shown)).forEach((child, at) =>
      add(child, depth + 1, at + 1, keys.length),
    );
    const more = { pointer, value, depth: depth + 1, position: shown + 1, siblings: keys.length };
    if (shown < keys.length) rows.push({ kind: "more", ...more });
  };
  add({ pointer: "", value: document }, 0, 1, 1);
  return rows;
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

function childrenOf({ pointer, value }: Place, keys: readonly (string | number)[]): Place[] {
  return keys.map((key) => ({
    pointer: childPointer(pointer, key),
    key,
    value: childOf(value, String(key)) ?? null,
  }));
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
