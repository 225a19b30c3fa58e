/** Splits a list of pushes into parts that fit into one request or SQL statement. */
import { limits } from "../base/limits.ts";

interface Sized {
  readonly payload?: Uint8Array | undefined;
  readonly metadata?: string;
}

/** Equal lists get equal parts, which a repeat under the same request id relies on. */
export function partsOf<Push extends Sized>(pushes: readonly Push[]): Push[][] {
  const parts: Push[][] = [];
  let part: Push[] = [];
  let bytes = Infinity;
  for (const push of pushes) {
    // A character takes up to three bytes.
    const size = (push.payload?.length ?? 0) + 3 * (push.metadata?.length ?? 0);
    if (part.length === limits.pushPartMaxCount || bytes + size > limits.pushPartMaxBytes) {
      parts.push((part = []));
      bytes = 0;
    }
    part.push(push);
    bytes += size;
  }
  return parts;
}
