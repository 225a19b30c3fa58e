/**
 * Session ids: `{tag}`, then the number of the opening operation in 16 lower-case hex digits. The
 * tag decides the slot, as in record keys. The number is unique within the partition.
 */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { slotOf } from "../../slots/slots.ts";
import { isTag } from "../../protocol/text-formats.ts";
import { bytes, f64, struct, u8 } from "../layout.ts";

const digits = 16;
const numberPattern = /^[0-9a-f]{16}$/;

export interface SessionId {
  /** The number of the operation that opened the session. */
  readonly number: number;
  /** The tag, without its braces. */
  readonly tag: Buffer;
}

/** A session as its owner names it in an operation. */
export interface HeldId extends SessionId {
  readonly epoch: number;
}

/** These begin the operations on one session or run. The tag shares the operation's buffer. */
export const idMembers = { tag: bytes(u8), number: f64 };
export const heldIdMembers = { ...idMembers, epoch: f64 };
export const sessionIdLayout = struct<SessionId>(idMembers);
export const heldIdLayout = struct<HeldId>(heldIdMembers);

export function sessionIdText(number: number, tag: string): string {
  return `{${tag}}${number.toString(16).padStart(digits, "0")}`;
}

/** Throws TrubaError BADSESSION. */
export function parseSessionId(text: string): SessionId {
  const numberStart = text.length - digits;
  const numberText = text.slice(Math.max(0, numberStart));
  const tag = text.slice(1, Math.max(1, numberStart - 1));
  const number = numberPattern.test(numberText) ? Number.parseInt(numberText, 16) : -1;
  if (
    !isTag(tag) ||
    text[0] !== "{" ||
    text[numberStart - 1] !== "}" ||
    number < 0 ||
    number > Number.MAX_SAFE_INTEGER
  )
    throw new TrubaError(
      "BADSESSION",
      `${shown(text)} is not a session id; expected {tag} followed by ${digits} lower-case hexadecimal digits`,
    );
  return { number, tag: Buffer.from(tag) };
}

/** The slot of the session's partition. Throws TrubaError BADSESSION. */
export function sessionSlot(text: string): number {
  return slotOf(parseSessionId(text).tag);
}
