/** Payloads, results and records arrive as base64. They may be JSON, other text, or binary. */

/** How much of each payload and result a list loads. */
export const previewBytes = 400;

export function base64Of(text: string): string {
  return new TextEncoder().encode(text).toBase64();
}

/**
 * Decodes UTF-8. Returns `undefined` for invalid bytes, or control characters except white space.
 * If `isCut`, an incomplete last character is dropped.
 */
export function textOf(bytes: Uint8Array, isCut = false): string | undefined {
  if (bytes.some((byte) => byte < 0x20 && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d))
    return undefined;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, {
      stream: isCut,
    });
  } catch {
    return undefined;
  }
}

const hexCell = (byte: number, at: number): string =>
  byte.toString(16).padStart(2, "0") + (at % 16 === 15 ? "\n" : " ");

/** Formats bytes as hexadecimal, sixteen per line. */
export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, hexCell).join("").trimEnd();
}

const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;
/** Deeper levels are not indented further, so that the output's size stays linear in the input. */
const indentMaxCount = 16;

/**
 * Indents JSON, and leaves other text as it is. It changes only white space: parsing and printing
 * would round large numbers.
 */
export function indented(text: string): string {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (change: number): string =>
    `\n${"  ".repeat(Math.min((depth += change), indentMaxCount))}`;
  return text.replace(jsonToken, (token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    return token === ":" ? ": " : token.trim();
  });
}
