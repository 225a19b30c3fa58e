/**
 * Both ends of a connection within one thread. It behaves like a socket, with a bounded buffer, but
 * needs no system call and no round of the event loop.
 */
import { Fifo } from "../fifo.ts";
import type { Clock } from "../time/clock.ts";
import type { Connection, ConnectionEvents } from "./network.ts";

/** The receiver can pause after each chunk. */
const chunkMaxBytes = 65_536;
/** This much counts as sent, as in a socket's buffer. More waits for the event loop's next round. */
const windowBytes = 1_048_576;
const resolved = Promise.resolve();

export class PairedConnection implements Connection {
  readonly remote = { host: "", port: 0 };
  readonly #clock: Clock;
  #peer: PairedConnection = this;
  #events: ConnectionEvents | undefined;
  /** What the peer has written, and this end has not received. */
  readonly #inbox = new Fifo<Uint8Array>();
  #inboxBytes = 0;
  /** What this end may receive before it lets the event loop run. */
  #leftBytes = windowBytes;
  #corked: Uint8Array[] | undefined;
  #sending: "open" | "ended" | "closed" = "open";
  #hasReceivedEnd = false;
  #isPaused = false;
  #isScheduled = false;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  static pair(clock: Clock): [PairedConnection, PairedConnection] {
    const [one, other] = [new PairedConnection(clock), new PairedConnection(clock)];
    one.#peer = other;
    other.#peer = one;
    return [one, other];
  }

  get bufferedBytes(): number {
    const corkedBytes = this.#corked?.reduce((sum, { length }) => sum + length, 0) ?? 0;
    return corkedBytes + Math.max(0, this.#peer.#inboxBytes - windowBytes);
  }

  /** Whether this end may send, and the other has received all that it has sent. */
  get isReceived(): boolean {
    return this.#sending === "open" && this.#corked === undefined && this.#peer.#inbox.length === 0;
  }

  bind(events: ConnectionEvents): void {
    this.#events = events;
    this.#schedule();
  }

  writeText(text: string): void {
    const bytes = Buffer.from(text, "latin1");
    if (this.#corked === undefined) this.#send(bytes);
    else this.#corked.push(bytes);
  }

  writeBytes(bytes: Uint8Array): void {
    if (this.#corked === undefined) this.#send(Buffer.from(bytes));
    else this.#corked.push(bytes);
  }

  cork(): void {
    this.#corked ??= [];
  }

  uncork(): void {
    if (this.#corked !== undefined) this.#send(Buffer.concat(this.#corked));
    this.#corked = undefined;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  end(): void {
    if (this.#sending !== "open") return;
    this.uncork();
    this.#sending = "ended";
    this.#peer.#schedule();
    this.#schedule();
  }

  destroy(): void {
    if (this.#sending === "closed") return;
    this.#sending = "closed";
    this.#inbox.clear();
    this.#inboxBytes = 0;
    this.#peer.#schedule();
    this.#clock.soon(() => this.#events?.closed());
  }

  #send(bytes: Buffer): void {
    const peer = this.#peer;
    if (this.#sending !== "open" || peer.#sending === "closed") return;
    let rest = bytes;
    for (; rest.length > chunkMaxBytes; rest = rest.subarray(chunkMaxBytes))
      peer.#inbox.push(rest.subarray(0, chunkMaxBytes));
    peer.#inbox.push(rest);
    peer.#inboxBytes += bytes.length;
    peer.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (this.#leftBytes > 0) return void resolved.then(this.#receive);
    this.#leftBytes = windowBytes;
    this.#clock.soon(this.#receive);
  }

  readonly #receive = (): void => {
    const [events, peer] = [this.#events, this.#peer];
    this.#isScheduled = false;
    if (events === undefined || this.#sending === "closed") return;
    const wasFull = peer.bufferedBytes > 0;
    while (this.#leftBytes > 0 && !this.#isPaused) {
      const chunk = this.#inbox.shift();
      if (chunk === undefined) break;
      this.#inboxBytes -= chunk.length;
      this.#leftBytes -= chunk.length;
      events.data(chunk);
    }
    if (wasFull && peer.bufferedBytes === 0) this.#clock.soon(() => peer.#events?.drained());
    if (this.#inbox.length > 0 && !this.#isPaused) this.#schedule();
    else if (peer.#sending === "closed") this.destroy();
    else if (peer.#sending === "ended" && this.#inbox.length === 0) this.#receiveEnd(events);
  };

  #receiveEnd(events: ConnectionEvents): void {
    if (!this.#hasReceivedEnd && this.#sending !== "closed") {
      this.#hasReceivedEnd = true;
      events.ended();
    }
    if (this.#sending === "ended") this.destroy();
  }
}
