/** Decides when a failed call is reported as UNKNOWNOUTCOME (P7). */
import { type ErrorCode, errorText, TrubaError } from "../base/errors.ts";

/** Refusals before the log that are not retryable. */
const refusedUnseen: ReadonlySet<ErrorCode> = new Set([
  ...(["CLOSED", "REQUESTTOOOLD", "BADANSWER"] as const),
  ...(["NOAUTH", "WRONGPASS", "NOPERM"] as const),
]);

/** Whether the error leaves earlier attempts in doubt: the request id was not looked up. */
export function saysNothing(error: unknown): error is TrubaError {
  if (!(error instanceof TrubaError) || error.code === "QUEUEFULL") return false;
  return refusedUnseen.has(error.code) || error.retryable || error.code === "UNKNOWNOUTCOME";
}

/** The same call with the caller's own request id cannot do it twice. */
export function repeatable(error: unknown): unknown {
  if (!(error instanceof TrubaError) || error.code !== "UNKNOWNOUTCOME") return error;
  return new TrubaError(error.code, error.message, { cause: error.cause, retryable: true });
}

export function unknownOutcome(last: TrubaError): TrubaError {
  if (last.code === "UNKNOWNOUTCOME") return last;
  return new TrubaError(
    "UNKNOWNOUTCOME",
    `an attempt was sent and not answered, and later ones were refused: ${errorText(last)}`,
    { cause: last },
  );
}

/** The error of an attempt to read. A read changes nothing, so no outcome is in doubt. */
export function readError(error: unknown): unknown {
  if (!(error instanceof TrubaError) || error.code !== "UNKNOWNOUTCOME") return error;
  return new TrubaError("NOCONNECTION", error.message, { cause: error.cause });
}
