/** Failure reasons. A long reason is truncated, not rejected, so the failure is still recorded. */
import { limits } from "../base/limits.ts";

/** Begins the reason of a task that is dead although its handler has finished. Rows depend on it. */
export const unstoredResult = "its result cannot be stored";

/** Precedes the list of what a stop has left, in the error of a run. Rows depend on it. */
export const notUndoneHeading = "; not undone: ";

/** Causes nested deeper than this are omitted, which also guards against cycles. */
const causesMaxDepth = 4;

export function truncateReason(reason: string): string {
  return truncated(reason, limits.reasonMaxBytes);
}

/** Truncates a text to `maxBytes` of UTF-8, without splitting a character. */
export function truncated(text: string, maxBytes: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(maxBytes));
  return text.slice(0, read);
}

/** An error's `cause`, and the first errors of an AggregateError. */
export function causesOf(error: object): unknown[] {
  const { cause, errors } = error as Readonly<Record<string, unknown>>;
  return [cause, ...(Array.isArray(errors) ? errors.slice(0, 8) : [])];
}

/** Returns the message of any thrown value, followed by its causes. Never throws. */
export function reasonOf(thrown: unknown): string {
  try {
    return truncateReason(describe(thrown, 0));
  } catch {
    return "an error without a text";
  }
}

function describe(thrown: unknown, depth: number): string {
  if (typeof thrown !== "object" || thrown === null) return String(thrown);
  const { message, code, name } = thrown as Readonly<Record<string, unknown>>;
  if (typeof message !== "string") return objectText(thrown);
  const causes = (depth < causesMaxDepth ? causesOf(thrown) : [])
    .filter(hasMessage)
    .map((each) => describe(each, depth + 1))
    .filter((text) => !message.includes(text));
  const parts = [message, [...new Set(causes)].join("; ")].filter((text) => text !== "");
  return parts.join(": ") || String(code ?? name);
}

function hasMessage(cause: unknown): boolean {
  if (typeof cause === "string") return true;
  return typeof cause === "object" && cause !== null && "message" in cause;
}

function objectText(value: object): string {
  const toText: unknown = Reflect.get(value, "toString");
  const isOwn = typeof toText === "function" && toText !== Reflect.get({}, "toString");
  return isOwn && !Array.isArray(value) ? String(toText.call(value)) : JSON.stringify(value);
}

/** The reason that the library gives for a task that its program has left open. */
export const unsettledTask = "its consumer was closed without settling it";

/** Stands in for the reason of a dead task that has none. */
export const noReason = "its last delivery was given back without a reason";

/** Stored for a lost task or session from feature level 4 on. Older levels keep their own texts. */
export const workerLost = "its worker crashed or lost its connection";

/** Stored for work that has only one attempt, if a stop has interrupted it. */
export const workerStopped = "its worker was stopped during its only attempt";

export function handlerTimeoutText(timeoutMs: number): string {
  return `the handler took longer than ${timeoutMs} ms`;
}

export const leaseExpired = "the lease ended";

/** The reason of a task that dies by `maxLosses`. Rows depend on it. */
export function tooManyLossesText(cause: string, losses: number, maxLosses: number): string {
  return `${cause} (loss ${losses}; maxLosses is ${maxLosses})`;
}

/** Whether the node has recorded this failure for a lost worker or lease. */
export function saysLoss(reason: string): boolean {
  return reason === workerLost || reason === leaseExpired || saysTooManyLosses(reason);
}

export function saysTooManyLosses(reason: string): boolean {
  return [workerLost, leaseExpired].some((cause) => reason.startsWith(`${cause} (loss `));
}
