/**
 * One delivery of a run: replays its history, then does the new work until the run ends or waits.
 *
 * The code receives an outcome before its record is durable, which is safe because the code has no
 * side effects of its own. This file enforces that no step starts, and no group is sent, while a
 * record that led to it is unwritten. A run that only waits is stored, and offered to the cache.
 */
import { assert, must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { present } from "../../../../base/present.ts";
import { microtasksDone } from "../../../../base/time/microtasks.ts";
import type { DeliveredSession } from "../../../../protocol/verbs/requests.ts";
import type { CallName, Loss } from "../../../../protocol/workflow-history.ts";
import { runText } from "../../../../protocol/workflow-names.ts";
import type { DeliveredRun } from "../../../../protocol/verbs/workflow-fields.ts";
import { notSupported } from "../../../older-server.ts";
import type { HeldSession } from "../../../sessions/held-session.ts";
import { inStepSpan } from "../../../traced-caller.ts";
import { type AtomicCall, AtomicSteps, AtomicFailure, isAtomic } from "../work/atomic-step.ts";
import { type Call, stopperOf, type Scope } from "../calls/call-tree.ts";
import { callText } from "../calls/asks.ts";
import { DeliveryEnd, type DeliveryHost } from "./delivery-end.ts";
import { type CallOutcome, HistoryWriter } from "../history/history-writer.ts";
import { noteLoss, passedOverError } from "./leftovers.ts";
import { PushOrder, withoutLaterPushes } from "../work/push-order.ts";
import { renamedFailure } from "../retry/renamed-calls.ts";
import { Repeats } from "../retry/repeats.ts";
import type { Replay } from "../replay/replay.ts";
import { RunKeys } from "../calls/run-keys.ts";
import type { RunMemory } from "./run-memory.ts";
import { OutputWriter } from "../work/step-output.ts";
import { type EndedAttempt, failedAttempt, Steps } from "../work/steps.ts";
import { Stops } from "../stops/stops.ts";
import { TaskStops } from "../stops/task-stops.ts";
import { unsupportedTask } from "../calls/tasks.ts";
import { Turns } from "../history/turns.ts";
import { Waits } from "../work/waits.ts";
import { maybeCountAttempt, restoreAttemptCounts } from "../history/counted-attempts.ts";

export class RunDelivery {
  /** Set to release the run once its running steps have ended. */
  isDraining = false;
  /** Set to release the run after its next steps. */
  isIsolated = false;
  readonly #host: DeliveryHost;
  readonly #held: HeldSession;
  readonly #memory: RunMemory;
  readonly #run: DeliveredRun;
  readonly #replay: Replay;
  readonly #turns: Turns;
  readonly #history: HistoryWriter;
  readonly #keys: RunKeys;
  readonly #output: OutputWriter;
  readonly #steps: Steps;
  readonly #waits: Waits;
  readonly #tasks: TaskStops;
  readonly #pushes: PushOrder;
  readonly #stops: Stops;
  readonly #atomics: AtomicSteps;
  readonly #end: DeliveryEnd;
  /** The steps whose next or running attempt has a `started` event. */
  readonly #announced = new Set<Call>();
  readonly #unrecorded = new Set<Call>();
  /** The history ends with a failure, and no step has started since. */
  #followsFailure = false;
  /** Set if the run has been retried. */
  #repeats: Repeats | undefined;
  /** The atomic group that is being applied, if any. */
  #applying: Call[] = [];
  #wake: (() => void) | undefined;
  #isNotified = false;
  /** A step has started without a write before it, as the first of a delivery does. */
  #hasUnnamedSteps = false;

  constructor(
    host: DeliveryHost,
    held: HeldSession,
    delivered: DeliveredSession,
    memory: RunMemory,
  ) {
    const { keeper, definition } = host;
    const { caller } = keeper;
    const run = must(delivered.run, "the session of a workflow is not a run");
    const { id } = run;
    const report = (error: unknown, call?: CallName): void => host.report(error, id, call);
    const onFull = (error: unknown, tries: number): void => {
      if (!host.isTaking()) throw error;
      if (tries === 1) report(error);
    };
    const turns = new Turns(
      { keeper, held, memory, onFull, silenceMs: host.settings.silenceMs },
      delivered,
    );
    const { replay } = memory;
    const keys = new RunKeys(delivered, run, replay.renewals);
    const keyOf = (call: CallName): string => keys.ofCall(call);
    const of = runText({ workflow: definition.name, id });
    const history = new HistoryWriter({
      replay,
      turns,
      maxBytes: host.settings.maxBytes,
      caller,
      of,
    });
    this.#host = host;
    this.#held = held;
    this.#memory = memory;
    this.#run = run;
    this.#replay = replay;
    this.#turns = turns;
    this.#history = history;
    this.#keys = keys;
    const nowMs = (): number => turns.nowMs;
    this.#output = new OutputWriter({
      caller,
      schema: definition.events,
      held,
      unwritten: turns.unwritten,
      shared: host.sharedOutput,
      writeTurn: this.#askNode,
      report,
    });
    this.#steps = new Steps({
      output: this.#output,
      caller,
      id,
      held,
      attempt: host.attempt,
      keyOf,
      nowMs,
      wake: () => {
        if (this.#steps.hasResult) turns.resultWaits();
        this.#notify();
      },
      report,
    });
    this.#waits = new Waits({
      caller,
      definition,
      replay,
      turns,
      history,
      keys,
      report,
      warn: (text) => host.warnRarely("waits", text),
      mayBegin: (call) => this.#mayBegin(call),
    });
    this.#tasks = new TaskStops({ caller, replay, turns, history, keys, waits: this.#waits });
    this.#pushes = new PushOrder({ replay, turns, history, report, recorded: memory.refusals });
    const due = (): Call[] => this.#due();
    this.#stops = new Stops({
      caller,
      replay,
      turns,
      history,
      keys,
      steps: this.#steps,
      tasks: this.#tasks,
      waits: this.#waits,
      due,
      unrecorded: this.#unrecorded,
      maybeAdopt: async () => (await this.#repeats?.maybeAdopt()) ?? false,
      report,
    });
    const blockedCount = delivered.failures ?? 0;
    this.#end = new DeliveryEnd({ host, held, id, blockedCount, replay, turns, history, keys });
    this.#atomics = new AtomicSteps({ keeper, turns, history, keys });
    held.onNudge = this.#askNode;
    replay.onStrayCall = () => this.#strayCall();
  }

  /** Resolves when the run is released and its steps have ended. Never rejects. */
  async run(): Promise<void> {
    try {
      await this.#work();
      this.#output.close();
    } catch (error) {
      this.#output.close();
      if (this.#host.isClosed() && (this.#turns.hasUnwritten || this.#steps.hasResult))
        this.#host.reportUnconfirmed(error, this.#run.id);
      await this.#end.giveUp(error).catch((last: unknown) => {
        // The node stores the run when its silence timeout expires.
        this.#host.keeper.lose(this.#held, last as Error);
      });
      this.#steps.abortAll(error);
      while (this.#steps.running.size > 0)
        if (this.#steps.takeEnded() === undefined) await this.#notified();
    }
  }

  get isWorking(): boolean {
    return this.#steps.isWorking;
  }

  get #mayStart(): boolean {
    return this.#host.isTaking() && !this.isDraining;
  }

  async #work(): Promise<void> {
    if (this.#replay.deliveredCount < 0) {
      await this.#replay.run(this.#memory.records);
      if (this.#replay.wasRetried && this.#turns.cancelRequest === undefined)
        await this.#replay.checkKeptNames();
    }
    // The delivery that recorded a stop has reported these.
    this.#replay.undos.doubtful.takePassed();
    restoreAttemptCounts(this.#replay, this.#run.attempts);
    const { order, deliveredCount, wasRetried } = this.#replay;
    // An earlier delivery has dealt with the last event, if this worker has kept the run since.
    const last = this.#memory.hasNewRecords ? order.events.at(-1) : undefined;
    if (last !== undefined && "slot" in last) await this.#atomics.expireLastReceipt(last);
    this.#followsFailure = order.events.at(-1)?.event === "failed";
    if (wasRetried) this.#followRetry();
    if (last?.event === "failed" && this.#turns.cancelRequest === undefined) {
      const text = renamedFailure(this.#replay);
      if (text !== undefined) this.#host.report(new Error(text), this.#run.id);
    }
    for (const call of this.#inDoubt()) {
      if ((this.#turns.cancelRequest ?? stopperOf(call)) !== undefined) {
        if (this.#memory.fenced.has(call)) continue;
        this.#memory.fenced.add(call);
      }
      await this.#history.addValues();
      if (this.#turns.hasUnwritten) await this.#turns.flush();
      this.#applying = [call];
      await this.#atomics.takeOver(call);
      this.#applying = [];
    }
    if (last?.event === "rewind") await this.#repeats?.noteUnrecorded(deliveredCount - 1);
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

  /** The groups and pushes that a previous worker may have sent. */
  #inDoubt(): AtomicCall[] {
    const { order } = this.#replay;
    const open = this.#pushes
      .admittedBefore(this.#repeats !== undefined)
      .filter(isAtomic)
      .filter(({ key }) => order.keptOf(key).length === 0);
    if (open.length < 2) return open;
    const startable = this.#startable().filter((call) => !this.#repeats?.mayHold(call));
    return this.#pushes.inDoubt(open, startable);
  }

  #followRetry(): void {
    if (this.#replay.rules < 3 && !this.#host.keeper.caller.supports("exactRetry")) return;
    const advanceStop = async (scope: Scope): Promise<boolean> =>
      this.#turns.cancelRequest === undefined && this.#stops.advanceScope(scope);
    this.#repeats = new Repeats({
      replay: this.#replay,
      retried: this.#memory.retried,
      turns: this.#turns,
      history: this.#history,
      keys: this.#keys,
      report: (error, call) => this.#host.report(error, this.#run.id, call),
      advanceStop,
    });
  }

  #mayBegin(call: Call): boolean {
    const { end } = this.#replay;
    if (this.#repeats?.isHeld(call)) return false;
    return end?.next !== "failed" || (!end.isAbrupt && this.#repeats?.isNamed(call) === true);
  }

  /** Passes the next outcome to the code, if there is one. */
  async #advance(): Promise<boolean> {
    if (this.#replay.values.unrecorded !== undefined) await this.#history.addValues();
    this.#maybeFailExhausted();
    this.#reportPassedOver();
    if (this.#repeats !== undefined && (await this.#repeats.advance())) return true;
    const { replies } = this.#waits;
    if (replies !== undefined && (await replies.advance())) return true;
    const ended = this.#steps.takeEnded();
    if (ended !== undefined) {
      await this.#record(ended);
      return true;
    }
    const cancel = this.#turns.cancelRequest;
    if (cancel !== undefined) return this.#stops.cancel(cancel);
    return (await this.#waits.advance()) || (this.#replay.scopes.isUsed && this.#stops.advance());
  }

  /** Code that has returned still counts on the calls that it has not awaited. */
  #maybeFailExhausted(): void {
    const { exhausted, end } = this.#replay;
    const { error } = exhausted;
    if (error !== undefined && end?.next !== "failed" && this.#turns.cancelRequest === undefined)
      this.#replay.overrule(error);
  }

  #reportPassedOver(): void {
    const { doubtful } = this.#replay.undos;
    if (!doubtful.hasPassed) return;
    const calls = doubtful.takePassed();
    this.#host.report(passedOverError(calls), this.#run.id, calls[0]);
  }

  async #record(ended: EndedAttempt): Promise<void> {
    const { call, unrecordable, output } = ended;
    const happened = this.#outcomeOf(ended);
    const wasAnnounced = this.#announced.delete(call);
    this.isDraining ||= this.isIsolated;
    const succeeds = happened?.event === "done" && unrecordable === undefined;
    if (!succeeds) output?.discard();
    // No record causes a write, but `get` must not name this step as one that a cancel waits for.
    if (happened === undefined && this.#steps.isWorking) this.#turns.isStale = true;
    if (ended.wasGivenUp) await this.#noteLoss(call, "givenUp");
    if (happened === undefined) return void this.#unrecorded.add(call);
    const parts = { calls: this.#replay.calls, turns: this.#turns };
    if (!wasAnnounced && maybeCountAttempt(parts, call, happened))
      return void this.#unrecorded.add(call);
    const commit = succeeds && output !== undefined ? { output: output.commit() } : undefined;
    if (unrecordable !== undefined) this.#replay.fail(unrecordable);
    // A step whose outcome cannot be recorded must not start again, even after the code has ended.
    if (unrecordable !== undefined || !(await this.#history.add(call, happened, commit))) {
      if (happened.event === "done") call.loseResult();
      else call.loseAttempt();
      if (succeeds) output?.discard();
      if (happened.event === "done") await this.#noteLoss(call, "result");
    }
  }

  #noteLoss(call: Call, lost: Loss): Promise<void> {
    return noteLoss({ replay: this.#replay, history: this.#history }, call, lost);
  }

  /** An attempt that was aborted from outside has not failed, and never ends its call. */
  #outcomeOf({ call, happened, error, wasAborted }: EndedAttempt): CallOutcome | undefined {
    if (happened.event !== "attempt" && happened.event !== "error") return happened;
    const isCancelled = this.#turns.cancelRequest !== undefined && call.type === "step";
    if (this.#host.isClosed() || isCancelled) return undefined;
    if (stopperOf(call) !== undefined) {
      const times = { startedAtMs: must(happened.startedAtMs), untilMs: this.#turns.nowMs };
      const isUnfinished = wasAborted === true || happened.isUnfinished === true;
      const { atMs, error: recorded } = happened;
      return {
        event: "attempt",
        ...times,
        ...present({ atMs }),
        error: recorded,
        ...(isUnfinished && { isUnfinished }),
      };
    }
    if (wasAborted) return undefined;
    const { end } = this.#replay;
    const isUnheard = end !== undefined && end.next !== "failed";
    if (isRetried(happened) || (isUnheard && happened.event === "error"))
      this.#host.report(error, this.#run.id, call);
    return happened;
  }

  /** The work that has yet to start, now or after a back-off. */
  #pending(): Call[] {
    const { calls, end, exhausted } = this.#replay;
    if (end?.isAbrupt) return [];
    const isCancelling = this.#turns.cancelRequest !== undefined;
    return calls.index.work.list().filter((call) => {
      if (call.state !== "active" || this.#steps.running.has(call) || exhausted.has(call))
        return false;
      const hasFailed = end?.next === "failed";
      // A failed run undoes nothing, but a scope that has begun to stop completes that.
      if (call.type === "undo")
        return !hasFailed || call.scope.path.some(({ isEnding }) => isEnding);
      return this.#mayBegin(call) && !isCancelling && stopperOf(call) === undefined;
    });
  }

  #startable(): Call[] {
    const { knownAtMs } = this.#turns;
    // A write may show that a scope's deadline has passed, before its timeout is recorded.
    const isLate = ({ type, scope }: Call): boolean =>
      type !== "undo" &&
      scope.path.some(({ call }) => call?.begun !== undefined && call.untilMs <= knownAtMs);
    return this.#pending().filter((call) => !isLate(call));
  }

  #due(): Call[] {
    const { knownAtMs } = this.#turns;
    return withoutLaterPushes(this.#startable()).filter(
      (call) => this.#pushes.untilMsOf(call) <= knownAtMs && !this.#tasks.isHeldBack(call),
    );
  }

  #deadlineMs(): number {
    const waits = this.#turns.cancelRequest === undefined ? this.#waits.active : [];
    const times = [...this.#pending(), ...waits].map((call) => this.#pushes.untilMsOf(call));
    const future = [...times, this.#stops.untilMs].filter((atMs) => atMs > this.#turns.knownAtMs);
    return future.reduce((first, untilMs) => Math.min(first, untilMs), Infinity);
  }

  /** A step with `undoUnfinished` is recorded before it starts, in case its worker is lost. */
  #mustAnnounce(call: Call): boolean {
    return this.#replay.undos.needsStart(call) && !this.#announced.has(call);
  }

  async #announce(call: Call): Promise<void> {
    this.#announced.add(call);
    if (this.#history.maybeAdmit(call))
      await this.#history.addOfRun({ event: "started", call: call.key });
  }

  /** Writes what must be durable, and starts the work that is due. False if there was none. */
  async #startWork(): Promise<boolean> {
    const turns = this.#turns;
    const due = this.#mayStart ? this.#due() : [];
    const { caller } = this.#host.keeper;
    // Below that level, a retry would neither resume an exhausted child nor keep a task's key.
    if (!caller.supports("exactRetry") && due.some((call) => "failsRun" in call && call.failsRun)) {
      this.#replay.overrule(notSupported("exactRetry", 'onExhausted "fail"'));
      return true;
    }
    for (const call of due) if (this.#mustAnnounce(call)) await this.#announce(call);
    const isBusy = due.length > 0 || this.#steps.running.size > 0;
    // Further signals must not keep a run from leaving. The node refuses an end that misses a
    // cancel.
    if (!isBusy && (this.#replay.end !== undefined || !this.#mayStart)) return false;
    const writes = turns.isStale || (isBusy && turns.hasUnwritten);
    if (writes) {
      turns.running = this.#steps.describe(due);
      await turns.flush();
      // The response may be older than the loss of the run.
      this.#held.mustBeHeld();
    }
    if (writes || due.length > 0)
      this.#hasUnnamedSteps = !writes && caller.supports("runningSteps");
    // After a stall, another worker may own the run and may have recorded these steps.
    if (due.length > 0 && turns.nowMs - turns.heldAtMs >= this.#host.settings.silenceMs) {
      turns.isStale = true;
      return true;
    }
    // The write may have brought a cancel, and the worker may have stopped meanwhile.
    const starting = writes && due.length > 0 ? this.#due() : due;
    // It has then named steps that do not start.
    if (starting.length < due.length && this.#steps.isWorking) turns.isStale = true;
    if (!this.#mayStart) return writes;
    assert(starting.length === 0 || !turns.hasUnwritten, "work starts before a record is written");
    if (starting.length > 0) this.#followsFailure = false;
    for (const call of starting) {
      if (!("work" in call) || this.#mustAnnounce(call)) continue;
      // Reserve history space for the outcome, or the step would run without being recorded.
      if (this.#history.maybeAdmit(call)) this.#steps.start(call);
      else call.loseAttempt();
    }
    const atomic = starting.find(isAtomic);
    if (atomic !== undefined && this.#mayBegin(atomic)) await this.#applyAtomic(atomic);
    return writes || starting.length > 0;
  }

  async #applyAtomic(call: AtomicCall): Promise<void> {
    if (call.type === "task") {
      const refusal = unsupportedTask(this.#host.keeper.caller, call);
      if (refusal !== undefined) return this.#replay.overrule(refusal);
      if (await this.#tasks.maybeHoldBack(call)) return;
    }
    const { id } = this.#run;
    const startedAtMs = this.#turns.nowMs;
    const facts = { operation: call.type, destination: call.name, id, attempt: call.attempts + 1 };
    let isRecorded: boolean;
    this.#applying = [call];
    try {
      isRecorded = await inStepSpan(this.#host.keeper.caller, facts, () =>
        this.#atomics.apply(call),
      );
    } catch (error) {
      if (!(error instanceof AtomicFailure)) throw error;
      isRecorded = await this.#recordRefusal(call, error.cause, startedAtMs);
    }
    this.#applying = [];
    if (!isRecorded) this.#replay.calls.close(call);
  }

  /** An atomic group does not wait like a task, since it may be larger than its queue. */
  #recordRefusal(call: AtomicCall, cause: unknown, startedAtMs: number): Promise<boolean> {
    const isRetryable = cause instanceof TrubaError && cause.retryable;
    if (isRetryable && cause.code === "QUEUEFULL" && call.type === "task")
      return this.#pushes.postpone(call, cause);
    const times = { startedAtMs, atMs: this.#turns.nowMs };
    const happened = failedAttempt(call, cause, times, !isRetryable);
    if (isRetried(happened)) this.#host.report(cause, this.#run.id, call);
    return this.#history.add(call, happened);
  }

  /** Releases the idle run. Returns false if new signals must be processed first. */
  async #leave(): Promise<boolean> {
    const { end } = this.#replay;
    const turns = this.#turns;
    if (this.#due().length > 0) return turns.leave({ next: "release" });
    const isStopping =
      turns.cancelRequest !== undefined || (!end?.isAbrupt && this.#stops.isWaiting);
    if (end === undefined || isStopping || this.#pending().length > 0) return this.#wait();
    return this.#end.finish(
      end,
      this.#followsFailure && turns.records.length === this.#replay.deliveredCount + 1,
    );
  }

  #wait(): Promise<boolean> {
    const stored = this.#end.wait(this.#deadlineMs());
    this.#host.cache.offer(this.#held.session, this.#memory, stored);
    return stored;
  }

  #strayCall(): void {
    const steps = [...this.#steps.running.keys(), ...this.#applying]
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
    const timer = this.#host.keeper.caller.clock.after(delayMs, () => {
      // A turn is also a heartbeat, with which a hung step of a closed worker would keep its run.
      if (!this.#host.isClosed()) this.#askNode();
    });
    await this.#notified();
    timer.cancel();
  }

  #notified(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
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

/** The error of a last attempt reaches the code, or is reported as that of the run. */
function isRetried(happened: CallOutcome): boolean {
  return happened.event === "attempt" && happened.isLast !== true;
}
