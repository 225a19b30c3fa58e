/**
 * One delivery of a run: replays its history, then does the new work until the run ends or waits.
 *
 * The code receives an outcome before its record is durable, which is safe because the code has no
 * side effects of its own. This file enforces that no step starts, and no group is sent, while a
 * record that led to it is unwritten. A run that only waits is stored, and its function is dropped.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { microtasksDone } from "../../base/time/microtasks.ts";
import { present } from "../../base/present.ts";
import type { DeliveredSession } from "../../protocol/requests.ts";
import type { CallName } from "../../protocol/workflow-history.ts";
import { runText } from "../../protocol/workflow-names.ts";
import type { DeliveredRun, RunSignal, WorkflowSettings } from "../../protocol/workflow-verbs.ts";
import type { Abortable, Attempt } from "../attempt.ts";
import { refusalOf } from "../group.ts";
import type { HeldSession, SessionKeeper } from "../sessions/held-session.ts";
import { Unstored } from "../sessions/next-operation.ts";
import { inStepSpan } from "../traced-caller.ts";
import { AtomicSteps, GroupFailure } from "./atomic-step.ts";
import { type AtomicAsk, type Call, callText, isWork } from "./calls.ts";
import type { WorkflowFunction } from "./context.ts";
import type { WorkflowDefinition } from "./definition.ts";
import { checkValueSize, entryOf, HistoryWriter } from "./history-writer.ts";
import { recordedError } from "./recorded-error.ts";
import { Blocked, type End, NewerRun, Replay } from "./replay.ts";
import { RunKeys } from "./run-keys.ts";
import { type EndedAttempt, failedAttempt, Steps } from "./steps.ts";
import { type TurnEnd, Turns } from "./turns.ts";
import { Waits } from "./waits.ts";

/** The worker, as a delivery sees it. */
export interface DeliveryHost {
  readonly keeper: SessionKeeper;
  readonly definition: WorkflowDefinition;
  readonly code: WorkflowFunction;
  readonly settings: WorkflowSettings;
  /** False once the worker stops: no further step starts. */
  isTaking(): boolean;
  isClosed(): boolean;
  readonly attempt: (holders: readonly Abortable[], timeoutMs: number | undefined) => Attempt;
  /** The delay of a run that is blocked for the n-th time in a row. */
  blockedDelayMs(times: number): number;
  report(error: unknown, id: string, call?: CallName): void;
}

export class RunDelivery {
  readonly #host: DeliveryHost;
  readonly #held: HeldSession;
  readonly #delivered: DeliveredSession;
  readonly #run: DeliveredRun;
  readonly #replay: Replay;
  readonly #turns: Turns;
  readonly #history: HistoryWriter;
  readonly #steps: Steps;
  readonly #waits: Waits;
  readonly #atomics: AtomicSteps;
  /** The atomic group that is being applied, if any. */
  #applying: Call[] = [];
  #wake: (() => void) | undefined;
  #isNotified = false;
  /** A step has started without a write before it, as the first of a delivery does. */
  #hasUnnamedSteps = false;

