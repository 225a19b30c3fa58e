/** JSON Schema from zod, in a form for both the validator and OpenAPI 3.1; and sample values. */
import * as z from "zod";
import { must } from "../../base/assert.ts";

/** The subset of JSON Schema used here. */
export interface JsonSchema {
  /** A list for durations, which may be a number or a string. */
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly pattern?: string;
  readonly examples?: readonly unknown[];
  readonly contentEncoding?: string;
  readonly "x-code"?: string;
}

const cache = new WeakMap<z.ZodType, JsonSchema>();

/** Returns the same object for the same schema, since the validator caches by identity. */
export function jsonSchemaOf(schema: z.ZodType): JsonSchema {
  const known = cache.get(schema);
  if (known !== undefined) return known;
  const { $schema: _, ...json } = z.toJSONSchema(schema, { target: "draft-7", io: "input" });
  cache.set(schema, json as JsonSchema);
  return json as JsonSchema;
}

/** Whether the schema is a duration: a number of milliseconds, or text with units. */
export function isDuration({ type }: JsonSchema): boolean {
  return Array.isArray(type);
}

/** Builds an example value with all required fields, and the optional fields that have examples. */
export function exampleOf(schema: JsonSchema): unknown {
  const { examples, anyOf, properties, items, minimum = 0 } = schema;
  if (examples !== undefined) return examples[0];
  if (schema.const !== undefined) return schema.const;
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
