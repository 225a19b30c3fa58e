/**
 * Server-sent events on the wire (HTML standard §9.2):
 *
 *     event: NAME LF
 *     [id: NUMBER LF]
 *     data: JSON, which has no line ends LF
 *     LF
 *
 * Comments (`: LF LF`) between events keep proxies from closing the connection.
 */
import type { Writable } from "node:stream";
import { type Clock, type Timer, afterSilence } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Reader, UnreadAnswers } from "../unread-answers.ts";

/** Without the second header, nginx buffers events until its buffer is full. */
export const eventHeaders = { "content-type": "text/event-stream", "x-accel-buffering": "no" };

export interface EventOutput {
  /** Whether so much output is unread that sending should wait for `drained`. */
  readonly full: boolean;
  send(event: string, data: unknown): void;
  /** Like `send`, for data that is already JSON text. A browser resumes after the last `id`. */
  sendText(event: string, json: string, id?: number): void;
  end(): void;
  /** Calls `listener` whenever the client has read all buffered output. */
  onDrained(listener: () => void): void;
  /** Calls `listener` once, when the connection closes. */
  onClosed(listener: () => void): void;
}

export class ResponseEvents implements EventOutput, Reader {
  readonly #response: Writable;
  readonly #clock: Clock;
  readonly #unread: UnreadAnswers;
  #timer: Timer | undefined;
  /** When the client stopped reading (monotonic ms). */
  #fullSinceMs: number | undefined;
  #drained: () => void = () => {};
  #begin: (() => void) | undefined;
  readonly #retry = (): void => this.#drained();

  /** `begin` writes the response headers just before the first event. */
  constructor(
    response: Writable,
    { clock, unread }: { readonly clock: Clock; readonly unread: UnreadAnswers },
    begin: () => void,
  ) {
    this.#response = response;
    this.#clock = clock;
    this.#unread = unread;
    this.#begin = begin;
    response.on("drain", () => {
      this.#fullSinceMs = undefined;
      unread.count(this);
      this.#drained();
    });
    response.once("close", () => {
      this.#timer?.cancel();
      unread.forget(this);
    });
  }

  get full(): boolean {
    return this.#response.writableNeedDrain || !this.#unread.admits(true, this.#retry);
  }

  get unreadBytes(): number {
    return this.#response.writableLength;
  }

  destroy(): void {
    this.#response.destroy();
  }

  send(event: string, data: unknown): void {
    this.sendText(event, JSON.stringify(data));
  }

  sendText(event: string, json: string, id?: number): void {
    if (this.#begin !== undefined) {
      this.#begin();
      this.#begin = undefined;
      this.#keepAlive();
    }
    this.#write(`event: ${event}\n${id === undefined ? "" : `id: ${id}\n`}data: ${json}\n\n`);
  }

  end(): void {
    this.#response.end();
  }

  onDrained(listener: () => void): void {
    this.#drained = listener;
  }

  onClosed(listener: () => void): void {
    if (this.#response.destroyed) this.#clock.soon(listener);
    else this.#response.once("close", listener);
  }

  #write(text: string): void {
    if (!this.#response.writable) return;
    if (this.#response.write(text)) return;
    this.#fullSinceMs ??= this.#clock.monotonicMs();
    this.#unread.count(this);
  }

  /**
   * Sends keep-alive comments. Drops a long-stalled client, since it holds work others could do.
   */
  #keepAlive(): void {
    this.#timer = afterSilence(this.#clock, limits.eventKeepAliveMs, () => {
      const since = this.#fullSinceMs;
      if (since !== undefined && this.#clock.monotonicMs() - since > limits.eventStallMaxMs) {
        this.#response.destroy();
        return;
      }
      if (!this.full) this.#write(":\n\n");
      this.#keepAlive();
    });
  }
}
