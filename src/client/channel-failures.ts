/** Errors that a channel raises itself, without an answer from a node. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { RespLink } from "./resp-link.ts";

export function closed(): TrubaError {
  return new TrubaError("CLOSED", "the client is closed");
}

export function lost(reason: string): TrubaError {
  return new TrubaError("NOCONNECTION", `the connection was lost: ${reason}`);
}

export function unknownOutcome(): TrubaError {
  return new TrubaError("UNKNOWNOUTCOME", "the connection was lost before the answer came");
}

export function overloaded(link?: RespLink): TrubaError {
  const count = link?.inFlight ?? limits.clientPendingMaxCount;
  return new TrubaError(
    "OVERLOADED",
    `the client has ${count} requests without an answer; the limit is ${limits.clientPendingMaxCount}, or ${limits.clientPendingMaxBytes} bytes that have not left`,
    { retryAfterMs: limits.overloadedRetryAfterMs },
  );
}
