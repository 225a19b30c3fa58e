/**
 * One direction of a connection. Data arrives in order, after a latency. While the path is blocked
 * the data waits, as with TCP retransmission.
 */
import type { Clock } from "../src/base/time/clock.ts";

export interface LaneWorld {
  readonly clock: Clock;
  drawLatencyMs(): number;
  isBlocked(from: string, to: string): boolean;
  /** Registers a blocked lane, whose `retry` must be called when the path is unblocked. */
  waitForHeal(lane: Lane): void;
}

export class Lane {
  readonly #world: LaneWorld;
  readonly #from: string;
  readonly #to: string;
  /** In flight, in order. Each item has a timer, which delivers whichever item is first. */
  readonly #inFlight: (() => void)[] = [];
  /** Due for delivery, but held because the path is blocked. */
  readonly #held: (() => void)[] = [];
  #lastArrivalMs = 0;

  constructor(world: LaneWorld, from: string, to: string) {
    this.#world = world;
    this.#from = from;
    this.#to = to;
  }

  send(arrive: () => void): void {
    const { clock } = this.#world;
    const now = clock.monotonicMs();
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, now + this.#world.drawLatencyMs());
    this.#inFlight.push(arrive);
    clock.after(this.#lastArrivalMs - now, () => this.#arriveNext());
  }

  /** Retries the held data after a latency, since the path may be unblocked. */
  retry(): void {
    this.#world.clock.after(this.#world.drawLatencyMs(), () => this.#arriveHeld());
  }

  #arriveNext(): void {
    const arrive = this.#inFlight.shift();
    if (arrive !== undefined) this.#held.push(arrive);
    this.#arriveHeld();
  }

  #arriveHeld(): void {
    while (this.#held.length > 0) {
      if (this.#world.isBlocked(this.#from, this.#to)) {
        this.#world.waitForHeal(this);
        return;
      }
      this.#held.shift()?.();
    }
  }
}
