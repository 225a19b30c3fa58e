/**
 * The binary encoding of record operations. Each body begins with u8 flags, u8 key bytes and the
 * row's key. The rest of the layout is documented above each function.
 */
import { type OperationReader, type OperationWriter, operationCodes } from "../operation.ts";
import { type RecordKey, isHashedKey, recordKeyBytes, recordKeyMinBytes } from "./record-key.ts";

export const flagNx = 1;
export const flagXx = 2;
export const flagIfVersion = 4;
export const flagExpiry = 8;
/** The operation returns the previous value. */
export const flagOld = 16;
export const flagKeepExpiry = 32;
/** The expiry is an absolute time, not a duration. */
export const flagMoment = 64;
/** For SET and DELETE: apply only if the record has the given value. */
export const flagIfEqual = 128;
/** For EXPIRE: apply only if the new expiry is later (or sooner). No expiry counts as infinite. */
export const flagLater = 32;
export const flagSooner = 128;

/** Conditions and expiry of a SET. At most one of NX, XX, IFVERSION and IFEQ. */
export interface SetFields {
  readonly condition: "none" | "nx" | "xx" | "version" | "equal";
  /** For condition `equal`: the value that the record must have. */
  readonly equalTo?: Buffer | undefined;
  /** For condition `version`: the version that the record must have; 0 = it must not exist. */
  readonly version: number;
  /** The time to live in ms, counted from the batch's log time; 0 = no expiry. */
  readonly expiryMs: number;
  /** `expiryMs` is an absolute log time. */
  readonly isMoment?: boolean;
  /** The record keeps its current expiry. */
  readonly keepsExpiry?: boolean;
  /** Return the previous value, whether or not the condition holds. */
  readonly answersOld?: boolean;
}

/** When a record expires. */
export interface Expiry {
  /** A duration or an absolute log time; `undefined` = never. A past time removes the record. */
  readonly ms: number | undefined;
  readonly isMoment: boolean;
  /** Any of `flagNx` (has no expiry), `flagXx` (has one), `flagLater`, `flagSooner`, `flagOld`. */
  readonly flags: number;
}

/** The options of a DELETE that does not specify a version. */
export interface DeleteFields {
  /** Delete the record only if it has this value. Otherwise the outcome is `missing`. */
  readonly value?: Buffer | undefined;
  /** Return the previous value. */
  readonly answersOld?: boolean;
}

export const plainSet: SetFields = { condition: "none", version: 0, expiryMs: 0 };

const conditionFlags = {
  none: 0,
  nx: flagNx,
  xx: flagXx,
  version: flagIfVersion,
  equal: flagIfEqual,
} as const;

/**
 * Writes a SET's body, between `begin` and `end` of the writer: u8 flags, u8 key bytes, key, [f64
 * version], [f64 expiry ms], [u32 bytes, required value], [whole key], value.
 */
export function encodeRecordSet(
  writer: OperationWriter,
  key: RecordKey,
  options: SetFields,
  value: { readonly source: Buffer; readonly start: number; readonly end: number },
): void {
  writer.u8(
    conditionFlags[options.condition] |
      (options.expiryMs > 0 ? flagExpiry : 0) |
      (options.isMoment === true ? flagMoment : 0) |
      (options.keepsExpiry === true ? flagKeepExpiry : 0) |
      (options.answersOld === true ? flagOld : 0),
  );
  encodeKey(writer, key);
  if (options.condition === "version") writer.f64(options.version);
  if (options.expiryMs > 0) writer.f64(options.expiryMs);
  if (options.equalTo !== undefined) {
    writer.u32(options.equalTo.length);
    writer.bytesOf(options.equalTo, 0, options.equalTo.length);
  }
  encodeWhole(writer, key);
  writer.bytesOf(value.source, value.start, value.end);
}

/** Writes a DELETE's body: u8 flags, u8 key bytes, key, [f64 version], [whole key], [value]. */
export function encodeRecordDelete(
  writer: OperationWriter,
  key: RecordKey,
  version: number | undefined,
  { value, answersOld }: DeleteFields = {},
): void {
  writer.u8(
    (version === undefined ? 0 : flagIfVersion) |
      (value === undefined ? 0 : flagIfEqual) |
      (answersOld === true ? flagOld : 0),
  );
  encodeKey(writer, key);
  if (version !== undefined) writer.f64(version);
  encodeWhole(writer, key);
  if (value !== undefined) writer.bytesOf(value, 0, value.length);
}

/** Writes an EXPIRE's body: u8 flags, u8 key bytes, key, [f64 expiry ms], [whole key]. */
export function encodeRecordExpire(writer: OperationWriter, key: RecordKey, expiry: Expiry): void {
  const { ms, isMoment, flags } = expiry;
  writer.u8(flags | (ms === undefined ? 0 : flagExpiry) | (isMoment ? flagMoment : 0));
  encodeKey(writer, key);
  if (ms !== undefined) writer.f64(ms);
  encodeWhole(writer, key);
}

/** Writes an INCREMENT's body: u8 0, u8 key bytes, key, [whole key], i64 amount. */
export function encodeRecordIncrement(writer: OperationWriter, key: RecordKey, by: bigint): void {
  encodeRecordGet(writer, key);
  writer.u32(Number(BigInt.asUintN(32, by)));
  writer.u32(Number(BigInt.asUintN(32, by >> 32n)));
}

/** A CHECK's body: u8 0, u8 key bytes, key, f64 required version (0 = no record), [whole key]. */
export function encodeRecordCheck(writer: OperationWriter, key: RecordKey, version: number): void {
  writer.u8(0);
  encodeKey(writer, key);
  writer.f64(version);
  encodeWhole(writer, key);
}

/** Writes the body of a GET inside a group: u8 0, u8 key bytes, key, [whole key]. */
export function encodeRecordGet(writer: OperationWriter, key: RecordKey): void {
  writer.u8(0);
  encodeKey(writer, key);
  encodeWhole(writer, key);
}

function encodeKey(writer: OperationWriter, key: RecordKey): void {
  writer.u8(key.bytes);
  writer.bytesOf(key.buffer, 0, key.bytes);
}

function encodeWhole(writer: OperationWriter, { whole }: RecordKey): void {
  if (whole === undefined) return;
  writer.u16(whole.length);
  writer.bytesOf(whole, 0, whole.length);
}

/** Returns the record key of an encoded record operation. Throws RangeError if it is truncated. */
export function keyOfOperation(operation: OperationReader): Buffer {
  const flags = operation.u8();
  const bytes = operation.u8();
  const start = operation.skip(bytes);
  const { buffer, code, end } = operation;
  if (code === operationCodes.recordCheck || (flags & flagIfVersion) !== 0) operation.skip(8);
  if ((flags & flagExpiry) !== 0) operation.skip(8);
  if (code === operationCodes.recordSet && (flags & flagIfEqual) !== 0)
    operation.skip(operation.u32());
  const isHashed = isHashedKey(buffer, start, bytes);
  const wholeBytes = isHashed ? operation.u16() : 0;
  const wholeStart = operation.skip(wholeBytes);
  if (bytes < recordKeyMinBytes || operation.at > end) throw new RangeError("the key is truncated");
  return isHashed
    ? buffer.subarray(wholeStart, wholeStart + wholeBytes)
    : recordKeyBytes(buffer, start, bytes);
}
