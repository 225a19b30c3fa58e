/** Runs a handler for each task of a queue. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { reasonOf } from "../../protocol/reason.ts";
import type { Attempt, HandlerContext } from "../attempt.ts";
import type { BackoffOptions } from "../backoff.ts";
import type { CallLimits } from "../caller.ts";
import { FatalError } from "../fatal-error.ts";
import type { ConsumerParts } from "./consumer.ts";
import {
  DeadHooks,
  type DeadTaskHandler,
  type HookEnd,
  isSuspect,
  lastErrorOf,
  type UnreportedTask,
} from "./dead-hooks.ts";
import { decoded, type SeenTask } from "./seen-task.ts";
import type { Duration } from "../duration.ts";
import { HandlerPool } from "../handler-pool.ts";
import type { HeldTask } from "./held-task.ts";
import { atLeastOne, functionGiven, type NamesOf } from "../options.ts";
import { nackFields, resultForRun, Task, taskOf } from "./task.ts";
import { PrefetchWindow } from "./prefetch-window.ts";
import { applyDefinition, namesSettings } from "./queue-creation.ts";
import { type BatchPlan, TaskBatches } from "./task-batches.ts";
import { TaskFeed } from "./task-feed.ts";
import { processing } from "../traced-caller.ts";
import { counterparts, taskCounterparts } from "../counterparts.ts";

/** Options of `work`. */
export interface WorkOptions<Out = unknown, DeadOut = Out> {
  /**
   * The worker's name, which the console shows. It stops this process's earlier worker with the
   * same name, queue and database, so a hot reload leaves only one.
   */
  readonly name?: string | undefined;
  /** The maximum number of handlers running at a time. Default 1. */
  readonly concurrency?: number | undefined;
  /**
   * The maximum number of tasks held, including running ones; at least `concurrency`. A task is
   * prefetched only for its first delivery. Default: `concurrency`; up to 256 while the handlers
   * are quick.
   */
  readonly prefetch?: number | undefined;
  /** The length of a lease, which is extended while the handler runs. Default: the queue's. */
  readonly lease?: Duration | undefined;
  /**
   * A running task stays with this worker until its lease ends, however long the connection is lost.
   * So after a crash or `close`, the task is not redelivered until then. Default false.
   */
  readonly detached?: boolean | undefined;
  /**
   * Pauses other work while running a task that keeps losing its worker, so that another crash
   * costs no other task an attempt. Default true.
   */
  readonly isolate?: boolean | undefined;
  /**
   * After this time the handler's signal aborts and the attempt fails. A handler that ignores its
   * signal keeps running beside the next handler, and a warning is logged. Default: no limit.
   */
  readonly timeout?: Duration | undefined;
  /**
   * The delay before a retry. It doubles with each delivery, and jitter shortens it by up to half.
   * Default 1 s to 5 min.
   */
  readonly backoff?: BackoffOptions | undefined;
  /** Stops the worker: it takes no more tasks and finishes the running ones. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called when a handler throws, an `ack` or `nack` fails, a full node delays a result, or an
   * error ends the worker. Without it, errors go to the `logger` of `open` or the console, at most
   * once in ten seconds. An error that ends the worker then also ends the process, unless
   * `finished()` is awaited.
   *
   * To type its value, declare the parameter, as in `task?: Task<Email>`. A `value` that does not
   * fit the schema throws here too.
   */
  readonly onError?: ((error: unknown, task: Task<Out> | undefined) => void) | undefined;
  /**
   * A function that one of the queue's workers calls for each dead task, at least once. That
   * includes tasks that died in a crash, or before this worker started. Default: none.
   *
   * It gets the task and its last recorded error. If it throws, it is tried up to five times. Hooks
   * run beside the handlers, with the same `concurrency` and `timeout`.
   */
  readonly onDead?: DeadTaskHandler<DeadOut> | undefined;
}

