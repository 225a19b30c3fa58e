/** Compares the outputs of a schema, which may hold anything: dates, maps, instances of classes. */

export type Members = Readonly<Record<string, unknown>>;

/** An object counts as its `toJSON`, so a Date equals its text. An undefined member is absent. */
export class Comparison {
  /** The names of the members that differ, each before those that contain it. The root is "". */
  readonly differing = new Set<string>();
  /** Whether the first value has a part that cannot be examined, as private fields cannot. */
  hasHiddenParts = false;
  /** Whether the first value differs only in members that it lacks. */
  onlyLacks = true;
  /** The objects that are being compared, so that a cycle ends. */
  readonly #visited = new Set<object>();

  constructor(first: unknown, second: unknown) {
    this.#compare(first, second, "");
  }

  get isSame(): boolean {
    return this.differing.size === 0;
  }

  /** It goes on after a difference, so that it finds them all. */
  #compare(first: unknown, second: unknown, name: string): boolean {
    if (typeof first !== "object" && typeof first !== "function" && first === second) return true;
    const isSame = this.#compareParts(dataOf(first), dataOf(second), first, name);
    if (!isSame) this.differing.add(name);
    return isSame;
  }

  #compareParts(first: unknown, second: unknown, original: unknown, name: string): boolean {
    if (typeof first === "function") return (this.hasHiddenParts = true);
    if (!isObject(first) || !isObject(second)) {
      const isSame = Object.is(first, second);
      this.onlyLacks &&= isSame || first === undefined;
      return isSame;
    }
    const isArray = Array.isArray(first);
    if (!isArray && !isPlain(first)) this.hasHiddenParts = true;
    if (this.#visited.has(original as object)) return true;
    this.#visited.add(original as object);
    let isSame = true;
    for (const key of Object.keys(first))
      isSame = this.#compare(first[key], own(second, key), isArray ? name : key) && isSame;
    for (const key of Object.keys(second))
      if (!Object.hasOwn(first, key))
        isSame = this.#compare(undefined, second[key], isArray ? name : key) && isSame;
    this.#visited.delete(original as object);
    return isSame;
  }
}

function dataOf(value: unknown): unknown {
  if (!isObject(value) || Array.isArray(value) || isPlain(value)) return value;
  const instance: { toJSON?: unknown } = value;
  if (typeof instance.toJSON === "function") return instance.toJSON();
  return instance instanceof Map || instance instanceof Set ? [...instance] : value;
}

function isObject(value: unknown): value is Members {
  return typeof value === "object" && value !== null;
}

/** Also true for the plain objects of another realm. */
export function isPlain(value: unknown): value is Members {
  if (!isObject(value)) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

export function own(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}
