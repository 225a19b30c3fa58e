/**
 * The HTTP port: `/v1`, event streams, health, metrics, and the console. It serves from `listen`
 * until `close`.
 */
import type { FastifyInstance } from "fastify";
import type { Server, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { Server as TlsServer } from "node:tls";
import { delayInTicks } from "../../base/time/clock.ts";
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/network/network.ts";
import { type TlsFiles, onRefusedCertificate, tlsOptions } from "../../base/network/node-tls.ts";
import { addressText } from "../../base/network/addresses.ts";
import { stopping } from "../../node/readiness.ts";
import type { Access, Grant } from "../access.ts";
import { ActivityRecorder } from "../status/activity-recorder.ts";
import { refusedCertificateLogger } from "../refused-certificates.ts";
import type { ServerContext } from "../server-context.ts";
import { Upgrades } from "../websocket/upgrades.ts";
import { HttpAccessPolicy, isLocalHost } from "./admittance.ts";
import { documentEventUpgrade } from "./document-socket.ts";
import { DocumentStreams } from "./document-streams.ts";
import type { FastifyCall } from "./fastify-call.ts";
import { type HttpBounds, httpBounds, serverOf } from "./fastify-server.ts";
import { HttpCounters } from "../metrics/http-counters.ts";
import { registryOf } from "../metrics/metrics-registry.ts";
import { nodeMetrics } from "../metrics/node-metrics.ts";
import { type Problem, problemMediaType, problemOf } from "./problem.ts";
import { routeTable, withDescription } from "./route-table.ts";
import type { Route } from "./route.ts";
import { sharedStreamRoutes } from "./routes/shared-stream-routes.ts";
import { StreamRegistry } from "./shared-streams.ts";
import { EventSubscriptions } from "./subscriptions.ts";

export type { HttpBounds } from "./fastify-server.ts";

export interface HttpPortParts {
  readonly context: ServerContext;
  readonly access: Access;
  /** If absent, the port serves plain HTTP. */
  readonly tls?: TlsFiles | undefined;
  /** Allowed foreign origins, as browsers write them: `https://example.com`. */
  readonly origins: readonly string[];
  /** Whether forwarded requests and public hosts are served even without tokens. Default false. */
  readonly insecure?: boolean;
  /** WebSocket routes besides the port's own document streams. */
  readonly upgrades?: Upgrades | undefined;
  /** Returns the free space on the data disk in bytes, for metrics. */
  readonly freeBytes?: () => number;
  /** Whether to include process metrics. Default true. */
  readonly processMetrics?: boolean;
  /** Overrides the limits with the same names. */
  readonly bounds?: Partial<HttpBounds>;
}

/** How long `close` waits for pending responses. */
const lastAnswersMs = 1_000;

export class HttpPort {
  readonly counters = new HttpCounters();
  readonly activity: ActivityRecorder;
  readonly #parts: HttpPortParts;
  readonly #bounds: HttpBounds;
  readonly #subscriptions: EventSubscriptions;
  readonly #documentStreams: DocumentStreams;
  readonly #sharedStreams = new StreamRegistry();
  readonly #upgrades: Upgrades;
  readonly #running = new Set<FastifyCall>();
  /** The sockets of open WebSockets, with the grants that admitted them. */
  readonly #webSockets = new Map<Duplex, Grant>();
  #app: FastifyInstance | undefined;
  #tls: TlsFiles | undefined;
  #address = "";

  constructor(parts: HttpPortParts) {
    this.#parts = parts;
    this.#tls = parts.tls;
    this.#bounds = { ...httpBounds, ...parts.bounds };
    const { node, clock, logger } = parts.context;
    this.#subscriptions = new EventSubscriptions(node.requests);
    this.activity = new ActivityRecorder(parts.context);
    this.#documentStreams = new DocumentStreams(node.documents);
    this.#upgrades = parts.upgrades ?? new Upgrades({ routes: [], clock, logger });
    this.#upgrades.add(documentEventUpgrade(this.#documentStreams, parts.context));
    parts.context.reloadListeners.push((caller) => this.#closeRevoked(caller));
  }

  /** Applies to future handshakes. Whether client certificates are required does not change. */
  replaceTls(files: TlsFiles): void {
    this.#tls = files;
    const server: unknown = this.#app?.server;
    if (server instanceof TlsServer) server.setSecureContext(tlsOptions(files));
  }

  /** Starts listening and resolves with the bound address. Throws the system's error. */
  async listen(address: Address): Promise<Address> {
    const app = this.injectable(address);
    await app.listen({ host: address.host, port: address.port });
    const { address: host, port } = app.server.address() as AddressInfo;
    this.#address = addressText({ host: address.host, port });
    void this.activity.run();
    return { host, port };
  }

  /** Stops accepting and ends streams and waits. Connections close once answered, or after 1 s. */
  async close(): Promise<void> {
    const app = this.#app;
    if (app === undefined) return;
    this.#app = undefined;
    this.activity.stop();
    const { clock } = this.#parts.context;
    const reason = stopping();
    const { server } = app;
    const closed = app.close();
    this.#subscriptions.end(reason);
    this.#documentStreams.end(reason);
    this.#sharedStreams.end();
    for (const call of this.#running) call.end(reason);
    await this.#upgrades.close();
    await delayInTicks(clock, lastAnswersMs, () => this.#running.size > 0);
    server.closeAllConnections();
    await closed;
  }

  /** A server that does not listen yet, for `listen` and for tests that inject requests. */
  injectable(address: Address): FastifyInstance {
    const { context, access, origins, insecure = false } = this.#parts;
    const admittance = new HttpAccessPolicy({
      access,
      origins,
      // Behind a proxy, this node's own pages are requested with the proxy's host.
      hosts: [
        address.host,
        context.advertised.host,
        ...origins.map((origin) => new URL(origin).hostname),
      ],
      listensOnLoopback: isLocalHost(address.host),
      insecure,
    });
    const app = serverOf({
      routes: this.routes(),
      context,
      admittance,
      counters: this.counters,
      tls: this.#tls,
      running: this.#running,
      bounds: this.#bounds,
    });
    this.#app = app;
    this.#guard(app.server);
    this.#upgrades.attach(app.server, admittance);
    this.#noteWebSockets(app.server, admittance);
    return app;
  }

  /** The complete route table. */
  routes(): readonly Route[] {
    const { context, processMetrics = true } = this.#parts;
    const sources = {
      context,
      http: this.counters,
      streams: () => this.#subscriptions.count + this.#documentStreams.count,
      freeBytes: this.#parts.freeBytes,
    };
    const metrics = registryOf(nodeMetrics(sources), processMetrics);
    const routes = routeTable({
      context,
      metrics,
      activity: this.activity,
      documentStreams: this.#documentStreams,
      subscriptions: this.#subscriptions,
      http: () => ({ address: this.#address, connections: this.counters.connections }),
    });
    const all = [...routes, ...sharedStreamRoutes(this.#sharedStreams, routes)];
    return withDescription(all, context.version);
  }

  #noteWebSockets(server: Server, admittance: HttpAccessPolicy): void {
    server.on("upgrade", ({ headers }, socket) => {
      const grant = admittance.shownGrant(headers);
      if (grant === undefined) return;
      this.#webSockets.set(socket, grant);
      socket.once("close", () => this.#webSockets.delete(socket));
    });
  }

  /** Closes requests and streams whose token was revoked. Idle connections hold no grant. */
  #closeRevoked(caller: object): void {
    const { access } = this.#parts;
    for (const call of this.#running) if (call !== caller) call.closeIfRevoked(access);
    this.#sharedStreams.endRevoked(access);
    for (const [socket, grant] of this.#webSockets)
      if (access.renewed(grant) === undefined) socket.destroy();
  }

  /** Refuses connections over the limit, and malformed HTTP. */
  #guard(server: Server): void {
    const { counters } = this;
    // A socket returns to the server after each ignored upgrade request.
    const known = new WeakSet<Socket>();
    server.on("connection", (socket: Socket) => {
      if (known.has(socket)) return;
      known.add(socket);
      counters.connectionsReceived++;
      counters.connections++;
      socket.once("close", () => {
        counters.connections--;
      });
      if (counters.connections <= this.#bounds.connectionsMaxCount) return;
      counters.connectionsRefused++;
      refuseSocket(
        socket,
        new TrubaError(
          "MAXCONNECTIONS",
          `the port has ${counters.connections - 1} connections; the limit is ${this.#bounds.connectionsMaxCount}`,
          { retryAfterMs: 1_000 },
        ),
      );
    });
    if (server instanceof TlsServer)
      onRefusedCertificate(server, refusedCertificateLogger(this.#parts.context));
    // A failed accept (no file descriptors left) must not end the process.
    server.on("error", () => {});
    server.removeAllListeners("clientError");
    server.on("clientError", (error: Error, socket: Socket) => {
      const response = (socket as { _httpMessage?: ServerResponse })._httpMessage;
      // A response that has already started cannot be followed by an error response.
      if (response?.headersSent === true || !socket.writable) socket.destroy();
      else refuseSocket(socket, clientError(error));
    });
  }
}

/** Translates Node's error for a malformed or incomplete request. */
function clientError(error: Error): TrubaError {
  const code = systemErrorCode(error);
  if (code === "HPE_HEADER_OVERFLOW")
    return new TrubaError(
      "TOOLARGE",
      `request line and headers are more than ${limits.httpHeadersMaxBytes} bytes`,
    );
  if (code === "ERR_HTTP_REQUEST_TIMEOUT")
    return new TrubaError("SLOWREQUEST", "timed out waiting for the complete request");
  return new TrubaError("ERR", `the request is not HTTP: ${error.message}`);
}

/** Writes an error response directly to the socket and closes it. */
function refuseSocket(socket: Socket, error: TrubaError): void {
  const problem: Problem = problemOf(error);
  const status = error.code === "TOOLARGE" ? 431 : problem.status;
  const body = JSON.stringify({ ...problem, status });
  const { retryAfterMs } = error;
  const lines = [
    `HTTP/1.1 ${status} ${error.code}`,
    `content-type: ${problemMediaType}`,
    `content-length: ${Buffer.byteLength(body)}`,
    ...(retryAfterMs === undefined ? [] : [`retry-after: ${Math.ceil(retryAfterMs / 1_000)}`]),
    "connection: close",
    "",
    body,
  ];
  socket.end(lines.join("\r\n"), () => socket.destroy());
}
