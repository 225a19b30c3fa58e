/** The values of a document (any JSON, or a schema's output), and the parts its classes share. */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Json } from "../../base/json.ts";
import type { Caller } from "../caller.ts";
import type { Running } from "../feed-reader.ts";
import { jsonText } from "../json-value.ts";
import { SchemaValues, whenReady } from "../values.ts";

/** Converts a document's values according to its schema. */
export interface DocumentValues<In, Out> {
  /** Serializes a value as JSON. Throws, or rejects with, TrubaError BADVALUE. */
  textOf(value: In): string | Promise<string>;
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
  const toText = new TextDecoder();
  return {
    textOf: (value) => whenReady(values.encode(value), (bytes) => toText.decode(bytes)),
    check: (value) => values.check(value),
  };
}

export interface DocumentParts<In, Out> {
  readonly name: string;
  readonly values: DocumentValues<In, Out>;
  readonly caller: Caller;
  readonly running: Set<Running>;
}
