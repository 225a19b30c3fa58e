/**
 * The paths between the hosts of a simulated cluster: their shared network conditions ("weather"),
 * and which are blocked or clogged. TCP (stream-network.ts), document links and Raft message faults
 * (unreliable-sender.ts) all use this state.
 */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import type { Random } from "../../../src/base/random.ts";

/** The network conditions between all hosts. */
export interface Weather {
  /** The minimum one-way delay. An exponential delay with mean `delayMeanMs` is added. */
  readonly delayMinMs: number;
  readonly delayMeanMs: number;
  /** Probabilities, from 0 to below 1. */
  readonly loss: number;
  readonly duplication: number;
  /** Messages may overtake each other. */
  readonly reorders: boolean;
}

export const fairWeather: Weather = {
  delayMinMs: 0.25,
  delayMeanMs: 0.25,
  loss: 0,
  duplication: 0,
  reorders: false,
};

interface Path {
  blocked: boolean;
  clogEndMs: number;
}

export class Paths {
  weather: Weather;
  readonly #clock: Clock;
  readonly #hosts: number;
  readonly #paths: Path[];

  constructor(clock: Clock, { hosts, weather }: { hosts: number; weather: Weather }) {
    this.#clock = clock;
    this.#hosts = hosts;
    this.weather = weather;
    this.#paths = Array.from({ length: hosts ** 2 }, () => ({ blocked: false, clogEndMs: 0 }));
  }

  isBlocked(from: number, to: number): boolean {
    return this.#path(from, to).blocked;
  }

  /** Whether the path is blocked or clogged. */
  isHeld(from: number, to: number): boolean {
    const { blocked, clogEndMs } = this.#path(from, to);
    return blocked || clogEndMs > this.#clock.monotonicMs();
  }

  block(from: number, to: number): void {
    this.#path(from, to).blocked = true;
  }

  /** Holds the path's data for at least `ms`. */
  clog(from: number, to: number, ms: number): void {
    this.#path(from, to).clogEndMs = this.#clock.monotonicMs() + ms;
  }

  unblockAll(): void {
    for (const path of this.#paths) path.blocked = false;
  }

  /** Unblocks and unclogs all paths, and restores good network conditions. */
  heal(): void {
    this.unblockAll();
    for (const path of this.#paths) path.clogEndMs = 0;
    this.weather = fairWeather;
  }

  /** Draws a one-way delay for the current conditions. */
  drawDelayMs(random: Random): number {
    const { delayMinMs, delayMeanMs } = this.weather;
    const uniform = (random.u32() + 1) / 0x1_0000_0001;
    return delayMinMs - Math.log(uniform) * delayMeanMs;
  }

  #path(from: number, to: number): Path {
    return must(this.#paths[from * this.#hosts + to]);
  }
}
