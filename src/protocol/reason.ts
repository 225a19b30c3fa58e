/** The reason of a failure. A long one is cut, not refused: the failure must still be recorded. */
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";

/** The whole characters that fit `limits.reasonMaxBytes` in UTF-8. */
export function cutReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(limits.reasonMaxBytes));
  return reason.slice(0, read);
}

/** A handler may throw anything, also a value that has no text. */
export function reasonOf(thrown: unknown): string {
  try {
    return cutReason(errorText(thrown));
  } catch {
    return "an error without a text";
  }
}
