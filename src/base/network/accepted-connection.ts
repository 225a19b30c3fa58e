/**
 * An accepted connection whose reads and short writes bypass Node's streams. Those allocate 64 KiB
 * for each read, and a request object and a tick for each write.
 *
 * Node offers `onread` only for new sockets, so the accepted socket's handle moves into a new one.
 * The handle is not documented: without the expected shape, as on Windows, the streams do it all.
 */
import { writeSync } from "node:fs";
import { Socket } from "node:net";
import type { ConnectionEvents } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

interface SocketHandle {
  readonly fd: number;
  readonly useUserBuffer?: unknown;
}

/** Below a stream's high-water mark, so that no `drained` is owed for it. */
const shortMaxBytes = 8_192;

/** `socket` must not have begun to read. `input` may serve any number of connections. */
export function acceptedConnection(socket: Socket, input: Buffer): NodeConnection {
  const handle = Reflect.get(socket, "_handle") as SocketHandle | null | undefined;
  if (typeof handle?.useUserBuffer !== "function" || !(handle.fd >= 0))
    return new NodeConnection(socket.resume());
  Reflect.set(socket, "_handle", null);
  socket.destroy();
  return new AcceptedConnection(handle, input);
}

class AcceptedConnection extends NodeConnection {
  readonly #socket: Socket;
  /** Valid while the socket is writable. */
  readonly #descriptor: number;
  #events: ConnectionEvents | undefined;
  #isPaused = false;
  /** A paused connection reads on until one chunk has come, so that it notices its end. */
  #held: Buffer | undefined;

  constructor(handle: SocketHandle, input: Buffer) {
    const onread = { buffer: input, callback: (bytes: number) => this.#read(input, bytes) };
    const options = { handle, allowHalfOpen: true, onread };
    const socket = new Socket(options);
    super(socket);
    this.#socket = socket;
    this.#descriptor = handle.fd;
  }

  override bind(events: ConnectionEvents): void {
    super.bind(events);
    this.#events = events;
  }

  override release(): Socket {
    this.#events = undefined;
    return super.release();
  }

  override writeText(text: string): void {
    const socket = this.#socket;
    const isIdle = socket.writable && socket.writableLength === 0 && socket.writableCorked === 0;
    let sent = 0;
    try {
      if (isIdle && text.length <= shortMaxBytes)
        sent = writeSync(this.#descriptor, text, null, "latin1");
    } catch {
      // The stream waits for room, or meets the same error and closes.
    }
    if (sent < text.length) super.writeText(text.slice(sent));
  }

  override pause(): void {
    this.#isPaused = true;
  }

  override resume(): void {
    this.#isPaused = false;
    if (this.#held !== undefined) process.nextTick(() => this.#deliverHeld());
  }

  /** Returns whether to read on. */
  #read(input: Buffer, bytes: number): boolean {
    const chunk = input.subarray(0, bytes);
    if (this.#isPaused) this.#held = Buffer.from(chunk);
    else this.#events?.data(this.#events.borrowsData === true ? chunk : Buffer.from(chunk));
    return this.#held === undefined;
  }

  #deliverHeld(): void {
    const chunk = this.#held;
    if (chunk === undefined || this.#isPaused || this.#socket.destroyed) return;
    this.#held = undefined;
    this.#socket.resume();
    this.#events?.data(chunk);
  }
}
