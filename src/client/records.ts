/** The public API of records. */
import { TrubaError } from "../base/errors.ts";
import { present } from "../base/present.ts";
import { shown } from "../base/shown-value.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import { nextTurn } from "../base/time/clock.ts";
import type { KeysPage } from "../protocol/channel.ts";
import type { RecordStatusResponse, RequestOf } from "../protocol/verbs/requests.ts";
import {
  type Caller,
  type CallLimits,
  limitNames,
  writeNames,
  type WriteOptions,
} from "./caller.ts";
import type { RecordDefinition } from "./definitions.ts";
import { type Duration, optionalMs } from "./duration.ts";
import { type Guard, nameGiven, type NamesOf, optionsOf, switchGuard } from "./options.ts";
import { pooledBytes, readable, type ReadableValue, whenReady, withDecoded } from "./values.ts";

/** Conditions and expiry of a `set`; at most one condition. */
export interface SetOptions {
  /** Writes only if the record does not exist (else EXISTS). */
  readonly ifAbsent?: boolean;
  /** Writes only if the record exists (else NOTFOUND). */
  readonly ifPresent?: boolean;
  /** Writes only if the record has this version (else VERSIONCONFLICT); 0 = it must not exist. */
  readonly ifVersion?: number;
  /** Deletes the record after this time. */
  readonly expiry?: Duration | undefined;
}

const versionGuard: Guard = {
  ifMissing:
    "pass old?.version ?? 0, where 0 means that the record must not exist, or omit it to write without a condition",
};

export const conditionNames: NamesOf<SetOptions> = {
  ifAbsent: switchGuard,
  ifPresent: switchGuard,
  ifVersion: versionGuard,
  expiry: true,
};
const setNames: NamesOf<SetOptions & WriteOptions> = { ...conditionNames, ...writeNames };

/** Options of `delete`. */
export interface DeleteOptions {
  /** Only if the record has this version (else VERSIONCONFLICT). */
  readonly ifVersion?: number;
}

export const versionNames: NamesOf<DeleteOptions> = { ifVersion: versionGuard };
const deleteNames: NamesOf<DeleteOptions & WriteOptions> = { ...versionNames, ...writeNames };

/** Options of `keys`. */
export interface KeysOptions extends CallLimits {
  /** Lists only the keys that begin with this text. */
  readonly prefix?: string | undefined;
}

const keysNames: NamesOf<KeysOptions> = { prefix: true, ...limitNames };

/** The result of `set`. */
export interface SetResult {
  readonly created: boolean;
  /** The new version, which increases with every change. */
  readonly version: number;
}

/** A record that was read. */
export interface RecordValue<Out> extends ReadableValue {
  /** Without a schema, it throws TrubaError BADVALUE unless the value is an object or array. */
  readonly value: Out;
  /** The current version; pass it as `ifVersion` for a conditional write. */
  readonly version: number;
}

/**
 * A key-value store. A key is 1 to 512 bytes of UTF-8. Keys that are version 4 UUIDs may be in
 * upper case.
 */
export class Records<In, Out = In> {
  static {
    guardMethods(this, "records");
  }

  readonly #definition: RecordDefinition<In, Out>;
  readonly #caller: Caller;

  constructor(definition: RecordDefinition<In, Out>, caller: Caller) {
    this.#definition = definition;
    this.#caller = caller;
  }

  /**
   * Sets a record. If the condition fails, nothing changes and the call rejects with TrubaError
   * EXISTS, NOTFOUND or VERSIONCONFLICT.
   * @example
   * const seen = await stock.get("pear");
   * await stock.set("pear", (seen?.value ?? 0) + 1, { ifVersion: seen?.version ?? 0 });
   */
  async set(key: string, value: In, options?: SetOptions & WriteOptions): Promise<SetResult> {
    const given = optionsOf(options, setNames, "set");
    const name = nameGiven(key, "the key of a record");
    const encoded = this.#definition.values.encode(value, pooledBytes);
    const request = whenReady(encoded, (bytes) => setRequest(name, bytes, given));
    const response = await this.#caller.callWhenReady("record.set", { key: name }, request, given);
    throwUnlessDone(key, response);
    return { created: response.status === "created", version: response.version };
  }

  /**
   * Reads a record's `value` and `version`. Rejects with BADVALUE if it does not fit the schema.
   * @example const pears = (await stock.get("pear"))?.value ?? 0;
   */
  async get(key: string, options?: CallLimits): Promise<RecordValue<Out> | undefined> {
    const request = { key: nameGiven(key, "the key of a record") };
    const limited = optionsOf(options, limitNames, "get");
    const { value, version } = await this.#caller.call("record.get", request, limited);
    if (value === null) return undefined;
    const { values } = this.#definition;
    if (values.maybeDecode !== undefined)
      return readable(await withDecoded({ version }, "value", values, value), value);
    const decoded = this.#caller.unready.checked(values.decode(value), limited.signal);
    return readable({ value: await decoded, version }, value);
  }

  /**
   * Deletes a record; true if it existed. A failed `ifVersion` rejects with VERSIONCONFLICT or
   * NOTFOUND.
   * @example await stock.delete("pear");
   */
  async delete(key: string, options?: DeleteOptions & WriteOptions): Promise<boolean> {
    const given = optionsOf(options, deleteNames, "delete");
    const response = await this.#caller.call("record.delete", deleteRequest(key, given), given);
    throwUnlessDone(key, response);
    return response.status === "deleted";
  }

  /**
   * Yields the keys of all records, in no particular order. A record that exists throughout appears
   * once, even while others are written. With `prefix`, it still examines every key.
   * @example for await (const key of stock.keys({ prefix: "p" })) console.log(key);
   */
  async *keys(options?: KeysOptions): AsyncGenerator<string, void, undefined> {
    const { prefix = "", signal } = optionsOf(options, keysNames, "keys");
    if (typeof prefix !== "string")
      throw new TrubaError("BADVALUE", `prefix is ${shown(prefix)}; it must be text`);
    const { channel, clock } = this.#caller;
    for (let cursor = 0; ; await nextTurn(clock)) {
      const from = cursor;
      const page: KeysPage = await this.#caller.read(
        async (call) => {
          call.signal?.throwIfAborted();
          if (channel.recordKeys !== undefined) return channel.recordKeys(from, call);
          throw new TrubaError("NOTSUPPORTED", "this channel does not list keys");
        },
        { signal },
      );
      yield* page.keys.filter((key) => key.startsWith(prefix));
      cursor = page.cursor;
      if (cursor === 0) return;
    }
  }
}

export function deleteRequest(
  key: string,
  { ifVersion }: DeleteOptions,
): RequestOf<"record.delete"> {
  const request = { key: nameGiven(key, "the key of a record") };
  return ifVersion === undefined ? request : { ...request, ifVersion };
}

export function setRequest(
  key: string,
  value: Uint8Array,
  { ifAbsent, ifPresent, ifVersion, expiry }: SetOptions,
): RequestOf<"record.set"> {
  const expiryMs = optionalMs(expiry, "expiry");
  return {
    key: nameGiven(key, "the key of a record"),
    value,
    ...present({ ifAbsent, ifPresent, ifVersion, expiryMs }),
  };
}

function throwUnlessDone(key: string, { status, version }: RecordStatusResponse): void {
  if (status === "exists")
    throw new TrubaError("EXISTS", `record ${key} exists, with version ${version}`);
  if (status === "notfound") throw new TrubaError("NOTFOUND", `there is no record ${key}`);
  if (status === "conflict")
    throw new TrubaError("VERSIONCONFLICT", `record ${key} has version ${version}`);
}
