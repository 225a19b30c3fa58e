/**
 * Requests and responses as JSON over HTTP. Bytes are base64, integers beyond 2^53 - 1 are decimal
 * text, and errors are RFC 9457 problems.
 */
import { type ErrorCode, errorTable, TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { isBytes } from "../../base/realm.ts";
import { responseNames } from "../../protocol/verbs/verbs.ts";
import { withLibraryAdvice } from "../library-advice.ts";
import type { CallOptions, GroupRefusal } from "../../protocol/channel.ts";

/** One HTTP request. */
export interface HttpExchange extends CallOptions {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  /** The base URL of the target node. Default: the current node. */
  readonly url?: string;
  /** JSON text. */
  readonly body?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** How long the node may wait before it responds, in addition to the usual timeout. */
  readonly waitMs?: number;
  /** True if the request may change data, so that a lost response leaves the outcome unknown. */
  readonly changes?: boolean;
}

const bytesFields = responseNames("bytes");
const int64Fields = responseNames("int64");

/** `?a=1&b=2`, without the fields that are `undefined`. */
export function queryText(fields: Readonly<Record<string, string | number | undefined>>): string {
  const text = new URLSearchParams(present(fields) as Record<string, string>).toString();
  return text === "" ? "" : `?${text}`;
}

/** Posts a request to a path below `/v1/`. */
export function post(path: string, request: object): HttpExchange {
  return { method: "POST", path: `/v1/${path}`, body: JSON.stringify(toWire(request)) };
}

/** Converts a request to its JSON form. */
function toWire(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return value;
  if (isBytes(value)) return value.toBase64();
  if (Array.isArray(value)) return value.map(toWire);
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, toWire(each)]));
}

/** Converts a response from its JSON form. Throws TrubaError BADANSWER if it is not an object. */
export function fromWire(value: unknown): object {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw badAnswer("a non-object");
  return Object.fromEntries(
    Object.entries(value).map(([name, each]: [string, unknown]) => [name, fieldFrom(name, each)]),
  );
}

/** Converts the items of a server-sent event. */
export function itemsFrom(value: unknown): object[] {
  if (!Array.isArray(value)) throw badAnswer("a non-array");
  return value.map(fromWire);
}

export function badAnswer(what: string): TrubaError {
  return new TrubaError("BADANSWER", `the node responded with ${what}`);
}

/** Decodes an error response. A proxy may report that it forwarded nothing, and when to retry. */
export async function errorInResponse(response: Response, changes = false): Promise<TrubaError> {
  const { status, headers } = response;
  const problem: unknown = await response.json().catch(() => undefined);
  const error = errorFrom(problem, status);
  // A read changes nothing, so its outcome is never in doubt.
  if (error.code === "UNKNOWNOUTCOME" && !changes)
    return new TrubaError("NOCONNECTION", error.message);
  const seconds = Number(headers.get("retry-after") ?? NaN);
  if (error.retryAfterMs !== undefined || !(seconds >= 0)) return error;
  const { code, message, cause, retryable } = error;
  return new TrubaError(code, message, { cause, retryable, retryAfterMs: seconds * 1_000 });
}

/** Statuses that mean the request was never started: timeout, too early, too many requests. */
const notStartedStatuses: ReadonlySet<number> = new Set([408, 425, 429]);

/**
 * Converts an RFC 9457 problem to an error. A response without a code comes from a proxy; if the
 * proxy may have forwarded the request, the outcome is unknown.
 */
export function errorFrom(problem: unknown, status: number): TrubaError {
  const { code, detail, retryAfterMs, index, cause } = (
    typeof problem === "object" && problem !== null ? problem : {}
  ) as Readonly<Record<string, unknown>>;
  if (typeof code !== "string" || !Object.hasOwn(errorTable, code)) {
    const text = `the response has status ${status} and is not a Truba error`;
    if (notStartedStatuses.has(status)) return new TrubaError("OVERLOADED", text);
    return new TrubaError(status >= 500 ? "UNKNOWNOUTCOME" : "BADANSWER", text);
  }
  const text = typeof detail === "string" ? withLibraryAdvice(code, detail) : code;
  if (code === "EXECABORT" && typeof index === "number" && typeof cause === "string") {
    const refusal: GroupRefusal = { index, code: cause, text };
    return new TrubaError("EXECABORT", text, { cause: refusal });
  }
  if (code === "PATCHFAILED")
    return patchFailed(problem as Readonly<Record<string, unknown>>, text);
  const options = typeof retryAfterMs === "number" ? { retryAfterMs } : {};
  return new TrubaError(code as ErrorCode, text, options);
}

/** Rebuilds a PATCHFAILED error with the same `cause` as on the node. */
function patchFailed(problem: Readonly<Record<string, unknown>>, text: string): TrubaError {
  const { operation, op, path, reason, expected, actual } = problem;
  if (typeof operation !== "number" || [op, path, reason].some((one) => typeof one !== "string"))
    return new TrubaError("PATCHFAILED", text);
  const cause = present({ kind: "rejected", operation, op, path, reason, text, expected, actual });
  return new TrubaError("PATCHFAILED", text, { cause });
}

function fieldFrom(name: string, value: unknown): unknown {
  if (typeof value === "string") {
    if (bytesFields.has(name)) return bytesFrom(value);
    return int64Fields.has(name) ? BigInt(value) : value;
  }
  if (typeof value !== "object" || value === null) return value;
  if (!Array.isArray(value)) return fromWire(value);
  return value.map((each: unknown) => fieldFrom(name, each));
}

function bytesFrom(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    throw badAnswer("bytes that are not base64");
  }
}
