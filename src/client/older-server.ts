/**
 * A 0.4.0 server rejects workflow requests as malformed. Replaces that error with upgrade advice.
 */
import { TrubaError } from "../base/errors.ts";

/** Wraps the response to a workflow request. */
export function withUpgradeAdvice<T>(
  answer: Promise<T>,
  caller: { readonly hasLevel2: boolean },
): Promise<T> {
  if (caller.hasLevel2) return answer;
  return answer.catch((cause: unknown) => {
    const isMalformed = cause instanceof TrubaError && /^(ERR|NOROUTE|BADVALUE)$/.test(cause.code);
    // A client that was still connecting knows the level only now.
    if (!isMalformed || caller.hasLevel2) throw cause;
    const text =
      'workflows need feature level 2; upgrade all nodes, then run "truba upgrade finish"';
    throw new TrubaError("NOTSUPPORTED", text, { cause });
  });
}
