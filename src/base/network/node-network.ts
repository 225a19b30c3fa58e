/** TCP over `node:net`. A peer that closes its sending side still receives its responses. */
import { createServer, type Server, Socket } from "node:net";
import { acceptedConnection, inputBytes } from "./accepted-connection.ts";
import { assert } from "../assert.ts";
import { limits } from "../limits.ts";
import type { Address, Connection, Listener, Network } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

/** The length of the accept queue. The operating system caps it at its own limit. */
const backlog = 4_096;
const socketOptions = {
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: limits.tcpKeepAliveMs,
} as const;

export class NodeNetwork implements Network {
  listen(address: Address, accept: (connection: Connection) => void): Promise<Listener> {
    return new Promise((resolve, reject) => {
      const options = { allowHalfOpen: true, pauseOnConnect: true, ...socketOptions };
      const input = Buffer.allocUnsafeSlow(inputBytes);
      const server = createServer(options, (socket) => {
        accept(acceptedConnection(socket, input));
      });
      server.once("error", reject);
      server.listen({ host: address.host, port: address.port, backlog }, () => {
        server.off("error", reject);
        // A failed accept (no file descriptors left) must not end the process.
        server.on("error", () => {});
        resolve(new NodeListener(server));
      });
    });
  }

  connect(address: Address, signal?: AbortSignal): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const socket = new Socket({ allowHalfOpen: true });
      const abort = (): void => void socket.destroy(signal?.reason as Error);
      signal?.addEventListener("abort", abort);
      socket.once("error", reject);
      socket.connect({ host: address.host, port: address.port }, () => {
        signal?.removeEventListener("abort", abort);
        // `connect` ignores `noDelay` as an option, and without it a small write may wait 40 ms.
        socket.setNoDelay(true);
        socket.setKeepAlive(true, limits.tcpKeepAliveMs);
        socket.off("error", reject);
        resolve(new NodeConnection(socket));
      });
    });
  }
}

class NodeListener implements Listener {
  readonly address: Address;
  readonly #server: Server;

  constructor(server: Server) {
    const address = server.address();
    assert(
      address !== null && typeof address === "object",
      "a TCP server must have an address and a port",
    );
    this.address = { host: address.address, port: address.port };
    this.#server = server;
  }

  /** The port is free on return. Node's callback would also wait for open connections. */
  close(): Promise<void> {
    this.#server.close();
    return Promise.resolve();
  }
}
