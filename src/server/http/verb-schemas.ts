/** The JSON schemas of requests and responses, derived from the verb table. */
import * as z from "zod";
import { must } from "../../base/assert.ts";
import type { Field, FieldFacts, Fields } from "../../protocol/field.ts";
import { namedFields } from "../../protocol/verb-facts.ts";
import { type PartitionVerb, partitionVerbs, verbs } from "../../protocol/verbs.ts";
import { count, duration, moment, notes, object, text } from "./wire-fields.ts";
import { textFieldOf } from "./wire.ts";

/** Durations and moments may be text in a request; in a response they are numbers. */
type Side = "request" | "response";

type Wire<Value> = Value extends Uint8Array | bigint ? string : Value;

type ObjectSchema<F> = z.ZodObject<
  { [Name in keyof F]: z.ZodType<F[Name] extends Field<infer Value> ? Wire<Value> : never> },
  z.core.$strict
>;

export const verbSchemas = Object.fromEntries(
  partitionVerbs.map((verb): [PartitionVerb, object] => {
    const { request, response } = verbs[verb];
    return [verb, { request: objectSchema(request), response: objectSchema(response, "response") }];
  }),
) as {
  readonly [V in PartitionVerb]: { readonly [S in Side]: ObjectSchema<(typeof verbs)[V][S]> };
};

export const queueName = verbSchemas["queue.stats"].request.shape.queue;
export const kindName = verbSchemas["session.get"].response.shape.kind;
export const recordKeyText = verbSchemas["record.get"].request.shape.key;

/** The JSON schema of a request, in which bytes may also be given as `text`. */
export function jsonRequestOf(verb: PartitionVerb): z.ZodObject {
  const { request }: { request: z.ZodObject } = verbSchemas[verb];
  const field = textFieldOf(verb);
  if (field === undefined) return request;
  const inBase64 = valueSchema(field, "request").meta({ examples: undefined });
  const asText = text({
    description: `the same as text, instead of ${field.name}; it is stored as UTF-8`,
    // The payload of a workflow's schedule must be JSON.
    example: verb === "schedule.create" ? '{"report":"daily"}' : "hello",
  });
  if (field.type === "payloads")
    return request.extend({
      [field.name]: inBase64.optional(),
      texts: z
        .array(asText)
        .meta({ examples: [["hello", "world"]] })
        .optional(),
    });
  return request.extend({ [field.name]: inBase64.optional(), text: asText.optional() });
}

/** With `jsonAsValues`, a field of type `json` is any value instead of its text. */
export function objectSchema<F extends Fields>(
  fields: F,
  side: Side = "request",
  jsonAsValues = false,
): ObjectSchema<F> {
  const members = namedFields(fields).map((field): [string, z.ZodType] => {
    const value = valueSchema(field, side, jsonAsValues);
    const orNull = field.nullable === true ? value.nullable() : value;
    return [field.name, field.optional === true ? orNull.optional() : orNull];
  });
  return object(Object.fromEntries(members)) as unknown as ObjectSchema<F>;
}

export function valueSchema(field: FieldFacts, side: Side, jsonAsValues = false): z.ZodType {
  const described = (more = "") => ({ ...field, description: `${field.help}${more}` });
  switch (field.type) {
    case "queue":
    case "session":
    case "kind":
    case "workflow":
    case "document":
    case "text":
      return text(described());
    case "json": {
      if (!jsonAsValues) return text(described());
      const example: unknown = typeof field.example === "string" ? JSON.parse(field.example) : {};
      return z.unknown().meta(notes({ ...described(), example }));
    }
    case "bytes":
      return text({ example: "aGVsbG8=", ...described(", in base64") }).meta({
        contentEncoding: "base64",
      });
    case "int64":
      return z
        .union([z.int(), z.string().regex(/^-?(0|[1-9]\d{0,18})$/)])
        .meta(notes(described("; beyond ±(2^53 - 1) as decimal text")));
    case "count":
      return count(described());
    case "number":
      return z.number().meta(notes(described()));
    case "duration":
      return side === "response" ? count(described(", in ms")) : duration(described(""));
    case "moment":
      if (side === "response") return moment(field.help);
      return z
        .union([z.int(), z.string()])
        .meta(notes(described(", in ms since 1970, or as 2026-01-31T12:00:00Z")));
    case "flag":
      return z.boolean().meta(notes(described()));
    case "choice":
      return z.enum(must(field.choices)).meta(notes(described()));
    case "kinds":
    case "leases":
    case "payloads":
    case "list": {
      const items = z.array(valueSchema(must(field.item), side, jsonAsValues));
      const bounded = field.max === undefined ? items : items.min(field.min ?? 0).max(field.max);
      return bounded.meta(notes(described()));
    }
    case "object": {
      const { members, item, variants } = field;
      const nested = (each: FieldFacts) => valueSchema(each, side, jsonAsValues);
      let schema: z.ZodType = z.unknown();
      if (members !== undefined) schema = objectSchema(members, side, jsonAsValues);
      else if (item !== undefined) schema = z.record(z.string(), nested(item));
      else if (variants !== undefined) schema = z.union(variants.map(nested));
      return field.help === "" ? schema : schema.meta(notes(described()));
    }
    default:
      return field.type satisfies never;
  }
}
