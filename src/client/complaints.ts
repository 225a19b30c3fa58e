/** Reports background errors to `onError` or the log, so that no worker fails silently. */
import { reasonOf } from "../protocol/reason.ts";
import type { Caller } from "./caller.ts";

/** Receives an error and its task or session, if there is one. */
export type OnError<Subject> = (error: unknown, subject: Subject | undefined) => unknown;

/** One log line per period, with a count: a handler may fail a thousand times a second. */
const quietMs = 10_000;

export class Complaints<Subject> {
  readonly #caller: Caller;
  readonly #onError: OnError<Subject> | undefined;
  /** Names the queue or kind in the log. */
  readonly #of: string;
  #quietUntilMs = -Infinity;
  #untold = 0;
  #overdueQuietUntilMs = -Infinity;

  constructor(caller: Caller, of: string, onError: OnError<Subject> | undefined) {
    this.#caller = caller;
    this.#of = of;
    this.#onError = onError;
  }

  /** One run failed, or could not be settled. */
  failed(error: unknown, subject: Subject | undefined, facts: object): void {
    if (this.#onError !== undefined) {
      this.#hear(this.#onError, error, subject);
      return;
    }
    const nowMs = this.#caller.clock.monotonicMs();
    if (nowMs < this.#quietUntilMs) {
      this.#untold++;
      return;
    }
    const more = this.#untold === 0 ? {} : { failuresSinceTheLastLine: this.#untold };
    this.#untold = 0;
    this.#quietUntilMs = nowMs + quietMs;
    this.#warn(`the handler of ${this.#of} failed`, error, { ...facts, ...more });
  }

  /** A handler still runs after its timeout. This is no error of a task, so it is always logged. */
  overdue(): void {
    const nowMs = this.#caller.clock.monotonicMs();
    if (nowMs < this.#overdueQuietUntilMs) return;
    this.#overdueQuietUntilMs = nowMs + quietMs;
    this.#caller.logger.warn(
      {},
      `the handler of ${this.#of} still runs after its timeout, so more than its concurrency may run at once; make it stop when its signal aborts`,
    );
  }

  /** It has ended and does nothing more. */
  ended(error: Error): void {
    if (this.#onError !== undefined) this.#hear(this.#onError, error, undefined);
    else this.#warn(`the handler of ${this.#of} has ended`, error, {});
  }

  #hear(onError: OnError<Subject>, error: unknown, subject: Subject | undefined): void {
    const failed = (again: unknown): void =>
      this.#warn(`onError of ${this.#of} failed`, again, { toldOf: error });
    try {
      const heard = onError(error, subject);
      if (heard instanceof Promise) heard.catch(failed);
    } catch (again) {
      failed(again);
    }
  }

  #warn(what: string, error: unknown, facts: object): void {
    this.#caller.logger.warn({ ...facts, error }, `${what}: ${reasonOf(error)}`);
  }
}
