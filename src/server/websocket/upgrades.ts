/**
 * WebSocket upgrades on the HTTP port, by a table of paths. Host, origin and token are checked as
 * for any request. Errors are sent as HTTP problem details, before the upgrade.
 */
import { type IncomingMessage, STATUS_CODES, type Server } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import { type Clock, delay } from "../../base/time/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { MessageLink } from "../../documents/links/message-link.ts";
import type { Grant } from "../access.ts";
import { stopping } from "../../node/readiness.ts";
import type { HttpAccessPolicy } from "../http/admittance.ts";
import {
  Refusal,
  bugProblem,
  problemHeaders,
  problemMediaType,
  problemOf,
} from "../http/problem.ts";
import { matchesPath, parametersIn } from "../http/route.ts";
import { WebSocketLink, compression, socketBounds } from "./web-socket-link.ts";

/** A WebSocket upgrade request that has passed the access checks. */
export interface UpgradeCall {
  /** Decoded path parameters, by name. */
  readonly parameters: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Completes the upgrade. Returns `undefined` if the handshake was invalid and was rejected. */
  accept(options: AcceptOptions): MessageLink | undefined;
}

export interface AcceptOptions {
  /** Longest message that is read; a longer one closes the connection. */
  readonly maxMessageBytes: number;
  /** Whether compression may be negotiated. */
  readonly compress: boolean;
  /** Extra response headers. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface UpgradeRoute {
  /** A path pattern as in the route table: `/d/{name}/ws`. */
  readonly path: string;
  /** The required role. `peer` also rejects requests from web pages. */
  role(query: URLSearchParams): "read" | "peer";
  /** May throw TrubaError before accepting; the error is sent as the HTTP response. */
  open(call: UpgradeCall): void;
}

