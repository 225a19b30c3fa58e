/** Repeats the calls of a store that fail with NOCONNECTION, for work that is costly to restart. */
import { TrubaError } from "../errors.ts";
import { limits } from "../limits.ts";
import { backoffDelayMs, backoffRange } from "../time/backoff-range.ts";
import type { Clock } from "../time/clock.ts";
import { pause } from "../time/pause.ts";
import type { ListOptions, ObjectStore } from "./object-store.ts";

export function retryDelayMs(failuresCount: number): number {
  const range = backoffRange(limits.archiveRetryFirstMs, limits.archiveRetryMaxMs);
  return backoffDelayMs(range, failuresCount, 1);
}

/** Its pauses do not keep the process alive. */
export class RetryingStore implements ObjectStore {
  readonly name: string;
  readonly #store: ObjectStore;
  readonly #clock: Clock;

  constructor(store: ObjectStore, clock: Clock) {
    this.name = store.name;
    this.#store = store;
    this.#clock = clock;
  }

  /** The result is also `false` if an earlier attempt has stored the object. */
  create(key: string, bytes: Buffer, signal?: AbortSignal): Promise<boolean> {
    return this.#repeat(() => this.#store.create(key, bytes, signal), signal);
  }

  get(key: string, signal?: AbortSignal): Promise<Buffer | undefined> {
    return this.#repeat(() => this.#store.get(key, signal), signal);
  }

  delete(key: string, signal?: AbortSignal): Promise<void> {
    return this.#repeat(() => this.#store.delete(key, signal), signal);
  }

  async *list(folder: string, { after, signal }: ListOptions = {}): AsyncGenerator<string> {
    let last = after;
    for (let failuresCount = 1; ; failuresCount++) {
      try {
        for await (last of this.#store.list(folder, { after: last, signal })) {
          failuresCount = 1;
          yield last;
        }
        return;
      } catch (error) {
        await this.#pauseAfter(error, failuresCount, signal);
      }
    }
  }

  async #repeat<T>(call: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    for (let failuresCount = 1; ; failuresCount++) {
      try {
        return await call();
      } catch (error) {
        await this.#pauseAfter(error, failuresCount, signal);
      }
    }
  }

  #pauseAfter(error: unknown, count: number, signal: AbortSignal | undefined): Promise<void> {
    const mayPass = error instanceof TrubaError && error.code === "NOCONNECTION";
    if (!mayPass || count >= limits.archiveAttemptsMaxCount) throw error;
    return pause(this.#clock, retryDelayMs(count), signal);
  }
}
