/**
 * Users' values as bytes, and back. A reader gets what the writer meant, or an error. Without a
 * schema, bytes are written unchanged, text as UTF-8, and all else as JSON. Stored bytes do not say
 * which of these they were, so only an object or array is read without being asked for.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import type { JsonArray, JsonObject } from "../base/json.ts";
import { isBytes } from "../base/realm.ts";
import { warnOfSurplus } from "../base/surplus-arguments.ts";
import { inexactNumber, refuseInexact } from "../patch/json-text.ts";
import { jsonText, kindOf } from "./json-value.ts";

export type SchemaOrNone = StandardSchemaV1 | undefined;

/** The input type of a definition without a schema: bytes, text, or a value stored as JSON. */
export type RawIn = Uint8Array | string | number | boolean | null | object;
/**
 * The type that is written with a schema, or `Raw` without one. Tests for a member because,
 * without `strict`, `undefined` matches any type.
 */
export type InOf<S extends SchemaOrNone, Raw = RawIn> = "~standard" extends keyof S
  ? StandardSchemaV1.InferInput<NonNullable<S>>
  : Raw;

/** Encodes and decodes values. Both directions throw, or reject with, TrubaError BADVALUE. */
export interface ValueCodec<In, Out = In> {
  /** Returns the bytes to store. For `isResult`, see {@link jsonText}. */
  encode(
    value: In,
    toBytes?: (text: string) => Uint8Array,
    isResult?: boolean,
  ): Uint8Array | Promise<Uint8Array>;
  /** Returns the value of stored bytes. */
  decode(bytes: Uint8Array): Out | Promise<Out>;
  /** Checks a value that was never encoded, such as a missing result. */
  check?(value: unknown): Out | Promise<Out>;
  /** @internal Present without a schema: `decode`, but `undefined` where that throws. */
  maybeDecode?(bytes: Uint8Array): Out | undefined;
  /** @internal Present with a schema for JSON: see schema-values.ts. */
  constantText?(json: string, why: string): Promise<string | undefined>;
}

/** A value that is read without a schema. */
export type ParsedValue = JsonObject | JsonArray;

/** A stored value, read without a schema. `text` and `json` throw TrubaError BADVALUE. */
export interface ReadableValue {
  /**
   * The value as UTF-8 text.
   * @example const greeting = (await db.records().get("greeting"))?.text();
   */
  text(): string;
  /**
   * The value parsed as JSON, without a check of its type.
   * @example const settings = (await db.records().get("settings"))?.json();
   */
  json(): unknown;
  /**
   * The stored bytes.
   * @example const logo = (await db.records().get("logo"))?.bytes();
   */
  bytes(): Uint8Array;
}

const encoder = new TextEncoder();
export const ownBytes = (text: string): Uint8Array => encoder.encode(text);
const toText = new TextDecoder("utf-8", { fatal: true });
const nodeBuffer = "Buffer" in globalThis ? globalThis.Buffer : undefined;

/** Faster in Node, but shares pooled memory, so use it only for bytes that users never see. */
export function pooledBytes(text: string): Uint8Array {
  return nodeBuffer?.from(text, "utf8") ?? ownBytes(text);
}

/** As {@link pooledBytes}, for a copy of bytes. */
export function pooledCopy(bytes: Uint8Array): Uint8Array {
  return nodeBuffer?.from(bytes) ?? new Uint8Array(bytes);
}

function encodeRaw(value: unknown, toBytes = ownBytes, isResult = false): Uint8Array {
  if (isBytes(value)) return value;
  if (typeof value !== "string") return toBytes(jsonText(value, "the value", isResult));
  if (isResult || value.isWellFormed()) return toBytes(value);
  const text = "the value has half of a surrogate pair, which UTF-8 lacks; call toWellFormed()";
  throw new TrubaError("BADVALUE", text);
}

/** `of` is what a program reads, and `remedy` the other ways to read it. */
function withoutSchema(of: string, remedy: string): ValueCodec<unknown, ParsedValue> {
  const decode = (bytes: Uint8Array): ParsedValue => {
    try {
      if (beginsAsObject(bytes)) return jsonOf(bytes, of) as ParsedValue;
    } catch (error) {
      // Without a cause, it is JSON with an inexact number.
      if ((error as TrubaError).cause === undefined) throw error;
    }
    const what = `${of} is ${bytes.length} bytes that are not a JSON object or array`;
    throw new TrubaError("BADVALUE", `${what}; ${remedy}`);
  };
  const maybeDecode = (bytes: Uint8Array): ParsedValue | undefined => {
    try {
      return beginsAsObject(bytes) ? decode(bytes) : undefined;
    } catch {
      return undefined;
    }
  };
  return { encode: encodeRaw, decode, maybeDecode };
}

export const rawValues = withoutSchema(
  "the value",
  "read it with text(), json() or bytes(), or give its definition a schema",
);
export const rawRecords = withoutSchema(
  "a record of the session",
  "define its kind with record: text(), json() or bytes(), or another schema",
);
export const rawResults = withoutSchema(
  "the result",
  "define its queue with result: text(), json() or bytes(), or another schema",
);

/** The codec of the schema `text()`. */
export const textValues: ValueCodec<string> = {
  encode(value, toBytes, isResult) {
    if (typeof value === "string") return encodeRaw(value, toBytes, isResult);
    throw new TrubaError("BADVALUE", `the value is ${kindOf(value)}; the schema is text()`);
  },
  decode: textOf,
};

