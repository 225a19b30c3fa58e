/**
 * Keeps a Worker's `limiter` and `maxStalledCount` on its queue, which all workers share.
 *
 * A limiter must hold while its worker lives, and end after a deploy has removed it. So its workers
 * keep writing a record, the *claim*. Other workers replace or lift the rate only once the claim
 * stops changing. A rate without a claim was set by `alter`, and is not lifted.
 */
import { adopt, type JobStore, type Tasks } from "./job-store.ts";
import type { WorkerSettings } from "./worker-options.ts";

export const settingsCheckMs = 10_000;
/** Counted in checks, so that neither an outage nor a wrong clock ends a claim. */
const claimLifeCount = 3;

export class SharedSettings {
  readonly #store: JobStore;
  readonly #own: WorkerSettings;
  #claimVersion: number | undefined;
  #unchangedCount = 0;
  #isChecking = false;

  constructor(store: JobStore, own: WorkerSettings) {
    this.#store = store;
    this.#own = own;
  }

  /** Before the worker takes jobs. Among different settings, the last start decides. */
  apply(): Promise<Tasks> {
    return this.#store.use(async (tasks) => {
      const stats = await tasks.stats();
      const { maxLosses, rate } = this.#own;
      if (stats.maxLosses !== maxLosses) await tasks.alter({ maxLosses });
      if (rate !== null) await this.#setRate(tasks);
      return tasks;
    });
  }

  /** Also restores what a native `create({ alter: true })` has reset. */
  async check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await this.#store.use(async (tasks) => {
        await adopt(tasks, await tasks.stats(), this.#own);
        if (await this.#decidesRate()) await this.#setRate(tasks);
      });
    } catch {
      // The next check tries again.
    }
    this.#isChecking = false;
  }

  async #decidesRate(): Promise<boolean> {
    const claim = await (await this.#store.records()).get(this.#store.claimKey);
    if (claim === undefined) return this.#own.rate !== null;
    this.#unchangedCount = claim.version === this.#claimVersion ? this.#unchangedCount + 1 : 0;
    this.#claimVersion = claim.version;
    const isOwn = claim.text() === JSON.stringify(this.#own.rate);
    return isOwn || this.#unchangedCount >= claimLifeCount;
  }

  async #setRate(tasks: Tasks): Promise<void> {
    const { rate } = this.#own;
    const { claimKey } = this.#store;
    const records = await this.#store.records();
    // A full node refuses the claim, but needs its workers.
    if (rate !== null) await records.set(claimKey, JSON.stringify(rate)).catch(() => {});
    const stats = await tasks.stats();
    if (stats.rate !== rate?.max || stats.ratePeriodMs !== rate?.per) await tasks.alter({ rate });
    if (rate === null) await records.delete(claimKey);
  }
}
