/**
 * Redial delays with "full jitter" (Brooker, Exponential Backoff and Jitter, 2015), so that nodes
 * that lost the same peer do not all return at once.
 */
import { limits } from "../../base/limits.ts";
import { type Random, randomBelow } from "../../base/random.ts";

/** Use `late` if the peer violated the protocol or was refused, and `rarely` if it is this node. */
export type RedialUrgency = "soon" | "late" | "rarely";

/** A link that lasts this long resets the backoff. */
const healthyMs = 10_000;

/** The minimum delay, which prevents a busy loop against a peer that refuses immediately. */
const leastMs = 20;

export class Redial {
  readonly #random: Random;
  #attempts = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  reset(): void {
    this.#attempts = 0;
  }

  /**
   * Milliseconds until the next attempt. `upMs` is how long the last link was up, or 0 if never.
   */
  delayMs(again: RedialUrgency, upMs: number): number {
    const { documentRedialMinMs: firstMs, documentRedialMaxMs: lastMs } = limits;
    if (upMs >= healthyMs) this.#attempts = 0;
    if (again === "rarely") return 10 * lastMs + randomBelow(this.#random, lastMs);
    if (again === "late") return lastMs / 2 + randomBelow(this.#random, lastMs / 2);
    const topMs = Math.min(lastMs, firstMs * 2 ** Math.min(this.#attempts, 30));
    this.#attempts++;
    return leastMs + randomBelow(this.#random, topMs);
  }
}