/** The codec of the schema `bytes()`. */
export const byteValues: ValueCodec<unknown, Uint8Array> = {
  encode: encodeRaw,
  decode: (bytes) => bytes,
};

/** After white space and a byte-order mark. It spares text and binary values a failed parse. */
function beginsAsObject(bytes: Uint8Array): boolean {
  let at = bytes[0] === 0xef ? 3 : 0;
  while ((bytes[at] ?? 0xff) <= 0x20 && at < bytes.length) at++;
  return bytes[at] === 0x7b || bytes[at] === 0x5b;
}

export function textOf(bytes: Uint8Array): string {
  try {
    return toText.decode(bytes);
  } catch (error) {
    const text = `the value is ${bytes.length} bytes that are not UTF-8`;
    throw new TrubaError("BADVALUE", text, { cause: error });
  }
}

/** Throws TrubaError BADVALUE, also for a number that JavaScript cannot hold exactly. */
export function jsonOf(bytes: Uint8Array, of = "the value"): unknown {
  let text: string;
  let value: unknown;
  try {
    value = JSON.parse((text = toText.decode(bytes)));
  } catch (cause) {
    throw new TrubaError("BADVALUE", `${of} is ${bytes.length} bytes that are not JSON`, { cause });
  }
  refuseInexact(text, of, true);
  return value;
}

/** For what the library writes as JSON, and other clients as any text. It rounds no number. */
export function jsonOrText(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text);
    return inexactNumber(text, true) === undefined ? value : text;
  } catch {
    return text;
  }
}

/** Adds the methods. They are not enumerable, so the object still compares as plain data. */
export function readable<Facts extends object>(
  facts: Facts,
  bytes: Uint8Array,
): Facts & ReadableValue {
  const method = (name: string, read: (bytes: Uint8Array) => unknown): PropertyDescriptor => ({
    value(...surplus: unknown[]) {
      warnOfSurplus(name, surplus);
      return read(bytes);
    },
  });
  return Object.defineProperties(facts, {
    text: method("text", textOf),
    json: method("json", jsonOf),
    bytes: method("bytes", () => bytes),
  }) as Facts & ReadableValue;
}

/** Adds the decoded bytes as `name`. A decoding error is thrown only when that field is read. */
export function withDecoded<Facts extends object, Name extends string, Value>(
  facts: Facts,
  name: Name,
  values: ValueCodec<never, Value>,
  bytes: Uint8Array,
): (Facts & { readonly [N in Name]: Value }) | Promise<Facts & { readonly [N in Name]: Value }> {
  const decode = (): Value | Promise<Value> => values.decode(bytes);
  if (values.maybeDecode === undefined) return withValue(facts, name, decode);
  // Text and bytes are ordinary values here, which must not cost an error each.
  const value = values.maybeDecode(bytes);
  const field = value === undefined ? { get: decode } : { value, enumerable: true, writable: true };
  return Object.defineProperty({ ...facts }, name, field) as Facts & Record<Name, Value>;
}

/** Adds the decoded value as `name`. A decoding error is thrown only when that field is read. */
export async function withValue<Facts extends object, Name extends string, Value>(
  facts: Facts,
  name: Name,
  decode: () => Value | Promise<Value>,
): Promise<Facts & { readonly [N in Name]: Value }> {
  return withField(facts, name, await attempted(decode));
}

/** Like `then`, but at once if `value` is not a promise: a needless wait lets later calls go first. */
export function whenReady<Value, T>(
  value: Value | Promise<Value>,
  make: (value: Value) => T,
): T | Promise<T> {
  return value instanceof Promise ? value.then(make) : make(value);
}

/** Like `Promise.all`, but returns no promise if no item is one. */
export function whenAllReady<Item>(items: (Item | Promise<Item>)[]): Item[] | Promise<Item[]> {
  return items.some((item) => item instanceof Promise) ? awaitEach(items) : (items as Item[]);
}

/** The first item that fails decides the error. An item that is ready needs no promise. */
async function awaitEach<Item>(items: (Item | Promise<Item>)[]): Promise<Item[]> {
  // Nobody awaits the items after one that fails.
  for (const item of items) if (item instanceof Promise) item.catch(() => {});
  const ready: Item[] = [];
  for (const item of items) ready.push(item instanceof Promise ? await item : item);
  return ready;
}

const throws = (error: unknown) => (): never => {
  throw error;
};

/**
 * Returns a function that returns or rethrows the outcome of `decode`. Async only if `decode` is.
 */
export function attempted<Value>(
  decode: () => Value | Promise<Value>,
): (() => Value) | Promise<() => Value> {
  const gives = (value: Value) => (): Value => value;
  try {
    const value = decode();
    return value instanceof Promise ? value.then(gives, throws) : gives(value);
  } catch (error) {
    return throws(error);
  }
}

/** A copy with the field `name`. If `read` throws, so does the field. */
export function withField<Facts extends object, Name extends string, Value>(
  facts: Facts,
  name: Name,
  read: () => Value,
): Facts & { readonly [N in Name]: Value } {
  const seen = { ...facts } as Facts & { readonly [N in Name]: Value };
  try {
    return Object.assign(seen, { [name]: read() });
  } catch {
    // Not enumerable, so that the rest can be printed.
    return Object.defineProperty(seen, name, { get: read });
  }
}

/** For a listed item whose values are damaged: these fields throw when they are read. */
export function unreadable(facts: object, damage: string, names: readonly string[]): object {
  const get = throws(new TrubaError("DATADAMAGED", damage));
  return Object.defineProperties(facts, Object.fromEntries(names.map((name) => [name, { get }])));
}
