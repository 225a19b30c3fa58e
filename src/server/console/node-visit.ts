/** Serves a mount through the request and response of `node:http`, Express, Fastify or Koa. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { limits } from "../../base/limits.ts";
import { isBytes } from "../../base/realm.ts";
import { hasBody, tooLarge } from "../http/bodies.ts";
import { type Mount, bodyConsumed, readVisitBody, visitorLeft } from "./mount.ts";

/** Express adds to Node's objects, and Fastify wraps them. */
type Request = IncomingMessage & { raw?: IncomingMessage; originalUrl?: string; body?: unknown };
type Response = ServerResponse & { raw?: ServerResponse; hijack?(): void };

interface KoaContext {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  readonly originalUrl: string;
  readonly request: { readonly body?: unknown };
  respond?: boolean;
}

interface Received {
  readonly incoming: object;
  readonly raw: IncomingMessage;
  readonly originalUrl: string | undefined;
  /** What the application's parser has made of the body, if it has one. */
  readonly body: unknown;
}

export function serveNode(mount: Mount, request: object, reply: object): Promise<void> {
  const { raw = request as Request, originalUrl, body } = request as Request;
  return serve(
    mount,
    { incoming: request, raw, originalUrl, body },
    takeResponse(reply as Response),
  );
}

/** Koa gives every request to every middleware, so those for other paths are passed on. */
export function serveKoa(mount: Mount, given: object, next: unknown): unknown {
  const context = given as KoaContext;
  const { req: raw, res: response, originalUrl, request } = context;
  if (typeof next === "function" && !mount.covers(originalUrl)) return next();
  context.respond = false;
  return serve(mount, { incoming: given, raw, originalUrl, body: request.body }, response);
}

async function serve(mount: Mount, received: Received, response: ServerResponse): Promise<void> {
  if (response.destroyed) return;
  const { method = "GET", url = "/", headers } = received.raw;
  const gone = new AbortController();
  const { signal } = gone;
  response.once("close", () => gone.abort(visitorLeft()));
  const reply = await mount.answer({
    incoming: received.incoming,
    method,
    url,
    wholeUrl: received.originalUrl ?? url,
    headers,
    keepsTrailingSlash: true,
    signal,
    body: () => bodyOf(received),
  });
  try {
    response.writeHead(reply.status, reply.headers);
    for await (const chunk of reply.chunks ?? [])
      if (!response.write(chunk)) await once(response, "drain", { signal });
    response.end();
  } catch {
    response.destroy();
    await reply.chunks?.return();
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
async function bodyOf({ raw, body }: Received): Promise<Uint8Array> {
  const maxBytes = limits.consoleBodyMaxBytes;
  if (!raw.readableEnded) return readVisitBody(raw);
  if (!hasBody(raw)) return Buffer.alloc(0);
  const isJson = /\bjson\b/i.test(raw.headers["content-type"] ?? "");
  const whole = isBytes(body) || typeof body === "string" ? body : isJson && JSON.stringify(body);
  if (!whole) throw bodyConsumed();
  const bytes = Buffer.from(whole);
  if (bytes.length > maxBytes) throw tooLarge(String(bytes.length), maxBytes);
  return bytes;
}
