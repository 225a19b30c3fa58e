/** Adapts a Fastify request for the routes: reads it, validates it and watches for a disconnect. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { TrubaError } from "../../base/errors.ts";
import { requestIdProblem } from "../../machines/once/request-id.ts";
import type { Access, Grant } from "../access.ts";
import type { ServerContext } from "../server-context.ts";
import { hasBody, isMediaType, parseJson, readBody } from "./bodies.ts";
import type { HttpCall, Route } from "./route.ts";
import { type Values, fromQuery, fromWire } from "./wire.ts";

interface CallParts {
  readonly route: Route;
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly grant: Grant;
  readonly context: ServerContext;
}

export class FastifyCall implements HttpCall {
  readonly parameters: Readonly<Record<string, string>>;
  readonly headers: HttpCall["headers"];
  readonly grant: Grant;
  query: Values = {};
  json: Values | undefined;
  bytes: Buffer | undefined;
  requestId: string | undefined;
  readonly #parts: CallParts;
  readonly #ended = new AbortController();
  #lost: () => void = () => {};
  /** Whether the whole response was handed to the operating system. */
  #sent = false;
  /** Whether the connection closed before the whole response was sent. */
  #closed = false;
  /** The body's share of the context's `heldBytes`. */
  #heldBytes = 0;

  constructor(parts: CallParts) {
    this.#parts = parts;
    this.parameters = parts.request.params as Readonly<Record<string, string>>;
    this.headers = parts.request.headers;
    this.grant = parts.grant;
    const { raw } = parts.reply;
    raw.once("finish", () => {
      // Node also emits `finish` when the connection breaks with part of the response unsent.
      this.#sent = !parts.request.raw.socket.destroyed;
    });
    raw.once("close", () => {
      parts.context.heldBytes -= this.#heldBytes;
      if (this.#sent) return;
      this.end(new TrubaError("CLOSED", "the client disconnected"));
      this.#closed = true;
      this.#lost();
    });
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Aborts the request's signal, which ends any wait. */
  end(reason: TrubaError): void {
    this.#ended.abort(reason);
  }

  /** Closes its connection if its token has lost a right. That also ends a stream or a wait. */
  closeIfRevoked(access: Access): void {
    const { route, reply } = this.#parts;
    if (route.role !== "public" && access.renewed(this.grant) === undefined) reply.raw.destroy();
  }

  /** Calls `lost` once if the client disconnects before receiving the whole response. */
  onLost(lost: () => void): void {
    this.#lost = lost;
    if (this.#closed) lost();
  }

  get localHost(): string | undefined {
    return this.#parts.request.socket.localAddress;
  }

  /** Reads the request and validates it against the route's definition. Throws TrubaError. */
  async read(): Promise<void> {
    const { route, request } = this.#parts;
    this.query = fromQuery(route, request.query as Values);
    const key = this.headers["idempotency-key"];
    if (route.once === true) this.requestId = requestIdOf(key);
    else if (key !== undefined && changesDocument(route)) throw idempotencyUnsupported(route);
    refuseUnknownConditions(route, this.headers);
    const { body } = route;
    if (body === undefined) return;
    const bytes = await this.#readBody(body.maxBytes);
    const isJson = isMediaType(this.headers["content-type"], "application/json");
    if (body.json === undefined || (body.raw !== undefined && !isJson)) {
      this.bytes = bytes;
      return;
    }
    if (bytes.length === 0 && body.optional !== true && !hasBody(request.raw))
      throw new TrubaError(
        "BADJSON",
        "there is no body; it must be JSON, with content type application/json",
      );
    this.json = fromWire(body.json, bytes.length === 0 ? {} : parseJson(bytes));
  }

  async #readBody(maxBytes: number): Promise<Buffer> {
    const { request, context } = this.#parts;
    if (!hasBody(request.raw)) return Buffer.alloc(0);
    return readBody(request.raw, maxBytes, context, (bytes) => {
      this.#heldBytes += bytes;
    });
  }
}

/** Other routes without `Idempotency-Key` are safe to retry: undelivered items are released. */
function changesDocument({ group, role }: Route): boolean {
  return (group === "documents" || group === "exercise") && role !== "read";
}

/** The error for an unsupported `Idempotency-Key`, which must not be silently ignored. */
function idempotencyUnsupported({ method, path }: Route): TrubaError {
  return new TrubaError(
    "BADVALUE",
    `${method} ${path} does not support Idempotency-Key, so a retry would repeat the change; use PUT or PATCH on /v1/documents/{name}. Nothing was changed`,
  );
}

/**
 * Rejects unsupported conditions on a write, since the client relies on them. Reads and resources
 * without entity tags may ignore conditions (RFC 9110 §13.1).
 */
function refuseUnknownConditions(
  { method, path, headers = [] }: Route,
  given: HttpCall["headers"],
) {
  if (method === "GET") return;
  for (const name of ["If-Match", "If-None-Match"]) {
    if (given[name.toLowerCase()] === undefined || headers.some((one) => one.name === name))
      continue;
    throw new TrubaError(
      "BADVALUE",
      `${method} ${path} does not support ${name}; nothing was changed`,
    );
  }
}

/** Parses a bare id or a structured-field string (RFC 9651 §3.3.3), and validates it as in RESP. */
function requestIdOf(header: string | readonly string[] | undefined): string | undefined {
  if (header === undefined) return undefined;
  const text = String(header).trim();
  const id = /^("(?:[^"\\]|\\["\\])*") *;/.exec(text)?.[1] ?? text;
  const bad = requestIdProblem(Buffer.from(id, "utf8"));
  if (bad === undefined) return id;
  throw new TrubaError("BADVALUE", `Idempotency-Key: ${bad}`);
}
