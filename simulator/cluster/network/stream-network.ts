/**
 * TCP between the hosts of a simulated cluster. On a blocked or clogged path bytes wait instead of
 * being lost.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import type { Address } from "../../../src/base/network/network.ts";
import type { Random } from "../../../src/base/random.ts";
import type { Lane } from "../../lane.ts";
import { SimulatedNetwork } from "../../simulated-network.ts";
import type { Paths } from "./paths.ts";

const retransmitMs = 50;

export class StreamNetwork extends SimulatedNetwork {
  readonly #paths: Paths;
  #retries = false;

  constructor(clock: Clock, random: Random, paths: Paths) {
    super({ clock, random, splitProbability: 0.1, windowBytes: 1_048_576 });
    this.#paths = paths;
  }

  override drawLatencyMs(): number {
    // Rounded up to half milliseconds, so that many arrivals share an instant.
    const nowMs = this.clock.monotonicMs();
    return Math.ceil(2 * (nowMs + this.#paths.drawDelayMs(this.random))) / 2 - nowMs;
  }

  override isBlocked(from: string, to: string): boolean {
    return this.#paths.isHeld(Number(from.slice(1)), Number(to.slice(1)));
  }

  override waitForHeal(lane: Lane): void {
    super.waitForHeal(lane);
    if (this.#retries) return;
    this.#retries = true;
    this.clock.after(retransmitMs, () => {
      this.#retries = false;
      this.healAll();
    });
  }
}

export function addressOf(host: number): Address {
  return { host: `h${host}`, port: 8_765 };
}