export interface UpgradesParts {
  readonly routes: readonly UpgradeRoute[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How long `close` waits for peers to complete the closing handshake. */
const lastCloseMs = 1_000;

/**
 * The server's `shouldUpgradeCallback`. An upgrade to another protocol is ignored, and the request is
 * served normally (RFC 9110 §7.8). Java clients ask for HTTP/2 with every request.
 */
export function asksForWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

export class Upgrades {
  readonly #parts: UpgradesParts;
  readonly #routes: UpgradeRoute[];
  readonly #open = new Set<WebSocketLink>();
  /** One server per combination of message size limit and compression. */
  readonly #servers = new Map<string, WebSocketServer>();
  #closing = false;

  constructor(parts: UpgradesParts) {
    this.#parts = parts;
    this.#routes = [...parts.routes];
  }

  add(route: UpgradeRoute): void {
    this.#routes.push(route);
  }

  /** Handles the upgrade requests of `server`. */
  attach(server: Server, admittance: HttpAccessPolicy): void {
    server.on("upgrade", (request, socket, head) => {
      void this.#upgrade({ request, socket, head, admittance });
    });
  }

  /** Stops accepting upgrades and closes all WebSockets. */
  async close(): Promise<void> {
    this.#closing = true;
    const { clock } = this.#parts;
    for (const link of this.#open) link.close(1001, "the node is stopping");
    const deadlineMs = clock.monotonicMs() + lastCloseMs;
    while (this.#open.size > 0 && clock.monotonicMs() < deadlineMs) await delay(clock, 5);
    for (const link of this.#open) link.terminate();
  }

  async #upgrade(asked: UpgradeRequest & { admittance: HttpAccessPolicy }): Promise<void> {
    const { request, socket, admittance } = asked;
    socket.on("error", () => socket.destroy());
    try {
      if (this.#closing) throw stopping();
      admittance.checkHost(request);
      const { route, parameters, query } = this.#find(request);
      authorize(admittance, route, request, query);
      const accept = (options: AcceptOptions) => this.#accept(asked, options);
      route.open({ parameters, query, accept });
    } catch (error) {
      // Delay the response to an unknown token to slow down guessing.
      if (error instanceof TrubaError && error.code === "WRONGPASS")
        await delay(this.#parts.clock, limits.authenticationFailureDelayMs);
      this.#refuse(asked, error);
    }
  }

  #find(request: IncomingMessage) {
    const url = new URL(request.url ?? "/", "http://node");
    for (const route of this.#routes) {
      if (!matchesPath(route.path, url.pathname)) continue;
      try {
        return {
          route,
          parameters: parametersIn(route.path, url.pathname),
          query: url.searchParams,
        };
      } catch {
        // A path with invalid percent-encoding matches no route.
      }
    }
    throw new TrubaError(
      "NOROUTE",
      `there is no WebSocket at ${url.pathname.slice(0, 200)}; the WebSocket paths are ${this.#routes.map(({ path }) => path).join(", ")}`,
    );
  }

  #accept(
    { request, socket, head }: UpgradeRequest,
    options: AcceptOptions,
  ): MessageLink | undefined {
    let link: WebSocketLink | undefined;
    const { headers = {} } = options;
    const server = this.#serverFor(options);
    const addHeaders = (lines: string[]): void => {
      for (const [name, value] of Object.entries(headers)) lines.push(`${name}: ${value}`);
    };
    server.once("headers", addHeaders);
    server.handleUpgrade(request, socket, head, (webSocket) => {
      link = new WebSocketLink(webSocket, socket as Socket);
    });
    server.off("headers", addHeaders);
    if (link === undefined) return undefined;
    const taken = link;
    this.#open.add(taken);
    taken.onClosed(() => this.#open.delete(taken));
    return taken;
  }

  #serverFor({ maxMessageBytes, compress }: AcceptOptions): WebSocketServer {
    const key = `${maxMessageBytes} ${String(compress)}`;
    let server = this.#servers.get(key);
    if (server === undefined) {
      const options = {
        ...socketBounds,
        noServer: true,
        clientTracking: false,
        maxPayload: maxMessageBytes,
        perMessageDeflate: compress ? compression : false,
        // Only `truba` is supported. A browser disconnects unless one of its offers is selected.
        handleProtocols: (offered: ReadonlySet<string>) =>
          offered.has(pageProtocol) ? pageProtocol : (false as const),
      };
      server = new WebSocketServer(options);
      this.#servers.set(key, server);
    }
    return server;
  }

  #refuse({ request, socket }: UpgradeRequest, error: unknown): void {
    const known = error instanceof TrubaError;
    if (!known)
      this.#parts.logger.error(
        { url: request.url?.split("?")[0], error: errorText(error) },
        "bug: failed to open a WebSocket",
      );
    const problem = known ? problemOf(error) : bugProblem;
    const body = JSON.stringify(problem);
    const lines = Object.entries({
      ...(known ? problemHeaders(error) : {}),
      "content-type": problemMediaType,
      "content-length": String(Buffer.byteLength(body)),
      "x-content-type-options": "nosniff",
      "cache-control": "no-store",
      connection: "close",
    }).map(([name, value]) => `${name}: ${value}`);
    const status = `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status] ?? "Refused"}`;
    socket.end([status, ...lines, "", body].join("\r\n"), () => socket.destroy());
  }
}

interface UpgradeRequest {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  readonly head: Buffer;
}

function authorize(
  admittance: HttpAccessPolicy,
  route: UpgradeRoute,
  request: IncomingMessage,
  query: URLSearchParams,
): Grant {
  const { headers } = request;
  const role = route.role(query);
  if (role === "peer") {
    // Nodes never send `Origin`, and browsers always do.
    if (headers.origin !== undefined)
      throw new Refusal("BADORIGIN", "only nodes may open a peer link, not web pages");
    return admittance.peerGrant(headers);
  }
  admittance.checkOrigin(request);
  return admittance.grant(headers, role);
}

/** The subprotocol that a page offers beside its token, since it cannot send `Authorization`. */
const pageProtocol = "truba";
