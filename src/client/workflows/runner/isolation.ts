/**
 * Keeps a run that crashes its worker from failing the runs beside it. A crash counts against every
 * run that the process holds. So a *suspect*, a run that has lost several workers in a row,
 * executes its next steps alone: all workflow workers of the database pause, and their runs drain
 * first. An innocent run then makes progress, which resets its count. Only the culprit reaches the
 * limit.
 *
 * A step may hang or wait for another run, so both waits are bounded. Two suspects never execute
 * together, and any other run is far from the limit.
 */
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { delay, type Timer } from "../../../base/time/clock.ts";
import type { HeldSession } from "../../sessions/held-session.ts";
import type { SessionKeeper } from "../../sessions/session-keeper.ts";

interface Delivery {
  isDraining: boolean;
  isIsolated: boolean;
  run(): Promise<void>;
}

/** Also the time in which deliveries that were on their way arrive. */
const checkMs = 100;
/** The delay of a suspect that finds another one executing. */
const suspectDelayMs = 1_000;

export class Isolation {
  isPaused = false;
  /** Called when {@link isPaused} changes. */
  readonly listeners = new Set<() => void>();
  readonly #keeper: SessionKeeper;
  readonly #deliveries = new Set<Delivery>();
  #hasSuspect = false;
  #timer: Timer | undefined;

  constructor(keeper: SessionKeeper) {
    this.#keeper = keeper;
  }

  /** Executes the delivery, or releases its run uncounted. Never rejects. */
  async run(
    delivery: Delivery,
    held: HeldSession,
    repeats: number,
    isTaking: () => boolean,
  ): Promise<void> {
    const isSuspect = repeats > limits.runLossesBeforeIsolationCount;
    this.#deliveries.add(delivery);
    if (this.isPaused) await this.#release(held);
    else if (!isSuspect) await delivery.run();
    else if (this.#hasSuspect) await this.#postpone(held);
    else await this.#runAlone(delivery, isTaking);
    this.#deliveries.delete(delivery);
  }

  async #runAlone(suspect: Delivery, isTaking: () => boolean): Promise<void> {
    const { clock } = this.#keeper.caller;
    assert(!this.#hasSuspect, "two suspects execute together");
    this.#hasSuspect = suspect.isIsolated = true;
    this.#pause(true);
    for (const other of this.#deliveries) other.isDraining = other !== suspect;
    const untilMs = clock.monotonicMs() + limits.runIsolationMaxMs;
    do await delay(clock, checkMs);
    while (this.#deliveries.size > 1 && clock.monotonicMs() < untilMs && isTaking());
    this.#pauseFor(limits.runIsolationMaxMs);
    await suspect.run();
    this.#hasSuspect = false;
    this.#pause(false);
  }

  #pause(isPaused: boolean): void {
    this.#timer?.cancel();
    this.isPaused = isPaused;
    for (const listener of this.listeners) listener();
  }

  async #release(held: HeldSession): Promise<void> {
    await this.#keeper.release(held).catch((error: unknown) => {
      // The node stores the run when its silence timeout expires.
      this.#keeper.lose(held, error as Error);
    });
  }

  /** A released run is due at once, so the workers pause instead of taking it again and again. */
  async #postpone(held: HeldSession): Promise<void> {
    this.#pauseFor(suspectDelayMs);
    await this.#release(held);
  }

  #pauseFor(ms: number): void {
    this.#pause(true);
    this.#timer = this.#keeper.caller.clock.after(ms, () => this.#pause(false));
  }
}
