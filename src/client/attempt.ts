/** A handler's work on one delivery or step, with its only abort signal. */
import { offAbort, onAbort } from "../base/abort.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Placed, PlacedSet } from "../base/placed-set.ts";
import { handlerTimeoutText } from "../protocol/reason.ts";
import { TimeoutError } from "./workflows/errors.ts";

/** The second argument of a handler. */
export interface HandlerContext {
  /** Aborted on timeout, when the work is lost or cancelled, and when the worker is closed. */
  readonly signal: AbortSignal;
}

/** Has an abort signal, which may be created lazily. */
export interface Abortable {
  readonly signal: AbortSignal;
}

/** The abort reason for a handler that took too long. */
export class HandlerTimeout extends TimeoutError {
  constructor(timeoutMs: number) {
    super(handlerTimeoutText(timeoutMs));
  }
}

/** The worker for which attempts run. */
export interface AttemptWatch {
  /** The attempts that have not ended. */
  readonly attempts: PlacedSet<Attempt>;
  /** A handler ignores its timeout. */
  overdue(): void;
}

export class Attempt implements HandlerContext, Placed {
  place = 0;
  readonly #clock: Clock;
  readonly #timeoutMs: number | undefined;
  readonly #sources: readonly Abortable[];
  readonly #watch: AttemptWatch | undefined;
  #controller: AbortController | undefined;
  /** Removes the listeners from the sources, which outlive the attempt. Absent after its end. */
  #detach: (() => void)[] | undefined = [];
  #interruptedBy: Error | undefined;
  #timer: Timer | undefined;
  #reject: ((error: Error) => void) | undefined;

  /** The signals of `sources` are read only when the handler reads its own. */
  constructor(
    clock: Clock,
    timeoutMs: number | undefined,
    sources: readonly Abortable[],
    watch?: AttemptWatch,
  ) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#sources = sources;
    this.#watch = watch;
    watch?.attempts.add(this);
  }

  get signal(): AbortSignal {
    if (this.#controller !== undefined) return this.#controller.signal;
    const controller = new AbortController();
    this.#controller = controller;
    if (this.#interruptedBy !== undefined) controller.abort(this.#interruptedBy);
    for (const { signal } of this.#sources) {
      const abort = (): void => controller.abort(signal.reason);
      if (signal.aborted) abort();
      else if (this.#detach !== undefined) {
        onAbort(signal, abort);
        this.#detach.push(() => offAbort(signal, abort));
      }
    }
    return controller.signal;
  }

  get timedOut(): boolean {
    return this.#interruptedBy instanceof HandlerTimeout;
  }

  /** Settles like the handler, unless it is interrupted. Each call has the whole timeout. */
  run<T>(handler: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#interruptedBy !== undefined) throw this.#interruptedBy;
      this.#reject = reject;
      const timeoutMs = this.#timeoutMs;
      if (timeoutMs !== undefined)
        this.#timer = this.#clock.after(timeoutMs, () => this.#timeOut(timeoutMs));
      const handled = Promise.resolve(handler());
      if (timeoutMs !== undefined) {
        const cancel = (): void => this.#timer?.cancel();
        handled.then(cancel, cancel);
      }
      handled.then(resolve, reject);
    });
  }

  /** Makes {@link run} reject, although the handler may go on. */
  interrupt(error: Error): void {
    this.#interruptedBy ??= error;
    this.#reject?.(error);
    // Give the work back first, so that a handler that ignores the signal finds it gone.
    this.#clock.soon(() => this.#controller?.abort(error));
  }

  end(): void {
    if (!this.timedOut) this.#timer?.cancel();
    this.#watch?.attempts.delete(this);
    for (const detach of this.#detach ?? []) detach();
    this.#detach = this.#reject = undefined;
  }

  #timeOut(timeoutMs: number): void {
    const watch = this.#watch;
    this.interrupt(new HandlerTimeout(timeoutMs));
    this.#timer = watch && this.#clock.after(limits.timeoutGraceMs, () => watch.overdue());
  }
}

/** The time until a monotonic deadline: at least 1 ms, or `undefined` if there is none. */
export function timeLeftMs(clock: Clock, deadlineMs: number): number | undefined {
  if (deadlineMs === Infinity) return undefined;
  return Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()));
}