export const workNames: NamesOf<WorkOptions> = {
  [counterparts]: taskCounterparts,
  name: true,
  concurrency: true,
  prefetch: true,
  lease: true,
  detached: true,
  isolate: true,
  timeout: true,
  backoff: true,
  signal: true,
  onError: true,
  onDead: true,
};

/**
 * Returning acknowledges the task; with a `result` schema the returned value is its result.
 * Throwing gives it back with back-off and the error as reason; a `FatalError` makes it dead. A
 * handler may also settle its task itself.
 */
export type TaskHandler<Out> = (task: Task<Out>, context: HandlerContext) => unknown;

/**
 * A running worker. It stops on `stop`, when its signal aborts, or when the database is closed. It
 * waits while its queue is missing or deleted.
 */
export class Worker<Out> extends HandlerPool<Task<unknown>> {
  readonly #parts: ConsumerParts<Out>;
  readonly #handler: (task: Task<Out>, attempt: Attempt) => unknown;
  /** For `workBatches`. */
  readonly #batches: TaskBatches<Out> | undefined;
  readonly #feed: TaskFeed;
  readonly #hooks: DeadHooks | undefined;
  readonly #prefetch: number | undefined;
  readonly #window = new PrefetchWindow();
  /** When the worker last got its turn from the event loop, by the monotonic clock. */
  #sliceBeganMs = 0;
  /** The number of handlers that it has started since. */
  #sliceCount = 0;
  #isYielding = false;
  #awaitsQueue = false;
  #activeCount = 0;
  #settling = 0;

  constructor(
    parts: ConsumerParts<Out>,
    options: WorkOptions<Out>,
    handler: TaskHandler<Out> | BatchPlan<Out>,
  ) {
    // A pool of `Task<Out>` would keep users from putting different workers into one array.
    super(parts.caller, parts.running, `queue "${parts.keeper.queue}"`, options as WorkOptions);
    this.#parts = parts;
    if (typeof handler === "function") this.#handler = handler;
    else {
      const batches = (this.#batches = this.#createBatches(handler));
      this.#handler = (task, attempt) => batches.handle(task, attempt);
    }
    const { prefetch, onDead, detached = false, isolate = true } = options;
    for (const [name, flag] of Object.entries({ detached, isolate }))
      if (typeof flag !== "boolean")
        throw new TrubaError("BADVALUE", `${name} is ${shown(flag)}; it must be true or false`);
    if (onDead !== undefined) functionGiven(onDead, "onDead");
    if (prefetch !== undefined) atLeastOne(prefetch, "prefetch");
    this.#prefetch = prefetch;
    const feed = {
      capacity: (started: number) => this.#capacity(started),
      cautious: prefetch === undefined,
      onOverdue: prefetch === undefined ? () => this.#window.reset() : undefined,
      lease: options.lease,
      name: options.name,
      isolates: isolate,
      detached,
      freeHandlers: () => this.#freeHandlers,
      isSuspended: namesSettings(parts.definition),
    };
    this.#feed = new TaskFeed(parts, feed, {
      ready: () => this.#fill(),
      ended: (error) => (hasCode(error, "NOQUEUE") ? this.#awaitQueue(error) : this.fail(error)),
    });
    this.#hooks = onDead && this.#startHooks(onDead);
    if (feed.isSuspended) this.#awaitQueue();
    this.start();
  }

  /** The number of handlers currently running. With batches, the number of their tasks. */
  get inHand(): number {
    return this.#activeCount;
  }

  protected override checkConcurrency(concurrency: number): void {
    this.#batches?.checkConcurrency(concurrency);
  }

  protected isBusy(): boolean {
    return this.#activeCount > 0 || this.#settling > 0 || this.#hooks?.isBusy === true;
  }

