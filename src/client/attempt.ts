/** One run of a user's handler. Its signal aborts on a lost lease or epoch, close or timeout. */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import { TimeoutError } from "./workflows/errors.ts";

/** The second argument of a handler. */
export interface HandlerContext {
  /** Aborted on timeout, when the work is lost or cancelled, and when the database is closed. */
  readonly signal: AbortSignal;
}

/** Has an abort signal, which may be created lazily. */
export interface Abortable {
  readonly signal: AbortSignal;
}

/** The abort reason for a handler that took too long. */
export class HandlerTimeout extends TimeoutError {
  constructor(timeoutMs: number) {
    super(`the handler took longer than ${timeoutMs} ms`);
  }
}

export class Attempt implements HandlerContext {
  readonly #sources: readonly Abortable[];
  #controller: AbortController | undefined;
  /** Removes the listeners from the sources, which outlive the attempt. */
  #detach: (() => void)[] = [];
  #ended: Error | undefined;
  readonly #timer: Timer | undefined;
  #timedOut: ((error: HandlerTimeout) => void) | undefined;
  #isRunning = false;

  /**
   * The signals of `sources` are read only when the handler reads its own. `onOverdue` is called
   * if the handler ignores its timeout.
   */
  constructor(
    clock: Clock,
    timeoutMs: number | undefined,
    sources: readonly Abortable[],
    onOverdue?: () => void,
  ) {
    this.#sources = sources;
    if (timeoutMs === undefined) return;
    this.#timer = clock.after(timeoutMs, () => {
      const error = new HandlerTimeout(timeoutMs);
      this.#ended = error;
      this.#timedOut?.(error);
      // Give the work back first, so that a handler that ignores the signal finds it gone.
      clock.soon(() => this.#controller?.abort(error));
      if (onOverdue !== undefined)
        clock.after(limits.timeoutGraceMs, () => this.#isRunning && onOverdue());
    });
  }

  get signal(): AbortSignal {
    if (this.#controller !== undefined) return this.#controller.signal;
    const controller = new AbortController();
    this.#controller = controller;
    if (this.#ended !== undefined) controller.abort(this.#ended);
    for (const { signal } of this.#sources) {
      const abort = (): void => controller.abort(signal.reason);
      if (signal.aborted) abort();
      else {
        onAbort(signal, abort);
        this.#detach.push(() => offAbort(signal, abort));
      }
    }
    return controller.signal;
  }

  /** Resolves with the handler's result, or rejects with HandlerTimeout. */
  async run<T>(handler: () => T | Promise<T>): Promise<T> {
    if (this.#timer === undefined) return await handler();
    return new Promise((resolve, reject) => {
      this.#timedOut = reject;
      // A handler that throws before its first await rejects as well.
      this.#isRunning = true;
      new Promise<T>((settle) => settle(handler()))
        .then(resolve, reject)
        .finally(() => (this.#isRunning = false));
    });
  }

  get timedOut(): boolean {
    return this.#ended !== undefined;
  }

  end(): void {
    this.#timer?.cancel();
    this.#timedOut = undefined;
    // A handler that timed out may still run, so its listeners stay.
    if (!this.timedOut) for (const detach of this.#detach.splice(0)) detach();
  }
}
