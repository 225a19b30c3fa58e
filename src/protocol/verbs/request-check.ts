/**
 * Checks a request against its row of the verb table. The library does so before it sends, and the
 * node on whatever arrives, so every transport gives the same answer. Rules that involve several
 * fields, or the state, belong to the machines.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import { isBytes } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import { checkedCount, checkedMilliseconds, tooLarge } from "../checked-count.ts";
import { type FieldFacts, isAnyJson } from "./field.ts";
import { int64Max, int64Min } from "../int64.ts";
import { timeMsOf } from "../moment.ts";
import { type Verb, targetOf } from "./requests.ts";
import { type VerbField, namedFields } from "./verb-facts.ts";
import { verbNames, verbs } from "./verbs.ts";

/** Throws TrubaError, with a message that names the field, the value and the limit. */
type ValueCheck = (value: unknown) => void;

/** Like {@link checkedRequest}, for any fields. */
export type FieldsCheck = <Values extends object>(values: Values) => Values;

const requestChecks = new Map(verbNames.map((verb) => [verb, requestCheck(verbs[verb].fields)]));

/**
 * Returns the request without the fields that are not given. `null` means "not given", unless the
 * field is nullable or a guard. Throws TrubaError with the code of the field, by default BADVALUE.
 */
export function checkedRequest<Request extends object>(verb: Verb, request: Request): Request {
  return must(requestChecks.get(verb))(request);
}

/** Like {@link checkedRequest}, for a request that is paired with its verb. */
export function checked<Pair extends { verb: Verb; request: object }>(pair: Pair): Pair {
  const request = checkedRequest(pair.verb, pair.request);
  return request === pair.request ? pair : { ...pair, request };
}

/** Prepares a check, whose cost then depends only on the fields that are given. */
export function fieldsCheck(fields: readonly VerbField[]): FieldsCheck {
  const required = fields.filter(({ optional }) => optional !== true);
  const rules = new Map(
    fields.map((field) => {
      const { name, optional = false, nullable = false, isGuard = false, help } = field;
      return [name, { optional, nullable, isGuard, help, check: valueCheck(field, name) }];
    }),
  );
  return (values) => {
    let given = values;
    let requiredCount = 0;
    for (const name in values) {
      const rule = rules.get(name);
      if (rule === undefined) continue;
      const value: unknown = values[name];
      if (!rule.optional) requiredCount++;
      if (value === null && rule.nullable) continue;
      if (value === null && rule.isGuard)
        throw new TrubaError("BADVALUE", `${name} is null; give it a value (${rule.help})`);
      if (rule.optional && (value === undefined || value === null)) given = without(given, name);
      else rule.check(value);
    }
    if (requiredCount === required.length) return given;
    const missing = must(required.find(({ name }) => !(name in values)));
    throw new TrubaError("BADVALUE", `${missing.name} is missing`);
  };
}

/** A task's number is a required argument unless its key is given. */
function requestCheck(fields: readonly VerbField[]): FieldsCheck {
  const check = fieldsCheck(fields);
  if (!fields.some(({ name, word, optional }) => name === "task" && word === undefined && optional))
    return check;
  return (values) => {
    const given = check(values);
    targetOf(given);
    return given;
  };
}

function valueCheck(field: FieldFacts, name: string): ValueCheck {
  const { type, format, choices = [], min = 0, max = Number.MAX_SAFE_INTEGER } = field;
  const { code = "BADVALUE", sizeCode } = field;
  const invalid = (value: unknown, wanted: string): TrubaError =>
    new TrubaError(code, `${name} is ${shown(value)}; it must be ${wanted}`);
  switch (type) {
    case "queue":
    case "session":
    case "kind":
    case "workflow":
    case "document":
    case "text":
    case "json":
      return (value) => {
        if (typeof value !== "string") throw invalid(value, "text");
        if (value.length > max) throw invalid(value, `at most ${max} characters`);
        format?.(name, value);
      };
    case "bytes": {
      const maxBytes = field.max ?? limits.valueMaxBytes;
      return (value) => {
        if (!isBytes(value)) throw invalid(value, "bytes");
        if (value.length > maxBytes) throw tooLarge(name, value.length, maxBytes, sizeCode);
      };
    }
    case "count":
      return (value) => checkedCount(name, value, min, max, code);
    case "number":
      return (value) => {
        if (!Number.isFinite(value)) throw invalid(value, "a number");
      };
    case "duration":
      return (value) => checkedMilliseconds(name, value, min, max);
    case "moment":
      return (value) => timeMsOf(String(checkedCount(name, value, min, max)), name);
    case "int64":
      return (value) => {
        if (!isInt64(value))
          throw invalid(
            value,
            `a whole number from ${int64Min} to ${int64Max} (use a bigint beyond ±${Number.MAX_SAFE_INTEGER})`,
          );
      };
    case "flag":
    case "switch":
      return (value) => {
        if (typeof value !== "boolean") throw invalid(value, "true or false");
      };
    case "choice":
      return (value) => {
        if (!choices.includes(value as string))
          throw invalid(value, `one of ${choices.join(", ")}`);
      };
    case "kinds":
    case "leases":
    case "payloads":
    case "list": {
      const checkItem = valueCheck(must(field.item), `an item of ${name}`);
      return (value) => {
        if (!Array.isArray(value) || value.length < min || value.length > max)
          throw invalid(value, `a list of ${min} to ${max} items`);
        for (const item of value) checkItem(item);
        if (type === "payloads") checkTotalBytes(name, value);
      };
    }
    case "object": {
      if (isAnyJson(field)) return () => {};
      const checkMembers = fieldsCheck(namedFields(field.members ?? {}));
      return (value) => {
        if (typeof value !== "object" || value === null) throw invalid(value, "an object");
        checkMembers(value);
      };
    }
    default:
      return type satisfies never;
  }
}

function isInt64(value: unknown): boolean {
  if (typeof value === "bigint") return value >= int64Min && value <= int64Max;
  return Number.isSafeInteger(value);
}

function checkTotalBytes(name: string, items: readonly Uint8Array[]): void {
  const bytes = items.reduce((sum, { length }) => sum + length, 0);
  if (bytes > limits.pushMaxBytes)
    throw tooLarge(`the total of ${name}`, bytes, limits.pushMaxBytes);
}
