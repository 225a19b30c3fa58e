/** The life cycle shared by queue workers and session handlers. */
import { offAbort, onAbort } from "../base/abort.ts";
import { captureContext, type InContext } from "../base/async-context.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import type { Logger } from "../base/logger.ts";
import { type Abortable, Attempt } from "./attempt.ts";
import { Backoff, type BackoffOptions } from "./backoff.ts";
import type { Caller } from "./caller.ts";
import { ErrorReporter, type OnError } from "./error-reporter.ts";
import { type Duration, optionalMs } from "./duration.ts";
import type { Running } from "./feed-reader.ts";
import type { Isolation, Member, Suspect } from "./isolation.ts";
import { takeWorkerName } from "./named-workers.ts";
import { atLeastOne, functionGiven, nameGiven } from "./options.ts";
import type { StopWait } from "./stop-wait.ts";

export interface PoolOptions<Subject> {
  readonly name?: string;
  readonly concurrency?: number;
  readonly timeout?: Duration;
  readonly backoff?: BackoffOptions;
  readonly signal?: AbortSignal;
  readonly onError?: OnError<Subject>;
}

const byUser = "pause";
const forSuspect = "isolation";

export abstract class HandlerPool<Subject> implements AsyncDisposable, Running {
  static {
    guardMethods(this, "worker", {
      only: ["stop", "finished", "close", "pause", "resume", "setConcurrency"],
    });
  }

  protected readonly backoff: Backoff;
  /** Restores the context of the `work` call, since a delivery arrives in an unrelated one. */
  protected readonly inContext: InContext;
  protected readonly isolation: Isolation;
  readonly #member: Member;
  readonly #logger: Logger;
  readonly #name: string | undefined;
  #freeName: (() => void) | undefined;
  readonly #clock: Clock;
  readonly #stopWait: StopWait;
  readonly #running: Set<Running>;
  readonly #signal: AbortSignal | undefined;
  readonly #reporter: ErrorReporter<Subject>;
  readonly #timeoutMs: number | undefined;
  /** Aborted when the database is closed while handlers are running. */
  readonly #closed = new AbortController();
  /** The result of {@link finished}, once that was called. */
  #finished: Promise<void> | undefined;
  #onStop: (() => void) | undefined;
  #onIdle: (() => void) | undefined;
  readonly #onOverdue = (): void => this.#reporter.overdue();
  /** The pool takes no work while any of these reasons holds. */
  readonly #suspensions = new Set<string>();
  #concurrency: number;
  #isTaking = true;
  #failure: Error | undefined;

