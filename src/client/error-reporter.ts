/** Reports background errors to `onError` or the log, so that no worker fails silently. */
import { hasCode, TrubaError } from "../base/errors.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { Caller } from "./caller.ts";

/** Receives an error and its task or session, if there is one. */
export type OnError<Subject> = (error: unknown, subject: Subject | undefined) => unknown;

/** One log line per period, with a count: a handler may fail a thousand times a second. */
const quietMs = 10_000;

export class ErrorReporter<Subject> {
  readonly #caller: Caller;
  readonly #onError: OnError<Subject> | undefined;
  /** Names the queue or kind in the log. */
  readonly #label: string;
  #quietUntilMs = -Infinity;
  #suppressed = 0;
  #hasReportedMissing = false;
  readonly #warnedAtMs = new Map<string, number>();

  constructor(caller: Caller, of: string, onError: OnError<Subject> | undefined) {
    this.#caller = caller;
    this.#label = of;
    this.#onError = onError;
  }

  /** Reports that a handler failed, or that its task or session could not be settled. */
  failed(thrown: unknown, subject: Subject | undefined, facts: object): void {
    const error = this.#caller.stalls.explained(thrown);
    if (this.#onError !== undefined) {
      this.#callOnError(this.#onError, error, subject);
      return;
    }
    const nowMs = this.#caller.clock.monotonicMs();
    if (nowMs < this.#quietUntilMs) {
      this.#suppressed++;
      return;
    }
    const more = this.#suppressed === 0 ? {} : { failuresSinceTheLastLine: this.#suppressed };
    this.#suppressed = 0;
    this.#quietUntilMs = nowMs + quietMs;
    this.#warn(`the handler of ${this.#label} failed`, error, { ...facts, ...more });
  }

  /** Reports that a worker has stopped without the node's confirmation of finished work. */
  unconfirmed(cause: unknown, subject: Subject | undefined): void {
    const text = `the worker of ${this.#label} has stopped before the node confirmed its work, which may be delivered again: ${reasonOf(cause)}`;
    if (this.#onError === undefined) return this.warnRarely("unconfirmed", text);
    this.#callOnError(this.#onError, new TrubaError("UNKNOWNOUTCOME", text, { cause }), subject);
  }

  /** Warns that a handler is still running after its timeout. This bypasses `onError`. */
  overdue(): void {
    this.warnRarely(
      "overdue",
      `the handler of ${this.#label} is still running after its timeout, so concurrency may be exceeded; make it stop when its signal aborts`,
    );
  }

  /** Logs at most one line per period for each topic. */
  warnRarely(topic: string, text: string, pauseMs = quietMs): void {
    const nowMs = this.#caller.clock.monotonicMs();
    if (nowMs - (this.#warnedAtMs.get(topic) ?? -Infinity) < pauseMs) return;
    this.#warnedAtMs.set(topic, nowMs);
    this.#caller.logger.warn({}, text);
  }

  /** Reports that the worker waits for its queue or kind. */
  missing(error: Error): void {
    if (this.#hasReportedMissing) return;
    this.#hasReportedMissing = true;
    const text = `the handler of ${this.#label} is waiting: ${error.message}`;
    if (this.#onError !== undefined) this.#callOnError(this.#onError, error, undefined);
    else this.#caller.logger.warn({}, text);
  }

  /** The queue or kind exists, so it may go missing again. */
  found(): void {
    this.#hasReportedMissing = false;
  }

  /**
   * Reports the error that stopped the worker permanently. If the program cannot learn of it, it
   * becomes an unhandled rejection: a process without its worker must not look healthy.
   */
  ended(error: Error, isAwaited: boolean): void {
    if (this.#onError !== undefined) return this.#callOnError(this.#onError, error, undefined);
    this.#warn(`the handler of ${this.#label} has stopped`, error, {});
    // A program that is still starting its workers may have been told to shut down.
    if (!isAwaited && !hasCode(error, "CLOSED")) void Promise.reject(error);
  }

  #callOnError(onError: OnError<Subject>, error: unknown, subject: Subject | undefined): void {
    const failed = (again: unknown): void =>
      this.#warn(`onError of ${this.#label} failed`, again, { toldOf: error });
    try {
      const result = onError(error, subject);
      if (result instanceof Promise) result.catch(failed);
    } catch (again) {
      failed(again);
    }
  }

  #warn(what: string, error: unknown, facts: object): void {
    this.#caller.logger.warn({ ...facts, error }, `${what}: ${reasonOf(error)}`);
  }
}
