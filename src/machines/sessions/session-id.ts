/**
 * Session ids: `{tag}`, then the number of the opening operation in 16 lower-case hex digits. The
 * tag decides the slot, as in record keys. The number is unique within the partition.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { slotOf } from "../../placement/slots.ts";

const digits = 16;
/** The characters allowed in a tag; its length in bytes is checked separately. */
const tagPattern = /^[^}\p{Cc}]+$/u;
const numberPattern = /^[0-9a-f]{16}$/;

export interface SessionId {
  /** The number of the operation that opened the session. */
  readonly number: number;
  /** The tag, without its braces. */
  readonly tag: Buffer;
}

export function sessionIdText(number: number, tag: string): string {
  return `{${tag}}${number.toString(16).padStart(digits, "0")}`;
}

/** Throws TrubaError BADSESSION. */
export function parseSessionId(text: string): SessionId {
  if (typeof text !== "string")
    throw new TrubaError("BADSESSION", `a session id must be a string, not ${typeof text}`);
  const numberStart = text.length - digits;
  const numberText = text.slice(Math.max(0, numberStart));
  const tag = tagBytes(text.slice(1, Math.max(1, numberStart - 1)));
  const number = numberPattern.test(numberText) ? Number.parseInt(numberText, 16) : -1;
  if (
    tag === undefined ||
    text[0] !== "{" ||
    text[numberStart - 1] !== "}" ||
    number < 0 ||
    number > Number.MAX_SAFE_INTEGER
  )
    throw new TrubaError(
      "BADSESSION",
      `${shown(text)} is not a session id; expected {tag} followed by ${digits} lower-case hexadecimal digits`,
    );
  return { number, tag };
}

/** The slot of the session's partition. Throws TrubaError BADSESSION. */
export function sessionSlot(text: string): number {
  return slotOf(parseSessionId(text).tag);
}

/** Validates a request's tag and returns its bytes. Throws TrubaError BADVALUE. */
export function checkedTag(tag: string): Buffer {
  const bytes = typeof tag === "string" ? tagBytes(tag) : undefined;
  if (bytes !== undefined) return bytes;
  throw new TrubaError(
    "BADVALUE",
    `tag is ${shown(tag)}; it must be 1 to ${limits.tagMaxBytes} bytes of UTF-8 without } and without control characters`,
  );
}

/** Returns the tag as UTF-8, or `undefined` if it is not a valid tag or not valid Unicode. */
function tagBytes(tag: string): Buffer | undefined {
  if (tag.length > limits.tagMaxBytes || !tagPattern.test(tag)) return undefined;
  const bytes = Buffer.from(tag, "utf8");
  return bytes.length > limits.tagMaxBytes || bytes.toString("utf8") !== tag ? undefined : bytes;
}
