/**
 * Runs a workflow's code against its history, without side effects or clocks.
 *
 * A `ctx` call only registers a promise. Outcomes settle the promises one at a time, in recorded
 * order, and microtasks are drained after each. New outcomes take the same path, so the code cannot
 * tell a replay from its first pass, and races have the same winner in both. Looking outcomes up by
 * name would let parallel branches make their calls in a different order.
 */
import { TrubaError } from "../../base/errors.ts";
import { microtasksDone } from "../../base/time/microtasks.ts";
import type { Random } from "../../base/random.ts";
import { reasonOf } from "../../protocol/reason.ts";
import {
  type CallEvent,
  decodeHistory,
  type History,
  type HistoryEvent,
  keyOfCall,
} from "../../protocol/workflow-history.ts";
import {
  type Ask,
  atomicAsk,
  type Call,
  callText,
  childAsk,
  isWork,
  sleepAsk,
  type StepAsk,
  stepAsk,
  waitAsk,
} from "./calls.ts";
import type { StepContext, WaitOptions, WorkflowContext, WorkflowFunction } from "./context.ts";
import type { WorkflowDefinition } from "./definition.ts";
import { Cancelled } from "./errors.ts";

export interface ReplayParts {
  readonly definition: WorkflowDefinition;
  readonly code: WorkflowFunction;
  readonly id: string;
  readonly version: number;
  readonly random: Random;
}

/** How the code has ended. `value` is the result, the error, or the input of the restart. */
export interface End {
  readonly next: "done" | "failed" | "restart" | "cancelled";
  readonly value?: unknown;
}

/** The code does not match the history. */
export class Blocked extends Error {
  override readonly name = "Blocked";
}

/** The run has a newer version than this worker's code, which is normal during a deploy. */
export class NewerRun extends Blocked {}

/** Code that catches `Cancelled` in a loop is abandoned after this many calls. */
const callsAfterCancelMaxCount = 100;

export class Replay {
  /** The pending calls by key, in call order. */
  readonly open = new Map<string, Call>();
  end: End | undefined;
  isCancelled = false;
  /** The total length of the stacks in the history. */
  stacksLength = 0;
  /** Called when `ctx` is used outside the workflow's own code, which no replay would repeat. */
  onStrayCall: (() => void) | undefined;
  readonly #parts: ReplayParts;
  readonly #occurrences = new Map<string, number>();
  /** The stack of undos for completed steps. */
  readonly #undos: { readonly ask: Ask; readonly occurrence: number }[] = [];
  #lastRollback: Promise<unknown> = Promise.resolve();
  /** Whether the code may be running: an outcome was settled, and microtasks are left. */
  #isInCode = false;
  /** The code has ended or was dropped, and its further calls never settle. */
  #isOver = false;
  /** The errors thrown into the code, each with its call. */
  readonly #errors = new Map<unknown, Call>();
  /** The calls that have failed since the code made its last call. */
  #lastFailures: Call[] = [];
  #hasRolledBack = false;

  constructor(parts: ReplayParts) {
    this.#parts = parts;
  }

  /**
   * The events that a retry skips, so that the failed calls run again. `undefined` if the code has
   * caught their error and made further calls, whose records would no longer fit.
   */
  get retrySkips(): number[] | undefined {
    const origin = this.#originOf(this.end?.value);
    // Code that throws an error of its own after a rollback has caught one too.
    const hasContinued =
      origin === undefined
        ? this.#hasRolledBack && this.#errors.size > 0 && this.#lastFailures.length === 0
        : !this.#lastFailures.includes(origin);
    return hasContinued ? undefined : this.#lastFailures.flatMap(({ places }) => places);
  }

  /** Runs the code, feeds it the history and returns the events. Rejects with {@link Blocked}. */
  async run(records: readonly Uint8Array[]): Promise<readonly HistoryEvent[]> {
    const { definition, code, version } = this.#parts;
    const own = definition.settings.version ?? 1;
    if (version > own)
      throw new NewerRun(`the run has version ${version}, and this code only version ${own}`);
    const { input, events } = decoded(records);
    const skipped = new Set(events.flatMap((each) => (each.event === "failed" ? each.skips : [])));
    try {
      const checked = await definition.input.check(input);
      await this.#enter(() => {
        new Promise((resolve) => resolve(code(this.#context(), checked))).then(
          (value) => this.#stop({ next: "done", value }),
          (error: unknown) => this.fail(error),
        );
      });
    } catch (error) {
      this.fail(error);
    }
    for (const [place, event] of events.entries())
      if (!skipped.has(place)) await this.apply(event, place);
    return events;
  }