  /** `of` names the queue or kind in the log. */
  constructor(caller: Caller, running: Set<Running>, of: string, options: PoolOptions<Subject>) {
    this.#clock = caller.clock;
    this.#stopWait = caller.stopWait;
    this.#logger = caller.logger;
    this.isolation = caller.isolation;
    this.#member = {
      of,
      isTaking: () => this.#isTaking,
      settled: async () => this.givenBack?.(),
      follow: () => this.suspend(forSuspect, this.isolation.pauses(this.#member)),
    };
    this.inContext = captureContext();
    this.#name = options.name === undefined ? undefined : nameGiven(options.name, "name");
    this.#running = running;
    this.#signal = options.signal;
    if (options.onError !== undefined) functionGiven(options.onError, "onError");
    this.#reporter = new ErrorReporter(caller, of, options.onError);
    this.backoff = Backoff.of(caller.random, options.backoff);
    this.#concurrency = atLeastOne(options.concurrency ?? 1, "concurrency");
    this.#timeoutMs = optionalMs(options.timeout, "timeout");
  }

  /**
   * Stops taking work and waits for running handlers. Rejects if an error stopped the worker.
   *
   * It then waits up to 5 s for an absent node, and reports unconfirmed results to `onError`.
   * @example await worker.stop(); // at SIGTERM and SIGINT, before db.close()
   */
  stop(): Promise<void> {
    this.#stopTaking();
    return this.finished();
  }

  /**
   * Resolves when the worker has stopped; rejects if an error stopped it.
   * @example worker.finished().catch((error) => console.error("the worker failed", error));
   */
  finished(): Promise<void> {
    return (this.#finished ??= this.#finish());
  }

  /**
   * Stops immediately and aborts the signals of running handlers. Their work is no longer kept
   * alive, so another worker gets it even if a handler hangs.
   * @example worker.close();
   */
  close(): void {
    this.#stopTaking();
    this.stopRenewals();
    this.#closed.abort(new TrubaError("CLOSED", "the database was closed"));
  }

  /**
   * Starts no more work in this worker until `resume`. Running handlers and steps finish, and work
   * that has not begun goes back uncounted.
   * @example worker.pause();
   */
  pause(): void {
    this.suspend(byUser, true);
  }

  /**
   * Takes work again after `pause`. A stopped worker stays stopped.
   * @example worker.resume();
   */
  resume(): void {
    this.suspend(byUser, false);
  }

  /**
   * Changes the maximum number of handlers. Running ones finish. Throws TrubaError BADVALUE unless
   * it is a whole number from 1 to 10,000.
   * @example worker.setConcurrency(8);
   */
  setConcurrency(concurrency: number): void {
    const before = this.#concurrency;
    this.#concurrency = atLeastOne(concurrency, "concurrency");
    if (concurrency < before) this.stopDeliveries();
    if (this.mayStart) this.takeWork();
  }

  /** The maximum number of handlers running at a time. */
  get concurrency(): number {
    return this.#concurrency;
  }

  /** True between `pause` and `resume`. */
  get isPaused(): boolean {
    return this.#suspensions.has(byUser);
  }

  /** Same as {@link stop}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  protected abstract isBusy(): boolean;
  /** Whether a handler is running. A pool that is busy without one waits for the node. */
  protected abstract isWorking(): boolean;
  /** Subscribes unless it has, and fills the free handlers. */
  protected abstract takeWork(): void;
  /** Closes the subscription, if any, and gives back the work that has not begun. */
  protected abstract stopDeliveries(): void;
  /** Called once, when the pool stops for good. */
  protected abstract unsubscribe(): void;
  protected abstract stopRenewals(): void;
  /** Resolves when prefetched work has been returned to the node. */
  protected givenBack?(): Promise<void>;

  protected get isTaking(): boolean {
    return this.#isTaking;
  }

  /** Whether the pool is neither stopped nor suspended. */
  protected get mayStart(): boolean {
    return this.#isTaking && this.#suspensions.size === 0;
  }

  /** Sets or clears one reason to take no work. The pool continues once no reason is left. */
  protected suspend(reason: string, isSuspended: boolean): void {
    if (isSuspended) this.#suspensions.add(reason);
    else this.#suspensions.delete(reason);
    if (this.mayStart) this.takeWork();
    else this.stopDeliveries();
  }

  protected get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Called by the subclass once it is constructed. */
  protected start(): void {
    this.#running.add(this);
    this.isolation.join(this.#member);
    if (this.isolation.pauses(this.#member)) this.#member.follow();
    if (this.#name !== undefined) {
      const named = { name: this.#name, of: this.#member.of };
      this.#freeName = takeWorkerName(named, this.#stopTaking, this.#logger);
    }
    if (this.#signal?.aborted === true) this.#stopTaking();
    else onAbort(this.#signal, this.#stopTaking);
  }

  /** Whether ordinary work should end soon, because a suspect waits for that. */
  protected get yieldsToSuspect(): boolean {
    return this.#suspensions.has(forSuspect);
  }

  /** See {@link Isolation.run}. */
  protected runAlone(suspect: Suspect): Promise<void> {
    const mayStart = (): boolean => !this.isPaused && suspect.mayStart();
    return this.isolation.run(this.#member, { ...suspect, mayStart });
  }

  /** Starts an attempt that aborts when any of `holders` aborts or the database is closed. */
  protected attempt(holders: readonly Abortable[], timeoutMs = this.#timeoutMs): Attempt {
    return new Attempt(this.#clock, timeoutMs, [...holders, this.#closed], this.#onOverdue);
  }

  protected report(error: unknown, subject: Subject | undefined, facts: object): void {
    // Failures are expected once the database is closed.
    if (!this.isClosed) this.#reporter.failed(error, subject, facts);
  }

  /** Reports that the outcome of a finished handler was not stored, even after `close`. */
  protected reportUnconfirmed(error: unknown, subject: Subject | undefined): void {
    this.#reporter.unconfirmed(error, subject);
  }

  protected warnRarely(topic: string, text: string, pauseMs?: number): void {
    this.#reporter.warnRarely(topic, text, pauseMs);
  }

  /** Reports, once, that the queue or kind does not exist yet. */
  protected reportMissing(error: Error): void {
    this.inContext(() => this.#reporter.missing(error));
  }

  protected fail(error: Error): void {
    if (!this.#isTaking) return;
    this.#failure = error;
    this.inContext(() => this.#reporter.ended(error));
    this.#stopTaking();
  }

  protected maybeFinish(): void {
    if (this.#isTaking || this.isBusy()) return;
    this.#running.delete(this);
    this.isolation.leave(this.#member);
    this.#onIdle?.();
  }

  /** Writes that outlast the wait go on, because the program may keep its database open. */
  async #finish(): Promise<void> {
    if (this.#isTaking) await new Promise<void>((resolve) => (this.#onStop = resolve));
    const idle = new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.maybeFinish();
    const settled = idle.then(() => this.givenBack?.());
    if (!(await this.#stopWait.until(settled, () => this.isWorking())) && this.isBusy()) {
      const cause = new TrubaError(
        "NOCONNECTION",
        `no response within ${limits.clientStopMaxMs} ms`,
      );
      this.inContext(() => this.reportUnconfirmed(cause, undefined));
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  readonly #stopTaking = (): void => {
    if (!this.#isTaking) return;
    this.#isTaking = false;
    this.#freeName?.();
    offAbort(this.#signal, this.#stopTaking);
    this.unsubscribe();
    this.isolation.stopped(this.#member);
    this.#onStop?.();
    this.maybeFinish();
  };
}
