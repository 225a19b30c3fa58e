/** The formats of names and other text fields. Those of workflows are in `workflow-names.ts`. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import type { TextFormat } from "./verbs/field.ts";

export const queueNamePattern = /^[\x21-\x7e]{1,255}$/;

/** Throws TrubaError BADQUEUENAME. */
export function checkQueueName(field: string, name: string): void {
  if (queueNamePattern.test(name)) return;
  throw new TrubaError(
    "BADQUEUENAME",
    `${field} is ${shown(name)}, ${utf8Bytes(name)} bytes; it must be 1 to ${limits.queueNameMaxBytes} printable ASCII characters without spaces`,
  );
}

/** Whether the value is a valid name for a session kind or a workflow. */
export function isKindName(name: unknown): name is string {
  return (
    typeof name === "string" && name.length <= limits.kindNameMaxBytes && /^[!-+\--~]+$/.test(name)
  );
}

/** Throws TrubaError BADVALUE. */
export function checkKindName(field: string, name: unknown): void {
  if (isKindName(name)) return;
  const wanted = `1 to ${limits.kindNameMaxBytes} printable ASCII characters without spaces or commas`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(name)}; it must be ${wanted}`);
}

/** Throws TrubaError BADVALUE. */
export function checkScheduleName(field: string, name: string): void {
  const isPrintable = name.length <= limits.tagMaxBytes && /^[!-~]+$/.test(name);
  if (isPrintable && !/[{}]/.test(name.replace(/\{[^{}]+\}/, ""))) return;
  const wanted = `1 to ${limits.tagMaxBytes} printable ASCII characters without spaces, with braces only around one {tag}`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(name)}; it must be ${wanted}`);
}

/** Lone surrogates (category Cs) are invalid, because they do not survive encoding as UTF-8. */
export function isTag(tag: string): boolean {
  return fitsBytes(tag, limits.tagMaxBytes) && /^[^}\p{Cc}\p{Cs}]+$/u.test(tag);
}

/** Throws TrubaError BADVALUE. */
export function checkTag(field: string, tag: string): void {
  if (isTag(tag)) return;
  const wanted = `1 to ${limits.tagMaxBytes} bytes of UTF-8 without } and without control characters`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(tag)}; it must be ${wanted}`);
}

/** Unlike {@link checkDocumentName}, accepts "." and "..", which stored documents may have. */
export function hasDocumentForm(name: string): boolean {
  return name.length <= limits.documentNameMaxBytes && /^[A-Za-z0-9._~-]+$/.test(name);
}

/** Throws TrubaError BADDOCUMENTNAME unless the name is valid for a new document. */
export function checkDocumentName(name: string): void {
  if (name === "." || name === "..")
    throw new TrubaError(
      "BADDOCUMENTNAME",
      `a document cannot be named "${name}", because browsers and curl remove that segment from URLs`,
    );
  if (hasDocumentForm(name)) return;
  const start = name.length > 200 ? `${name.slice(0, 200)}…` : name;
  throw new TrubaError(
    "BADDOCUMENTNAME",
    `invalid document name ${JSON.stringify(start)} (${name.length} characters); it must be 1 to ${limits.documentNameMaxBytes} characters from A-Z a-z 0-9 . _ ~ -`,
  );
}

/** Any text of 1 to `maxBytes` bytes of UTF-8. */
export function textUpTo(maxBytes: number): TextFormat {
  return (field, text) => {
    if (text !== "" && fitsBytes(text, maxBytes)) return;
    const message = `${field} is ${utf8Bytes(text)} bytes; it must be 1 to ${maxBytes}`;
    throw new TrubaError("BADVALUE", message);
  };
}

/** Like {@link textUpTo}, without lone surrogates, which would all become U+FFFD. */
export function unicodeUpTo(maxBytes: number): TextFormat {
  const checkLength = textUpTo(maxBytes);
  return (field, text) => {
    checkLength(field, text);
    if (!/\p{Cs}/u.test(text)) return;
    throw new TrubaError("BADVALUE", `${field} is ${shown(text)}; it must be valid Unicode`);
  };
}

export function fitsBytes(text: string, maxBytes: number): boolean {
  return 3 * text.length <= maxBytes || utf8Bytes(text) <= maxBytes;
}

function utf8Bytes(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : new TextEncoder().encode(text).length;
}