  /** Rejects with {@link Blocked}. */
  async apply(event: HistoryEvent, place: number): Promise<void> {
    if (event.event === "failed") return;
    if (event.event === "cancel") return this.#enter(() => this.#cancel());
    const call = this.open.get(keyOfCall(event));
    if (call === undefined) throw this.#mismatch(callText(event));
    call.places.push(place);
    if ("error" in event) this.stacksLength += event.error.stack?.length ?? 0;
    if (event.event === "begun") this.#begin(call, event);
    else if (event.event === "attempt") {
      call.attempts++;
      call.untilMs = event.untilMs;
    } else if (event.event !== "ignored") {
      const value = event.event === "done" ? await this.#valueOf(call, event) : undefined;
      this.open.delete(call.key);
      await this.#enter(() => {
        if (event.event === "error") this.#reject(call, Object.assign(new Error(), event.error));
        else this.#resolve(call, value);
      });
    }
  }

  /** Ends the code with an error that it cannot catch: a `catch` would start compensating. */
  fail(error: unknown): void {
    this.#stop({ next: "failed", value: error });
  }

  /** As {@link fail}, even if the code has ended in another way. */
  overrule(error: unknown): void {
    this.#isOver = true;
    this.end = { next: "failed", value: error };
  }

  #context(): WorkflowContext {
    const { id, version, definition, random } = this.#parts;
    const call = (ask: () => Ask): Promise<never> =>
      this.#guarded(() => this.#register(ask())) as Promise<never>;
    return {
      id,
      version,
      step: (name, work, options) => call(() => stepAsk(name, work, options as never, random)),
      sleep: (until) => call(() => sleepAsk(until)),
      waitFor: (names: string | readonly string[], options?: WaitOptions) =>
        call(() => waitAsk(names, options, definition)),
      child: (name, child, ...[input]) => call(() => childAsk(name, child, input)),
      atomic: (name, record) => call(() => atomicAsk(name, record, random)),
      rollback: () => this.#guarded(() => this.#rollback()),
      restart: (value) => this.#guarded(() => this.#stop({ next: "restart", value }) ?? never()),
    };
  }

  /** A call made outside the workflow's code, or after its end, never settles. */
  #guarded<T>(call: () => Promise<T>): Promise<T> {
    try {
      if (!this.#isInCode) this.onStrayCall?.();
      if (!this.#isInCode || this.#isOver) return never();
      const promise = call();
      // Avoid an unhandled rejection: the code may await the promise later, or never.
      promise.catch(() => {});
      return promise;
    } catch (error) {
      this.fail(error);
      return never();
    }
  }

  #register(ask: Ask, occurrence = this.#nextOccurrence(ask)): Promise<unknown> {
    const key = keyOfCall({ type: ask.type, name: ask.name, occurrence });
    this.#lastFailures = [];
    return new Promise((resolve, reject) => {
      const progress = { occurrence, key, resolve, reject, places: [], attempts: 0, untilMs: 0 };
      this.open.set(key, Object.assign(progress, ask));
    });
  }

  #nextOccurrence({ type, name }: Ask): number {
    const key = `${type} ${name}`;
    const occurrence = (this.#occurrences.get(key) ?? 0) + 1;
    this.#occurrences.set(key, occurrence);
    return occurrence;
  }

  /** One rollback at a time. An undo stays on the stack until it is done. */
  #rollback(): Promise<void> {
    const undoAll = async (): Promise<void> => {
      for (let top = this.#undos.at(-1); top !== undefined; top = this.#undos.at(-1)) {
        this.#hasRolledBack ||= !this.isCancelled;
        await this.#register(top.ask, top.occurrence);
        this.#undos.splice(this.#undos.lastIndexOf(top), 1);
      }
    };
    const rollback = this.#lastRollback.then(undoAll, undoAll);
    this.#lastRollback = rollback;
    return rollback;
  }

  /** Lets the code run until it needs another outcome. */
  async #enter(settle: () => void): Promise<void> {
    this.#isInCode = true;
    settle();
    await microtasksDone();
    for (let calls = 0; this.isCancelled && this.#rejectOpen(); calls++) {
      if (calls === callsAfterCancelMaxCount) this.fail(new Cancelled());
      await microtasksDone();
    }
    if (this.end === undefined && this.open.size === 0) {
      this.fail(awaitOutsideStep());
      await microtasksDone();
    }
    this.#isInCode = false;
  }

  #stop(end: End): undefined {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.isCancelled) this.#undoAndEnd();
    else this.end = end;
  }

  #cancel(): void {
    this.isCancelled = true;
    this.end = undefined;
    if (this.#isOver) this.#undoAndEnd();
  }

  #undoAndEnd(): void {
    this.#rollback().then(
      () => (this.end = { next: "cancelled" }),
      (error: unknown) => this.overrule(error),
    );
  }

  /** Rejects the pending calls except undos. Returns whether there were any. */
  #rejectOpen(): boolean {
    const calls = [...this.open.values()].filter(({ type }) => type !== "undo");
    for (const { key, reject } of calls) {
      this.open.delete(key);
      if (!this.#isOver) reject(new Cancelled());
    }
    return calls.length > 0;
  }

  #begin(call: Call, event: Extract<CallEvent, { event: "begun" }>): void {
    if (call.type === "child" && call.definition.name !== event.child?.workflow)
      throw this.#mismatch(`${callText(event)} of workflow "${event.child?.workflow}"`);
    call.begun = event;
    call.untilMs = event.untilMs ?? Infinity;
  }

  /** Signals and child results are validated against their schemas in every replay. */
  async #valueOf(call: Call, event: Extract<CallEvent, { event: "done" }>): Promise<unknown> {
    if (isWork(call) || call.type === "sleep") return event.value;
    try {
      if (call.type === "child") return await call.definition.result.check(event.value);
      const { signal: name = "" } = event;
      const checked = await this.#parts.definition.signal(name).check(event.value);
      const value = checked === undefined ? true : checked;
      return call.isList ? { name, value } : value;
    } catch (cause) {
      throw new Blocked(`history has ${callText(call)}, and ${reasonOf(cause)}`);
    }
  }

  #resolve(call: Call, value: unknown): void {
    if (call.type === "step" && call.undo !== undefined) {
      const { name, occurrence, maxAttempts, backoff, timeoutMs, undo, inContext } = call;
      const work = (step: StepContext): unknown => undo(value, step);
      const retries = { maxAttempts, backoff, timeoutMs };
      const ask: StepAsk = { type: "undo", work, undo: undefined, inContext, ...retries };
      this.#undos.push({ ask: { ...ask, name }, occurrence });
    }
    call.resolve(value);
  }

  #reject(call: Call, error: Error): void {
    this.#errors.set(error, call);
    this.#lastFailures.push(call);
    call.reject(error);
  }

  /** Finds the call that threw this error or its `cause`. */
  #originOf(error: unknown): Call | undefined {
    return this.#errors.get(error) ?? this.#errors.get((Object(error) as Error).cause);
  }

  #mismatch(recorded: string): Blocked {
    const unrecorded = [...this.open.values()].filter(({ places }) => places.length === 0);
    const asked = (unrecorded.length > 0 ? unrecorded : [...this.open.values()]).slice(0, 3);
    const { next, value } = this.end ?? {};
    let does = `asks for ${asked.map(callText).join(", ")}`;
    if (next === "failed") does = `fails before it: ${reasonOf(value)}`;
    else if (next !== undefined) does = "ends before it";
    return new Blocked(`history has ${recorded}, code ${does}`);
  }
}

function decoded(records: readonly Uint8Array[]): History {
  try {
    return decodeHistory(records);
  } catch (error) {
    throw new Blocked(reasonOf(error));
  }
}

function never(): Promise<never> {
  return new Promise(() => {});
}

function awaitOutsideStep(): TrubaError {
  const text =
    "the workflow awaits something outside a step; move timers, I/O and other asynchronous work into ctx.step";
  return new TrubaError("BADVALUE", text);
}
