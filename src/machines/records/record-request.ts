/** Converts record requests to operations, and their outcomes to responses. */
import { must } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { tooLarge } from "../../protocol/checked-count.ts";
import type { RequestOf, ResponseOf, VerbOf } from "../../protocol/verbs/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Outcome, type RecordOutcome, abortReason, errorOf } from "../outcome.ts";
import {
  type DeleteFields,
  type Expiry,
  type SetFields,
  encodeRecordCheck,
  encodeRecordDelete,
  encodeRecordExpire,
  encodeRecordGet,
  encodeRecordIncrement,
  encodeRecordSet,
  plainSet,
} from "./record-encoding.ts";
import { RecordKeyParser } from "./record-key.ts";

const noValue = Buffer.alloc(0);

/**
 * Builds the record operations of every surface: `at(key).set(value)`. The client port reuses one
 * object for all requests. Key and value must not change until the operation is encoded.
 */
export class RecordOperation implements Operation {
  code: number = operationCodes.recordGet;
  slot = 0;
  readonly key = new RecordKeyParser();
  #options = plainSet;
  #deletion: DeleteFields | undefined;
  #version: number | undefined;
  #expiry: Expiry | undefined;
  #amount = 0n;
  readonly #value = { source: noValue as Buffer, start: 0, end: 0 };

  /** Sets the key, and resets the operation to a GET. Throws TrubaError BADKEY. */
  at(source: Buffer, start = 0, end = source.length): this {
    const failed = this.key.parse(source, start, end);
    if (failed !== undefined) throw errorOf(failed);
    this.code = operationCodes.recordGet;
    this.slot = this.key.slot;
    return this;
  }

  /** Like {@link at}, but accepts only UUIDs, as the line protocol requires. */
  atUuid(source: Buffer, start: number, end: number): this {
    const failed = this.key.parseUuidOnly(source, start, end);
    if (failed !== undefined) throw errorOf(failed);
    this.code = operationCodes.recordGet;
    this.slot = this.key.slot;
    return this;
  }

  /** Throws TrubaError TOOLARGE. */
  set(source: Buffer, start = 0, end = source.length): this {
    if (end - start > limits.valueMaxBytes) throw tooLarge("the value", end - start);
    this.code = operationCodes.recordSet;
    this.#options = plainSet;
    this.#value.source = source;
    this.#value.start = start;
    this.#value.end = end;
    return this;
  }

  /** Sets the options of a SET. */
  with(options: SetFields): this {
    this.#options = options;
    return this;
  }

  delete(ifVersion?: number, options?: DeleteFields): this {
    this.code = operationCodes.recordDelete;
    this.#version = ifVersion;
    this.#deletion = options;
    return this;
  }

  check(version: number): this {
    this.code = operationCodes.recordCheck;
    this.#version = version;
    return this;
  }

  expire(expiry: Expiry): this {
    this.code = operationCodes.recordExpire;
    this.#expiry = expiry;
    return this;
  }

  /** `amount` is a signed 64-bit integer. */
  increment(amount: bigint): this {
    this.code = operationCodes.recordIncrement;
    this.#amount = amount;
    return this;
  }

  encode(writer: OperationWriter): void {
    const { code, key } = this;
    if (code === operationCodes.recordSet) encodeRecordSet(writer, key, this.#options, this.#value);
    else if (code === operationCodes.recordDelete)
      encodeRecordDelete(writer, key, this.#version, this.#deletion);
    else if (code === operationCodes.recordExpire)
      encodeRecordExpire(writer, key, must(this.#expiry));
    else if (code === operationCodes.recordCheck)
      encodeRecordCheck(writer, key, must(this.#version));
    else if (code === operationCodes.recordIncrement)
      encodeRecordIncrement(writer, key, this.#amount);
    else encodeRecordGet(writer, key);
  }
}

/** Throws TrubaError BADKEY, BADVALUE or TOOLARGE. */
export function recordOperation<V extends VerbOf<"record">>(
  verb: V,
  request: RequestOf<V>,
): Operation {
  // The fields of the other record verbs are a subset of those of `record.set`.
  const fields = request as RequestOf<"record.set">;
  const { key, value, ifVersion } = fields;
  const record = new RecordOperation().at(keyBytes(key));
  if (verb === "record.get") return record;
  if (verb === "record.set") return record.set(asBuffer(value)).with(setOptions(fields));
  if (verb === "record.check") return record.check(must(ifVersion));
  return record.delete(ifVersion);
}

/** Whether the operation changed a record. */
export function isWritten(
  outcome: Outcome,
): outcome is RecordOutcome & { status: "created" | "updated" | "deleted" } {
  if (outcome.kind !== "record") return false;
  const { status } = outcome;
  return status === "created" || status === "updated" || status === "deleted";
}

/**
 * `outcome` must not be an error. A failed condition is returned as a status, except that
 * `record.check` throws TrubaError VERSIONCONFLICT or NOTFOUND.
 */
export function recordResponse(
  verb: VerbOf<"record">,
  outcome: Outcome,
  copies = 1,
): ResponseOf<VerbOf<"record">> {
  if (outcome.kind === "value") {
    const { version, value = null, expiresAtMs } = outcome;
    return { version, value, ...present({ expiresAtMs }) };
  }
  if (outcome.kind !== "record") throw new Error(`unexpected outcome ${outcome.kind} for ${verb}`);
  const { status, version } = outcome;
  if (status === "checked") return { version };
  if (verb === "record.check") throw errorOf({ kind: "error", ...must(abortReason(outcome)) });
  return { status, version, copies: isWritten(outcome) ? copies : 0 };
}

/** Parses a key. Throws TrubaError BADKEY. */
export function recordKey(key: string | Buffer): RecordKeyParser {
  const parser = new RecordKeyParser();
  const bytes = keyBytes(key);
  const failed = parser.parse(bytes, 0, bytes.length);
  if (failed !== undefined) throw errorOf(failed);
  return parser;
}

function keyBytes(key: string | Buffer): Buffer {
  return typeof key === "string" ? Buffer.from(key, "utf8") : key;
}

function setOptions(set: RequestOf<"record.set">): SetFields {
  const conditions = [set.ifAbsent === true, set.ifPresent === true, set.ifVersion !== undefined];
  if (conditions.filter(Boolean).length > 1)
    throw new TrubaError(
      "BADVALUE",
      "at most one of ifAbsent, ifPresent and ifVersion may be given",
    );
  const condition =
    set.ifAbsent === true
      ? "nx"
      : set.ifPresent === true
        ? "xx"
        : set.ifVersion === undefined
          ? "none"
          : "version";
  return { condition, version: set.ifVersion ?? 0, expiryMs: set.expiryMs ?? 0 };
}
