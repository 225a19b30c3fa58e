/** Times out the requests of a connection, with one timer that runs while any is pending. */
import { afterSilence, type Clock, type Timer } from "../base/clock.ts";
import { TrubaError } from "../base/errors.ts";
import type { RespLink } from "./resp-link.ts";

/** A request that waits for a connection. */
export interface Unsent {
  /** Deadline, by the monotonic clock. Absent: none. */
  readonly endMs?: number;
  send(link: RespLink): void;
  refuse(error: TrubaError): void;
}

/** Where the requests are. */
export interface AnswerPlaces {
  readonly unsent: Unsent[];
  readonly link: RespLink | undefined;
}

export class AnswerWatch {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #places: () => AnswerPlaces;
  #timer: Timer | undefined;
  #isOver = false;

  /** Requests may take `timeoutMs`, or for ever. */
  constructor(clock: Clock, timeoutMs: number | undefined, places: () => AnswerPlaces) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs ?? Infinity;
    this.#places = places;
  }

  /** The deadline of a new request: its own, or else the default timeout. */
  endMs(untilMs: number | undefined): number {
    return untilMs ?? this.#clock.monotonicMs() + this.#timeoutMs;
  }

  /** There is a request. */
  on(): void {
    if (this.#timer !== undefined || this.#isOver || this.#timeoutMs === Infinity) return;
    const everyMs = Math.min(1_000, Math.max(5, this.#timeoutMs / 10));
    // After a stall of the process, received replies are read first.
    this.#timer = afterSilence(this.#clock, everyMs, () => {
      this.#timer = undefined;
      this.#look();
      const { unsent, link } = this.#places();
      if (unsent.length > 0 || (link?.inFlight ?? 0) > 0) this.on();
    });
  }

  /** There will be no more. */
  end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  #look(): void {
    const nowMs = this.#clock.monotonicMs();
    const text = `no answer within ${this.#timeoutMs} ms`;
    const { unsent, link } = this.#places();
    link?.refuseOverdue(nowMs, () => new TrubaError("UNKNOWNOUTCOME", text));
    for (const one of unsent.splice(0)) {
      if ((one.endMs ?? Infinity) > nowMs) unsent.push(one);
      else one.refuse(new TrubaError("NOCONNECTION", text));
    }
  }
}
