/**
 * A key, a name or another short text in a row or an operation: u8 length, then the bytes. From
 * feature level 4 on, the length 255 means that the real one follows as u16.
 */
import type { OperationReader, OperationWriter } from "../../operation.ts";

const isLong = 255;

/** The space that a text takes, or 0 if there is none. */
export function textBytes(text: Buffer | undefined): number {
  return text === undefined ? 0 : text.length + (text.length < isLong ? 1 : 3);
}

/** Returns the end offset. */
export function writeText(buffer: Buffer, at: number, text: Buffer): number {
  buffer[at] = Math.min(text.length, isLong);
  const start = text.length < isLong ? at + 1 : buffer.writeUInt16LE(text.length, at + 1);
  buffer.set(text, start);
  return start + text.length;
}

export function textStart(buffer: Buffer, at: number): number {
  return at + (buffer[at] === isLong ? 3 : 1);
}

export function textEnd(buffer: Buffer, at: number): number {
  const length = buffer[at] as number;
  return length === isLong ? at + 3 + buffer.readUInt16LE(at + 1) : at + 1 + length;
}

/** Returns the text without a copy. */
export function textAt(buffer: Buffer, at: number): Buffer {
  return buffer.subarray(textStart(buffer, at), textEnd(buffer, at));
}

/** Writes nothing if there is no label. */
export function writeLabel(writer: OperationWriter, label: string | Buffer | undefined): void {
  if (label === undefined) return;
  if (typeof label === "string" && 3 * label.length < isLong) return writer.shortText(label);
  const bytes = typeof label === "string" ? Buffer.from(label) : label;
  writer.u8(Math.min(bytes.length, isLong));
  if (bytes.length >= isLong) writer.u16(bytes.length);
  writer.bytesOf(bytes);
}

export function readLabel(operation: OperationReader): Buffer {
  const length = operation.u8();
  return operation.bytes(length === isLong ? operation.u16() : length);
}
