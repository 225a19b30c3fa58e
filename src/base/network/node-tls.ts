/**
 * Upgrades accepted plaintext connections to TLS. Sockets are handed to a `tls.Server` that never
 * listens, because its events are the only documented way to verify the peer's certificate.
 */
import type { Socket } from "node:net";
import { createServer, type Server, type TlsOptions, type TLSSocket } from "node:tls";
import { assert } from "../assert.ts";
import { systemErrorCode } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Address, Connection, ConnectionEvents, Encryption } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

/** Certificates and keys, in PEM. */
export interface TlsFiles {
  /** This node's certificate, with its intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
  /** CA certificates that verify clients; `undefined` if client certificates are not required. */
  readonly clientAuthorities: string | undefined;
}

/** Options for TLS and HTTPS servers: TLS 1.2 or later, and client certificates if a CA is set. */
export function tlsOptions({ certificate, key, clientAuthorities }: TlsFiles): TlsOptions {
  return {
    cert: certificate,
    key,
    minVersion: "TLSv1.2",
    handshakeTimeout: limits.tlsHandshakeMaxMs,
    ...(clientAuthorities === undefined
      ? {}
      : { ca: clientAuthorities, requestCert: true, rejectUnauthorized: true }),
  };
}

/** Calls the listener with OpenSSL's code whenever a client's certificate is missing or invalid. */
export function onRefusedCertificate(server: Server, listener: (reason: string) => void): void {
  server.on("tlsClientError", (error, socket) => {
    // Node declares an Error, but stores the code of a failed verification, or null.
    const invalid: unknown = socket.authorizationError;
    const code = systemErrorCode(error);
    if (typeof invalid === "string") listener(invalid);
    else if (code === "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE") listener(code);
  });
}

export class NodeTls implements Encryption {
  readonly #server: Server;
  /** Connections whose handshake is in progress, keyed by {@link endsOf}. */
  readonly #handshakes = new Map<string, TlsConnection>();

  /** Throws an OpenSSL error if a file is invalid, or the key does not match the certificate. */
  constructor(files: TlsFiles) {
    this.#server = createServer(tlsOptions(files));
    this.#server.on("secureConnection", (socket) => {
      const connection = this.#handshakes.get(endsOf(socket));
      // The connection was closed during the handshake.
      if (connection === undefined) socket.destroy();
      else connection.encrypted(socket);
    });
    // Node expects this listener to close the socket. The plain socket then notifies the owner.
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** Applies to future handshakes. It cannot change whether client certificates are required. */
  replace(files: TlsFiles): void {
    this.#server.setSecureContext(tlsOptions(files));
  }

  onRefusedCertificate(listener: (reason: string) => void): void {
    onRefusedCertificate(this.#server, listener);
  }

  accept(plain: Connection, first: Uint8Array): Connection {
    assert(plain instanceof NodeConnection, "TLS requires a real socket");
    const socket = plain.release();
    const ends = endsOf(socket);
    const connection = new TlsConnection(socket, plain.remote, () => {
      this.#handshakes.delete(ends);
    });
    this.#handshakes.set(ends, connection);
    // If the peer disconnects during the handshake, close without waiting for the timeout.
    socket.allowHalfOpen = false;
    socket.unshift(first);
    this.#server.emit("connection", socket);
    return connection;
  }
}

/** The addresses and ports of both ends, which uniquely identify an open connection. */
function endsOf(socket: Socket | TLSSocket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;
}

/** A TLS connection. Calls made during the handshake are queued and run after it, in order. */
class TlsConnection implements Connection {
  readonly remote: Address;
  readonly localHost: string | undefined;
  readonly #plain: Socket;
  readonly #handshakeOver: () => void;
  /** Set once the handshake is complete. */
  #inner: NodeConnection | undefined;
  #queuedCalls: ((inner: NodeConnection) => void)[] = [];
  #events: ConnectionEvents | undefined;

  constructor(plain: Socket, remote: Address, handshakeOver: () => void) {
    this.remote = remote;
    this.localHost = plain.localAddress;
    this.#plain = plain;
    this.#handshakeOver = handshakeOver;
    plain.once("close", () => {
      handshakeOver();
      this.#queuedCalls = [];
      if (this.#inner === undefined) this.#events?.closed();
    });
  }

  /** Called when the handshake is complete and any required client certificate is verified. */
  encrypted(socket: TLSSocket): void {
    assert(this.#events !== undefined, "a connection must be bound as soon as it is accepted");
    this.#handshakeOver();
    socket.allowHalfOpen = true;
    const inner = new NodeConnection(socket);
    this.#inner = inner;
    inner.bind(this.#events);
    for (const act of this.#queuedCalls) act(inner);
    this.#queuedCalls = [];
  }

  get bufferedBytes(): number {
    return this.#inner?.bufferedBytes ?? 0;
  }

  bind(events: ConnectionEvents): void {
    assert(this.#events === undefined, "a connection must be bound only once");
    this.#events = events;
  }

  writeText(text: string): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.writeText(text));
    else this.#inner.writeText(text);
  }

  writeBytes(bytes: Uint8Array): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.writeBytes(bytes));
    else this.#inner.writeBytes(bytes);
  }

  cork(): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.cork());
    else this.#inner.cork();
  }

  uncork(): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.uncork());
    else this.#inner.uncork();
  }

  pause(): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.pause());
    else this.#inner.pause();
  }

  resume(): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.resume());
    else this.#inner.resume();
  }

  end(): void {
    if (this.#inner === undefined) this.#queuedCalls.push((inner) => inner.end());
    else this.#inner.end();
  }

  destroy(): void {
    if (this.#inner === undefined) this.#plain.destroy();
    else this.#inner.destroy();
  }
}
