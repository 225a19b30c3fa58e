/** Validates the W3C Trace Context `traceparent` (version 00) that a task or session carries. */
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";

const pattern = /^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

export function isTraceparent(text: unknown): text is string {
  return typeof text === "string" && pattern.test(text);
}

/** Throws TrubaError BADVALUE. */
export function checkTraceparent(field: string, text: string): void {
  if (isTraceparent(text)) return;
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${shown(text)}; it must be 00-TRACE-SPAN-FLAGS, with 32, 16 and 2 lower-case hexadecimal digits`,
  );
}