  constructor(host: DeliveryHost, held: HeldSession, delivered: DeliveredSession) {
    const { keeper, definition, code } = host;
    const { caller } = keeper;
    const run = must(delivered.run, "the session of a workflow is not a run");
    const { id, version } = run;
    const keys = new RunKeys(delivered, run);
    const keyOf = (call: CallName): string => keys.ofCall(call);
    const report = (error: unknown, call?: CallName): void => host.report(error, id, call);
    const onFull = (error: unknown, tries: number): void => {
      if (!host.isTaking()) throw error;
      if (tries === 1) report(error);
    };
    const replay = new Replay({ definition, code, id, version, random: caller.random });
    const turns = new Turns({ keeper, held, onFull }, delivered);
    const of = runText({ workflow: definition.name, id });
    const history = new HistoryWriter({
      replay,
      turns,
      maxBytes: host.settings.maxBytes,
      logger: caller.logger,
      of,
    });
    this.#host = host;
    this.#held = held;
    this.#delivered = delivered;
    this.#run = run;
    this.#replay = replay;
    this.#turns = turns;
    this.#history = history;
    const nowMs = (): number => turns.nowMs;
    this.#steps = new Steps({
      caller,
      id,
      held,
      attempt: host.attempt,
      keyOf,
      nowMs,
      wake: this.#notify,
    });
    this.#waits = new Waits({ caller, definition, replay, turns, history, keys, report });
    this.#atomics = new AtomicSteps({ keeper, turns, history, keyOf });
    held.onNudge = this.#askNode;
    replay.onStrayCall = () => this.#strayCall();
  }

  /** Resolves when the run is released and its steps have ended. Never rejects. */
  async run(): Promise<void> {
    try {
      await this.#work();
    } catch (error) {
      await this.#giveUp(error).catch((last: unknown) => {
        // The node stores the run when its silence timeout expires.
        this.#host.keeper.lose(this.#held, last as Error);
      });
      this.#steps.abort(error);
      while (this.#steps.running.size > 0)
        if (this.#steps.takeEnded() === undefined) await this.#waitForChange(Infinity);
    }
  }

  async #work(): Promise<void> {
    const last = (await this.#replay.run(this.#delivered.records)).at(-1);
    if (last?.event === "done" && last.slot !== undefined)
      await this.#atomics.expireReceipt(last, last.slot);
    for (const call of [...this.#replay.open.values()].filter((each) => each.type === "atomic")) {
      this.#applying = [call];
      await this.#atomics.takeOver(call);
      this.#applying = [];
    }
    // Force a write, which clears the run's blocked state.
    if (this.#run.state === "blocked") this.#turns.isStale = true;
    for (;;) {
      this.#held.mustBeHeld();
      // Callbacks of running steps must not run together with the code's: see `onStrayCall`.
      if (this.#steps.running.size > 0) await microtasksDone();
      this.#isNotified = false;
      if (await this.#advance()) continue;
      if (await this.#startWork()) continue;
      if (this.#steps.running.size > 0) await this.#waitForChange(this.#deadlineMs());
      else if (await this.#leave()) return;
    }
  }

  /** Passes the next outcome to the code, if there is one. */
  async #advance(): Promise<boolean> {
    const cancel = this.#cancelRequest;
    const ended = this.#steps.takeEnded();
    if (ended !== undefined) await this.#record(ended, cancel !== undefined);
    else if (cancel !== undefined) return this.#cancel(cancel);
    return ended !== undefined || this.#waits.advance();
  }

  async #record(ended: EndedAttempt, isCancelling: boolean): Promise<void> {
    const { call, happened, unrecordable } = ended;
    // An attempt that was aborted from outside has not failed.
    const wasAborted = this.#host.isClosed() || (isCancelling && call.type === "step");
    if (happened.event !== "done" && wasAborted) return;
    if (happened.event === "attempt") this.#host.report(ended.error, this.#run.id, call);
    if (unrecordable !== undefined) this.#replay.fail(unrecordable);
    // A step whose outcome cannot be recorded must not start again, even after the code has ended.
    if (unrecordable !== undefined || !(await this.#history.add(call, happened)))
      this.#replay.open.delete(call.key);
  }

  get #cancelRequest(): RunSignal | undefined {
    for (const signal of this.#turns.signals) if (signal.type === "cancel") return signal;
    return undefined;
  }

  /** The code learns of a cancel only after steps and children end, so that all are undone. */
  async #cancel(request: RunSignal): Promise<boolean> {
    this.#steps.abort();
    const hasChildren = await this.#waits.cancelChildren();
    if (hasChildren || [...this.#steps.running].some(({ type }) => type === "step")) return false;
    await this.#history.addCancel(request);
    return true;
  }

  /** The calls that are still to be done, or waited for. */
  #pending(): Call[] {
    const { open, end } = this.#replay;
    if (end?.next === "failed") return [];
    const isCancelling = this.#cancelRequest !== undefined;
    return [...open.values()].filter((call) => {
      if (this.#steps.running.has(call)) return false;
      if (call.type === "undo") return true;
      // At the code's end, waits are dropped, and a step gets its first attempt only.
      return !isCancelling && (end === undefined || (isWork(call) && call.attempts === 0));
    });
  }

  #due(): Call[] {
    return this.#pending().filter((call) => isWork(call) && call.untilMs <= this.#turns.knownAtMs);
  }

  #deadlineMs(): number {
    const waiting = this.#pending().filter(({ untilMs }) => untilMs > this.#turns.knownAtMs);
    return waiting.reduce((first, { untilMs }) => Math.min(first, untilMs), Infinity);
  }

  /** Writes what must be durable, and starts the work that is due. False if there was none. */
  async #startWork(): Promise<boolean> {
    const turns = this.#turns;
    const due = this.#host.isTaking() ? this.#due() : [];
    const isBusy = due.length > 0 || this.#steps.running.size > 0;
    const writes = turns.isStale || (isBusy && turns.hasUnwritten);
    if (writes) {
      turns.running = this.#steps.describe(due);
      await turns.flush();
    }
    if (writes || due.length > 0)
      this.#hasUnnamedSteps = !writes && this.#host.keeper.caller.hasLevel3;
    // After a stall, another worker may own the run and may have recorded these steps.
    if (due.length > 0 && turns.nowMs - turns.heldAtMs >= this.#host.settings.silenceMs) {
      turns.isStale = true;
      return true;
    }
    // The write may have brought a cancel, and the worker may have stopped meanwhile.
    const starting = writes && due.length > 0 && this.#host.isTaking() ? this.#due() : due;
    if (!this.#host.isTaking()) return writes;
    for (const call of starting) {
      if (call.type !== "step" && call.type !== "undo") continue;
      // Reserve history space for the outcome, or the step would run without being recorded.
      if (this.#history.reserve(call, this.#steps.running.size + 1, 0)) this.#steps.start(call);
      else this.#replay.open.delete(call.key);
    }
    const atomic = starting.find((call) => call.type === "atomic");
    if (atomic !== undefined && this.#replay.end?.next !== "failed")
      await this.#applyAtomic(atomic);
    return writes || starting.length > 0;
  }

  async #applyAtomic(call: Call<AtomicAsk>): Promise<void> {
    const { id } = this.#run;
    const startedAtMs = this.#turns.nowMs;
    const facts = { operation: "atomic", destination: call.name, id, attempt: call.attempts + 1 };
    let isRecorded: boolean;
    this.#applying = [call];
    try {
      isRecorded = await inStepSpan(this.#host.keeper.caller, facts, () =>
        this.#atomics.apply(call),
      );
    } catch (error) {
      if (!(error instanceof GroupFailure)) throw error;
      const { cause } = error;
      const isFatal = !(cause instanceof TrubaError && cause.retryable);
      const happened = failedAttempt(
        call,
        cause,
        { startedAtMs, atMs: this.#turns.nowMs },
        isFatal,
      );
      if (happened.event === "attempt") this.#host.report(cause, id, call);
      isRecorded = await this.#history.add(call, happened);
    }
    this.#applying = [];
    if (!isRecorded) this.#replay.open.delete(call.key);
  }

  /** Releases the idle run. Returns false if new signals must be processed first. */
  async #leave(): Promise<boolean> {
    const { end } = this.#replay;
    if (this.#due().length > 0) return this.#turns.leave({ next: "release" });
    if (end !== undefined && this.#pending().length === 0 && this.#cancelRequest === undefined)
      return this.#finish(end);
    const deadlineMs = this.#deadlineMs();
    // A date may be arbitrarily far away; a run that wakes early just waits again.
    const untilMs = deadlineMs < this.#turns.nowMs + limits.delayMaxMs ? deadlineMs : undefined;
    return this.#turns.leave({ next: "waiting", ...present({ untilMs }) });
  }

  async #finish({ next, value }: End): Promise<boolean> {
    if (next === "failed") return this.#fail(value);
    if (next === "cancelled") return this.#turns.leave({ next });
    const { definition } = this.#host;
    let data: string | undefined;
    try {
      data = await (next === "done" ? definition.result : definition.input).encode(value);
      checkValueSize(data, next === "done" ? "the result of the run" : "the input of restart");
    } catch (error) {
      this.#replay.overrule(error);
      return false;
    }
    const version = next === "restart" ? this.#host.settings.version : undefined;
    return this.#turns.leave({ next, ...present({ data, version }) });
  }

  async #fail(error: unknown): Promise<boolean> {
    const skips = this.#replay.retrySkips;
    const end: TurnEnd = { next: "failed", data: errorJson(error), final: skips === undefined };
    const event = { event: "failed", atMs: this.#turns.nowMs, skips: skips ?? [] } as const;
    const hasLeft = await this.#turns.leave(end, skips?.length ? entryOf(event) : undefined);
    if (hasLeft) this.#host.report(error, this.#run.id);
    return hasLeft;
  }

  async #block(error: Blocked): Promise<void> {
    const maxDelayMs = error instanceof NewerRun ? limits.runVersionDelayMaxMs : Infinity;
    const times = (this.#delivered.failures ?? 0) + 1;
    const untilMs = this.#turns.nowMs + Math.min(this.#host.blockedDelayMs(times), maxDelayMs);
    await this.#turns.leave({ next: "blocked", data: errorJson(error), untilMs });
  }

  /** Releases or fails the run after an error that did not come from the workflow code. */
  async #giveUp(error: unknown): Promise<void> {
    const { keeper } = this.#host;
    const cause = error instanceof Unstored ? error.cause : error;
    const wasRemoved = (this.#held.lostBy as TrubaError | undefined)?.code === "NOSESSION";
    if (!wasRemoved && !(error instanceof NewerRun)) this.#host.report(cause, this.#run.id);
    if (this.#held.fate !== "held") return;
    if (error instanceof Blocked) return this.#block(error);
    // A retry would run the step again, only to have the same write rejected.
    if (isPermanent(error)) return this.#turns.failAfterRefusal(errorJson(cause));
    await keeper.release(this.#held, this.#host.isTaking() ? limits.clientRetryMaxMs : 0);
    keeper.lose(this.#held, cause as Error);
  }

  #strayCall(): void {
    const steps = [...this.#steps.running, ...this.#applying]
      .slice(0, 3)
      .map(callText)
      .join(" or ");
    const text =
      steps === ""
        ? "ctx was called after an await outside a step; move that asynchronous work into ctx.step"
        : `ctx was called inside ${steps}, or after an await outside a step; calls cannot be nested, so call ctx from the workflow's own code`;
    const error = new TrubaError("BADVALUE", text);
    this.#replay.overrule(error);
    // A step that awaits the call would never end.
    this.#steps.abandon(error);
    this.#notify();
  }

  /** Resolves when a step has ended, or the node should be asked. */
  async #waitForChange(deadlineMs: number): Promise<void> {
    if (this.#isNotified) return void (this.#isNotified = false);
    const checkMs = this.#hasUnnamedSteps ? limits.stepReportMs : limits.runCheckMs;
    const delayMs = Math.min(Math.max(1, deadlineMs - this.#turns.nowMs), checkMs);
    const timer = this.#host.keeper.caller.clock.after(delayMs, this.#askNode);
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    timer.cancel();
  }

  readonly #notify = (): void => {
    this.#isNotified = true;
    this.#wake?.();
  };

  readonly #askNode = (): void => {
    this.#turns.isStale = true;
    this.#notify();
  };
}

function errorJson(error: unknown): string {
  return JSON.stringify(recordedError(error));
}

/** Whether the node rejected a write because of its contents. */
function isPermanent(error: unknown): boolean {
  if (error instanceof Unstored) return true;
  return error instanceof TrubaError && (refusalOf(error)?.index ?? 0) > 0;
}
