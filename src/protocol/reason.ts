/** The reason of a failure. A long one is cut, not refused: the failure must still be recorded. */
import { limits } from "../base/limits.ts";

/** The whole characters that fit `limits.reasonMaxBytes` in UTF-8. */
export function cutReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(limits.reasonMaxBytes));
  return reason.slice(0, read);
}
