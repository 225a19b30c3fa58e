/** To a server of version 0.4.0, a request for a workflow is malformed. This names the cause. */
import { TrubaError } from "../base/errors.ts";

/** Passes on the answer to a request that names a workflow. */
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
