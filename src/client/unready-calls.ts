/**
 * Keeps the place of calls that cannot send their writes at once (P11): a schema is asynchronous, or
 * the call makes several requests. Later writes to the same targets wait here too.
 */
import { TrubaError } from "../base/errors.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { type LinedWrite, WriteLines } from "./write-lines.ts";
import type { Target } from "./write-targets.ts";

export interface Turn {
  readonly signal?: AbortSignal | undefined;
  /** The write has waited for the earlier calls, and must not wait for the later ones. */
  readonly hasTurn?: boolean | undefined;
}

export class UnreadyCalls {
  readonly #lines = new WriteLines();
  readonly #parts: { readonly clock: Clock; readonly timeoutMs: number };
  /** The calls of several requests that are running. Each request has a timeout of its own. */
  #runningCount = 0;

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
   * Calls `send` when `ready` has resolved and the earlier calls for these targets have been sent.
   * It must make its write at once, with the options that it gets. If `isLong`, it makes several
   * requests, and later writes wait for the last.
   */
  async inTurn<Ready, Options extends Turn, T>(
    targets: readonly Target[],
    ready: Ready | Promise<Ready>,
    options: Options,
    send: (ready: Ready, options: Options & Turn) => T | Promise<T>,
    isLong?: (ready: Ready) => boolean,
  ): Promise<T> {
    const lined = this.#lines.join(targets);
    let isRunning = false;
    try {
      const value = ready instanceof Promise ? await ready : ready;
      if (!lined.maySend) await this.#wait(lined, options.signal);
      const result = send(value, { ...options, hasTurn: true });
      if (isLong?.(value) !== true) return result;
      isRunning = true;
      this.#runningCount++;
      return await result;
    } finally {
      if (isRunning) this.#runningCount--;
      lined.leave();
    }
  }

  /** A schema has no timeout, and may even await this write. So this wait has one. */
  #wait(lined: LinedWrite, signal: AbortSignal | undefined): Promise<void> {
    const { clock, timeoutMs } = this.#parts;
    let timer: Timer;
    const overdue = new Promise<never>((_, reject) => {
      const check = (): void => {
        if (this.#runningCount > 0) return void (timer = clock.after(timeoutMs, check));
        const text = `not sent: an earlier write to the same target was not ready within ${timeoutMs} ms; its asynchronous schema may be hanging`;
        reject(new TrubaError("NOCONNECTION", text));
      };
      timer = clock.after(timeoutMs, check);
    });
    return Promise.race([lined.turn(signal), overdue]).finally(() => timer.cancel());
  }
}
