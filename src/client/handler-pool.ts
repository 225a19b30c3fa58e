/** The life cycle shared by queue workers and session handlers. */
import { offAbort, onAbort } from "../base/abort.ts";
import { captureContext, type InContext } from "../base/async-context.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { PlacedSet } from "../base/placed-set.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import { type Abortable, Attempt, type AttemptWatch } from "./attempt.ts";
import { Backoff, type BackoffOptions } from "./backoff.ts";
import { type Caller, type CallLimits, isNodeFull, isTriedAgain } from "./caller.ts";
import { ErrorReporter, type OnError } from "./error-reporter.ts";
import { type Duration, optionalMs } from "./duration.ts";
import type { Running } from "./feed-reader.ts";
import type { Isolation, Member, Suspect } from "./isolation.ts";
import { takeWorkerName } from "./named-workers.ts";
import { atLeastOne, functionGiven, nameGiven } from "./options.ts";
import { type StopOptions, stopTimeoutMs } from "./stop-options.ts";

export interface PoolOptions<Subject> {
  readonly name?: string | undefined;
  readonly concurrency?: number | undefined;
  readonly timeout?: Duration | undefined;
  readonly backoff?: BackoffOptions | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onError?: OnError<Subject> | undefined;
}

const byUser = "pause";
const forSuspect = "isolation";

export abstract class HandlerPool<Subject> implements AsyncDisposable, Running {
  static {
    guardMethods(this, "worker", {
      only: ["finished", "close", "pause", "resume", "setConcurrency"],
    });
  }

