/** The reason of a failure. A long one is cut, not refused: the failure must still be recorded. */
import { limits } from "../base/limits.ts";

/** Causes beyond this depth are left out, which also ends a cycle. */
const causesMaxDepth = 4;

/** The whole characters that fit `limits.reasonMaxBytes` in UTF-8. */
export function cutReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(limits.reasonMaxBytes));
  return reason.slice(0, read);
}

/** The message of anything that a handler may throw, followed by its causes. Never throws. */
export function reasonOf(thrown: unknown): string {
  try {
    return cutReason(describe(thrown, 0));
  } catch {
    return "an error without a text";
  }
}

function describe(thrown: unknown, depth: number): string {
  if (typeof thrown !== "object" || thrown === null) return String(thrown);
  const { message, cause, errors, code, name } = thrown as Readonly<Record<string, unknown>>;
  if (typeof message !== "string") return objectText(thrown);
  const inner: unknown[] = [cause, ...(Array.isArray(errors) ? errors.slice(0, 8) : [])];
  const causes = (depth < causesMaxDepth ? inner : [])
    .filter(hasMessage)
    .map((each) => describe(each, depth + 1))
    .filter((text) => !message.includes(text));
  const parts = [message, [...new Set(causes)].join("; ")].filter((text) => text !== "");
  return parts.join(": ") || String(code ?? name);
}

function hasMessage(cause: unknown): boolean {
  if (typeof cause === "string") return true;
  return typeof cause === "object" && cause !== null && "message" in cause;
}

function objectText(value: object): string {
  const toText: unknown = Reflect.get(value, "toString");
  const isOwn = typeof toText === "function" && toText !== Reflect.get({}, "toString");
  return isOwn && !Array.isArray(value) ? String(toText.call(value)) : JSON.stringify(value);
}
