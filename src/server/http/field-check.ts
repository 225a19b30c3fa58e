/** Validation errors that name field, value and limit; and typed values from query strings. */
import { durationExamples, durationSuggestion, readDuration } from "../../base/time/duration.ts";
import { type ErrorCode, TrubaError } from "../../base/errors.ts";
import { suggestion } from "../../base/suggestion.ts";
import { type JsonSchema, isDuration } from "./json-schema.ts";

/** A validation error in Ajv's form. */
export interface FieldError {
  readonly keyword: string;
  /** JSON Pointer of the value. */
  readonly instancePath: string;
  readonly message?: string | undefined;
  readonly params: Readonly<Record<string, unknown>>;
  readonly parentSchema?: unknown;
  readonly data?: unknown;
}

/** The error for a value that does not match its schema. `where` prefixes field names. */
export function fieldRefusal(errors: readonly FieldError[], where: string): TrubaError {
  const error = mostUsefulError(errors);
  if (error === undefined) return new TrubaError("BADVALUE", `${where}the value is invalid`);
  const name = nameOf(where, error.instancePath);
  if (error.keyword === "required")
    return new TrubaError(
      "BADVALUE",
      `${dotted(name, String(error.params["missingProperty"]))} is missing`,
    );
  const schema = (error.parentSchema ?? {}) as JsonSchema;
  if (error.keyword === "additionalProperties") {
    const field = String(error.params["additionalProperty"]);
    const text = `${dotted(name, field)} is not a field of this request`;
    return new TrubaError("BADVALUE", `${text}${fieldHint(field, schema)}`);
  }
  const subject = name === "" ? "the body" : name;
  return new TrubaError(
    (schema["x-code"] ?? "BADVALUE") as ErrorCode,
    `${subject} is ${shown(error.data)}; it ${expected(error, schema)}`,
  );
}

/** Suggests the closest field name, or lists all fields. */
function fieldHint(given: string, { properties = {} }: JsonSchema): string {
  const fields = Object.keys(properties);
  if (fields.length === 0) return "; it has none";
  return suggestion(given, fields) || `; its fields are ${fields.join(", ")}`;
}

/**
 * The most useful error. For a failed `anyOf` that is the last, which covers all alternatives. For
 * "X or null" it is the error of X.
 */
function mostUsefulError(errors: readonly FieldError[]): FieldError | undefined {
  const last = errors.at(-1);
  const { anyOf } = (last?.parentSchema ?? {}) as JsonSchema;
  if (last?.keyword !== "anyOf" || anyOf?.length !== 2 || anyOf[1]?.type !== "null") return last;
  return errors[0];
}

function expected({ keyword, message, data }: FieldError, schema: JsonSchema): string {
  if (schema.enum !== undefined) return `must be one of ${schema.enum.join(", ")}`;
  const { minimum, maximum } = schema;
  if (isDuration(schema)) {
    const meant = typeof data === "string" ? durationSuggestion(data, "ms") : "";
    return `must be a whole number from ${minimum} to ${maximum}, in ms, or text with units such as ${durationExamples}${meant}`;
  }
  if (schema.type === "integer" && minimum !== undefined && maximum !== undefined)
    return `must be a whole number from ${minimum} to ${maximum}`;
  if (keyword === "anyOf" && schema.anyOf !== undefined) {
    const kinds = schema.anyOf.map(({ type, pattern }) =>
      pattern === undefined ? String(type) : `${String(type)} of digits`,
    );
    return `must be ${kinds.join(" or ")}`;
  }
  return message ?? "is invalid";
}

function nameOf(where: string, pointer: string): string {
  const path = pointer
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
  return `${where}${path.join(".")}`;
}

function dotted(name: string, field: string): string {
  return name === "" || name.endsWith(" ") ? `${name}${field}` : `${name}.${field}`;
}

/** A short description of a value for error messages. */
function shown(value: unknown): string {
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (typeof value === "object" && value !== null) return "an object";
  const text = JSON.stringify(value) ?? "missing";
  return text.length <= 80 ? text : `${text.slice(0, 77)}…`;
}

/**
 * Replaces durations with units by milliseconds, so that the schema's limits apply to them too.
 * Throws the error of {@link fieldRefusal}.
 */
export function takeDurations(
  value: unknown,
  { properties = {} }: JsonSchema,
  where: string,
): void {
  if (typeof value !== "object" || value === null) return;
  const fields = value as Record<string, unknown>;
  for (const name in properties) {
    // In a nullable field's `anyOf`, the non-null schema comes first.
    const field = properties[name]?.anyOf?.[0] ?? properties[name];
    const given = fields[name];
    if (typeof given !== "string" || field === undefined || !isDuration(field)) continue;
    const ms = readDuration(given);
    const wrong = { keyword: "pattern", instancePath: `/${name}`, params: {}, data: given };
    if (ms === undefined) throw fieldRefusal([{ ...wrong, parentSchema: field }], where);
    fields[name] = ms;
  }
}

/**
 * Converts query values to the schema's numbers, booleans and lists. An invalid value stays text,
 * which the schema then rejects.
 */
export function queryValues(
  query: Readonly<Record<string, unknown>>,
  schema: JsonSchema,
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(query).map(([name, given]) => [
      name,
      queryValue(given, schema.properties?.[name]),
    ]),
  );
}

function queryValue(given: unknown, schema: JsonSchema | undefined): unknown {
  if (typeof given !== "string" || schema === undefined) return given;
  if ((schema.type === "integer" || isDuration(schema)) && /^(0|-?[1-9]\d{0,15})$/.test(given))
    return Number(given);
  if (schema.type === "boolean" && (given === "true" || given === "false")) return given === "true";
  if (schema.type === "array") return given.split(",");
  return given;
}
