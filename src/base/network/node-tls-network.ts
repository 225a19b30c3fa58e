/** Outgoing TLS connections, over `node:tls`. The server's side is `node-tls.ts`. */
import { isIP } from "node:net";
import { connect, type ConnectionOptions } from "node:tls";
import type { Address, Connection, Listener, Network } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

/** A client's trusted authorities and own certificate, in PEM. */
export interface TlsTrust {
  /** Authorities of the node's certificate. Default: those that Node comes with. */
  readonly authorities?: string | undefined;
  /** The client's own certificate and its key, for a node that wants one. */
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  /** The name in the node's certificate, if it is not that of the address. */
  readonly serverName?: string | undefined;
}

/** Connects over TLS, and verifies the server's certificate and name. Cannot listen. */
export class NodeTlsNetwork implements Network {
  /** Read for each connection, so it may be replaced. */
  trust: TlsTrust;

  constructor(trust: TlsTrust = {}) {
    this.trust = trust;
  }

  listen(): Promise<Listener> {
    return Promise.reject(new Error("connections over TLS are accepted by NodeTls"));
  }

  /** Waits for the handshake. Rejects with a system error, or OpenSSL's for a bad certificate. */
  connect({ host, port }: Address, signal?: AbortSignal): Promise<Connection> {
    const { authorities, certificate, key } = this.trust;
    // SNI takes only names (RFC 6066 §3). An IP address is still checked against the certificate.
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
      const giveUp = (): void => void socket.destroy(signal?.reason as Error);
      signal?.addEventListener("abort", giveUp);
      socket.once("error", reject);
      socket.once("secureConnect", () => {
        signal?.removeEventListener("abort", giveUp);
        socket.off("error", reject);
        resolve(new NodeConnection(socket));
      });
    });
  }
}
