/** Adapts a Fastify request for the routes: reads it, validates it and watches for a disconnect. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { TrubaError } from "../../base/errors.ts";
import type { Access, Grant } from "../access.ts";
import type { ServerContext } from "../server-context.ts";
import { hasBody, readBody } from "./bodies.ts";
import { checkedBody, checkedHead } from "./call-check.ts";
import type { HttpCall, Route } from "./route.ts";
import type { Values } from "./wire.ts";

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

  get remoteHost(): string | undefined {
    return this.#parts.request.socket.remoteAddress;
  }

  /** Reads the request and validates it against the route's definition. Throws TrubaError. */
  async read(): Promise<void> {
    const { route, request } = this.#parts;
    Object.assign(this, checkedHead(route, this.headers, request.query as Values));
    if (route.body === undefined) return;
    const bytes = await this.#readBody(route.body.maxBytes);
    Object.assign(this, checkedBody(route, this.headers, bytes));
  }

  async #readBody(maxBytes: number): Promise<Buffer | undefined> {
    const { request, context } = this.#parts;
    if (!hasBody(request.raw)) return undefined;
    return readBody(request.raw, maxBytes, context, (bytes) => {
      this.#heldBytes += bytes;
    });
  }
}
