/** Validates document names and maps them to directory names. */
import { hasDocumentForm } from "../protocol/text-formats.ts";

/** The document shared with plain peers, and the default for requests that name no document. */
export const defaultDocument = "default";

const digits = "abcdefghijklmnopqrstuvwxyz234567";

export function isDocumentName(value: unknown): value is string {
  return typeof value === "string" && hasDocumentForm(value);
}

/** The name in base 32 (RFC 4648 §6, lower case, no padding): at most 205 characters. */
export function directoryOf(name: string): string {
  let text = "";
  let bits = 0;
  let held = 0;
  for (const byte of Buffer.from(name, "latin1")) {
    held = (held << 8) | byte;
    bits += 8;
    while (bits >= 5) {
      bits -= 5;
      text += digits.charAt((held >>> bits) & 31);
    }
    held &= (1 << bits) - 1;
  }
  return bits === 0 ? text : text + digits.charAt((held << (5 - bits)) & 31);
}

/** Decodes a directory name to a document name, or returns `undefined` if it is invalid. */
export function nameOfDirectory(directory: string): string | undefined {
  const bytes: number[] = [];
  let bits = 0;
  let held = 0;
  for (const character of directory) {
    const digit = digits.indexOf(character);
    if (digit < 0) return undefined;
    held = (held << 5) | digit;
    bits += 5;
    if (bits >= 8) {
      bits -= 8;
      bytes.push((held >>> bits) & 255);
    }
    held &= (1 << bits) - 1;
  }
  const name = Buffer.from(bytes).toString("latin1");
  return hasDocumentForm(name) && directoryOf(name) === directory ? name : undefined;
}
