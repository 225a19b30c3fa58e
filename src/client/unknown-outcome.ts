/** Decides when a failed call is reported as UNKNOWNOUTCOME (P7). */
import { type ErrorCode, errorText, hasCode, TrubaError } from "../base/errors.ts";

/** Non-retryable errors that are raised before a request reaches the log. */
const rejectedBeforeLog: ReadonlySet<ErrorCode> = new Set([
  ...(["CLOSED", "STOPPED", "REQUESTTOOOLD", "BADANSWER", "NOTSUPPORTED"] as const),
  ...(["NOAUTH", "WRONGPASS", "NOPERM"] as const),
]);

/** Whether the error leaves earlier attempts in doubt: the request id was not looked up. */
export function leavesOutcomeUnknown(error: unknown): error is TrubaError {
  if (!(error instanceof TrubaError) || error.code === "QUEUEFULL") return false;
  return rejectedBeforeLog.has(error.code) || error.retryable || error.code === "UNKNOWNOUTCOME";
}

/** Whether the node in this process has failed, so that no further attempt can reach it. */
export function isFinalStop(error: unknown): boolean {
  return error instanceof TrubaError && error.code === "STOPPED" && !error.retryable;
}

/** Marks UNKNOWNOUTCOME as retryable: with the caller's own request id, a retry is safe. */
export function repeatable(error: unknown): unknown {
  if (!(error instanceof TrubaError) || error.code !== "UNKNOWNOUTCOME") return error;
  if (isFinalStop(error.cause)) return error;
  return new TrubaError(error.code, error.message, { cause: error.cause, retryable: true });
}

export function unknownOutcome(last: TrubaError): TrubaError {
  if (last.code === "UNKNOWNOUTCOME") return last;
  return new TrubaError(
    "UNKNOWNOUTCOME",
    `an attempt got no response, and later attempts were rejected: ${errorText(last)}`,
    { cause: last },
  );
}

export function idTooOld(): TrubaError {
  return new TrubaError(
    "UNKNOWNOUTCOME",
    "an attempt got no response, and the node was full until its request id was too old to repeat",
  );
}

/** The rejection behind an {@link unknownOutcome}. Any other error is returned unchanged. */
export function lastRejection(error: unknown): unknown {
  return hasCode(error, "UNKNOWNOUTCOME") && error.cause instanceof TrubaError
    ? error.cause
    : error;
}

/** Maps UNKNOWNOUTCOME to NOCONNECTION for a read, which changes nothing. */
export function readError(error: unknown): unknown {
  if (!(error instanceof TrubaError) || error.code !== "UNKNOWNOUTCOME") return error;
  if (isFinalStop(error.cause)) return error.cause;
  return new TrubaError("NOCONNECTION", error.message, { cause: error.cause });
}
