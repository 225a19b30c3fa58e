/** Waiters for a condition that may take long: a final verdict, or the cut of an eviction. */
import { offAbort, onAbort } from "../base/abort.ts";
import { asError } from "../base/errors.ts";

interface ConditionWaiter {
  readonly check: () => void;
  readonly fail: (reason: unknown) => void;
}

export class WaitQueue {
  readonly #waiters = new Set<ConditionWaiter>();

  get size(): number {
    return this.#waiters.size;
  }

  /** Resolves at the first {@link check} for which `poll` returns a value. Rejects on abort. */
  wait<T>(poll: () => T | undefined, signal: AbortSignal | undefined): Promise<T> {
    return new Promise((resolve, reject) => {
      const abort = (): void => waiter.fail(signal?.reason);
      const leave = (): void => {
        this.#waiters.delete(waiter);
        offAbort(signal, abort);
      };
      const waiter: ConditionWaiter = {
        check() {
          const value = poll();
          if (value === undefined) return;
          leave();
          resolve(value);
        },
        fail(reason) {
          leave();
          reject(asError(reason));
        },
      };
      this.#waiters.add(waiter);
      if (signal?.aborted === true) abort();
      else onAbort(signal, abort);
    });
  }

  check(): void {
    for (const { check } of this.#waiters) check();
  }

  fail(error: Error): void {
    for (const { fail } of this.#waiters) fail(error);
  }
}
