/** The values of a document (any JSON, or a schema's output), and the parts its classes share. */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Json } from "../../base/json.ts";
import type { Caller } from "../caller.ts";
import type { Running } from "../feed-reader.ts";
import { jsonText } from "../json-value.ts";
import { SchemaValues } from "../schema-values.ts";

/** Converts a document's values according to its schema. */
export interface DocumentValues<In, Out> {
  /** Serializes a value as JSON. Throws, or rejects with, TrubaError BADVALUE. */
  textOf(value: In, hasRequestId: boolean): string | Promise<string>;
  /** Validates a stored value. Throws, or rejects with, TrubaError BADVALUE. */
  check(value: Json): Out | Promise<Out>;
}

/** Any JSON. */
export const anyJson: DocumentValues<unknown, Json> = {
  textOf: (value) => jsonText(value, "the document"),
  check: (value) => value,
};

/** JSON that fits a schema. */
export function schemaValues<In, Out>(
  schema: StandardSchemaV1<In, Out>,
  name: string,
): DocumentValues<In, Out> {
  const values = new SchemaValues(schema, `document "${name}"`);
  return {
    textOf(value, hasRequestId) {
      const json = jsonText(value, `document "${name}"`);
      if (!hasRequestId) return values.stableText(json);
      const why =
        "anew for each repeat of a put, which its requestId would take for another change";
      return values.constantText(json, why).then((text) => text ?? json);
    },
    check: (value) => values.check(value),
  };
}

export interface DocumentParts<In, Out> {
  readonly name: string;
  readonly values: DocumentValues<In, Out>;
  readonly caller: Caller;
  readonly running: Set<Running>;
}
