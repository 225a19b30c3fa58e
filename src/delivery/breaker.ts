/**
 * The circuit breaker of one handler. Without it, an outage would use up the attempts of a whole
 * backlog.
 *
 *     closed      all slots are used; several requests in a row that find the handler down open it
 *     open        nothing is taken until a pause is over, which doubles with each failed probe
 *     half open   one slot is used, for the probe
 *
 * An answer of the handler closes it from any state.
 */
import type { Clock, Timer } from "../base/clock.ts";
import { limits } from "../base/limits.ts";

export class Breaker {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  #failures = 0;
  #pause: Timer | undefined;

  /** `onChange` is called when {@link slots} may give another number. */
  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get isClosed(): boolean {
    return this.#failures < limits.breakerFailuresCount;
  }

  /** Deliveries that may run at once now. */
  slots(concurrency: number): number {
    if (this.isClosed) return concurrency;
    return this.#pause === undefined ? 1 : 0;
  }

  answered(): void {
    const wasClosed = this.isClosed;
    this.#failures = 0;
    this.stop();
    if (!wasClosed) this.#onChange();
  }

  unanswered(): void {
    // A request that began before the breaker opened is no probe.
    if (this.#pause !== undefined) return;
    const probes = ++this.#failures - limits.breakerFailuresCount;
    if (probes < 0) return;
    const pauseMs = Math.min(limits.probeMinMs * 2 ** probes, limits.probeMaxMs);
    this.#pause = this.#clock.after(pauseMs, () => {
      this.#pause = undefined;
      this.#onChange();
    });
    this.#onChange();
  }

  stop(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
  }
}
