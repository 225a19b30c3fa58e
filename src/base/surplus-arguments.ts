/**
 * Arguments that a public function has no parameter for. JavaScript would drop them silently, so
 * Truba refuses the call. Where a refusal would do more harm, it warns instead: a worker must still
 * stop, a finished task must be settled, and a stored run must replay.
 *
 * A function may also be a callback, as in `names.map(db.queue, db)`. What collections and events
 * pass to their callbacks is not a mistake.
 */
import { consoleLogger } from "./console-logger.ts";
import { TrubaError } from "./errors.ts";
import { isError } from "./realm.ts";
import { shown } from "./shown-value.ts";

type Method = (this: unknown, ...given: unknown[]) => unknown;

interface GuardOptions {
  /** The public methods, if the class has others too. */
  readonly only?: readonly string[];
  /** The numbers of parameters that `length` does not report, because of a rest or a default. */
  readonly counts?: Readonly<Record<string, number>>;
  /** Warns instead of refusing, as methods without parameters always do. */
  readonly warns?: boolean;
}

/** The mistake is in the program's source, so one warning for each function is enough. */
const warned = new Set<string>();

/** Makes the methods of a class check their arguments. `owner` names an instance in messages. */
export function guardMethods(
  { prototype }: { readonly prototype: object },
  owner: string,
  { only = Object.getOwnPropertyNames(prototype), counts, warns = false }: GuardOptions = {},
): void {
  for (const name of only) {
    const method: unknown = Object.getOwnPropertyDescriptor(prototype, name)?.value;
    if (name === "constructor" || typeof method !== "function") continue;
    const count = counts?.[name] ?? method.length;
    const value = guarded(method as Method, `${owner}.${name}`, count, warns || count === 0);
    // Test runners and frameworks pass a `done` callback to a hook, depending on its `length`.
    Object.defineProperties(value, { name: { value: name }, length: { value: method.length } });
    Object.defineProperty(prototype, name, { value });
  }
}

/** Throws TrubaError BADVALUE if the function `name` was given more than `count` arguments. */
export function refuseSurplus(name: string, count: number, given: ArrayLike<unknown>): void {
  const refusal = refusalOf(name, count, Array.from(given));
  if (refusal !== undefined) throw refusal;
}

/** Warns if the arguments beyond the parameters of the function `name` look like settings. */
export function warnOfSurplus(name: string, surplus: readonly unknown[]): void {
  if (surplus.length === 0 || warned.has(name) || !looksLikeSettings(surplus)) return;
  const [first] = surplus;
  warned.add(name);
  const text = `${name} has no parameter for the extra argument (${shown(first)}), which has no effect; remove it`;
  consoleLogger.warn({}, text);
}

/** False for the arguments that events, hooks and collections pass to their callbacks. */
export function looksLikeSettings(given: readonly unknown[]): boolean {
  return isSetting(given[0]) && !isEvent(given[0]) && !isCollection(given.at(-1));
}

/** Whether the arguments are those that `map`, `forEach` or `Array.from` pass to a callback. */
export function isIteration(given: ArrayLike<unknown>): boolean {
  const last = given[given.length - 1];
  if (given.length < 3) return given.length === 2 && Number.isInteger(last);
  return Array.isArray(last) ? Number.isInteger(given[given.length - 2]) : isCollection(last);
}

function guarded(method: Method, name: string, count: number, warns: boolean): Method {
  return function (...given) {
    if (given.length <= count) return method.apply(this, given);
    if (warns) warnOfSurplus(name, given.slice(count));
    const refusal = warns ? undefined : refusalOf(name, count, given);
    if (refusal === undefined) return method.apply(this, given);
    if (method.constructor.name === "AsyncFunction") return Promise.reject(refusal);
    throw refusal;
  };
}

function refusalOf(name: string, count: number, given: readonly unknown[]): TrubaError | undefined {
  const at = given.findIndex((value, i) => i >= count && value !== undefined && value !== null);
  if (at === -1 || isEvent(given[at]) || isIteration(given)) return undefined;
  const remedy =
    count === 0 ? "remove it" : "remove it, or move its settings into the call's options";
  const text = `${name} has no parameter for argument ${at + 1} (${shown(given[at])}); ${remedy}`;
  return new TrubaError("BADVALUE", text);
}

function isEvent(value: unknown): boolean {
  if (typeof value === "string") return /^SIG[A-Z\d]+$/.test(value);
  return isError(value) || "preventDefault" in Object(value);
}

function isCollection(value: unknown): boolean {
  return "forEach" in Object(value);
}

/** False for what hooks and listeners usually get: exit code 0, or an object with methods. */
function isSetting(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return Boolean(value);
  if ("~standard" in value) return true;
  const members = Object.values(Object.getOwnPropertyDescriptors(value));
  return (
    value.constructor?.name === "Object" &&
    members.length > 0 &&
    members.every((each) => typeof each.value !== "function")
  );
}
