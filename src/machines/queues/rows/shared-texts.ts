/**
 * An optional text for each member of a bundle. Equal texts are stored once.
 *
 *     0  for each member: u16 offset of its text from here, 0 = none
 *        the distinct texts, as in `short-text.ts`
 */
import { textAt, textBytes, writeText } from "./short-text.ts";

/** The result is empty if no member has a text. */
export function encodeSharedTexts(texts: readonly (Buffer | undefined)[]): Buffer {
  const allBytes = texts.reduce((sum, text) => sum + textBytes(text), 0);
  if (allBytes === 0) return Buffer.alloc(0);
  let end = 2 * texts.length;
  const bytes = Buffer.alloc(end + allBytes);
  const offsets = new Map<string, number>();
  for (const [index, text] of texts.entries()) {
    if (text === undefined) continue;
    const id = text.toString("latin1");
    const offset = offsets.get(id) ?? end;
    if (offset === end) end = writeText(bytes, end, text);
    offsets.set(id, offset);
    bytes.writeUInt16LE(offset, 2 * index);
  }
  return bytes.subarray(0, end);
}

/** Returns a member's text without a copy. */
export function sharedTextAt(buffer: Buffer, start: number, index: number): Buffer | undefined {
  const offset = buffer.readUInt16LE(start + 2 * index);
  return offset === 0 ? undefined : textAt(buffer, start + offset);
}
