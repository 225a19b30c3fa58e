/**
 * Keeps the place of calls that cannot send their writes at once (P11): a schema is asynchronous, or
 * the call makes several requests. Later writes to the same targets wait here too.
 */
import { TrubaError } from "../base/errors.ts";
import type { Clock } from "../base/time/clock.ts";
import { WriteLines } from "./write-lines.ts";
import type { Target } from "./write-targets.ts";

export interface Turn {
  readonly signal?: AbortSignal | undefined;
  /** The write has waited for the earlier calls, and must not wait for the later ones. */
  readonly hasTurn?: boolean | undefined;
}

export class UnreadyCalls {
  readonly #lines = new WriteLines();
  readonly #parts: { readonly clock: Clock; readonly timeoutMs: number };

  constructor(parts: { readonly clock: Clock; readonly timeoutMs: number }) {
    this.#parts = parts;
  }

  get isEmpty(): boolean {
    return this.#lines.isEmpty;
  }

  hasAny(targets: readonly Target[]): boolean {
    return this.#lines.hasAny(targets);
  }

  /**
   * Limits the wait for a schema, which has no timeout of its own. Rejects with the signal's reason,
   * or with TrubaError NOCONNECTION.
   */
  checked<Value>(value: Value | Promise<Value>, signal?: AbortSignal): Value | Promise<Value> {
    if (!(value instanceof Promise)) return value;
    const { clock, timeoutMs } = this.#parts;
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const timer = clock.after(timeoutMs, () => {
      const text = `the value's asynchronous schema has not answered within ${timeoutMs} ms`;
      reject(new TrubaError("NOCONNECTION", text));
    });
    const abort = (): void => reject(signal?.reason);
    if (signal?.aborted === true) abort();
    signal?.addEventListener("abort", abort);
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", abort);
    };
    value.then(resolve, reject);
    promise.then(end, end);
    return promise;
  }

  /**
   * Calls `send` when `ready` has resolved and the earlier calls for these targets have been sent.
   * It must make its write at once, with the options that it gets. If `isLong`, it makes several
   * requests, and later writes wait for the last. `ready` must settle in time: see {@link checked}.
   */
  async inTurn<Ready, Options extends Turn, T>(
    targets: readonly Target[],
    ready: Ready | Promise<Ready>,
    options: Options,
    send: (ready: Ready, options: Options & Turn) => T | Promise<T>,
    isLong?: (ready: Ready) => boolean,
  ): Promise<T> {
    const lined = this.#lines.join(targets);
    try {
      const value = ready instanceof Promise ? await ready : ready;
      if (!lined.maySend) await lined.turn(options.signal);
      const result = send(value, { ...options, hasTurn: true });
      return isLong?.(value) === true ? await result : result;
    } finally {
      lined.leave();
    }
  }
}
