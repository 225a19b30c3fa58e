/**
 * Collects a worker's tasks into calls of a batch handler. Each task has an ordinary handler, which
 * waits for the call that it shares. So leases, back-off, results and isolation work as in `work`.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { captureContext, type InContext } from "../../base/async-context.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { Timer } from "../../base/time/clock.ts";
import type { Abortable, Attempt } from "../attempt.ts";
import type { Caller } from "../caller.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { atLeastOne } from "../options.ts";
import type { HeldTask } from "./held-task.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { Task } from "./task.ts";

/** The second argument of a batch handler. */
export interface BatchContext {
  /** Aborted on timeout, when all its tasks are lost or cancelled, and when the worker is closed. */
  readonly signal: AbortSignal;
  /** Fails one task when the call ends, as if a handler of that task had thrown `error`. */
  readonly fail: (task: Task<unknown>, error: unknown) => void;
}

/**
 * Returning acknowledges the tasks, except those passed to `fail`. Throwing fails them all. With a
 * `result` schema it may return an array that has the result of each task, in the same order.
 */
export type BatchHandler<Out, Result = unknown> = (
  tasks: readonly Task<Out, Result>[],
  context: BatchContext,
) => unknown extends Result ? unknown : BatchResults<Result> | PromiseLike<BatchResults<Result>>;

type BatchResults<Result> = readonly (Result | undefined)[] | void;

export interface BatchPlan<Out> {
  readonly size: number;
  readonly waitMs: number;
  readonly handler: BatchHandler<Out>;
}

/** What the batches need of their worker. */
export interface BatchHost {
  readonly caller: Caller;
  readonly keeper: LeaseKeeper;
  readonly timeoutMs: number | undefined;
  readonly hasResults: boolean;
  readonly inContext: InContext;
  concurrency(): number;
  /** False while the worker is paused or stopping, so that no more tasks will come. */
  mayStart(): boolean;
  /** The reason, once the worker is closed. */
  closedBy(): unknown;
  /** An attempt with the worker's timeout, which also aborts with `tasks`. */
  attempt(tasks: Abortable): Attempt;
}

interface Member<Out> {
  readonly task: Task<Out>;
  readonly held: HeldTask;
  readonly attempt: Attempt;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

interface Batch<Out> {
  readonly members: Set<Member<Out>>;
  readonly inContext: InContext;
  /** Set while it waits for more tasks. */
  timer: Timer | undefined;
  hasWaitedAgain: boolean;
  /** Set once its call has started. It aborts when no task is left. */
  abort: AbortController | undefined;
}

/** Throws TrubaError BADVALUE. */
export function batchPlan<Out, Result>(
  { size, wait }: { readonly size: number | undefined; readonly wait: Duration | undefined },
  handler: BatchHandler<Out, Result>,
): BatchPlan<Out> {
  return {
    size: atLeastOne(size ?? limits.taskBatchDefaultCount, "size"),
    waitMs: optionalMs(wait, "wait") ?? limits.taskBatchWaitDefaultMs,
    // A task is the same object whatever results it accepts.
    handler: handler as BatchHandler<Out>,
  };
}

export class TaskBatches<Out> {
  readonly size: number;
  readonly #plan: BatchPlan<Out>;
  readonly #host: BatchHost;
  /** The batches whose calls have not started, oldest first. */
  readonly #waiting = new Set<Batch<Out>>();
  /** The one of them that takes further tasks. */
  #open: Batch<Out> | undefined;
  #tasksCount = 0;
  #callsCount = 0;

  constructor(plan: BatchPlan<Out>, host: BatchHost) {
    this.size = plan.size;
    this.#plan = plan;
    this.#host = host;
    this.checkConcurrency(host.concurrency());
  }

  /** Throws TrubaError BADVALUE if the worker would hold too many tasks. */
  checkConcurrency(concurrency: number): void {
    const count = this.size * concurrency;
    if (count <= limits.creditMaxCount) return;
    const text = `size ${this.size} times concurrency ${concurrency} is ${count} tasks in flight; the limit is ${limits.creditMaxCount}`;
    throw new TrubaError("BADVALUE", text);
  }

  /** The handler of one task. It settles when the task's call has ended. */
  handle(task: Task<Out>, attempt: Attempt): Promise<unknown> {
    const { held } = Task.partsOf(task);
    const { signal } = held;
    signal.throwIfAborted();
    const batch = this.#runsAlone(held) ? this.#newBatch(captureContext()) : this.#openBatch();
    const member: Member<Out> = { task, held, attempt, resolve() {}, reject() {} };
    const ended = new Promise((resolve, reject) => Object.assign(member, { resolve, reject }));
    const leave = (): void => this.#leave(batch, member, signal.reason);
    onAbort(signal, leave);
    this.#tasksCount++;
    if (batch.members.add(member).size === this.size) this.#seal(batch);
    if (batch !== this.#open || !this.#host.mayStart()) this.startSoon();
    return ended.finally(() => {
      this.#tasksCount--;
      offAbort(signal, leave);
    });
  }

  /** Starts the calls that are due. The delay lets a `close` take effect before its own stop. */
  startSoon(): void {
    queueMicrotask(() => this.#startCalls());
  }

  /**
   * A task must not die for the fault of another one, so a retry that is its last attempt gets a
   * call of its own.
   */
  #runsAlone({ isSuspect, isLast, deliveries }: HeldTask): boolean {
    return isSuspect || (deliveries > 1 && isLast);
  }

  #newBatch(inContext: InContext): Batch<Out> {
    const members = new Set<Member<Out>>();
    const batch = { members, inContext, timer: undefined, hasWaitedAgain: false, abort: undefined };
    this.#waiting.add(batch);
    return batch;
  }

