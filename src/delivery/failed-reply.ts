/** An answer whose status is not 2xx, with the part of it that tells a reader what went wrong. */
import { limits } from "../base/limits.ts";
import { escaped } from "../base/shown-value.ts";
import { cutReason } from "../protocol/reason.ts";
import type { Trouble } from "./breaker.ts";
import type { Reply } from "./endpoint.ts";

/** A proxy or a retired address answers with these, but so may a handler for one bad task. */
const unavailable: ReadonlySet<number> = new Set([410, 502, 503, 504]);

/** The start of a body that is searched for its message. */
const searchedBytes = 65_536;

export class FailedReply extends Error {
  /** From Retry-After, which is seconds or a date (RFC 9110 §10.2.3); 0 without it. */
  readonly retryAfterMs: number;
  /** `undefined`: the handler works, and this work has failed. */
  readonly trouble: Trouble | undefined;

  constructor(reply: Reply, nowMs: number) {
    const { status, retryAfter = "", location } = reply;
    const redirect = location === undefined ? "" : ` with Location ${escaped(location)}`;
    const text = encodingProblem(reply) ?? usefulText(reply.body);
    super(cutReason(`the handler answered ${status}${redirect}${text === "" ? "" : `: ${text}`}`));
    const isSeconds = /^\d+$/.test(retryAfter);
    const ms = isSeconds ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - nowMs;
    this.retryAfterMs = ms > 0 ? Math.min(ms, limits.handlerWaitMaxMs) : 0;
    if (status === 429 || (status === 503 && retryAfter !== "")) this.trouble = "throttled";
    else if (unavailable.has(status)) this.trouble = "unavailable";
  }
}

/** Requests ask for `identity`. This says so if the answer is compressed all the same. */
export function encodingProblem({ contentEncoding = "identity" }: Reply): string | undefined {
  if (contentEncoding.toLowerCase() === "identity") return undefined;
  return `the answer has Content-Encoding ${escaped(contentEncoding)}; it must not be compressed`;
}

function usefulText(body: Buffer): string {
  const text = body.toString("utf8", 0, searchedBytes).trim();
  const useful = text.startsWith("<") ? pageText(text) : (jsonMessage(text) ?? text);
  return escaped(useful.replace(/\s+/g, " ").trim().slice(0, limits.reasonMaxBytes));
}

/** A short body is kept whole. Of a long one, the usual fields for a message come first. */
function jsonMessage(text: string): string | undefined {
  if (text.length <= limits.reasonMaxBytes / 2) return undefined;
  const messages = text.match(/"(?:message|detail|title|error)"\s*:\s*"(?:[^"\\]|\\.){0,512}"?/g);
  return messages === null ? undefined : `${messages.join(", ")} in ${text}`;
}

const entities: Readonly<Record<string, string>> = {
  "&lt;": "<",
  "&gt;": ">",
  "&quot;": '"',
  "&#39;": "'",
  "&nbsp;": " ",
  "&amp;": "&",
};

/** The words of an HTML page, without styles and scripts. */
function pageText(html: string): string {
  return html
    .replace(/<(style|script)\b.*?(?:<\/\1>|$)/gis, " ")
    .replace(/<[^>]*>?/g, " ")
    .replace(/&#?\w{1,8};/g, (entity) => entities[entity] ?? entity);
}
