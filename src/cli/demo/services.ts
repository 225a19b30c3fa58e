/** Stands for the services that a shop calls: they take time, and some calls fail. */
import { setTimeout as sleep } from "node:timers/promises";

const outagesMaxCount = 1_000;

export class Services {
  readonly #outages = new Map<string, { times: number; error: Error }>();

  /** The next calls with this name fail. Later ones succeed, so a retry by hand mends the work. */
  fail(name: string, times: number, error: Error): void {
    // Work that was removed never makes its calls.
    if (this.#outages.size >= outagesMaxCount) this.#outages.clear();
    this.#outages.set(name, { times, error });
  }

  /** Takes about `ms`. */
  async call(name: string, ms: number, { signal }: { signal: AbortSignal }): Promise<void> {
    await sleep(ms * (0.5 + Math.random()), undefined, { signal });
    const outage = this.#outages.get(name);
    if (outage === undefined) return;
    if (--outage.times === 0) this.#outages.delete(name);
    throw outage.error;
  }
}
