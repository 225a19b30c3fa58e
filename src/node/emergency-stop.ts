/** The errors of a node that has failed. It never serves again, so none of them is retryable. */
import { TrubaError } from "../base/errors.ts";

/** For a request that was not executed. */
export function emergencyStop(cause: Error): TrubaError {
  const text = `the node has made an emergency stop: ${cause.message}; fix the cause, then open the database again`;
  return new TrubaError("STOPPED", text, { cause, retryable: false });
}

/** Adds the node's failure, if there is one, to the error of a request that it has interrupted. */
export function withFailure<Thrown>(
  error: Thrown,
  failure: Error | undefined,
): Thrown | TrubaError {
  if (failure === undefined || !(error instanceof TrubaError)) return error;
  const cause = emergencyStop(failure);
  if (error.code !== "UNKNOWNOUTCOME") return error.retryable ? cause : error;
  const text = `the write was not confirmed, because ${cause.message}`;
  return new TrubaError("UNKNOWNOUTCOME", text, { cause });
}