  protected isWorking(): boolean {
    // A handler that awaits its own acknowledgement only waits for the node.
    const awaitsNode = !this.#feed.hasUnsettled && this.#parts.keeper.isSettling;
    return (this.#activeCount > 0 && !awaitsNode) || this.#hooks?.isWorking === true;
  }

  protected takeWork(): void {
    this.#feed.resume();
    this.#batches?.startSoon();
    this.#hooks?.fill();
    this.#fill();
  }

  protected stopDeliveries(): void {
    this.#feed.suspend();
    this.#batches?.startSoon();
    this.#hooks?.fill();
  }

  protected stopRenewals(): void {
    this.#feed.renewsLeases = false;
    this.#batches?.startSoon();
    this.#hooks?.stopRenewals();
  }

  protected unsubscribe(): void {
    this.#feed.close();
    this.#batches?.startSoon();
    this.#hooks?.close();
  }

  protected givenBack(): Promise<void> {
    return this.#feed.givenBack();
  }

  /** Running tasks of a deleted queue go on. No later task has their numbers, so they settle none. */
  #awaitQueue(missing?: Error): void {
    if (this.#awaitsQueue) return;
    this.#awaitsQueue = true;
    this.suspend("missing", true);
    if (missing !== undefined) this.reportMissing(missing);
    this.awaitSource((limited) => this.#prepareQueue(limited)).then(
      () => {
        this.#awaitsQueue = false;
        this.suspend("missing", false);
      },
      (error: unknown) => this.fail(error as Error),
    );
  }

  /** A new queue of this name has none of the settings that were declared for the old one. */
  protected override reportMissing(error: Error): void {
    this.#parts.caller.declarations.forget({ type: "queue", name: this.#parts.keeper.queue });
    super.reportMissing(error);
  }

  /** The worker takes no task before its definition applies. Rejects while the queue is missing. */
  async #prepareQueue(limited: CallLimits): Promise<void> {
    const { caller, keeper } = this.#parts;
    const request = { queue: keeper.queue };
    // A read comes first, so that waiting writes nothing to the log.
    await caller.call("queue.count", request, limited);
    await applyDefinition(caller, this.#parts.definition, limited);
    if (this.#hooks !== undefined) await caller.call("queue.ondead", request, limited);
  }

  get #freeHandlers(): number {
    const count = this.concurrency * (this.#batches?.size ?? 1);
    return Math.max(0, count - this.#activeCount - this.#feed.waitingForSpace);
  }

  #capacity(started: number): number {
    const { concurrency } = this;
    if (this.#prefetch !== undefined) return Math.max(this.#prefetch, concurrency) - started;
    const prefetches = !this.#parts.isLimited && this.#batches === undefined;
    const count = prefetches ? this.#window.count(concurrency) : 0;
    return this.#freeHandlers + count;
  }

  #fill(): void {
    this.#sliceBeganMs = this.#parts.caller.clock.monotonicMs();
    this.#sliceCount = 0;
    this.#feed.checkOverdue();
    this.#startHandlers();
  }

  /**
   * Handlers that await no input follow each other within one turn of the event loop. Until that
   * ends, no acknowledgement is sent, no recall is read, and the application serves no request.
   */
  #continueOrYield(nowMs: number): void {
    if (this.#feed.bufferedCount === 0 || this.#isYielding) return;
    const hasTime = nowMs - this.#sliceBeganMs < limits.handlerSliceMs;
    if (hasTime && this.#sliceCount < this.#sliceMaxCount) return this.#startHandlers();
    this.#isYielding = true;
    const { clock } = this.#parts.caller;
    const resume = (): void => {
      this.#isYielding = false;
      this.#fill();
    };
    // Acknowledgements and credit become requests in the next turn, and leave in the one after it.
    // The node then works on them during the next slice, instead of waiting for its end.
    clock.soon(() => clock.soon(resume));
  }

  /** A slice as long as the default window would make the worker and its node take turns. */
  get #sliceMaxCount(): number {
    const isShort = this.#prefetch === undefined && this.#parts.caller.channel.isPipelined === true;
    return isShort ? limits.pipelinedSliceMaxCount : limits.handlerSliceMaxCount;
  }

  #startHandlers(): void {
    while (this.mayStart && this.#freeHandlers > 0) {
      const held = this.#feed.take();
      if (held === undefined) return;
      this.#activeCount++;
      this.#sliceCount++;
      held.beginHandler();
      void this.inContext(() => (held.isSuspect ? this.#handleAlone(held) : this.#handle(held)));
    }
  }

  /** While the task waits for its turn, it occupies a handler, and its lease is renewed. */
  #handleAlone(held: HeldTask): Promise<void> {
    const { keeper } = this.#parts;
    held.awaitsTurn = true;
    return this.runAlone({
      name: `task ${held.task}`,
      mayStart: () => held.fate === "held" && !keeper.hasExpired(held),
      begin: (signal) => keeper.begin(held, signal),
      run: () => {
        held.awaitsTurn = false;
        return this.#handle(held);
      },
      giveBack: () => {
        if (held.fate === "held") keeper.refuse(held);
        this.#endHandler(held);
      },
    });
  }

  async #handle(held: HeldTask): Promise<void> {
    const { caller, keeper, results } = this.#parts;
    const beganMs = caller.clock.monotonicMs();
    const round = held.isSuspect ? undefined : this.isolation.beginWork();
    const attempt = this.#batches ? this.waitingAttempt(held) : this.attempt([held]);
    held.attempt = attempt;
    held.workerBackoff = this.backoff;
    // The tasks of a batch begin with their call.
    const begins = held.awaitsBegin && this.#batches === undefined;
    if (begins) await keeper.confirmStart(held);
    const made = taskOf(held, keeper, this.#parts);
    const task = made instanceof Promise ? await made : made;
    held.onFull = (error) => this.inContext(() => this.#reportFailure(error, task));
    try {
      if (this.#batches === undefined) {
        if (begins || made !== task) for (let wait; (wait = keeper.confirmStart(held));) await wait;
        if (held.fate !== "held") return;
        if (this.isClosed) throw this.closedBy;
        keeper.startHandler(held, this.timeoutMs);
      }
      const { traceparent, deliveries } = held;
      const work = {
        destination: keeper.queue,
        id: held.task,
        taskName: held.name,
        attempt: deliveries,
        traceparent,
      };
      const returned = await processing(caller, work, () =>
        attempt.run(() => {
          // A value that does not fit the schema fails before the handler runs.
          Task.mustFitSchema(task);
          // A stop may have come while the schema was checking the value.
          if (held.wasStopped) throw held.signal.reason;
          return this.#handler(task, attempt);
        }),
      );
      let result: Uint8Array | undefined;
      if (returned !== undefined && !task.settled) {
        if (results !== undefined) result = await Task.encodeResult(task, returned);
        else if (held.isOfRun) result = resultForRun(returned);
      }
      // The lease was lost, so the task will be delivered again, unless it was cancelled.
      if (held.lostBy !== undefined)
        throw held.wasStopped ? lateSuccess(held, keeper.queue) : held.lostBy;
      if (!task.settled) this.#settle(task, keeper.ack(held, result));
    } catch (error) {
      if (!task.settled) this.#settle(task, this.#retryLater(held, error), this.isClosed);
      this.#reportFailure(error, task);
    } finally {
      attempt.end();
      if (round !== undefined) this.isolation.endWork(round);
      const nowMs = caller.clock.monotonicMs();
      this.#window.handlerEnded(nowMs - beganMs);
      this.#endHandler(held, nowMs);
    }
  }

  #endHandler(held: HeldTask, nowMs = this.#parts.caller.clock.monotonicMs()): void {
    held.endHandler();
    this.#activeCount--;
    this.#continueOrYield(nowMs);
    this.#feed.handlersChanged();
    this.maybeFinish();
  }

  #retryLater(held: HeldTask, reason: unknown): Promise<void> {
    const isDone = held.unstored !== undefined && held.unstored.error === reason;
    if (this.isClosed && held.keepsLease && held.unstored === undefined) {
      this.#parts.keeper.refuse(held);
      return Promise.resolve();
    }
    // A handler that was interrupted by shutdown does not count as failed.
    if (isDone || this.isClosed) return this.#parts.keeper.giveBack(held);
    const delay = this.backoff.delayMs(held.deliveries, reason, held.backoff);
    const { keeper } = this.#parts;
    const next = reason instanceof FatalError ? { dead: true } : { delay };
    return keeper.nack(held, nackFields({ held, keeper }, { ...next, reason }));
  }

  /** `stop` and `finished` wait for the settlement; the next handler does not. */
  #settle(task: Task<Out>, settlement: Promise<void>, wasAborted = false): void {
    this.#settling++;
    const round = this.isolation.beginWork();
    settlement
      .catch((error: unknown) => {
        if (!this.isClosed) this.#reportFailure(error, task);
        else if (!wasAborted) this.reportUnconfirmed(error, task);
      })
      .finally(() => {
        this.#settling--;
        this.isolation.endWork(round);
        this.maybeFinish();
      });
  }

