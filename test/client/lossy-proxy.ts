/** A proxy in front of a node. It can drop one response and close the connection, hang, or delay. */
import { connect as dial, createServer, type Server, type Socket } from "node:net";
import type { AddressInfo } from "node:net";
import { listenLocally } from "../support/resources.ts";

export class LossyProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isMeant: ((request: Buffer) => boolean) | undefined;
  /** The number of responses dropped so far. */
  lost = 0;
  /** If set, the proxy drops all bytes but keeps the connections open. */
  hangs = false;
  /** Delays all bytes, and the end of a connection, in each direction. */
  delayMs = 0;

  private constructor(port: number) {
    this.#server = createServer((client) => this.#pass(client, dial(port, "127.0.0.1")));
  }

  /** `address` is the node's HOST:PORT. */
  static async before(address: string): Promise<LossyProxy> {
    const proxy = new LossyProxy(Number(address.split(":").at(-1)));
    await listenLocally(proxy.#server);
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Forwards the next request that contains `word`, then drops its response and disconnects. */
  loseAnswerTo(word: string): void {
    this.#isMeant = (request) => request.includes(word);
  }

  /** Like `loseAnswerTo`, but selects the request by size, because TLS hides its text. */
  loseAnswerToLarge(minBytes: number): void {
    this.#isMeant = (request) => request.length >= minBytes;
  }

  /** Breaks all connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    await new Promise((resolve) => void this.#server.close(resolve));
  }

  #pass(client: Socket, node: Socket): void {
    let losing = false;
    const end = (): void => {
      for (const socket of [client, node]) {
        socket.destroy();
        this.#sockets.delete(socket);
      }
    };
    const later = (action: () => unknown): void => {
      if (this.delayMs === 0) action();
      else setTimeout(action, this.delayMs);
    };
    for (const socket of [client, node]) {
      this.#sockets.add(socket);
      socket.on("error", () => later(end)).on("close", () => later(end));
    }
    client.on("data", (bytes: Buffer) => {
      if (this.#isMeant?.(bytes) === true) {
        this.#isMeant = undefined;
        losing = true;
      }
      if (!this.hangs) later(() => node.write(bytes));
    });
    node.on("data", (bytes) => {
      if (!losing) {
        if (!this.hangs) later(() => client.write(bytes));
        return;
      }
      // A response proves that the node has executed the request.
      this.lost++;
      end();
    });
  }
}
