/**
 * Users' values as bytes. With a schema a value is JSON, checked in its stored form, so no
 * unreadable value can be pushed. Readers get the schema's output, so transformations apply once.
 * Without a schema bytes pass unchanged, text becomes UTF-8, and all else JSON.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import { isBytes } from "../base/realm.ts";
import { warnOfSurplus } from "../base/surplus-arguments.ts";
import { dateHint } from "./date-hint.ts";
import { jsonText, type OnDate } from "./json-value.ts";

export type SchemaOrNone = StandardSchemaV1 | undefined;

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
}

/** A stored value, read without a schema. Both methods throw TrubaError BADVALUE. */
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
}

const encoder = new TextEncoder();
const ownBytes = (text: string): Uint8Array => encoder.encode(text);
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

export const rawValues: ValueCodec<unknown, Uint8Array> = {
  encode(value, toBytes = ownBytes, isResult = false) {
    if (typeof value === "string") return toBytes(value);
    if (isBytes(value)) return value;
    return toBytes(jsonText(value, "the value", isResult));
  },
  decode: (bytes) => bytes,
};

export function textOf(bytes: Uint8Array): string {
  try {
    return toText.decode(bytes);
  } catch (error) {
    const text = `the value is ${bytes.length} bytes that are not UTF-8`;
    throw new TrubaError("BADVALUE", text, { cause: error });
  }
}

export function jsonOf(bytes: Uint8Array, of = "the value"): unknown {
  try {
    return JSON.parse(toText.decode(bytes));
  } catch (error) {
    const text = `${of} is ${bytes.length} bytes that are not JSON`;
    throw new TrubaError("BADVALUE", text, { cause: error });
  }
}

/** Adds `text` and `json`. They are not enumerable, so the object still compares as plain data. */
export function readable<Facts extends object>(
  facts: Facts,
  bytes: Uint8Array,
): Facts & ReadableValue {
  Object.defineProperty(facts, "text", {
    value(...surplus: unknown[]) {
      warnOfSurplus("text", surplus);
      return textOf(bytes);
    },
  });
  Object.defineProperty(facts, "json", {
    value(...surplus: unknown[]) {
      warnOfSurplus("json", surplus);
      return jsonOf(bytes);
    },
  });
  return facts as Facts & ReadableValue;
}

/** The check of `json()`. It needs no parsed copy of a value that is being written. */
export function acceptAll<T>(value: unknown): StandardSchemaV1.Result<T> {
  return { value: value as T };
}

/** JSON checked by a schema (https://standardschema.dev); `name` appears in error messages. */
export class SchemaValues<In, Out> implements ValueCodec<In, Out> {
  readonly #schema: StandardSchemaV1<In, Out>;
  readonly #name: string;
  readonly #onDate: OnDate | undefined;

  constructor(schema: StandardSchemaV1<In, Out>, name: string) {
    this.#schema = schema;
    this.#name = name;
    this.#onDate = schema["~standard"].validate === acceptAll ? dateHint(name) : undefined;
  }

  /** As {@link jsonText}. The types of results allow a Date for a string, so they get no hint. */
  textOf(value: unknown, of: string, isResult: boolean): string {
    return jsonText(value, of, isResult, isResult ? undefined : this.#onDate);
  }

  encode(value: In, toBytes = ownBytes, isResult = false): Uint8Array | Promise<Uint8Array> {
    const text = this.textOf(value, `the value of ${this.#name}`, isResult);
    if (this.#schema["~standard"].validate === acceptAll) return toBytes(text);
    const checked = this.check(JSON.parse(text));
    if (checked instanceof Promise) return checked.then(() => toBytes(text));
    return toBytes(text);
  }

  decode(bytes: Uint8Array): Out | Promise<Out> {
    return this.check(jsonOf(bytes, `the value of ${this.#name}`));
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

/** Formats a path as `items[2].name`, or `value` for the root. */
function pathText(path: StandardSchemaV1.Issue["path"]): string {
  let text = "";
  for (const segment of path ?? []) {
    const key = typeof segment === "object" ? segment.key : segment;
    if (typeof key === "number") text += `[${key}]`;
    else text += text === "" ? String(key) : `.${String(key)}`;
  }
  return text === "" ? "value" : text;
}
