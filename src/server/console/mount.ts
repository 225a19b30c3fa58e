/**
 * The console inside an application's HTTP server. The application's login has admitted the
 * request. That login is usually a cookie, which a browser also sends for other sites' pages, so
 * the mount checks the origin. It then passes the request to the node.
 */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { isBytes } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import type { ConsoleBackend, ConsoleHead, ConsoleRequest } from "../../protocol/console.ts";
import { hasBody, readBody, tooLarge } from "../http/bodies.ts";
import { problemHeaders, problemMediaType, problemOf } from "../http/problem.ts";
import { securityHeaders } from "../http/security-headers.ts";

interface MountParts {
  readonly backend: ConsoleBackend;
  readonly role: ConsoleRequest["role"];
  /** Without a trailing slash; `undefined` if the framework removes the prefix. */
  readonly path: string | undefined;
  readonly origins: readonly string[];
}

/** Express adds to Node's objects, and Fastify wraps them. */
type Request = IncomingMessage & { raw?: IncomingMessage; originalUrl?: string; body?: unknown };
type Response = ServerResponse & { raw?: ServerResponse; hijack?(): void };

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

  /** Answers every request, with a problem if it fails. */
  async serve(request: object, reply: object): Promise<void> {
    const response = takeResponse(reply as Response);
    try {
      await this.#answer(request as Request, response);
    } catch (thrown) {
      if (response.headersSent || response.destroyed) return void response.destroy();
      const error =
        thrown instanceof TrubaError ? thrown : new TrubaError("ERR", errorText(thrown));
      const problem = problemOf(error);
      const headers = {
        ...securityHeaders,
        ...problemHeaders(error),
        "content-type": problemMediaType,
      };
      response.writeHead(problem.status, headers).end(JSON.stringify(problem));
    }
  }

  async #answer(request: Request, response: ServerResponse): Promise<void> {
    const { backend, role } = this.#parts;
    const { method = "GET", originalUrl: whole = request.url ?? "/" } = request;
    const url = this.#withoutPrefix(request, whole);
    const isPage = (method === "GET" || method === "HEAD") && /^\/?(?:\?|$)/.test(url);
    // The page has no data, so links from other sites, and a login's redirect, may lead to it.
    if (!isPage) this.#checkOrigin(request);
    const [, lastSegment, query] = /^[^?]*\/([^/?]*)(.*)$/s.exec(whole) ?? [];
    // The page's relative addresses need the slash. A proxy may hide the rest of the path.
    if (isPage && lastSegment)
      return void response.writeHead(302, { location: `./${lastSegment}/${query}` }).end();
    const headers: Record<string, string> = {};
    for (const name of passedHeaders)
      if (request.headers[name] !== undefined) headers[name] = String(request.headers[name]);
    const gone = new AbortController();
    response.once("close", () => gone.abort(new TrubaError("CLOSED", "the client disconnected")));
    if (response.destroyed) return;
    const body = await bodyOf(request);
    for await (const chunk of backend({ role, method, url, headers, body }, gone.signal)) {
      if (!response.headersSent) {
        const head = JSON.parse(Buffer.from(chunk).toString("utf8")) as ConsoleHead;
        response.writeHead(head.status, { ...securityHeaders, ...head.headers });
      } else if (!response.write(chunk)) await once(response, "drain", { signal: gone.signal });
    }
    response.end();
  }

  #withoutPrefix({ url = "/" }: Request, whole: string): string {
    const { path } = this.#parts;
    if (path === undefined) return url;
    const rest = whole.slice(path.length);
    if (whole.startsWith(path) && /^(?:[/?]|$)/.test(rest)) return rest;
    throw new TrubaError("NOROUTE", `${shown(whole)} is outside the console's path ${shown(path)}`);
  }

  /** Browsers send `Origin` with writes, and `Sec-Fetch-Site` to secure and local hosts. */
  #checkOrigin({ headers }: Request): void {
    const { origin, host = headers[":authority"], "sec-fetch-site": site = "none" } = headers;
    if (origin !== undefined && this.#parts.origins.includes(origin)) return;
    const isOwnHost = origin === undefined || origin.replace(/^https?:\/\//, "") === host;
    if (isOwnHost && (site === "same-origin" || site === "none")) return;
    throw new TrubaError(
      "BADORIGIN",
      `the request comes from ${origin === undefined ? "another site" : shown(origin)}, and the host is ${shown(host)}; if a proxy changes the host, set the console's option origins`,
    );
  }
}

/** Takes a response over from Fastify, with the headers that its hooks have set. */
function takeResponse(reply: Response): ServerResponse {
  const { raw } = reply;
  if (raw === undefined) return reply;
  reply.hijack?.();
  for (const [name, value] of Object.entries(reply.getHeaders()))
    if (value !== undefined && !raw.headersSent) raw.setHeader(name, value);
  return raw;
}

/** Reads the body, or writes it again if the application's parser has consumed it. */
async function bodyOf(request: Request): Promise<Uint8Array> {
  const { raw = request, body } = request;
  const maxBytes = limits.consoleBodyMaxBytes;
  if (!raw.readableEnded)
    return readBody(raw, maxBytes, { heldBytes: 0, heldMaxBytes: Infinity }, () => {});
  if (!hasBody(raw)) return Buffer.alloc(0);
  const isJson = /\bjson\b/i.test(raw.headers["content-type"] ?? "");
  const whole = isBytes(body) || typeof body === "string" ? body : isJson && JSON.stringify(body);
  if (!whole)
    throw new TrubaError(
      "BADCONTENTTYPE",
      "the application has consumed the body; send JSON, or mount the console before its parser",
    );
  const bytes = Buffer.from(whole);
  if (bytes.length > maxBytes) throw tooLarge(String(bytes.length), maxBytes);
  return bytes;
}
