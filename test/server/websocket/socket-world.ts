/** An HTTP server that upgrades real sockets to links. Its documents are in memory. */
import { once } from "node:events";
import { type IncomingMessage, type Server, type ServerResponse, createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { WebSocket } from "ws";
import { silentLogger } from "../../../src/base/logger.ts";
import { type TlsFiles, tlsOptions } from "../../../src/base/network/node-tls.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { Links } from "../../../src/documents/links/links.ts";
import type { PeerAddress } from "../../../src/documents/links/message-link.ts";
import { Access, type TokenSettings } from "../../../src/server/access.ts";
import { HttpAccessPolicy } from "../../../src/server/http/admittance.ts";
import { documentUpgrades } from "../../../src/server/websocket/document-upgrades.ts";
import { Upgrades, asksForWebSocket } from "../../../src/server/websocket/upgrades.ts";
import { WebSocketDialer } from "../../../src/server/websocket/web-socket-dialer.ts";
import { MemoryExchange } from "../../documents/links/memory-exchange.ts";
import { listenLocally } from "../../support/resources.ts";

export interface SocketWorldOptions {
  readonly source?: string;
  readonly nodeId?: number;
  readonly peers?: readonly PeerAddress[];
  readonly dialer?: WebSocketDialer;
  readonly tokens?: readonly TokenSettings[];
  readonly origins?: readonly string[];
  /** Whether the server behaves as if it listened on loopback. Default true. */
  readonly loopback?: boolean;
  readonly tls?: TlsFiles;
}

/** `await using` closes the server. */
export class SocketWorld implements AsyncDisposable {
  readonly exchange: MemoryExchange;
  readonly links: Links;
  readonly upgrades: Upgrades;
  readonly port: number;
  readonly #server: Server;
  /** Keeps the process alive, which the clock's timers do not. */
  readonly #hold = setInterval(() => {}, 1_000);

  private constructor(server: Server, options: SocketWorldOptions) {
    const { source = "a", nodeId = 1, peers = [], dialer = new WebSocketDialer() } = options;
    const clock = new SystemClock();
    this.exchange = new MemoryExchange(clock, source, nodeId);
    this.links = new Links({
      exchange: this.exchange,
      dialer,
      clock,
      random: new SeededRandom(nodeId),
      logger: silentLogger,
      peers,
    });
    const routes = documentUpgrades(this.links);
    this.upgrades = new Upgrades({ routes, clock, logger: silentLogger });
    const admittance = new HttpAccessPolicy({
      access: new Access(options.tokens ?? []),
      origins: options.origins ?? [],
      hosts: [],
      listensOnLoopback: options.loopback ?? true,
      insecure: options.loopback === false,
    });
    this.upgrades.attach(server, admittance);
    this.#server = server;
    this.port = (server.address() as AddressInfo).port;
    this.links.start();
  }

  static async start(options: SocketWorldOptions = {}): Promise<SocketWorld> {
    const { tls } = options;
    const own = { shouldUpgradeCallback: asksForWebSocket };
    const server =
      tls === undefined
        ? createServer(own, echo)
        : createSecureServer({ ...own, ...tlsOptions(tls) }, echo);
    await listenLocally(server);
    return new SocketWorld(server, options);
  }

  get peer(): PeerAddress {
    return peerAt(this.port);
  }

  /** Opens a client. Rejects with `status: code` if the upgrade is refused. */
  connect(path: string, headers: Record<string, string> = {}): Promise<Client> {
    return connect(`ws://127.0.0.1:${this.port}${path}`, headers);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#hold);
    this.links.stop();
    await this.upgrades.close();
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }
}

export function peerAt(port: number, tls = false): PeerAddress {
  const host = tls ? "localhost" : "127.0.0.1";
  return { host, port, tls, document: "default", text: `${host}:${port}` };
}

/** A WebSocket client that records the messages it receives. */
export interface Client {
  readonly socket: WebSocket;
  readonly texts: string[];
  /** Resolves with the close code. */
  readonly closed: Promise<number>;
  /** The headers of the handshake response. */
  readonly headers: IncomingMessage["headers"];
}

export function connect(url: string, headers: Record<string, string> = {}): Promise<Client> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, { headers });
    const texts: string[] = [];
    let answered: IncomingMessage["headers"] = {};
    const closed = new Promise<number>((told) => {
      socket.on("close", told);
    });
    socket.on("message", (data: Buffer) => texts.push(data.toString("utf8")));
    socket.on("upgrade", (response) => {
      answered = response.headers;
    });
    socket.on("unexpected-response", (request, response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (piece: string) => (body += piece));
      response.on("end", () => {
        const { code } = JSON.parse(body) as { code: string };
        reject(new Error(`${response.statusCode}: ${code}`));
        request.destroy();
      });
    });
    socket.on("error", reject);
    socket.on("open", () => resolve({ socket, texts, closed, headers: answered }));
  });
}

/** Responds with the request's method, URL and body. */
function echo(request: IncomingMessage, response: ServerResponse): void {
  let body = "";
  request.setEncoding("utf8");
  request.on("data", (piece: string) => (body += piece));
  request.on("end", () => response.end(`${request.method ?? ""} ${request.url ?? ""} ${body}`));
}
