/**
 * Decides what to store of a value that fits its schema: the input, less the members that the schema
 * drops, plus its defaults. The output itself would be transformed again by each reader.
 *
 * A Standard Schema does not describe itself, so it is run on a copy that notes what it reads:
 *
 *     a member that it never reads                 is dropped
 *     one that it reads, and its output lacks      may be dropped, or may be renamed or combined
 *     one that it asks for, and its output gains   may be a default, or a transformed default
 *
 * A doubtful change is made only if the output stays the same. That check also shows whether every
 * reader will get the same value.
 */
import { awaitNextMillisecond } from "../base/time/next-millisecond.ts";
import { Comparison, isPlain, own } from "./output-comparison.ts";

export interface StoredForm {
  readonly text: string;
  /** The same without the defaults, so it is equal for two writes of one value. */
  readonly givenText: string;
  /** Why `text` must not be stored: a member that differs between reads, or "" for the value. */
  readonly unstable?: string | undefined;
  /** Or a member that the schema does not read, but may have passed to an instance that hides it. */
  readonly hidden?: string | undefined;
}

/** Yields inputs for the schema, and gets its output for each, or {@link refused}. */
export type Trials<T> = Generator<unknown, T, unknown>;
export const refused = Symbol("refused");

/** More doubtful names are the keys of a map. Trying each would take quadratic time. */
const trialsMaxCount = 32;
/** A transform may look up names that come from the values, which have no end. */
const timedMaxCount = 1_000;

/** What the schema has done with one object. */
interface Reads {
  /** The names that it has asked for, unless it had listed the object's members before. */
  readonly names: Set<string>;
  isListed: boolean;
}

/**
 * `output` is the schema's output for `text`. `timed` is kept for the schema: the members without
 * which it has given one output at two different times, and "" for the value itself.
 */
export function* storedForm(text: string, output: unknown, timed: Set<string>): Trials<StoredForm> {
  const outputText = maybeJson(output);
  if (outputText === text) return { text, givenText: text };
  const input: unknown = JSON.parse(text);
  function* compare(json: string): Trials<Comparison> {
    return new Comparison(yield JSON.parse(json), output);
  }
  const first = new Comparison(output, input);
  if (first.isSame) return { text, givenText: text };
  // A schema that only drops members needs no watching, which costs several checks.
  if (first.onlyLacks && !first.hasHiddenParts && outputText !== undefined)
    if ((yield* compare(outputText)).isSame) return { text: outputText, givenText: outputText };

  const reads = new Map<object, Reads>();
  const seen = yield watched(input, reads);
  if (seen === refused) reads.clear();
  // This also lists the objects that the schema has passed on, so they count as read.
  const { hasHiddenParts } = new Comparison(seen === refused ? output : seen, output);
  const edits = new Edits({ input, output, reads, hasHiddenParts });
  let made = edits.doubtful;
  let stored = edits.textWith(() => true);
  // Otherwise a schema that reads the clock would be refused only now and then.
  if (!edits.missing.isSubsetOf(timed)) awaitNextMillisecond();
  let comparison = yield* compare(stored);
  if (!comparison.isSame) {
    const { additions, removals } = edits;
    made = new Set();
    // The defaults come first, while the outputs may still differ in those that follow.
    for (const edit of [...additions, ...(removals.length > trialsMaxCount ? [] : removals)]) {
      const tried = yield JSON.parse(edits.textWith((each) => each === edit || made.has(each)));
      const { differing, isSame } = new Comparison(tried, output);
      if (additions.includes(edit) ? tried !== refused && !differing.has(edit.slice(1)) : isSame)
        made.add(edit);
    }
    stored = edits.textWith((edit) => made.has(edit));
    comparison = yield* compare(stored);
  }
  const [unstable] = comparison.differing;
  if (unstable === undefined && timed.size < timedMaxCount)
    for (const name of edits.missing) timed.add(name);
  const givenText = edits.additions.some((edit) => made.has(edit))
    ? edits.textWith((edit) => made.has(edit) && edit.startsWith("-"))
    : stored;
  return { text: stored, givenText, unstable, hidden: edits.hidden };
}

