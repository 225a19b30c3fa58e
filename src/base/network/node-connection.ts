/** A connection over a Node socket, using its stream interface. */
import type { Socket } from "node:net";
import { assert } from "../assert.ts";
import type { Address, Connection, ConnectionEvents } from "./network.ts";

export class NodeConnection implements Connection {
  readonly remote: Address;
  readonly localHost: string | undefined;
  readonly #socket: Socket;
  #events: ConnectionEvents | undefined;
  readonly #closed = (): void => this.#events?.closed();
  readonly #drained = (): void => this.#events?.drained();
  readonly #ended = (): void => this.#events?.ended();
  readonly #data = (chunk: Buffer): void => this.#events?.data(chunk);
  #bound = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.remote = { host: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
    this.localHost = socket.localAddress;
    // Every error is followed by "close", which is the only event that the owner receives.
    socket.on("error", () => {});
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  bind(events: ConnectionEvents): void {
    assert(!this.#bound, "a connection must be bound only once");
    this.#bound = true;
    const socket = this.#socket;
    if (socket.closed) {
      process.nextTick(() => events.closed());
      return;
    }
    this.#events = events;
    socket.once("close", this.#closed);
    socket.on("drain", this.#drained);
    socket.once("end", this.#ended);
    socket.on("data", this.#data);
  }

  /** Hands the socket to the caller. This connection emits no more events and must not be used. */
  release(): Socket {
    const socket = this.#socket;
    socket.off("close", this.#closed);
    socket.off("drain", this.#drained);
    socket.off("end", this.#ended);
    socket.off("data", this.#data);
    socket.pause();
    return socket;
  }

  writeText(text: string): void {
    if (this.#socket.writable) this.#socket.write(text, "latin1");
  }

  writeBytes(bytes: Uint8Array): void {
    if (this.#socket.writable) this.#socket.write(bytes);
  }

  cork(): void {
    this.#socket.cork();
  }

  uncork(): void {
    this.#socket.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
