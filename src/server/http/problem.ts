/** Errors as application/problem+json (RFC 9457), with the error table's codes and statuses. */
import { type ErrorCode, TrubaError, errorTable } from "../../base/errors.ts";
import type { Rejection } from "../../documents/vocabulary.ts";
import type { Json } from "../../base/json.ts";
import { creationAdvice, noWorkflowTextForHttp } from "../../protocol/matched-texts.ts";

export const problemMediaType = "application/problem+json";

export interface Problem {
  /** A link to the code's documentation, which this node serves. */
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: string;
  readonly retryAfterMs?: number;
  /** EXECABORT only: the zero-based index of the failed request, and its error code. */
  readonly index?: number;
  readonly cause?: string;
  /** PATCHFAILED only: the zero-based index of the failed operation, and its `op`. */
  readonly operation?: number;
  readonly op?: string;
  /** The pointer that failed: the operation's path, or its from. */
  readonly path?: string;
  readonly reason?: string;
  /** PATCHFAILED only: the values of a failed `test`; absent if missing or too long. */
  readonly expected?: Json;
  readonly actual?: Json;
}

/** The header that carries the error code when an error is sent as plain text. */
export const codeHeader = "truba-error";

/** Whether a client names JSON in its `Accept`. */
export function wantsJson(accept: string | undefined): boolean {
  return accept !== undefined && /\bapplication\/(?:problem\+)?json\b/i.test(accept);
}

/** An error with its own HTTP status or headers. */
export class Refusal extends TrubaError {
  /** Overrides the error table's status when HTTP has a more specific one. */
  readonly status: number | undefined;
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    code: ErrorCode,
    text: string,
    more: {
      status?: number;
      headers?: Readonly<Record<string, string>>;
      retryAfterMs?: number | undefined;
    } = {},
  ) {
    super(code, text, more.retryAfterMs === undefined ? {} : { retryAfterMs: more.retryAfterMs });
    this.status = more.status;
    this.headers = more.headers ?? {};
  }
}

export function problemOf(error: TrubaError): Problem {
  const { code, retryAfterMs } = error;
  const { status, meaning } = errorTable[code];
  return {
    type: `/docs/errors.md#${code.toLowerCase()}`,
    title: titleOf(meaning),
    status: (error instanceof Refusal ? error.status : undefined) ?? status,
    detail: detailOf(error),
    code,
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    ...atomicMembers(error),
    ...patchMembers(error),
  };
}

/** The message with the remedy in HTTP's terms. The state machines name that of RESP. */
function detailOf({ code, message }: TrubaError): string {
  if (code === "NOQUEUE") return message + creationAdvice("PUT /v1/queues/NAME");
  return code === "NOWORKFLOW" ? noWorkflowTextForHttp(message) : message;
}

/** The headers that belong to the problem. Retry-After has whole seconds (RFC 9110 §10.2.3). */
export function problemHeaders(error: TrubaError): Readonly<Record<string, string>> {
  const { retryAfterMs } = error;
  const own = error instanceof Refusal ? error.headers : {};
  if (retryAfterMs === undefined) return own;
  return { ...own, "retry-after": String(Math.max(1, Math.ceil(retryAfterMs / 1_000))) };
}

/** The response to an internal error; it reveals no details. */
export const bugProblem: Problem = {
  type: "about:blank",
  title: "Internal Server Error",
  status: 500,
  detail: "internal error; see the node's log for details",
  code: "ERR",
};

/** The first sentence. Punctuation after a blank, as in `0-9 . _`, does not end it. */
function titleOf(meaning: string): string {
  return /^.*?\S(?=[.;:](\s|$))/s.exec(meaning)?.[0] ?? meaning;
}

function atomicMembers({ code, cause }: TrubaError): Pick<Problem, "index" | "cause"> {
  if (code !== "EXECABORT" || typeof cause !== "object" || cause === null) return {};
  if (!("index" in cause) || !("code" in cause)) return {};
  return { index: Number(cause.index), cause: String(cause.code) };
}

function patchMembers({ code, cause }: TrubaError): Partial<Problem> {
  if (code !== "PATCHFAILED" || typeof cause !== "object" || cause === null) return {};
  if (!("kind" in cause) || cause.kind !== "rejected") return {};
  const { operation, op, path, reason, expected, actual } = cause as Rejection;
  return {
    operation,
    op,
    path,
    reason,
    ...(expected === undefined ? {} : { expected }),
    ...(actual === undefined ? {} : { actual }),
  };
}
