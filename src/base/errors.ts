/**
 * Operational errors that callers can handle. `error-table.ts` lists the codes.
 *
 * On the wire: `-CODE text; retry after N ms` (RESP), `Error: text` (line protocol), RFC 9457 with
 * `code` (HTTP).
 */
import { type ErrorKind, errorKinds } from "./error-table.ts";
import { recognizeCopies, isError } from "./realm.ts";

/** A stable error code that programs can branch on. */
export type ErrorCode = keyof typeof errorKinds;

export const errorTable: Readonly<Record<ErrorCode, ErrorKind>> = errorKinds;

/** All codes in the order of the table. */
export const errorCodes = Object.keys(errorKinds) as readonly ErrorCode[];

/** An operational error, identified by its `code`. */
export class TrubaError extends Error {
  override readonly name = "TrubaError";
  readonly code: ErrorCode;
  /** How many milliseconds to wait before retrying, if the server gave a hint. */
  readonly retryAfterMs: number | undefined;
  /** Whether the same call may succeed later, without the risk of taking effect twice. */
  readonly retryable: boolean;

  constructor(
    code: ErrorCode,
    text: string,
    options: { retryAfterMs?: number; cause?: unknown; retryable?: boolean } = {},
  ) {
    super(text, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retryAfterMs = options.retryAfterMs;
    this.retryable = options.retryable ?? errorKinds[code].retryable;
  }
}

recognizeCopies(TrubaError, "TrubaError");

/** The code of an operating system error (`ENOENT`, `ENOSPC`, …), if it is one. */
export function systemErrorCode(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** Creates an error that imitates an operating system error with this `code`. */
export function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

/** Whether the disk is full or the user's disk quota is exhausted. */
export function isOutOfSpace(error: unknown): boolean {
  const code = systemErrorCode(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

/** Whether the process or the system has run out of file descriptors. */
export function isOutOfFiles(error: unknown): boolean {
  const code = systemErrorCode(error);
  return code === "EMFILE" || code === "ENFILE";
}

/** The message of any thrown value. */
export function errorText(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Wraps a thrown value unless it is an error. */
export function asError(error: unknown): Error {
  return isError(error) ? error : new Error(String(error));
}

export function hasCode(error: unknown, code: ErrorCode): error is TrubaError {
  return error instanceof TrubaError && error.code === code;
}
