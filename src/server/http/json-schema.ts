/** The JSON Schema of fields, for OpenAPI 3.1; and sample values. */
import { must } from "../../base/assert.ts";
import { present } from "../../base/present.ts";
import { durationPattern } from "../../base/time/duration.ts";
import { Field, type FieldFacts, type Fields, isAnyJson } from "../../protocol/verbs/field.ts";
import { namedFields } from "../../protocol/verbs/verb-facts.ts";
import { int64Pattern } from "./wire.ts";

/** The subset of JSON Schema used here. */
export interface JsonSchema {
  /** A list for durations, which may be a number or a string. */
  readonly type?: string | readonly string[];
  /** Without it, generated clients use 32 bits for an integer. */
  readonly format?: "int64";
  readonly description?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: JsonSchema | false;
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly examples?: readonly unknown[];
  readonly contentEncoding?: string;
  /** The error code for a wrong value. Default BADVALUE. */
  readonly "x-code"?: string;
}

/** Durations and moments may be text in a request; in a response they are numbers. */
type Side = "request" | "response";

const anyInteger = integerSchema(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);

function integerSchema(minimum: number, maximum: number): JsonSchema {
  const fitsInt32 = minimum >= -(2 ** 31) && maximum < 2 ** 31;
  return { type: "integer", ...(!fitsInt32 && { format: "int64" }), minimum, maximum };
}

/** The schema of one field, or of an object that has these fields and no others. */
export function jsonSchemaOf(described: Field | Fields, side: Side = "request"): JsonSchema {
  if (described instanceof Field) return fieldSchema(described.facts, side);
  const fields = namedFields(described);
  const required = fields.filter(({ optional }) => optional !== true).map(({ name }) => name);
  return {
    type: "object",
    properties: Object.fromEntries(fields.map((field) => [field.name, fieldSchema(field, side)])),
    ...(required.length > 0 && { required }),
    additionalProperties: false,
  };
}

function fieldSchema(field: FieldFacts, side: Side): JsonSchema {
  const { help, code, example, nullable = false } = field;
  const schema = {
    ...(help !== "" && { description: help }),
    ...typeSchema(field, side),
    ...present({ "x-code": code, examples: example === undefined ? undefined : [example] }),
  };
  return nullable && !isAnyJson(field) ? { anyOf: [schema, { type: "null" }] } : schema;
}

function typeSchema(field: FieldFacts, side: Side): JsonSchema {
  const { help, min = 0, max, members, item, variants } = field;
  const count = integerSchema(min, max ?? Number.MAX_SAFE_INTEGER);
  switch (field.type) {
    case "queue":
    case "session":
    case "kind":
    case "workflow":
    case "document":
    case "text":
    case "json":
      return { type: "string", ...present({ maxLength: max }) };
    case "bytes":
      return {
        type: "string",
        description: `${help}, in base64`,
        contentEncoding: "base64",
        ...(!("example" in field) && { examples: ["aGVsbG8="] }),
      };
    case "int64":
      return {
        anyOf: [anyInteger, { type: "string", pattern: int64Pattern.source }],
        description: `${help}; beyond ±(2^53 - 1) as decimal text`,
      };
    case "count":
      return count;
    case "number":
      return { type: "number" };
    case "duration":
      if (side === "response") return { ...count, description: `${help}, in ms` };
      return {
        ...count,
        type: ["integer", "string"],
        pattern: durationPattern,
        description: `${help}, in ms or as text with units, such as 1m30s`,
      };
    case "moment":
      if (side === "response")
        return {
          ...count,
          description: `${help}, in ms since 1970 by log time`,
          examples: [1_767_225_600_000],
        };
      return {
        anyOf: [anyInteger, { type: "string" }],
        description: `${help}, in ms since 1970, or as 2026-01-31T12:00:00Z`,
      };
    case "flag":
    case "switch":
      return { type: "boolean" };
    case "choice":
      return { type: "string", enum: must(field.choices) };
    case "kinds":
    case "leases":
    case "payloads":
    case "list":
      return {
        type: "array",
        items: fieldSchema(must(item), side),
        ...(max !== undefined && { minItems: min, maxItems: max }),
      };
    case "object":
      if (members !== undefined) return jsonSchemaOf(members, side);
      if (item !== undefined)
        return { type: "object", additionalProperties: fieldSchema(item, side) };
      return variants === undefined
        ? {}
        : { anyOf: variants.map((each) => fieldSchema(each, side)) };
    default:
      return field.type satisfies never;
  }
}

/** Whether the schema is a duration: a number of milliseconds, or text with units. */
function isDuration({ type }: JsonSchema): boolean {
  return Array.isArray(type);
}

/** Builds an example value with all required fields, and the optional fields that have examples. */
export function exampleOf(schema: JsonSchema): unknown {
  const { examples, anyOf, properties, items, minimum = 0 } = schema;
  if (examples !== undefined) return examples[0];
  if (schema.enum !== undefined) return schema.enum[0];
  if (anyOf !== undefined) return exampleOf(must(anyOf[0]));
  if (properties !== undefined) {
    const entries = Object.entries(properties).filter(
      ([name, field]) => schema.required?.includes(name) === true || field.examples !== undefined,
    );
    return Object.fromEntries(entries.map(([name, field]) => [name, exampleOf(field)]));
  }
  if (items !== undefined) return [exampleOf(items)];
  if (schema.type === "integer" || schema.type === "number" || isDuration(schema)) return minimum;
  if (schema.type === "boolean") return true;
  return schema.type === "object" ? {} : "text";
}
