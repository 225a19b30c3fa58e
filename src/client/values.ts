/**
 * Users' values as bytes. With a schema a value is JSON, checked in its stored form, so no
 * unreadable value can be pushed. Readers get the schema's output, so transformations apply once.
 * Without a schema bytes pass unchanged.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import { jsonText, kindOf } from "./json-value.ts";

/** Encodes and decodes values. Both directions throw, or reject with, TrubaError BADVALUE. */
export interface ValueCodec<In, Out> {
  encode(value: In, toBytes?: (text: string) => Uint8Array): Uint8Array | Promise<Uint8Array>;
  decode(bytes: Uint8Array): Out | Promise<Out>;
}

const encoder = new TextEncoder();
const ownBytes = (text: string): Uint8Array => encoder.encode(text);
const toText = new TextDecoder("utf-8", { fatal: true });
const nodeBuffer = "Buffer" in globalThis ? globalThis.Buffer : undefined;

/** Faster in Node, but the bytes share their memory with others: for bytes that no user gets. */
export function pooledBytes(text: string): Uint8Array {
  return nodeBuffer?.from(text, "utf8") ?? ownBytes(text);
}

/** Bytes as they are; text as UTF-8. */
export const rawValues: ValueCodec<Uint8Array | string, Uint8Array> = {
  encode(value, toBytes = ownBytes) {
    if (typeof value === "string") return toBytes(value);
    if (value instanceof Uint8Array) return value;
    throw new TrubaError(
      "BADVALUE",
      `without a schema a value is a Uint8Array or a string, not ${kindOf(value)}`,
    );
  },
  decode: (bytes) => bytes,
};

/** JSON checked by a schema (https://standardschema.dev); `name` appears in error messages. */
export class SchemaValues<In, Out> implements ValueCodec<In, Out> {
  readonly #schema: StandardSchemaV1<In, Out>;
  readonly #name: string;

  constructor(schema: StandardSchemaV1<In, Out>, name: string) {
    this.#schema = schema;
    this.#name = name;
  }

  encode(value: In, toBytes = ownBytes): Uint8Array | Promise<Uint8Array> {
    const text = jsonText(value, `the value of ${this.#name}`);
    const checked = this.check(JSON.parse(text));
    if (checked instanceof Promise) return checked.then(() => toBytes(text));
    return toBytes(text);
  }

  decode(bytes: Uint8Array): Out | Promise<Out> {
    return this.check(this.#fromJson(bytes));
  }

  /** The schema's output for a value. */
  check(value: unknown): Out | Promise<Out> {
    const result = this.#schema["~standard"].validate(value);
    if (result instanceof Promise) return result.then((settled) => this.#valueOf(settled));
    return this.#valueOf(result);
  }

  #valueOf(result: StandardSchemaV1.Result<Out>): Out {
    if (result.issues === undefined) return result.value;
    const problems = result.issues.map((issue) => `${pathText(issue.path)}: ${issue.message}`);
    throw new TrubaError(
      "BADVALUE",
      `the value does not fit the schema of ${this.#name}: ${problems.join("; ")}`,
      { cause: result.issues },
    );
  }

  #fromJson(bytes: Uint8Array): unknown {
    try {
      return JSON.parse(toText.decode(bytes));
    } catch (error) {
      const text = `the value of ${this.#name} is ${bytes.length} bytes that are not JSON`;
      throw new TrubaError("BADVALUE", text, { cause: error });
    }
  }
}

/** Adds the decoded value as `name`. A decoding error is thrown only when that field is read. */
export async function withValue<Facts extends object, Name extends string, Value>(
  facts: Facts,
  name: Name,
  decode: () => Value | Promise<Value>,
): Promise<Facts & { readonly [N in Name]: Value }> {
  const seen = { ...facts } as Facts & { readonly [N in Name]: Value };
  try {
    return Object.assign(seen, { [name]: await decode() });
  } catch (error) {
    const get = (): never => {
      throw error;
    };
    // Not enumerable, so that the rest can be printed.
    return Object.defineProperty(seen, name, { get });
  }
}

/** `items[2].name`; `value` for the whole. */
function pathText(path: StandardSchemaV1.Issue["path"]): string {
  let text = "";
  for (const segment of path ?? []) {
    const key = typeof segment === "object" ? segment.key : segment;
    if (typeof key === "number") text += `[${key}]`;
    else text += text === "" ? String(key) : `.${String(key)}`;
  }
  return text === "" ? "value" : text;
}