  #createBatches(plan: BatchPlan<Out>): TaskBatches<Out> {
    return new TaskBatches(plan, {
      caller: this.#parts.caller,
      hasResults: this.#parts.results !== undefined,
      inContext: this.inContext,
      concurrency: () => this.concurrency,
      mayStart: () => this.mayStart,
      closedBy: () => this.closedBy,
      attempt: (tasks) => this.attempt([tasks]),
      keeper: this.#parts.keeper,
      timeoutMs: this.timeoutMs,
    });
  }

  #startHooks(onDead: DeadTaskHandler<Out>): DeadHooks {
    // Until the queue knows of the hook, `keepDead` could remove a task that this worker kills.
    this.suspend("onDead", true);
    return new DeadHooks(this.#parts.caller, this.#parts.keeper.queue, {
      concurrency: () => (this.mayStart ? this.concurrency : 0),
      inContext: this.inContext,
      run: (task) => this.#runHook(onDead, task),
      runAlone: (suspect) => this.runAlone(suspect),
      registered: () => this.suspend("onDead", false),
      missing: (error) => this.#awaitQueue(error),
      ended: (error) => this.fail(error),
      settled: () => this.maybeFinish(),
    });
  }

  async #runHook(onDead: DeadTaskHandler<Out>, dead: UnreportedTask): Promise<HookEnd> {
    const { lease: _, hookLosses: __, ...fields } = dead;
    const round = isSuspect(dead) ? undefined : this.isolation.beginWork();
    const attempt = this.attempt([]);
    try {
      const task = await decoded<SeenTask<Out>>(fields, this.#parts);
      await attempt.run(() => onDead(task, lastErrorOf(dead), attempt));
      return "done";
    } catch (cause) {
      const subject = `task ${dead.task} of queue "${this.#parts.keeper.queue}"`;
      const error = new Error(`onDead failed for ${subject}: ${reasonOf(cause)}`, { cause });
      this.report(error, undefined, { task: dead.task });
      return this.isClosed ? "release" : "failed";
    } finally {
      attempt.end();
      if (round !== undefined) this.isolation.endWork(round);
    }
  }

  #reportFailure(error: unknown, task: Task<unknown>): void {
    const name = present({ taskName: task.name });
    this.report(error, task, { task: task.task, ...name, deliveries: task.deliveries });
  }
}

function lateSuccess({ task, lostBy }: HeldTask, queue: string): TrubaError {
  const text = `task ${task} of queue "${queue}" has finished after its run gave it up, so its result is discarded; its effect may remain`;
  return new TrubaError("LEASELOST", text, { cause: lostBy });
}
