/**
 * Dials peers over WebSocket. A Truba node identifies itself by the response header
 * `Truba-Documents`; a plain peer ignores the query.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { type ClientOptions, WebSocket } from "ws";
import { limits } from "../../base/limits.ts";
import type { TlsTrust } from "../../base/network/network.ts";
import { TlsContextCache } from "../../base/network/node-tls-network.ts";
import type { Dialed, LinkDialer, PeerAddress } from "../../documents/links/message-link.ts";
import { defaultDocument } from "../../documents/document-name.ts";
import { WebSocketLink, compression, socketBounds } from "./web-socket-link.ts";

export interface DialerParts {
  /** The secret of a token with the `peer` role; `undefined` to send no token. */
  readonly token?: string | undefined;
  /** The certificates for connecting to peers over TLS. */
  readonly trust?: TlsTrust | undefined;
}

/** The response header in which a Truba node states the negotiated protocol version. */
export const versionHeader = "truba-documents";

/** How much of an error response's body is read and shown. */
const refusalMaxBytes = 4_096;

export class WebSocketDialer implements LinkDialer {
  readonly #contexts: TlsContextCache;
  #parts: DialerParts;

  constructor(parts: DialerParts = {}, contexts = new TlsContextCache()) {
    this.#parts = parts;
    this.#contexts = contexts;
  }

  /** Replaces the token and TLS settings for future links. */
  replace(parts: DialerParts): void {
    this.#parts = parts;
  }

  dial(
    peer: PeerAddress,
    query: ReadonlyMap<string, string>,
    signal: AbortSignal,
  ): Promise<Dialed> {
    return new Promise((resolve, reject) => {
      const { token, trust = {} } = this.#parts;
      const tls: object = peer.tls ? this.#contexts.optionsOf(trust) : {};
      const socket = new WebSocket(urlOf(peer, query), [], { ...optionsOf(token), ...tls });
      const abort = (): void => socket.terminate();
      onAbort(signal, abort);
      let answer: IncomingMessage | undefined;
      const failed = (error: Error): void => {
        offAbort(signal, abort);
        reject(error);
      };
      socket.once("error", failed);
      socket.once("upgrade", (response) => {
        answer = response;
      });
      socket.once("unexpected-response", (request, response) => {
        void refusalOf(response).then((text) => {
          failed(new Error(text));
          request.destroy();
        });
      });
      socket.once("open", () => {
        offAbort(signal, abort);
        socket.off("error", failed);
        if (answer === undefined) return failed(new Error("the peer sent no upgrade response"));
        const link = new WebSocketLink(socket, answer.socket);
        return resolve({ link, version: versionOf(answer) });
      });
    });
  }
}

function optionsOf(token: string | undefined): ClientOptions {
  return {
    ...socketBounds,
    handshakeTimeout: limits.tlsHandshakeMaxMs,
    maxPayload: limits.documentMessageMaxBytes,
    perMessageDeflate: compression,
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
  };
}

/** The URL at which a peer is dialed. */
export function urlOf(peer: PeerAddress, query: ReadonlyMap<string, string>): string {
  const { host, port, tls, document } = peer;
  const authority = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
  const path = document === defaultDocument ? "/ws" : `/d/${document}/ws`;
  return `${tls ? "wss" : "ws"}://${authority}${path}?${new URLSearchParams([...query]).toString()}`;
}

function versionOf({ headers }: IncomingMessage): number | null {
  const given = headers[versionHeader];
  if (given === undefined) return null;
  const version = Number(given);
  return Number.isSafeInteger(version) ? version : 0;
}

/** Describes a peer's refusal to upgrade. */
async function refusalOf(response: IncomingMessage): Promise<string> {
  const status = `the peer responded with ${response.statusCode ?? 0}`;
  let body = "";
  try {
    response.setEncoding("utf8");
    for await (const piece of response) {
      body += String(piece);
      if (body.length > refusalMaxBytes) break;
    }
    const problem: unknown = JSON.parse(body);
    if (typeof problem !== "object" || problem === null) return status;
    const { code, detail } = problem as { code?: unknown; detail?: unknown };
    return typeof detail === "string" ? `${status} ${String(code)}: ${detail}` : status;
  } catch {
    // Not JSON, or cut off: the status says enough.
    return status;
  }
}
