/** Runs the step attempts of one run, and turns their outcomes into history events. */
import { assert } from "../../../../base/assert.ts";
import { errorText, TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import type { Timer } from "../../../../base/time/clock.ts";
import { warnOfSurplus } from "../../../../base/surplus-arguments.ts";
import { type CallName, labelOfCall } from "../../../../protocol/workflow-history.ts";
import type { RunningStep } from "../../../../protocol/results/workflow-results.ts";
import { type Abortable, type Attempt, HandlerTimeout } from "../../../attempt.ts";
import type { Caller } from "../../../caller.ts";
import { FatalError } from "../../../fatal-error.ts";
import { jsonText } from "../../../json-value.ts";
import { inCallContext, inStepSpan } from "../../../traced-caller.ts";
import { type Call, stopperOf } from "../calls/call-tree.ts";
import { callText, type Retries, type StepAsk } from "../calls/asks.ts";
import { lastAttempt } from "../calls/exhaustion.ts";
import type { CallOutcome } from "../history/event-encoder.ts";
import { recordedError } from "../calls/recorded-error.ts";
import { withGetter } from "../calls/shared-getter.ts";
import { AttemptOutput, type OutputWriter } from "./step-output.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import type { Turns } from "../history/turns.ts";
import type { Wakeup } from "./wakeup.ts";
import { checkValueSize } from "../../value-size.ts";

interface StepsParts {
  readonly caller: Caller;
  readonly id: string;
  readonly held: Abortable;
  readonly turns: Turns;
  readonly keys: RunKeys;
  readonly output: OutputWriter;
  readonly wakeup: Wakeup;
  attempt(holders: readonly Abortable[], timeoutMs: number | undefined): Attempt;
  /** See `SessionKeeper.startHandler`. */
  starting(timeoutMs: number): void;
  report(error: unknown, call: CallName): void;
}

export interface EndedAttempt {
  readonly call: Call<StepAsk>;
  readonly happened: CallOutcome;
  /** What it threw. */
  readonly error?: unknown;
  /** The step is done, but its result cannot be recorded. */
  readonly unrecordable?: TrubaError;
  readonly wasAborted?: boolean;
  readonly wasGivenUp?: true;
  /** Set if it has called `emit`. */
  readonly output?: AttemptOutput | undefined;
}

interface RunningAttempt {
  readonly startedAtMs: number;
  /** Node creates the controller's signal lazily. */
  readonly controller: AbortController;
  wasAborted: boolean;
  hasEnded: boolean;
  output?: AttemptOutput;
  graceTimer?: Timer;
  /** When that timer fires, by the monotonic clock. */
  graceEndsAtMs?: number;
}

export class Steps {
  /** A step stays here until `takeEnded` returns it, so that it cannot start twice. */
  readonly running = new Map<Call, RunningAttempt>();
  readonly #parts: StepsParts;
  readonly #ended: EndedAttempt[] = [];
  /** The log time by which all steps have timed out that have run together. */
  #timesOutAtMs = 0;

  constructor(parts: StepsParts) {
    this.#parts = parts;
  }

  /** Whether the code of a step is running, and has not been given up. */
  get isWorking(): boolean {
    return this.running.size > this.#ended.length;
  }

  /** Whether an attempt has succeeded that {@link takeEnded} has not returned yet. */
  get hasResult(): boolean {
    return this.#ended.some(({ happened }) => happened.event === "done");
  }

  start(call: Call<StepAsk>): void {
    assert(!this.running.has(call), "two attempts of a step run together");
    assert(call.state === "active", "a step starts that is deferred or has ended");
    assert(stopperOf(call) === undefined, "a step starts while it is being stopped");
    const controller = new AbortController();
    const running = {
      startedAtMs: this.#parts.turns.nowMs,
      controller,
      wasAborted: false,
      hasEnded: false,
    };
    const timesOutAtMs = running.startedAtMs + (call.timeoutMs ?? Infinity);
    this.#timesOutAtMs = Math.max(this.isWorking ? this.#timesOutAtMs : 0, timesOutAtMs);
    this.#parts.starting(this.#timesOutAtMs - running.startedAtMs);
    this.running.set(call, running);
    const attempt = inCallContext(this.#parts.caller, call.inContext, () =>
      this.#attempt(call, running),
    );
    void attempt.then((ended) => {
      if (!running.hasEnded) return this.#end(running, ended);
      if (ended.happened.event !== "done") return;
      const text = `${callText(call)} has finished after it was given up, so its result is discarded; its effect may remain`;
      this.#parts.report(new Error(text), call);
    });
  }

  /** The first steps among those that run and those about to, as a turn names them. */
  describe(starting: readonly Call[]): RunningStep[] {
    const nowMs = this.#parts.turns.nowMs;
    const calls = [
      ...this.running.keys(),
      ...starting.filter(({ type }) => type === "step" || type === "undo"),
    ];
    return calls.slice(0, limits.runningStepsMaxCount).map((call) => ({
      type: call.type,
      name: labelOfCall(call),
      attempt: call.attempts + 1,
      startedAtMs: this.running.get(call)?.startedAtMs ?? nowMs,
    }));
  }

  /** The oldest attempt that has ended and was not taken before. */
  takeEnded(): EndedAttempt | undefined {
    const ended = this.#ended.shift();
    if (ended !== undefined) this.running.delete(ended.call);
    return ended;
  }

  /** Aborts a step's signal, and gives the step up after `graceMs`. Undos are never aborted. */
  abort(call: Call, reason: () => unknown, graceMs?: number): void {
    const running = this.running.get(call);
    if (call.type !== "step" || running === undefined || running.hasEnded) return;
    if (!running.wasAborted) running.controller.abort(reason());
    running.wasAborted = true;
    if (graceMs === undefined) return;
    const { clock } = this.#parts.caller;
    const endsAtMs = clock.monotonicMs() + graceMs;
    // Of several stops, the earliest limit holds.
    if (endsAtMs >= (running.graceEndsAtMs ?? Infinity)) return;
    running.graceEndsAtMs = endsAtMs;
    running.graceTimer?.cancel();
    running.graceTimer = clock.after(graceMs, () => {
      const error = new Error(
        `${callText(call)} was given up: it has ignored its abort signal for ${graceMs} ms (grace)`,
      );
      const times = { startedAtMs: running.startedAtMs, atMs: this.#parts.turns.nowMs };
      this.#parts.report(error, call);
      this.#end(running, {
        call,
        error,
        happened: failedAttempt(call, error, times),
        wasGivenUp: true,
      });
    });
  }

  abortAll(reason: unknown): void {
    for (const call of this.running.keys())
      if (call.type === "step") this.abort(call, () => reason, call.graceMs);
  }

  /** Aborts all steps, and discards their outcomes. */
  abandon(reason: unknown): void {
    this.abortAll(reason);
    for (const { graceTimer } of this.running.values()) graceTimer?.cancel();
    this.running.clear();
    this.#ended.length = 0;
  }

  #end(running: RunningAttempt, ended: EndedAttempt): void {
    running.hasEnded = true;
    running.graceTimer?.cancel();
    const { wasAborted, output } = running;
    if (this.running.has(ended.call))
      this.#ended.push(wasAborted || output ? { ...ended, wasAborted, output } : ended);
    if (this.hasResult) this.#parts.turns.resultWaits();
    this.#parts.wakeup.wake();
  }

  async #attempt(call: Call<StepAsk>, running: RunningAttempt): Promise<EndedAttempt> {
    const parts = this.#parts;
    const { controller, startedAtMs } = running;
    const attempt = parts.attempt([parts.held, controller], call.timeoutMs);
    const emit = (value: unknown, ...surplus: unknown[]): Promise<void> => {
      warnOfSurplus("emit", surplus);
      return running.hasEnded || !this.running.has(call)
        ? Promise.resolve()
        : (running.output ??= new AttemptOutput(parts.output, call)).emit(value);
    };
    const key = typeof call.keyed === "string" ? call.keyed : parts.keys.ofCall(call.keyed ?? call);
    const members = { emit, attempt: call.attempts + 1, key };
    const context = withGetter(members, "signal", () => attempt.signal);
    const facts = {
      operation: call.type,
      destination: call.name,
      id: parts.id,
      attempt: context.attempt,
    };
    let ended: EndedAttempt | undefined;
    const work = (): unknown => {
      const result = call.work(context);
      // The next step may start, and change the result, before any microtask runs.
      if (!isThenable(result)) ended = done(call, result, { startedAtMs, atMs: parts.turns.nowMs });
      return result;
    };
    try {
      const result = await inStepSpan(parts.caller, facts, () => attempt.run(work));
      ended ??= done(call, result, { startedAtMs, atMs: parts.turns.nowMs });
      if (running.output?.checking !== undefined) await running.output.checking;
      return ended;
    } catch (error) {
      if (error instanceof HandlerTimeout && attempt.timedOut)
        error.message = `${callText(call)} took longer than its timeout of ${call.timeoutMs} ms`;
      const times = { startedAtMs, atMs: parts.turns.nowMs };
      const happened = failedAttempt(call, error, times);
      return {
        call,
        error,
        happened: attempt.timedOut ? { ...happened, isUnfinished: true } : happened,
      };
    } finally {
      attempt.end();
    }
  }
}

