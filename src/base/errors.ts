/**
 * Errors of the world as programs meet them. Which there are: `error-table.ts`.
 *
 * On the wire: `-CODE text; retry after N ms` (RESP), `Error: text` (line protocol), RFC 9457 with
 * `code` (HTTP).
 */
import { type ErrorKind, errorKinds } from "./error-table.ts";

/** A code of the error table, for programs to branch on. */
export type ErrorCode = keyof typeof errorKinds;

export const errorTable: Readonly<Record<ErrorCode, ErrorKind>> = errorKinds;

/** All codes in the order of the table. */
export const errorCodes = Object.keys(errorKinds) as readonly ErrorCode[];

/** An error of the world, with a code of the table. */
export class TrubaError extends Error {
  override readonly name = "TrubaError";
  readonly code: ErrorCode;
  /** When to come back, in milliseconds from now, if the server knows. */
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
    // The table in the bundles for browsers leaves out `false`.
    const kind: Partial<ErrorKind> = errorKinds[code];
    this.retryable = options.retryable ?? kind.retryable ?? false;
  }
}

// Each entry point of the package bundles its own class. A shared mark makes `instanceof` work
// across them.
const mark = Symbol.for("truba.TrubaError");
const isInstance = Function.prototype[Symbol.hasInstance];
Object.defineProperty(TrubaError.prototype, mark, { value: true });
Object.defineProperty(TrubaError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    if (isInstance.call(this, value)) return true;
    return this === TrubaError && typeof value === "object" && value !== null && mark in value;
  },
});

/** The code of an operating system error (`ENOENT`, `ENOSPC`, …), if it is one. */
export function systemErrorCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** An error with the same `code` as the operating system's. */
export function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

/** The disk has no room, or its user's quota has none. */
export function isOutOfSpace(error: unknown): boolean {
  const code = systemErrorCode(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

/** The process or the system has as many open files as it may. */
export function isOutOfFiles(error: unknown): boolean {
  const code = systemErrorCode(error);
  return code === "EMFILE" || code === "ENFILE";
}

/** The message of whatever was thrown. */
export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
