/**
 * Encodes the queries, results and outcomes that are sent between nodes. Unlike JSON, it preserves
 * bytes, bigints and Infinity. Each value is a tag and a body; numbers are little-endian.
 *
 *     undefined, null, false, true    no body
 *     number                          f64
 *     bigint, text, bytes             u32 length, then decimal digits, UTF-8 or the bytes
 *     array                           u32 count, then the items
 *     object                          u32 count, then each name (as text) and its value
 */
import { assert } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { isBytes } from "../../base/realm.ts";
import type { OperationReader, OperationWriter } from "../../machines/operation.ts";

const constants = [undefined, null, false, true] as const;
const tags = { number: 4, bigint: 5, text: 6, bytes: 7, array: 8, object: 9 } as const;

export function writeValue(writer: OperationWriter, value: unknown): void {
  if (typeof value === "number") {
    writer.u8(tags.number);
    writer.f64(value);
  } else if (typeof value === "string") writeBytes(writer, tags.text, Buffer.from(value));
  else if (typeof value === "bigint") writeBytes(writer, tags.bigint, Buffer.from(String(value)));
  else if (isBytes(value)) writeBytes(writer, tags.bytes, asBuffer(value));
  else if (Array.isArray(value)) {
    writer.u8(tags.array);
    writer.u32(value.length);
    for (const item of value) writeValue(writer, item);
  } else if (typeof value === "object" && value !== null) {
    const entries = Object.entries(value);
    writer.u8(tags.object);
    writer.u32(entries.length);
    for (const [name, field] of entries) {
      writeValue(writer, name);
      writeValue(writer, field);
    }
  } else {
    const tag = constants.findIndex((constant) => constant === value);
    assert(tag >= 0, "only plain data can be sent to another node");
    writer.u8(tag);
  }
}

/** Buffers in the value share the reader's memory. Throws TrubaError DATADAMAGED, or RangeError. */
export function readValue(reader: OperationReader): unknown {
  const tag = reader.u8();
  if (tag < constants.length) return constants[tag];
  if (tag === tags.number) return reader.f64();
  const length = reader.u32();
  if (length > reader.buffer.length - reader.at) throw malformed(`the invalid length ${length}`);
  if (tag === tags.array) return Array.from({ length }, () => readValue(reader));
  if (tag === tags.object)
    return Object.fromEntries(
      Array.from({ length }, () => [String(readValue(reader)), readValue(reader)]),
    );
  const start = reader.skip(length);
  if (tag === tags.bytes) return reader.buffer.subarray(start, reader.at);
  const text = reader.buffer.toString("utf8", start, reader.at);
  if (tag === tags.text) return text;
  if (tag === tags.bigint && /^-?\d+$/.test(text)) return BigInt(text);
  throw malformed(`an invalid value with tag ${tag}`);
}

export function malformed(what: string): TrubaError {
  return new TrubaError("DATADAMAGED", `a forwarded message has ${what}`);
}

function writeBytes(writer: OperationWriter, tag: number, bytes: Buffer): void {
  writer.u8(tag);
  writer.u32(bytes.length);
  writer.bytesOf(bytes);
}