interface Times {
  readonly startedAtMs: number;
  readonly atMs: number;
}

/** Also recognizes FatalError by name, since an error from another thread has no class. */
export function failedAttempt(
  call: Call<Retries>,
  thrown: unknown,
  times: Times,
  isFatal = false,
): CallOutcome {
  const error = recordedError(thrown);
  const attempts = call.attempts + 1;
  const wasDeclined = thrown instanceof FatalError || error.name === "FatalError";
  // The service may have acted, and only its answer was lost.
  const doubt =
    call.type === "step" &&
    call.undoesUnfinished &&
    !wasDeclined &&
    ({ isUnfinished: true } as const);
  const isLast = attempts >= call.maxAttempts;
  if (isFatal || wasDeclined || (isLast && !call.failsRun))
    return { event: "error", ...times, error, ...doubt };
  if (isLast) return lastAttempt({ error, ...doubt }, times);
  const untilMs = times.atMs + call.backoff.delayMs(attempts, thrown);
  return { event: "attempt", ...times, error, untilMs, ...doubt };
}

/** The error of a last attempt reaches the code, or is reported as that of the run. */
export function isRetried(happened: CallOutcome): boolean {
  return happened.event === "attempt" && happened.isLast !== true;
}

function isThenable(value: unknown): boolean {
  return typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then === "function";
}

function done(call: Call<StepAsk>, result: unknown, times: Times): EndedAttempt {
  const happened = { event: "done", ...times } as const;
  if (result === undefined || call.type === "undo") return { call, happened };
  try {
    const of = `the result of ${callText(call)}`;
    const value = jsonText(result, of, true);
    checkValueSize(value, of);
    return { call, happened: { event: "done", value, ...times } };
  } catch (error) {
    const isOurs = error instanceof TrubaError;
    return {
      call,
      happened,
      unrecordable: isOurs ? error : new TrubaError("BADVALUE", errorText(error)),
    };
  }
}
