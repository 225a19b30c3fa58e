/** Whether a node is ready: from memory, without a majority. */
import { TrubaError } from "../base/errors.ts";
import { growths } from "../machines/growth.ts";
import { errorOf } from "../machines/outcome.ts";
import type { Node } from "./node.ts";

/** Why the node is not ready, if so: it refuses requests, is still starting, or is leaving. */
export function unready(node: Node): TrubaError | undefined {
  switch (node.condition) {
    case "diskfull": {
      const refusal = node.partitions[0]?.refusal;
      return refusal && errorOf(refusal.outcome);
    }
    case "draining":
      return stopping();
    case "stopped":
      return new TrubaError("STOPPED", "the node has stopped");
    case "serving":
      break;
    default:
      node.condition satisfies never;
  }
  for (const partition of node.partitions) {
    // Full memory is no reason: another node would refuse the same writes.
    const refusal = partition.admit(growths.none);
    if (refusal !== undefined) return errorOf(refusal);
  }
  return node.peers.own.unreadiness;
}

export function stopping(): TrubaError {
  return new TrubaError("SHUTTINGDOWN", "the node is stopping", { retryAfterMs: 1_000 });
}
