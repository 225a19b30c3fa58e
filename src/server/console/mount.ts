/**
 * The console inside an application's HTTP server. The application's login gives each visitor a
 * role. That login is usually a cookie, which a browser also sends for other sites' pages, so the
 * mount checks the origin. It then passes the request to the node.
 *
 * Every guard is here. `node-visit.ts` and `fetch-visit.ts` only translate for their frameworks.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import { assert } from "../../base/assert.ts";
import { TrubaError, asError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import {
  type ConsoleBackend,
  type ConsoleHead,
  type ConsoleRequest,
  type MountParts,
  isConsoleRole,
} from "../../protocol/console.ts";
import { isFromOtherPage, isNavigation } from "../http/admittance.ts";
import { readBody } from "../http/bodies.ts";
import { Refusal, problemHeaders, problemMediaType, problemOf } from "../http/problem.ts";
import { securityHeaders } from "../http/security-headers.ts";

/** A request, whatever framework has received it. */
interface Visit {
  /** The framework's own object, for the application's function `role`. */
  readonly incoming: object;
  readonly method: string;
  /** The path and query, without a prefix that the framework has removed. */
  readonly url: string;
  readonly wholeUrl: string;
  readonly headers: IncomingHttpHeaders;
  /** False if the framework may redirect `/jobs/` to `/jobs`, as Next.js does. */
  readonly keepsTrailingSlash: boolean;
  /** Aborts when the visitor has left. */
  readonly signal: AbortSignal;
  /** Called only if the request has passed the guards. */
  body(): Promise<Uint8Array>;
}

export type Chunks = ReturnType<ConsoleBackend>;

interface Reply extends ConsoleHead {
  /** The body, if there is one. It may hold a connection until it is read or returned. */
  readonly chunks?: Chunks;
}

/** The application's cookies and credentials do not leave its process. */
const passedHeaders = [
  "accept",
  "accept-encoding",
  "content-type",
  "idempotency-key",
  "if-match",
  "if-none-match",
  "last-event-id",
  "traceparent",
];

export class Mount {
  readonly #parts: MountParts;

  constructor(parts: MountParts) {
    this.#parts = parts;
    // A node records activity for the charts from its first request on.
    const first = { method: "GET", url: "/health/live", headers: {}, body: Buffer.alloc(0) };
    const chunks = parts.backend({ ...first, role: "read" }, new AbortController().signal);
    // Any later request reports the same failure.
    void chunks.next().then(
      () => chunks.return(),
      () => {},
    );
  }

  /** Whether the URL is below the option `path`, or there is no such option. */
  covers(wholeUrl: string): boolean {
    const { path } = this.#parts;
    if (path === undefined) return true;
    return wholeUrl.startsWith(path) && /^(?:[/?]|$)/.test(wholeUrl.slice(path.length));
  }

  /** Answers every request, with a problem if it fails. */
  async answer(visit: Visit): Promise<Reply> {
    const { status, headers, chunks } = await this.#answer(visit).catch(problemReply);
    const head = { status, headers: { ...securityHeaders, ...headers } };
    if (chunks === undefined) return head;
    if (visit.method !== "HEAD" && status !== 204 && status !== 304) return { ...head, chunks };
    await chunks.return();
    return head;
  }

  async #answer(visit: Visit): Promise<Reply> {
    const { backend } = this.#parts;
    const { method, signal } = visit;
    const rest = this.#withoutPrefix(visit);
    const url = rest.replace(/^\/index\.html(?=\?|$)/, "/");
    const isPage = (method === "GET" || method === "HEAD") && /^\/?(?:\?|$)/.test(url);
    // The page has no data, so links from other sites, and a login's redirect, may lead to it.
    if (!isPage || !isNavigation(visit.headers)) this.#checkOrigin(visit);
    const role = await this.#roleOf(visit);
    // The body of a visitor who has left meanwhile would never end.
    signal.throwIfAborted();
    const [, lastSegment, query] = /^[^?]*\/([^/?]*)(.*)$/s.exec(visit.wholeUrl) ?? [];
    // The page's relative addresses need the slash. A proxy may hide the rest of the path.
    if (isPage && url === rest && lastSegment) {
      const file = visit.keepsTrailingSlash ? "" : "index.html";
      return { status: 302, headers: { location: `./${lastSegment}/${file}${query}` } };
    }
    const headers: Record<string, string> = {};
    for (const name of passedHeaders)
      if (visit.headers[name] !== undefined) headers[name] = String(visit.headers[name]);
    const body = await visit.body();
    signal.throwIfAborted();
    const chunks = backend({ role, method, url, headers, body }, signal);
    const first = await chunks.next();
    assert(first.done !== true, "the node's response has no head");
    return { ...(JSON.parse(Buffer.from(first.value).toString("utf8")) as ConsoleHead), chunks };
  }

  async #roleOf({ incoming }: Visit): Promise<ConsoleRequest["role"]> {
    const { roleOf, logger } = this.#parts;
    try {
      const role: unknown = await roleOf(incoming);
      if (isConsoleRole(role)) return role;
      if (role)
        throw new Error(`it returned ${shown(role)}; return "read", "write", "admin" or nothing`);
    } catch (error) {
      // The visitor may be anybody, so only the log gets the cause.
      const text = "the console's function role has failed";
      logger.error({ error: asError(error).stack }, text);
      throw new Refusal("NOROLE", `${text}; see the application's log`, { status: 500 });
    }
    throw new TrubaError("NOROLE", "you may not use this console; sign in to the application");
  }

  #withoutPrefix({ url, wholeUrl }: Visit): string {
    const { path } = this.#parts;
    if (path === undefined) return url;
    if (this.covers(wholeUrl)) return wholeUrl.slice(path.length);
    throw new TrubaError(
      "NOROUTE",
      `${shown(wholeUrl)} is outside the console's path ${shown(path)}`,
    );
  }

  /** Browsers send `Origin` with writes, and `Sec-Fetch-Site` to secure and local hosts. */
  #checkOrigin({ headers }: Visit): void {
    const { origin, host = headers[":authority"] } = headers;
    if (origin !== undefined && this.#parts.origins.includes(origin)) return;
    const isOwnHost = origin === undefined || origin.replace(/^https?:\/\//, "") === host;
    if (isOwnHost && !isFromOtherPage(headers)) return;
    throw new TrubaError(
      "BADORIGIN",
      `the request comes from ${origin === undefined ? "another site" : shown(origin)}, and the host is ${shown(host)}; if a proxy changes the host, set the console's option origins`,
    );
  }
}

/** Rejects with TrubaError TOOLARGE, and then discards the rest, or with ERR. */
export function readVisitBody(body: Readable): Promise<Buffer> {
  const uncounted = { heldBytes: 0, heldMaxBytes: Infinity };
  return readBody(body, limits.consoleBodyMaxBytes, uncounted, () => {});
}

export function bodyConsumed(): TrubaError {
  return new TrubaError(
    "BADCONTENTTYPE",
    "the application has consumed the body; mount the console before its parser",
  );
}

export function visitorLeft(): TrubaError {
  return new TrubaError("CLOSED", "the client disconnected");
}

function problemReply(thrown: unknown): Reply {
  const error = thrown instanceof TrubaError ? thrown : new TrubaError("ERR", errorText(thrown));
  const problem = problemOf(error);
  const headers = { ...problemHeaders(error), "content-type": problemMediaType };
  return { status: problem.status, headers, chunks: chunksOf(JSON.stringify(problem)) };
}

async function* chunksOf(text: string): Chunks {
  yield Buffer.from(text);
}