  #openBatch(): Batch<Out> {
    if (this.#open !== undefined) return this.#open;
    const batch = (this.#open = this.#newBatch(this.#host.inContext));
    this.#wait(batch);
    return batch;
  }

  #wait(batch: Batch<Out>): void {
    batch.timer = this.#host.caller.clock.after(this.#plan.waitMs, () => {
      batch.timer = undefined;
      this.#startCalls();
    });
  }

  /** The batch takes no more tasks. */
  #seal(batch: Batch<Out>): void {
    batch.timer?.cancel();
    batch.timer = undefined;
    if (this.#open === batch) this.#open = undefined;
  }

  /** The task was lost or cancelled. Once its call runs, it stays until that ends. */
  #leave(batch: Batch<Out>, member: Member<Out>, reason: unknown): void {
    batch.members.delete(member);
    if (batch.abort === undefined) member.reject(reason);
    if (batch.members.size > 0) return;
    this.#seal(batch);
    this.#waiting.delete(batch);
    batch.abort?.abort(reason);
  }

  #startCalls(): void {
    const host = this.#host;
    for (const batch of this.#waiting) {
      const closedBy = host.closedBy();
      if (closedBy === undefined && this.#callsCount >= host.concurrency()) return;
      if (batch.timer !== undefined && host.mayStart()) continue;
      this.#seal(batch);
      this.#waiting.delete(batch);
      if (closedBy === undefined) void batch.inContext(() => this.#call(batch));
      else for (const member of batch.members) member.reject(closedBy);
    }
  }

  async #call(batch: Batch<Out>): Promise<void> {
    const { keeper, timeoutMs } = this.#host;
    this.#callsCount++;
    for (let wait; (wait = this.#confirmStart(batch));) await wait;
    for (const member of batch.members) if (member.held.fate !== "held") member.resolve(undefined);
    const members = [...batch.members].filter(({ held }) => held.fate === "held");
    const failures = new Map<Task<unknown>, unknown>();
    const call = this.#host.attempt((batch.abort = new AbortController()));
    try {
      const closedBy = this.#host.closedBy();
      if (closedBy !== undefined) throw closedBy;
      for (const { held } of members) keeper.startHandler(held, timeoutMs);
      const results = members.length > 0 ? await this.#run(members, call, failures) : undefined;
      members.forEach((member, index) => {
        if (failures.has(member.task)) member.reject(failures.get(member.task));
        else member.resolve(results?.[index]);
      });
    } catch (error) {
      for (const { task, attempt, reject } of members) {
        reject(failures.has(task) ? failures.get(task) : error);
        if (call.timedOut) attempt.interrupt(error as Error);
      }
    }
    call.end();
    this.#callsCount--;
    this.#maybeWaitAgain();
    this.#startCalls();
  }

  /** See `LeaseKeeper.confirmStart`. */
  #confirmStart({ members }: Batch<Out>): Promise<unknown> | undefined {
    const waits = [...members].flatMap(({ held }) => this.#host.keeper.confirmStart(held) ?? []);
    return waits.length === 0 ? undefined : Promise.all(waits);
  }

  /** Calls the handler. Returns the results, if there are any to store. */
  async #run(
    members: readonly Member<Out>[],
    call: Attempt,
    failures: Map<Task<unknown>, unknown>,
  ): Promise<readonly unknown[] | undefined> {
    const { hasResults } = this.#host;
    const tasks = members.map(({ task }) => task);
    const running = new Set<Task<unknown>>(tasks);
    const fail = (task: Task<unknown>, error: unknown): void => {
      if (!running.has(task))
        throw new TrubaError("BADVALUE", "fail() takes a task of its call, before that call ends");
      failures.set(task, error);
    };
    // Results are matched by position, so a sort must not give them to other tasks.
    const given = hasResults ? Object.freeze(tasks) : tasks;
    const returned = await call
      .run(() => this.#plan.handler(given, { signal: call.signal, fail }))
      .finally(() => running.clear());
    const hasOneEach = Array.isArray(returned) && returned.length === members.length;
    // Without a schema only the tasks of runs use them, and only if the handler has kept the order.
    if (hasOneEach && members.every(({ task }, at) => task === tasks[at])) return returned;
    if (!hasResults || returned === undefined) return undefined;
    const got = Array.isArray(returned) ? `${returned.length} results` : shown(returned);
    const text = `the handler of workBatches has returned ${got}; it must return nothing, or an array with one result for each of its ${members.length} tasks`;
    const error = new TrubaError("BADVALUE", text);
    // As with any result that cannot be stored, the work is done and must not be repeated.
    for (const { task, held } of members) if (!failures.has(task)) held.failToStore(error);
    throw error;
  }

  /**
   * Call when a call has just ended. If the worker was full, the open batch could not grow, and now
   * can. Without this, a backlog would be split for ever between a short call and the rest.
   */
  #maybeWaitAgain(): void {
    const open = this.#open;
    if (open === undefined || open.timer !== undefined || open.hasWaitedAgain) return;
    if (this.#tasksCount < this.size * this.#host.concurrency()) return;
    open.hasWaitedAgain = true;
    this.#wait(open);
  }
}