  protected readonly backoff: Backoff;
  protected readonly timeoutMs: number | undefined;
  /** Restores the context of the `work` call, since a delivery arrives in an unrelated one. */
  protected readonly inContext: InContext;
  protected readonly isolation: Isolation;
  readonly #member: Member;
  readonly #caller: Caller;
  readonly #name: string | undefined;
  #freeName: (() => void) | undefined;
  readonly #running: Set<Running>;
  readonly #signal: AbortSignal | undefined;
  readonly #reporter: ErrorReporter<Subject>;
  /** Aborted when the worker is closed while handlers are running. */
  readonly #closed = new AbortController();
  /** Aborted when the worker stops taking work. */
  readonly #stopped = new AbortController();
  /** The result of {@link finished}, once that was called. */
  #finished: Promise<void> | undefined;
  #onStop: (() => void) | undefined;
  #onEnd = (): void => {};
  /** Resolves once the worker has stopped, and holds nothing. */
  readonly #ended = new Promise<void>((resolve) => (this.#onEnd = resolve));
  readonly #watch: AttemptWatch = {
    attempts: new PlacedSet(),
    overdue: () => this.#reporter.overdue(),
  };
  /** The pool takes no work while any of these reasons holds. */
  readonly #suspensions = new Set<string>();
  #concurrency: number;
  #isTaking = true;
  /** Set once running handlers were aborted. */
  #isInterrupted = false;
  #failure: Error | undefined;

  /** `of` names the queue or kind in the log. */
  constructor(caller: Caller, running: Set<Running>, of: string, options: PoolOptions<Subject>) {
    this.#caller = caller;
    this.isolation = caller.isolation;
    this.#member = {
      of,
      isTaking: () => this.#isTaking,
      settled: () => this.givenBack(),
      follow: () => this.suspend(forSuspect, this.isolation.isPaused),
    };
    this.inContext = captureContext();
    this.#name = options.name === undefined ? undefined : nameGiven(options.name, "name");
    this.#running = running;
    this.#signal = options.signal;
    if (options.onError !== undefined) functionGiven(options.onError, "onError");
    this.#reporter = new ErrorReporter(caller, of, options.onError);
    this.backoff = Backoff.of(caller.random, options.backoff);
    this.#concurrency = atLeastOne(options.concurrency ?? 1, "concurrency");
    this.timeoutMs = optionalMs(options.timeout, "timeout");
  }

  /**
   * Stops taking work and waits for running handlers. The worker then holds nothing. Handlers that
   * outlast `timeout` are aborted, and their work goes back uncounted, or is dead if it has only one
   * attempt. Rejects if an error stopped the worker.
   *
   * It also waits up to 5 s for an absent node, and reports unconfirmed results to `onError`.
   * @example await worker.stop({ timeout: "20s" });
   */
  stop(options?: StopOptions): Promise<void>;
  stop(): Promise<void>;
  stop(...given: unknown[]): Promise<void> {
    const timeoutMs = stopTimeoutMs(given, "worker.stop", this.#caller.logger);
    this.#stopTaking();
    if (timeoutMs === undefined) return this.finished();
    const timer = this.#caller.clock.after(timeoutMs, () => this.#interrupt(timeoutMs));
    return this.finished().finally(() => timer.cancel());
  }

  /**
   * Resolves when the worker has stopped; rejects if an error stopped it. Without this call or
   * `onError`, that error is an unhandled rejection, which ends the process.
   * @example worker.finished().catch((error) => console.error("the worker failed", error));
   */
  finished(): Promise<void> {
    return (this.#finished ??= this.#finish());
  }

  /**
   * Stops immediately, aborts the signals of running handlers, and returns their work as a `stop`
   * does after its `timeout`. So another worker gets it even if a handler hangs.
   * @example worker.close();
   */
  close(): void {
    this.#abort(new TrubaError("CLOSED", "the database was closed"));
  }

  /**
   * Starts no more work in this worker until `resume`. Running handlers and steps finish, and work
   * that has not begun goes back uncounted.
   * @example worker.pause();
   */
  pause(): void {
    this.suspend(byUser, true);
    this.isolation.recheck();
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
    this.checkConcurrency(atLeastOne(concurrency, "concurrency"));
    this.#concurrency = concurrency;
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
  /** Resolves when the work that was prefetched, or on its way, is back at the node. */
  protected abstract givenBack(): Promise<void>;

  /** Throws TrubaError BADVALUE if the subclass has a lower limit. */
  protected checkConcurrency(_concurrency: number): void {}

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

  /** The reason of the `close`, or of the stop that has timed out. */
  protected get closedBy(): unknown {
    return this.#closed.signal.reason;
  }

  /** Called by the subclass once it is constructed. */
  protected start(): void {
    this.#running.add(this);
    this.isolation.join(this.#member);
    if (this.isolation.isPaused) this.#member.follow();
    if (this.#name !== undefined) {
      const named = { of: this.#member.of, places: this.#caller.places, stop: this.#stopTaking };
      this.#freeName = takeWorkerName(this.#name, named);
    }
    if (this.#signal?.aborted === true) this.#stopTaking();
    else onAbort(this.#signal, this.#stopTaking);
  }

  /** @internal A step that was given up still has its attempt. */
  get handlersCount(): number {
    return this.isWorking() ? this.#watch.attempts.size : 0;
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

  /** Starts an attempt that aborts when any of `holders` aborts or the worker is closed. */
  protected attempt(holders: readonly Abortable[], timeoutMs = this.timeoutMs): Attempt {
    return new Attempt(this.#caller.clock, timeoutMs, [...holders, this.#closed], this.#watch);
  }

  /** Like {@link attempt}, for work that waits for another attempt, which has the timeout. */
  protected waitingAttempt(holder: Abortable): Attempt {
    return new Attempt(this.#caller.clock, undefined, [holder, this.#closed]);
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

  /** Reports that the queue or kind does not exist, once until {@link awaitSource} has found it. */
  protected reportMissing(error: Error): void {
    this.inContext(() => this.#reporter.missing(error));
  }

  /**
   * Repeats `find` for as long as the queue or kind is missing, or the node is absent or full.
   * Rejects with any other error, or when the worker stops.
   */
  protected async awaitSource<T>(find: (limited: CallLimits) => Promise<T>): Promise<T> {
    const { signal } = this.#stopped;
    for (let failures = 1; ; failures++)
      try {
        const found = await find({ signal });
        this.#reporter.found();
        return found;
      } catch (error) {
        if (signal.aborted || !(error instanceof TrubaError)) throw error;
        if (error.code === "NOQUEUE" || error.code === "NOKIND") this.reportMissing(error);
        else if (!(isNodeFull(error) || isTriedAgain(error))) throw error;
        await this.#caller.pause(this.#caller.waitMs(failures, error), signal);
      }
  }

  protected fail(error: Error): void {
    if (!this.#isTaking) return;
    this.#failure = error;
    this.inContext(() => this.#reporter.ended(error, this.#finished !== undefined));
    this.#stopTaking();
  }

  protected maybeFinish(): void {
    if (this.#isTaking || this.isBusy()) return;
    this.isolation.leave(this.#member);
    // An interrupted handler may have begun to write its result.
    const written = this.#isInterrupted && this.#caller.resultsWritten();
    void Promise.all([this.givenBack(), written]).then(() => {
      this.#running.delete(this);
      this.#onEnd();
    });
  }

  #abort(reason: TrubaError): void {
    this.#stopTaking();
    this.stopRenewals();
    this.#closed.abort(reason);
    const { attempts } = this.#watch;
    if (attempts.size === 0) return;
    this.#isInterrupted = true;
    // Handlers get one turn to react to their signals.
    this.#caller.clock.soon(() => {
      for (const attempt of attempts) attempt.interrupt(reason);
    });
  }

  #interrupt(timeoutMs: number): void {
    if (this.#watch.attempts.size === 0) return;
    const text = `the worker of ${this.#member.of} aborts its running handlers, because its stop has taken ${timeoutMs} ms`;
    this.warnRarely("stop", text);
    this.#abort(new TrubaError("CLOSED", text));
  }

  /** Writes that outlast the wait go on, because the program may keep its database open. */
  async #finish(): Promise<void> {
    if (this.#isTaking) await new Promise<void>((resolve) => (this.#onStop = resolve));
    const isWorking = (): boolean => !this.#isInterrupted && this.isWorking();
    if (!(await this.#caller.stopWait.until(this.#ended, isWorking)) && this.isBusy()) {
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
    this.#stopped.abort();
    this.#freeName?.();
    offAbort(this.#signal, this.#stopTaking);
    this.unsubscribe();
    this.isolation.stopped(this.#member);
    this.#onStop?.();
    this.maybeFinish();
  };
}
