/** A response whose status is not 2xx, with the part of its body that explains the failure. */
import { limits } from "../base/limits.ts";
import { escaped } from "../base/shown-value.ts";
import { truncateReason } from "../protocol/reason.ts";
import type { HandlerFault } from "./breaker.ts";
import type { Reply } from "./endpoint.ts";

/** Statuses typical of a proxy or a retired URL. A handler may also send them for one bad task. */
const troubles: Readonly<Record<number, HandlerFault>> = {
  410: "unavailable",
  429: "throttled",
  502: "unavailable",
  503: "unavailable",
  504: "unanswered",
};

/** How much of a body is searched for an error message. */
const searchedBytes = 65_536;

export class FailedReply extends Error {
  /** From Retry-After, which holds seconds or a date (RFC 9110 §10.2.3); 0 if it is absent. */
  readonly retryAfterMs: number;
  /** `undefined` if the handler is healthy and only this task or session failed. */
  readonly trouble: HandlerFault | undefined;
  /** The handler has declined further attempts. */
  readonly isFatal: boolean;

  constructor(reply: Reply, nowMs: number) {
    const { status, retryAfter = "", location } = reply;
    const redirect = location === undefined ? "" : ` with Location ${escaped(location)}`;
    const text = encodingProblem(reply) ?? usefulText(reply.body);
    super(
      truncateReason(`the handler answered ${status}${redirect}${text === "" ? "" : `: ${text}`}`),
    );
    const isSeconds = /^\d+$/.test(retryAfter);
    const ms = isSeconds ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - nowMs;
    this.retryAfterMs = ms > 0 ? Math.min(ms, limits.handlerWaitMaxMs) : 0;
    this.isFatal = reply.fatal?.toLowerCase() === "true";
    if (this.isFatal) return;
    const isDeferred = retryAfter !== "" && (status === 429 || status === 503);
    this.trouble = isDeferred ? "deferred" : troubles[status];
  }
}

export function isFatalReply(error: unknown): boolean {
  return error instanceof FailedReply && error.isFatal;
}

/** Returns an error message if the response is compressed, although `identity` was requested. */
export function encodingProblem({ contentEncoding = "identity" }: Reply): string | undefined {
  if (contentEncoding.toLowerCase() === "identity") return undefined;
  return `the response has Content-Encoding ${escaped(contentEncoding)}; it must not be compressed`;
}

function usefulText(body: Buffer): string {
  const text = body.toString("utf8", 0, searchedBytes).trim();
  const useful = text.startsWith("<") ? pageText(text) : (jsonMessage(text) ?? text);
  return escaped(useful.replace(/\s+/g, " ").trim().slice(0, limits.reasonMaxBytes));
}

/** For a long JSON body, moves the usual message fields to the front so they survive truncation. */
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

/** The text of an HTML page, without tags, styles and scripts. */
function pageText(html: string): string {
  return html
    .replace(/<(style|script)\b.*?(?:<\/\1>|$)/gis, " ")
    .replace(/<[^>]*>?/g, " ")
    .replace(/&#?\w{1,8};/g, (entity) => entities[entity] ?? entity);
}
