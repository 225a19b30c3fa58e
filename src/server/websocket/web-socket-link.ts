/** A `MessageLink` over `ws`. Incoming size, fragments and closing time are bounded (P8). */
import type { Socket } from "node:net";
import { WebSocket } from "ws";
import { assert } from "../../base/assert.ts";
import { addressText } from "../../base/network/addresses.ts";
import { limits } from "../../base/limits.ts";
import type { MessageLink, MessageLinkEvents } from "../../documents/links/message-link.ts";
import { compressFromBytes } from "../../documents/links/link-pump.ts";

/**
 * The interval of TCP keep-alive probes, and of pings (RFC 6455 §5.5.2) that keep proxies from
 * closing an idle link. Pongs are not required, because not all plain peers send them.
 */
const keepAliveMs = 15_000;

/**
 * Options of every WebSocket. A peer that does not read never answers a close, so the timeout is
 * below the default of `ws`. The fragment and chunk limits suit the largest message.
 */
export const socketBounds = {
  closeTimeout: 2_000,
  maxFragments: 4_096,
  maxBufferedChunks: 65_536,
  followRedirects: false,
} as const;

/**
 * Compression (RFC 7692) without context takeover. The context costs hundreds of kilobytes per
 * connection, and `ws` honours the threshold only without it.
 */
export const compression = {
  threshold: compressFromBytes,
  serverNoContextTakeover: true,
  clientNoContextTakeover: true,
  concurrencyLimit: 4,
} as const;

/** The maximum size of a close reason (RFC 6455 §5.5). */
const reasonMaxBytes = 123;

export class WebSocketLink implements MessageLink {
  readonly remote: string;
  readonly #socket: WebSocket;
  readonly #raw: Socket;
  #events: MessageLinkEvents | undefined;
  /** Final byte counts, saved when the connection closes. */
  #sent = 0;
  #received = 0;
  #isOver = false;
  #error = "";

  /** Wraps an open socket. Nothing is read from it before `bind`. */
  constructor(socket: WebSocket, raw: Socket) {
    this.#socket = socket;
    this.#raw = raw;
    const { remoteAddress = "?", remotePort = 0 } = raw;
    this.remote = addressText({ host: remoteAddress, port: remotePort });
    raw.setKeepAlive(true, keepAliveMs);
    const pings = setInterval(() => {
      // Do not add to an unread backlog.
      if (socket.readyState === WebSocket.OPEN && socket.bufferedAmount === 0) socket.ping();
    }, keepAliveMs).unref();
    socket.once("close", () => clearInterval(pings));
    socket.pause();
    socket.on("error", (error) => {
      this.#error = error.message;
    });
  }

  get bufferedBytes(): number {
    return this.#socket.bufferedAmount;
  }

  get bytesSent(): number {
    return this.#isOver ? this.#sent : this.#raw.bytesWritten;
  }

  get bytesReceived(): number {
    return this.#isOver ? this.#received : this.#raw.bytesRead;
  }

  bind(events: MessageLinkEvents): void {
    assert(this.#events === undefined, "a link must be bound only once");
    this.#events = events;
    const socket = this.#socket;
    socket.on("message", (data: Buffer, isBinary: boolean) => {
      if (isBinary) events.binary(data.length);
      else events.message(data.toString("utf8"));
    });
    this.#raw.once("close", () => {
      this.#sent = this.#raw.bytesWritten;
      this.#received = this.#raw.bytesRead;
      this.#isOver = true;
    });
    socket.once("close", (code, reason) => events.closed(this.#closeText(code, reason)));
    socket.resume();
  }

  send(text: string, compress: boolean): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    this.#socket.send(text, { binary: false, compress }, () => this.#events?.drained());
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(code: number, reason: string): void {
    // A paused socket would never see the answering close frame.
    this.#socket.resume();
    this.#socket.close(code, shortened(reason));
  }

  /** Closes the connection without a close frame. */
  terminate(): void {
    this.#socket.terminate();
  }

  /** Calls `listener` once, when the connection closes. */
  onClosed(listener: () => void): void {
    this.#socket.once("close", listener);
  }

  #closeText(code: number, reason: Buffer): string {
    if (this.#error !== "") return `the connection failed: ${this.#error}`;
    // No close frame was received (RFC 6455 §7.1.5).
    if (code === 1006) return "the connection was lost";
    const words = reason.toString("utf8");
    const meaning =
      code === 1009
        ? ` (a message exceeded the peer's size limit, which is ${limits.documentPlainMaxBytes} bytes with plain peers)`
        : "";
    return `closed by the other side with ${code}${words === "" ? "" : `: ${words}`}${meaning}`;
  }
}

/** Cuts a reason to fit a close frame, keeping whole characters. */
function shortened(reason: string): string {
  let text = reason;
  while (Buffer.byteLength(text) > reasonMaxBytes) text = Array.from(text).slice(0, -1).join("");
  return text;
}
