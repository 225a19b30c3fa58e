/** A proxy before a node. It can lose one answer with its connection, or hang. */
import { connect as dial, createServer, type Server, type Socket } from "node:net";
import type { AddressInfo } from "node:net";
import { listenLocally } from "../resources.ts";

export class LossyProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isMeant: ((request: Buffer) => boolean) | undefined;
  /** Answers lost so far. */
  lost = 0;
  /** Drops all bytes, and keeps the connections. */
  hangs = false;

  private constructor(port: number) {
    this.#server = createServer((client) => this.#pass(client, dial(port, "127.0.0.1")));
  }

  /** `address`: HOST:PORT of the node. */
  static async before(address: string): Promise<LossyProxy> {
    const proxy = new LossyProxy(Number(address.split(":").at(-1)));
    await listenLocally(proxy.#server);
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The next request with this word arrives. Its answer is lost and the connection breaks. */
  loseAnswerTo(word: string): void {
    this.#isMeant = (request) => request.includes(word);
  }

  /** The same for the next request of at least this size, since TLS hides words. */
  loseAnswerToLarge(minBytes: number): void {
    this.#isMeant = (request) => request.length >= minBytes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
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
    for (const socket of [client, node]) {
      this.#sockets.add(socket);
      socket.on("error", end).on("close", end);
    }
    client.on("data", (bytes) => {
      if (this.#isMeant?.(bytes) === true) {
        this.#isMeant = undefined;
        losing = true;
      }
      if (!this.hangs) node.write(bytes);
    });
    node.on("data", (bytes) => {
      if (!losing) {
        if (!this.hangs) client.write(bytes);
        return;
      }
      // The node has done it.
      this.lost++;
      end();
    });
  }
}
