/** Runs the step attempts of one run, and turns their outcomes into history events. */
import { must } from "../../base/assert.ts";
import { errorText, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type CallName, labelOfCall } from "../../protocol/workflow-history.ts";
import type { RunningStep } from "../../protocol/workflow-verbs.ts";
import { type Abortable, type Attempt, HandlerTimeout } from "../attempt.ts";
import type { Caller } from "../caller.ts";
import { FatalError } from "../fatal-error.ts";
import { jsonText } from "../json-value.ts";
import { inStepSpan } from "../traced-caller.ts";
import { type Call, callText, type Retries, type StepAsk } from "./calls.ts";
import { Cancelled } from "./errors.ts";
import { checkValueSize, type CallOutcome } from "./history-writer.ts";
import { recordedError } from "./recorded-error.ts";

interface StepsParts {
  readonly caller: Caller;
  readonly id: string;
  readonly held: Abortable;
  attempt(holders: readonly Abortable[], timeoutMs: number | undefined): Attempt;
  keyOf(call: CallName): string;
  nowMs(): number;
  /** An attempt has ended. */
  wake(): void;
}

export interface EndedAttempt {
  readonly call: Call<StepAsk>;
  readonly happened: CallOutcome;
  /** What it threw. */
  readonly error?: unknown;
  /** The step is done, but its result cannot be recorded. */
  readonly unrecordable?: TrubaError;
}

export class Steps {
  /** A step stays here until `takeEnded` returns it, so that it cannot start twice. */
  readonly running = new Set<Call>();
  readonly #parts: StepsParts;
  readonly #ended: EndedAttempt[] = [];
  /** Node creates the controller's signal lazily. */
  readonly #cancel = new AbortController();

  constructor(parts: StepsParts) {
    this.#parts = parts;
  }

  start(call: Call<StepAsk>): void {
    this.running.add(call);
    const attempt = call.inContext(() => this.#attempt(call));
    void attempt.then((ended) => {
      if (this.running.has(call)) this.#ended.push(ended);
      this.#parts.wake();
    });
  }

  /** The first steps among those that run and those about to, as a turn names them. */
  describe(starting: readonly Call[]): RunningStep[] {
    const nowMs = this.#parts.nowMs();
    const calls = [...this.running, ...starting.filter(({ type }) => type !== "atomic")];
    return calls.slice(0, limits.runningStepsMaxCount).map((call) => ({
      type: call.type,
      name: labelOfCall(call),
      attempt: call.attempts + 1,
      startedAtMs: this.running.has(call) ? must(call.startedAtMs) : nowMs,
    }));
  }

  /** The oldest attempt that has ended and was not taken before. */
  takeEnded(): EndedAttempt | undefined {
    const ended = this.#ended.shift();
    if (ended !== undefined) this.running.delete(ended.call);
    return ended;
  }

  /** Aborts the signals of all steps, but not those of undos. */
  abort(reason?: unknown): void {
    if (this.running.size > 0) this.#cancel.abort(reason ?? new Cancelled());
  }

  /** Like {@link abort}, but also discards the steps' outcomes. */
  abandon(reason: unknown): void {
    this.abort(reason);
    this.running.clear();
    this.#ended.length = 0;
  }

  async #attempt(call: Call<StepAsk>): Promise<EndedAttempt> {
    const parts = this.#parts;
    const holders = call.type === "undo" ? [parts.held] : [parts.held, this.#cancel];
    const attempt = parts.attempt(holders, call.timeoutMs);
    const context = {
      attempt: call.attempts + 1,
      key: parts.keyOf(call),
      get signal() {
        return attempt.signal;
      },
    };
    const facts = { operation: call.type, destination: call.name, id: parts.id };
    const startedAtMs = parts.nowMs();
    call.startedAtMs = startedAtMs;
    try {
      const result = await inStepSpan(parts.caller, { ...facts, attempt: context.attempt }, () =>
        attempt.run(() => call.work(context)),
      );
      return done(call, call.type === "undo" ? undefined : result, {
        startedAtMs,
        atMs: parts.nowMs(),
      });
    } catch (error) {
      if (error instanceof HandlerTimeout && attempt.timedOut)
        error.message = `${callText(call)} took longer than its timeout of ${call.timeoutMs} ms`;
      const times = { startedAtMs, atMs: parts.nowMs() };
      return { call, error, happened: failedAttempt(call, error, times) };
    } finally {
      attempt.end();
    }
  }
}

interface Times {
  readonly startedAtMs: number;
  readonly atMs: number;
}

/** Also recognizes FatalError by name, because an older copy of the library does not mark it. */
export function failedAttempt(
  call: Call<Retries>,
  thrown: unknown,
  times: Times,
  isFatal = false,
): CallOutcome {
  const error = recordedError(thrown);
  const attempts = call.attempts + 1;
  const wasDeclined = thrown instanceof FatalError || error.name === "FatalError";
  if (isFatal || wasDeclined || attempts >= call.maxAttempts)
    return { event: "error", ...times, error };
  const untilMs = times.atMs + call.backoff.delayMs(attempts);
  return { event: "attempt", ...times, error, untilMs };
}

function done(call: Call<StepAsk>, result: unknown, times: Times): EndedAttempt {
  const happened = { event: "done", ...times } as const;
  if (result === undefined) return { call, happened };
  try {
    const of = `the result of ${callText(call)}`;
    const value = jsonText(result, of);
    checkValueSize(value, of);
    return { call, happened: { ...happened, value } };
  } catch (error) {
    const isOurs = error instanceof TrubaError;
    return {
      call,
      happened,
      unrecordable: isOurs ? error : new TrubaError("BADVALUE", errorText(error)),
    };
  }
}
