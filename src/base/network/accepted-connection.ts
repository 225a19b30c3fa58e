/**
 * An accepted connection whose reads and short writes bypass Node's streams. Streams allocate 64
 * KiB for each read, and a request object and a tick for each write.
 *
 * Node offers `onread` only for new sockets, so the accepted socket's handle is moved into a new
 * one. The handle is undocumented. If it lacks the expected shape, as on Windows, the connection
 * falls back to streams.
 */
import { writeSync } from "node:fs";
import { Socket } from "node:net";
import type { ConnectionEvents } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

interface SocketHandle {
  readonly fd: number;
  readonly useUserBuffer?: unknown;
}

/** The size of one read, the same as in Node's streams. */
export const inputBytes = 65_536;
/** Below a stream's high-water mark, so a write of this size never needs a `drained` event. */
const shortMaxBytes = 8_192;

/** `socket` must not have started reading. All connections may share one `input` buffer. */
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
  /** One chunk read while paused. Reading continues until then, to detect a disconnect. */
  #held: Buffer | undefined;

  constructor(handle: SocketHandle, input: Buffer) {
    const onread = { buffer: input, callback: (bytes: number) => this.#read(input, bytes) };
    const options: object = { handle, allowHalfOpen: true, onread };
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
      // Fall back to the stream, which waits for buffer space, or hits the same error and closes.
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

  /** Returns whether to continue reading. */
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
