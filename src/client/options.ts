/**
 * Validates options and names. Plain JavaScript can pass anything, and a silently ignored option
 * causes bugs later. So every call rejects unknown options and suggests the intended name.
 */
import { type ErrorCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { temporalTypeOf } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { suggestion } from "../base/suggestion.ts";
import { type Counterparts, counterparts } from "./counterparts.ts";

/**
 * A condition, selector or address. Without it, a call would do more, skip a check or write to
 * another place. So `undefined` and `null` are refused: they suggest a missing variable or field.
 */
export interface Guard {
  /** The remedy for the error. It says what omitting the option does. */
  readonly ifMissing: string;
}

export const switchGuard: Guard = { ifMissing: "pass true or false" };

/** The keys of an options interface; the type checker ensures that none is missing. */
export type NamesOf<Options> = {
  readonly [Name in keyof Options]-?: true | "nullable" | Guard;
} & { readonly [counterparts]?: Counterparts };

/**
 * The given options, or `{}`. `null` becomes `undefined`, unless the option is nullable. Throws
 * TrubaError `code`, citing `of`, if they are not an object, have a name outside `names`, or have a
 * {@link Guard} without a value. `advice` is added for a name that resembles no option.
 */
export function optionsOf<Options extends object>(
  given: Options | undefined,
  names: NamesOf<Options>,
  of: string,
  code: ErrorCode = "BADVALUE",
  advice = "",
): Partial<Options> {
  if (given === undefined) return {};
  if (typeof given !== "object" || given === null)
    throw new TrubaError(code, `the options of ${of} are ${shown(given)}; they must be an object`);
  // The caller may change its object before the call has read it.
  // Only a plain object is copied, since another may inherit options.
  const isPlain = Object.getPrototypeOf(given) === Object.prototype;
  // A Temporal object has no enumerable names, so it would pass for empty options.
  if (!isPlain && temporalTypeOf(given) !== undefined)
    throw new TrubaError(
      code,
      `the options of ${of} are ${shown(given)}; pass it as one of the options: ${Object.keys(names).join(", ")}`,
    );
  let options: Partial<Options> = isPlain ? { ...given } : given;
  for (const name in given) {
    const value: unknown = given[name];
    if (value === undefined || value === null) {
      const rule: unknown = names[name];
      if (isGuard(rule))
        throw new TrubaError(code, `${name} of ${of} is ${shown(value)}; ${rule.ifMissing}`);
      if (value === undefined) continue;
    }
    if (!Object.hasOwn(names, name)) {
      const known = Object.keys(names);
      const hint =
        counterpartOf(name, names[counterparts]) ||
        suggestion(name, known) ||
        `${advice}; valid options: ${known.join(", ")}`;
      throw new TrubaError(code, `${shown(name)} is not an option of ${of}${hint}`);
    }
    if (value === null && names[name] !== "nullable") options = { ...options, [name]: undefined };
    else if (name === "signal" && !("aborted" in Object(value)))
      throw new TrubaError(code, `signal of ${of} is ${shown(value)}; it must be an AbortSignal`);
  }
  return options;
}

function isGuard(rule: unknown): rule is Guard {
  return typeof rule === "object" && rule !== null && "ifMissing" in rule;
}

function counterpartOf(name: string, known: Counterparts = {}): string {
  return Object.hasOwn(known, name) ? `; ${known[name]}` : "";
}

/** A name, such as a queue's. Throws TrubaError BADVALUE unless it is a string. */
export function nameGiven(value: unknown, of: string): string {
  if (typeof value === "string") return value;
  throw new TrubaError("BADVALUE", `${of} is ${shown(value)}; it must be text`);
}

/** A handler or callback. Throws TrubaError BADVALUE unless it is a function. */
export function functionGiven<Given>(value: Given, of: string): Given {
  if (typeof value === "function") return value;
  throw new TrubaError("BADVALUE", `${of} is ${shown(value)}; it must be a function`);
}

/** The arguments of `work` and `handle`, whose options may be left out. */
export function handlerGiven<Options, Handler>(
  given: readonly [Handler] | readonly [Options, Handler],
  of: string,
): [Options | undefined, Handler] {
  const [options, handler] = given.length === 1 ? [undefined, given[0]] : given;
  return [options, functionGiven(handler, `the handler of ${of}`)];
}

/** An integer from 1 to the largest credit. Throws TrubaError BADVALUE, citing `name`. */
export function atLeastOne(value: number, name: string): number {
  if (Number.isInteger(value) && value >= 1 && value <= limits.creditMaxCount) return value;
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${shown(value)}; it must be a whole number from 1 to ${limits.creditMaxCount}`,
  );
}