interface EditParts {
  readonly input: unknown;
  readonly output: unknown;
  readonly reads: ReadonlyMap<object, Reads>;
  readonly hasHiddenParts: boolean;
}

/** The doubtful changes of an input. `+name` or `-name` stands for all members with that name. */
class Edits {
  /** Those that {@link textWith} has met so far. */
  readonly doubtful = new Set<string>();
  /** The names that the schema has asked for in vain, and "". */
  readonly missing = new Set([""]);
  hidden: string | undefined;
  readonly #parts: EditParts;

  constructor(parts: EditParts) {
    this.#parts = parts;
  }

  get additions(): string[] {
    return [...this.doubtful].filter((edit) => edit.startsWith("+"));
  }

  get removals(): string[] {
    return [...this.doubtful].filter((edit) => edit.startsWith("-"));
  }

  /** The input without its unread members, and with the changes that `accepts` selects. */
  textWith(accepts: (edit: string) => boolean): string {
    const makes = (edit: string): boolean => this.doubtful.add(edit) && accepts(edit);
    const edited = this.#edited(this.#parts.input, this.#parts.output, makes);
    return JSON.stringify(edited);
  }

  #edited(input: unknown, output: unknown, makes: (edit: string) => boolean): unknown {
    if (Array.isArray(input)) {
      const items = Array.isArray(output) && output.length === input.length ? output : [];
      return input.map((item, at) => this.#edited(item, items[at], makes));
    }
    if (!isPlain(input)) return input;
    const { reads, hasHiddenParts } = this.#parts;
    const { names, isListed } = reads.get(input) ?? { names: new Set<string>(), isListed: false };
    // An object that the schema has not looked into may have been passed on as a whole.
    const isWhole = isListed || names.size === 0;
    const kept = isPlain(output) ? output : {};
    const gained = Object.keys(kept).filter(
      (name) => kept[name] !== undefined && !Object.hasOwn(input, name),
    );
    const isRebuilt = !isPlain(output) || gained.some((name) => !names.has(name));
    const members: [string, unknown][] = [];
    for (const [name, member] of Object.entries(input)) {
      const isNamed = names.has(name);
      if (!isNamed && !isWhole) {
        if (isRebuilt && hasHiddenParts) this.hidden ??= name;
        continue;
      }
      const mayGo = isPlain(output) && !hasHiddenParts && !(isNamed && isRebuilt);
      if (own(kept, name) === undefined && mayGo && makes(`-${name}`)) continue;
      members.push([name, this.#edited(member, own(kept, name), makes)]);
    }
    for (const name of names) if (!Object.hasOwn(input, name)) this.missing.add(name);
    for (const name of gained)
      if (names.has(name) && maybeJson(kept[name]) !== undefined && makes(`+${name}`))
        members.push([name, kept[name]]);
    return Object.fromEntries(members);
  }
}

/** An output may have a BigInt or a cycle. What else JSON changes, a trial will show. */
function maybeJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
}

/** A copy of parsed JSON, which notes in `reads` what is done with each of its objects. */
function watched(value: unknown, reads: Map<object, Reads>): unknown {
  if (Array.isArray(value)) return value.map((item) => watched(item, reads));
  if (!isPlain(value)) return value;
  const read: Reads = { names: new Set(), isListed: false };
  reads.set(value, read);
  const noting =
    <T>(trap: (target: object, name: string | symbol) => T) =>
    (target: object, name: string | symbol): T => {
      if (typeof name === "string" && !read.isListed) read.names.add(name);
      return trap(target, name);
    };
  const members = Object.entries(value).map(([name, member]) => [name, watched(member, reads)]);
  return new Proxy(Object.fromEntries(members) as object, {
    get: noting(Reflect.get),
    has: noting(Reflect.has),
    getOwnPropertyDescriptor: noting(Reflect.getOwnPropertyDescriptor),
    ownKeys(target) {
      read.isListed = true;
      return Reflect.ownKeys(target);
    },
  });
}
