/** Outgoing TLS connections, over `node:tls`. The server's side is `node-tls.ts`. */
import { isIP } from "node:net";
import { connect, type ConnectionOptions } from "node:tls";
import type { Address, Connection, Listener, Network } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

/** The CA certificates that a client trusts, and its own certificate, in PEM. */
export interface TlsTrust {
  /** CA certificates that verify the server. Default: those bundled with Node.js. */
  readonly authorities?: string | undefined;
  /** The client certificate and its key, for a server that requires one. */
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  /** The name to expect in the server's certificate, if it differs from the host in the address. */
  readonly serverName?: string | undefined;
}

/** Connects over TLS, and verifies the server's certificate and name. Cannot listen. */
export class NodeTlsNetwork implements Network {
  /** Read for each new connection, so it can be replaced at runtime. */
  trust: TlsTrust;

  constructor(trust: TlsTrust = {}) {
    this.trust = trust;
  }

  listen(): Promise<Listener> {
    return Promise.reject(new Error("NodeTlsNetwork cannot listen; use NodeTls"));
  }

  /** Resolves after the handshake. Rejects with a system error or an OpenSSL certificate error. */
  connect({ host, port }: Address, signal?: AbortSignal): Promise<Connection> {
    const { authorities, certificate, key } = this.trust;
    // SNI allows only names (RFC 6066 §3). An IP address is still checked against the certificate.
    const serverName = this.trust.serverName ?? (isIP(host) === 0 ? host : undefined);
    const options: ConnectionOptions & { allowHalfOpen: boolean } = {
      host,
      port,
      allowHalfOpen: true,
      minVersion: "TLSv1.2",
      ...(serverName === undefined ? {} : { servername: serverName }),
      ...(authorities === undefined ? {} : { ca: authorities }),
      ...(certificate === undefined ? {} : { cert: certificate }),
      ...(key === undefined ? {} : { key }),
    };
    return new Promise((resolve, reject) => {
      const socket = connect(options);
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
