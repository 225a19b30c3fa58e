/**
 * One side of a connection of the simulated {@link LinkNetwork}. Its events run as tasks of its
 * process.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import type { MessageLink, MessageLinkEvents } from "../../../src/documents/links/message-link.ts";
import type { Trace } from "../trace.ts";

/** Both kernels' buffers for one direction. */
const windowBytes = 65_536;
/** How long to wait for the peer to confirm a close. */
const closeMs = 2_000;

/** The underlying network. */
export interface LinkCarrier {
  readonly clock: Clock;
  readonly trace: Trace;
  isBlocked(from: number, to: number): boolean;
  /** The arrival time of data sent `lagMs` from now, if the path is not blocked. */
  arrivalMs(lagMs: number): number;
  /** Runs `arrive` when data sent now reaches the other host, however long the path is blocked. */
  carry(from: number, to: number, arrive: () => void): void;
  /** Whether the machine is powered on, and so would reset an unknown connection. */
  answers(host: number): boolean;
  forget(end: LinkEnd): void;
}

/** The retry interval on a blocked path. */
export const retryMs = 40;

interface Text {
  readonly text: string;
  readonly bytes: number;
}

export class LinkEnd implements MessageLink {
  readonly number: number;
  readonly host: number;
  readonly peer: number;
  readonly remote: string;
  bytesSent = 0;
  bytesReceived = 0;
  other: LinkEnd | undefined;
  readonly #clock: Clock & { readonly lagMs?: number };
  readonly #network: LinkCarrier;
  #events: MessageLinkEvents | undefined;
  /** `deaf`: the process has requested a close or has died, and receives only the close event. */
  #state: "open" | "deaf" | "over" = "open";
  /** Not yet handed to the kernel. */
  #waiting: Text[] = [];
  #waitingBytes = 0;
  #inFlightBytes = 0;
  /** In flight, in order. */
  readonly #inFlight: { readonly atMs: number; arrive(): void }[] = [];
  #paused = false;
  /** Received but not yet delivered to the owner. */
  #arrived: Text[] = [];
  /** The close reason, kept in case the owner binds later. */
  #endedBy: string | undefined;

  constructor(parts: {
    number: number;
    host: number;
    peer: number;
    clock: Clock;
    network: LinkCarrier;
  }) {
    this.number = parts.number;
    this.host = parts.host;
    this.peer = parts.peer;
    this.remote = `h${parts.peer}`;
    this.#clock = parts.clock;
    this.#network = parts.network;
  }

  join(other: LinkEnd): void {
    this.other = other;
  }

  get open(): boolean {
    return this.#state === "open";
  }

  get bufferedBytes(): number {
    return this.#waitingBytes;
  }

  bind(events: MessageLinkEvents): void {
    assert(this.#events === undefined, "a link is bound once");
    this.#events = events;
    if (this.#endedBy !== undefined) this.#emitClosed(this.#endedBy);
    else this.#emitReceived();
  }

  send(text: string): void {
    if (this.#state !== "open") return;
    const bytes = Buffer.byteLength(text);
    this.#waiting.push({ text, bytes });
    this.#waitingBytes += bytes;
    this.#push();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#clock.soon(() => this.#emitReceived());
  }

  close(code: number, reason: string): void {
    if (this.#state !== "open") return;
    this.#state = "deaf";
    const { other } = this;
    const end = `closed with ${code} ${reason}`;
    // After the data already sent.
    this.#carry(() => {
      other?.told(end);
      this.#network.carry(this.peer, this.host, () => this.told(end));
    });
    this.#clock.after(closeMs, () => this.told(end));
  }

  /** Closes this side and notifies its owner. */
  told(reason: string): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#network.forget(this);
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#endedBy = reason;
    if (this.#events !== undefined) this.#clock.soon(() => this.#emitClosed(reason));
  }

  /** Closes this side without any event, because its process has died. */
  vanish(): void {
    this.#state = "over";
    this.#network.forget(this);
    this.#waiting = [];
    this.#arrived = [];
  }

  #push(): void {
    let left = false;
    while (this.#waiting.length > 0 && this.#inFlightBytes < windowBytes) {
      const text = this.#waiting.shift();
      if (text === undefined) break;
      left = true;
      this.#waitingBytes -= text.bytes;
      this.#inFlightBytes += text.bytes;
      this.bytesSent += text.bytes;
      this.#carry(() => this.#arrive(text));
    }
    if (left && this.#events !== undefined)
      this.#clock.soon(() => {
        if (this.#state === "open") this.#events?.drained();
      });
  }

  /** Delivers in send order. */
  #carry(arrive: () => void): void {
    const { lagMs = 0 } = this.#clock;
    const atMs = Math.max(this.#network.arrivalMs(lagMs), this.#inFlight.at(-1)?.atMs ?? 0);
    this.#inFlight.push({ atMs, arrive });
    if (this.#inFlight.length === 1) this.#scheduleArrival(atMs);
  }

  #scheduleArrival(atMs: number): void {
    const { clock } = this.#network;
    clock.after(atMs - clock.monotonicMs(), () => {
      if (this.#network.isBlocked(this.host, this.peer)) {
        this.#scheduleArrival(clock.monotonicMs() + retryMs);
        return;
      }
      this.#inFlight.shift()?.arrive();
      const next = this.#inFlight[0];
      if (next !== undefined) this.#scheduleArrival(next.atMs);
    });
  }

  #arrive(text: Text): void {
    const { other } = this;
    this.#network.trace.mix("message", this.host, this.peer, this.number, text.bytes);
    if (this.#network.trace.verbose)
      this.#network.trace.tell(
        "message",
        -1,
        `h${this.host}>h${this.peer} link ${this.number}: ${text.text.slice(0, 300)}`,
      );
    if (other === undefined || other.#state === "over") {
      this.#inFlightBytes -= text.bytes;
      // The remote machine, if it is running, resets the unknown connection.
      if (this.#network.answers(this.peer))
        this.#network.carry(this.peer, this.host, () => this.told("the peer is gone"));
      return;
    }
    other.#arrived.push(text);
    if (other.#events !== undefined) other.#clock.soon(() => other.#emitReceived());
  }

  #emitReceived(): void {
    while (!this.#paused && this.#events !== undefined && this.#state !== "over") {
      const text = this.#arrived.shift();
      if (text === undefined) return;
      this.bytesReceived += text.bytes;
      this.other?.taken(text.bytes);
      if (this.#state === "open") this.#events.message(text.text);
    }
  }

  /** Called when the other side has read `bytes`. */
  taken(bytes: number): void {
    this.#inFlightBytes -= bytes;
    if (this.#state === "open") this.#push();
  }

  #emitClosed(reason: string): void {
    const events = this.#events;
    if (events === undefined) return;
    this.#events = undefined;
    events.closed(reason);
  }
}
