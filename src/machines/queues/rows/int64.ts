/** Encoding and arithmetic of 64-bit priorities, in the canonical form of protocol/int64.ts. */
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import type { ByteWriter } from "../../byte-writer.ts";
import type { Layout } from "../../layout.ts";
import type { OperationReader } from "../../operation.ts";

const wordValues = 0x1_0000_0000;

export const i64: Layout<Int64> = { write: writeInt64, read: readInt64 };

/** Returns `a - b`. The difference must be a safe integer. */
export function differenceOf(a: Int64, b: Int64): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  return Number(BigInt(a) - BigInt(b));
}

/** Returns the upper 32 bits as a signed integer. */
export function highWordOf(value: Int64): number {
  return typeof value === "number" ? Math.floor(value / wordValues) : Number(value >> 32n);
}

/** Returns the lower 32 bits as an unsigned integer. */
export function lowWordOf(value: Int64): number {
  return typeof value === "number"
    ? value - Math.floor(value / wordValues) * wordValues
    : Number(BigInt.asUintN(32, value));
}

export function int64Of(high: number, low: number): Int64 {
  // A value outside the safe integer range may be rounded, but never into that range.
  const value = high * wordValues + low;
  return Number.isSafeInteger(value) ? value : (BigInt(high) << 32n) | BigInt(low);
}

/** Writes 8 bytes in two's complement, little-endian. */
export function writeInt64(writer: ByteWriter, value: Int64): void {
  if (typeof value === "number") {
    writer.u32(value >>> 0);
    writer.u32(Math.floor(value / wordValues) >>> 0);
    return;
  }
  writer.u32(Number(BigInt.asUintN(32, value)));
  writer.u32(Number(BigInt.asUintN(32, value >> 32n)));
}

export function readInt64(reader: OperationReader): Int64 {
  const start = reader.skip(8);
  return int64At(reader.buffer, start);
}

export function setInt64At(buffer: Buffer, at: number, value: Int64): void {
  if (typeof value === "bigint") {
    buffer.writeBigInt64LE(value, at);
    return;
  }
  buffer.writeUInt32LE(value >>> 0, at);
  buffer.writeInt32LE(Math.floor(value / wordValues), at + 4);
}

export function int64At(buffer: Buffer, at: number): Int64 {
  // A value outside the safe integer range may be rounded, but never into that range.
  const value = buffer.readInt32LE(at + 4) * wordValues + buffer.readUInt32LE(at);
  return Number.isSafeInteger(value) ? value : buffer.readBigInt64LE(at);
}
