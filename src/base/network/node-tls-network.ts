/** Outgoing TLS connections, over `node:tls`. The server's side is `node-tls.ts`. */
import { isIP } from "node:net";
import { connect, createSecureContext } from "node:tls";
import type { ConnectionOptions, SecureContext, SecureContextOptions } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import type { Address, Connection, Listener, Network, TlsTrust } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

/** Matches OpenSSL's codes for a certificate that no trusted authority has signed. */
export const untrustedCode =
  /^(\w*SELF_SIGNED_CERT\w*|UNABLE_TO_(VERIFY|GET_ISSUER)\w+|CERT_(UNTRUSTED|SIGNATURE_FAILURE))\b/;

/**
 * Reuses a TLS context while its options stay the same. Without one, `tls.connect` parses every CA
 * certificate for each attempt, and a large bundle blocks the event loop.
 */
export class TlsContextCache {
  #last: { readonly options: SecureContextOptions; readonly context: SecureContext } | undefined;

  /** Returns options for `tls.connect`. Throws OpenSSL's error for an invalid key. */
  optionsOf({ authorities: ca, certificate: cert, key }: TlsTrust): ConnectionOptions {
    const options: SecureContextOptions = { ca, cert, key, minVersion: "TLSv1.2" };
    if (this.#last === undefined || !isDeepStrictEqual(options, this.#last.options))
      this.#last = { options, context: createSecureContext(options) };
    return { ...options, secureContext: this.#last.context };
  }
}

/** Connects over TLS, and verifies the server's certificate and name. Cannot listen. */
export class NodeTlsNetwork implements Network {
  readonly isEncrypted = true;
  /** Read for each new connection, so it can be replaced at runtime. */
  trust: TlsTrust;
  readonly #contexts: TlsContextCache;

  constructor(trust: TlsTrust = {}, contexts = new TlsContextCache()) {
    this.trust = trust;
    this.#contexts = contexts;
  }

  listen(): Promise<Listener> {
    return Promise.reject(new Error("NodeTlsNetwork cannot listen; use NodeTls"));
  }

  /** Resolves after the handshake. Rejects with a system error or an OpenSSL certificate error. */
  connect({ host, port }: Address, signal?: AbortSignal): Promise<Connection> {
    // SNI allows only names (RFC 6066 §3). An IP address is still checked against the certificate.
    const serverName = this.trust.serverName ?? (isIP(host) === 0 ? host : undefined);
    const options: ConnectionOptions & { allowHalfOpen: boolean } = {
      host,
      port,
      allowHalfOpen: true,
      ...(serverName === undefined ? {} : { servername: serverName }),
    };
    return new Promise((resolve, reject) => {
      const socket = connect({ ...options, ...this.#contexts.optionsOf(this.trust) });
      socket.setNoDelay(true);
      const abort = (): void => void socket.destroy(signal?.reason as Error);
      signal?.addEventListener("abort", abort);
      socket.once("error", reject);
      socket.once("secureConnect", () => {
        signal?.removeEventListener("abort", abort);
        socket.off("error", reject);
        resolve(new NodeConnection(socket));
      });
    });
  }
}
