/**
 * Converts between JSON and the values of fields. Bytes are base64, and 64-bit numbers beyond
 * 2^53 - 1 are decimal strings. In a request, durations and moments may be text.
 */
import { must } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { isBytes } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { durationExamples, durationSuggestion, readDuration } from "../../base/time/duration.ts";
import { isDryRunOption } from "../../protocol/dry-run-option.ts";
import { type FieldFacts, type Fields, isAnyJson } from "../../protocol/verbs/field.ts";
import { canonicalInt64, int64Max, int64Min } from "../../protocol/int64.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import { type FieldsCheck, fieldsCheck } from "../../protocol/verbs/request-check.ts";
import { namedFields } from "../../protocol/verbs/verb-facts.ts";
import type { Route } from "./route.ts";

export type Values = Readonly<Record<string, unknown>>;

export const int64Pattern = /^-?(0|[1-9]\d{0,18})$/;

export const dryRunHint =
  "for the dry run of a retry, use POST /v1/workflows/{workflow}/runs/{id}/dryrun or /v1/workflow.dryrun";

const checks = new WeakMap<Fields, FieldsCheck>();

/** Converts a JSON object to the values of `fields`, and checks them. Throws TrubaError. */
export function fromWire(fields: Fields, json: unknown): Values {
  if (!isObject(json)) throw invalid("the body", json, "an object");
  const values: Record<string, unknown> = {};
  for (const name in json) {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
    if (field === undefined)
      throw new TrubaError(
        "BADVALUE",
        `${name} is not a field of this request${fieldHint(name, Object.keys(fields))}`,
      );
    values[name] = valueFrom(field.facts, json[name], name);
  }
  if (!checks.has(fields)) checks.set(fields, fieldsCheck(namedFields(fields)));
  return must(checks.get(fields))(values);
}

/** Like {@link fromWire}, for an object within the body. Messages begin with `prefix`. */
export function nestedFromWire(fields: Fields, json: Values, prefix: string): Values {
  try {
    return fromWire(fields, json);
  } catch (error) {
    throw error instanceof TrubaError ? new TrubaError(error.code, prefix + error.message) : error;
  }
}

/** Like {@link fromWire}, for the parameters of a query string. */
export function fromQuery({ query, ignoresUnknownQuery = false }: Route, given: Values): Values {
  if (query === undefined) return {};
  const entries = Object.entries(given)
    .filter(([name]) => !ignoresUnknownQuery || Object.hasOwn(query, name))
    .map(([name, text]) => [name, queryValue(query[name]?.facts, text)]);
  return fromWire(query, Object.fromEntries(entries));
}

/** Converts a response to its JSON representation. */
export function toWire(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return value;
  if (isBytes(value)) return asBuffer(value).toString("base64");
  if (Array.isArray(value)) return value.map(toWire);
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, toWire(each)]));
}

/** An invalid value stays text, which the check then rejects. */
function queryValue(field: FieldFacts | undefined, given: unknown): unknown {
  if (typeof given !== "string" || field === undefined) return given;
  const { type, item } = field;
  if ((type === "count" || type === "duration") && /^(0|-?[1-9]\d{0,15})$/.test(given))
    return Number(given);
  if ((type === "flag" || type === "switch") && (given === "true" || given === "false"))
    return given === "true";
  return item === undefined ? given : given.split(",");
}

function isObject(json: unknown): json is Values {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}

/** Suggests the closest field name, or lists all fields. */
function fieldHint(given: string, names: readonly string[]): string {
  if (isDryRunOption(given) && !names.some(isDryRunOption)) return `; ${dryRunHint}`;
  if (names.length === 0) return "; it has none";
  return suggestion(given, names) || `; its fields are ${names.join(", ")}`;
}

/** A value that needs no conversion is left to the check, whatever its type. */
function valueFrom(field: FieldFacts, value: unknown, name: string): unknown {
  const { type, members, item, max = Infinity } = field;
  if (value === null) return value;
  if (type === "object" && !isAnyJson(field)) {
    if (!isObject(value)) throw invalid(name, value, "an object");
    return members === undefined ? value : nestedFromWire(members, value, `${name}.`);
  }
  if (item !== undefined && Array.isArray(value) && value.length <= max)
    return value.map((each, i) =>
      type === "payloads"
        ? bytesFrom(`${name}[${i}]`, each, "texts")
        : valueFrom(item, each, `${name}.${i}`),
    );
  if (type === "bytes") return bytesFrom(name, value, "text");
  if (type === "int64") return int64From(name, value);
  if (typeof value !== "string") return value;
  if (type === "duration") return durationFrom(field, name, value);
  return type === "moment" ? timeMsOf(value, name) : value;
}

/** Strict, because Node's decoder silently drops invalid characters. */
function bytesFrom(name: string, text: unknown, textName: string): Buffer {
  if (typeof text !== "string") throw invalid(name, text, "text in base64");
  const bytes = Buffer.from(text, "base64");
  if (text.length % 4 === 0 && bytes.toString("base64") === text) return bytes;
  throw new TrubaError(
    "BADVALUE",
    `${name} (${text.length} characters) is not base64 (RFC 4648 §4, with padding); give plain text in the field ${textName}`,
  );
}

function int64From(name: string, given: unknown): unknown {
  if (Number.isSafeInteger(given)) return given;
  if (typeof given !== "string" || !int64Pattern.test(given))
    throw invalid(name, given, "a whole number, and beyond ±(2^53 - 1) a string of digits");
  const value = BigInt(given);
  if (value < int64Min || value > int64Max)
    throw invalid(name, value, `${int64Min} to ${int64Max}`);
  return canonicalInt64(value);
}

function durationFrom(field: FieldFacts, name: string, text: string): number {
  const ms = readDuration(text);
  if (ms !== undefined) return ms;
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = field;
  throw invalid(
    name,
    text,
    `a whole number from ${min} to ${max}, in ms, or text with units such as ${durationExamples}${durationSuggestion(text, "ms")}`,
  );
}

function invalid(name: string, value: unknown, wanted: string): TrubaError {
  return new TrubaError("BADVALUE", `${name} is ${shown(value)}; it must be ${wanted}`);
}

/** Bytes, because Fastify adds a charset to text and JSON media types have none (RFC 8259 §11). */
export function jsonBytes(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value), "utf8");
}
