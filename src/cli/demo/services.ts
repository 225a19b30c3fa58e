/** Fakes the external services that a shop calls: calls take time, and some fail. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Truba } from "../../index.ts";

/** What the shop's customers and workers share. */
export interface Shop {
  readonly db: Truba;
  readonly services: Services;
}

const outagesMaxCount = 1_000;

export class Services {
  readonly #outages = new Map<string, { times: number; error: Error }>();

  /** Fails the next `times` calls with this name. Later calls succeed, so a manual retry works. */
  fail(name: string, times: number, error: Error): void {
    // Removed work never makes its calls, so its entries would accumulate.
    if (this.#outages.size >= outagesMaxCount) this.#outages.clear();
    this.#outages.set(name, { times, error });
  }

  /** Waits about `ms`, then throws if a failure was set up for this name. */
  async call(name: string, ms: number, { signal }: { signal: AbortSignal }): Promise<void> {
    await sleep(ms * (0.5 + Math.random()), undefined, { signal });
    const outage = this.#outages.get(name);
    if (outage === undefined) return;
    if (--outage.times === 0) this.#outages.delete(name);
    throw outage.error;
  }
}
