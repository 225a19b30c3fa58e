/**
 * Reads a node's failed values again without waiting for a client, and decides when a read error
 * has lasted long enough to count as damage. Time counts only while other data can be read, so an
 * outage of a whole disk damages nothing, however long it lasts.
 */
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { FailedValues } from "./failed-values.ts";
import type { NodeReference } from "./reference.ts";
import type { UnreadableValues } from "./value-storage.ts";

interface RetryParts<Place> {
  readonly clock: Clock;
  /** The node's files, or its partitions in a database. */
  places(): readonly Place[];
  canReadOthers(): Promise<boolean>;
  /** Must record each result in the place's failures. */
  read(place: Place, references: readonly NodeReference[]): Promise<void>;
}

export class ReadRetries<Place extends { readonly failures: FailedValues }> {
  readonly #parts: RetryParts<Place>;
  /** The monotonic time at which the awaited values of each place were last tried again. */
  readonly #retriedAtMs = new WeakMap<FailedValues, number>();
  #othersReadAtMs = -Infinity;
  #othersFailedAtMs = -Infinity;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(parts: RetryParts<Place>) {
    this.#parts = parts;
  }

  get unreadable(): UnreadableValues {
    let count = 0;
    let cause = "";
    for (const { failures } of this.#parts.places()) {
      count += failures.unreadableCount;
      if (failures.unreadableCount > 0) cause = failures.cause;
    }
    return { count, cause };
  }

  /** Whether a read error that began at this monotonic time counts as damage by now. */
  hasLasted(sinceMs: number): boolean {
    const fromMs = Math.max(sinceMs, this.#othersFailedAtMs);
    return this.#othersReadAtMs - fromMs >= limits.valueUnreadableMaxMs;
  }

  /** Called every second. `onFailure` is called for a bug. */
  tick(onFailure: (error: unknown) => void): void {
    if (this.#running !== undefined || this.#isStopped) return;
    const nowMs = this.#parts.clock.monotonicMs();
    const due = this.#parts.places().filter(({ failures }) => {
      const everyMs = failures.unreadableCount > 0 ? limits.valueRetryMs : limits.valueLostRetryMs;
      const retriedAtMs = this.#retriedAtMs.get(failures) ?? -Infinity;
      return failures.awaitedCount > 0 && nowMs - retriedAtMs >= everyMs;
    });
    if (due.length === 0) return;
    this.#running = this.#retryAll(due)
      .catch(onFailure)
      .finally(() => (this.#running = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #retryAll(places: readonly Place[]): Promise<void> {
    const { clock } = this.#parts;
    if (await this.#parts.canReadOthers()) this.#othersReadAtMs = clock.monotonicMs();
    else this.#othersFailedAtMs = clock.monotonicMs();
    for (const place of places) {
      this.#retriedAtMs.set(place.failures, clock.monotonicMs());
      await this.#retry(place);
    }
  }

  /** Begins with a few values, and continues while results change. A failing disk reads slowly. */
  async #retry(place: Place): Promise<void> {
    const { failures } = place;
    const unsettled = (): number => failures.awaitedCount + failures.unreadableCount;
    for (let count = limits.valueRetryCount; unsettled() > 0 && !this.#isStopped; count *= 2) {
      const before = unsettled();
      await this.#parts.read(place, failures.oldest(count));
      if (unsettled() >= before) return;
    }
  }
}
