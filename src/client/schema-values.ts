/**
 * Values with a schema (https://standardschema.dev). They are JSON, and are checked in their stored
 * form, so no unreadable value can be written. Readers get the schema's output.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { awaitNextMillisecond } from "../base/time/next-millisecond.ts";
import { withGivenText } from "./given-values.ts";
import { jsonText } from "./json-value.ts";
import { Comparison } from "./output-comparison.ts";
import { refused, type StoredForm, storedForm, type Trials } from "./stored-form.ts";
import { jsonOf, ownBytes, type ValueCodec, whenReady } from "./values.ts";

/** The check of `json()`. It needs no parsed copy of a value that is being written. */
export function acceptAll<T>(value: unknown): StandardSchemaV1.Result<T> {
  return { value: value as T };
}

/** For {@link storedForm}. A program may make its definitions anew for each request. */
const timedNames = new WeakMap<object, Set<string>>();

/** All methods throw, or reject with, TrubaError BADVALUE. `name` appears in its message. */
export class SchemaValues<In, Out> implements ValueCodec<In, Out> {
  readonly #schema: StandardSchemaV1<In, Out>;
  readonly #name: string;
  readonly #acceptsAll: boolean;

  constructor(schema: StandardSchemaV1<In, Out>, name: string) {
    this.#schema = schema;
    this.#name = name;
    this.#acceptsAll = schema["~standard"].validate === acceptAll;
  }

  encode(value: In, toBytes = ownBytes, isResult = false): Uint8Array | Promise<Uint8Array> {
    const json = jsonText(value, `the value of ${this.#name}`, isResult);
    if (this.#acceptsAll) return toBytes(json);
    return whenReady(this.#stableForm(json), ({ text, givenText }) =>
      text === givenText ? toBytes(text) : withGivenText(toBytes(text), givenText),
    );
  }

  /** The text to store for a value's JSON. Every reader gets the same output from it. */
  stableText(json: string): string | Promise<string> {
    return this.#acceptsAll ? json : whenReady(this.#stableForm(json), ({ text }) => text);
  }

  /** The same without the defaults, for a value whose only reader stores its first output. */
  givenText(json: string): string | Promise<string> {
    return this.#acceptsAll ? json : whenReady(this.#formOf(json), ({ givenText }) => givenText);
  }

  /** As {@link givenText}, but refuses a value whose output is generated. `why` tells the reason. */
  constantText(json: string | undefined, why: string): Promise<string | undefined> {
    const read = async (text: string | undefined): Promise<Out> =>
      this.check(text === undefined ? text : JSON.parse(text));
    return Promise.resolve(json && this.givenText(json)).then(async (text) => {
      if (this.#acceptsAll) return text;
      const first = await read(text);
      if (text === json && new Comparison(first, json && JSON.parse(json)).isSame) return text;
      awaitNextMillisecond();
      const [generated] = new Comparison(first, await read(text)).differing;
      if (generated === undefined) return text;
      throw this.#generated(generated, why);
    });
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

  #stableForm(json: string): StoredForm | Promise<StoredForm> {
    return whenReady(this.#formOf(json), (form) => {
      if (form.unstable === undefined) return form;
      throw this.#generated(
        form.unstable,
        "in a way that cannot be stored, so each read would differ",
      );
    });
  }

  #formOf(json: string): StoredForm | Promise<StoredForm> {
    const timed = timedNames.get(this.#schema) ?? new Set();
    timedNames.set(this.#schema, timed);
    return whenReady(this.check(JSON.parse(json)), (output) =>
      this.#tried(storedForm(json, output, timed), undefined),
    ) as StoredForm | Promise<StoredForm>;
  }

  /** Runs the schema on each input that `trials` asks for. Async only if the schema is. */
  #tried(trials: Trials<StoredForm>, last: unknown): StoredForm | Promise<StoredForm> {
    for (let output = last; ;) {
      const { done, value } = trials.next(output);
      if (done === true) return this.#unlessHidden(value);
      try {
        output = this.check(value);
      } catch {
        output = refused;
      }
      if (output instanceof Promise)
        return output.catch(() => refused).then((settled) => this.#tried(trials, settled));
    }
  }

  #unlessHidden(form: StoredForm): StoredForm {
    if (form.hidden === undefined) return form;
    const text = `the schema of ${this.#name} does not read the member ${shown(form.hidden)}, and its output is an instance that may or may not keep it; remove that member from the value, or add it to the schema`;
    throw new TrubaError("BADVALUE", text);
  }

  #generated(member: string, why: string): TrubaError {
    const what = member === "" ? "its output" : `the member ${shown(member)}`;
    const text = `the schema of ${this.#name} generates ${what} ${why}; generate it in your own code instead`;
    return new TrubaError("BADVALUE", text);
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
