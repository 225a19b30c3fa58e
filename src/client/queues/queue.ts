/** The public API of a queue. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { nextTurn } from "../../base/time/clock.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import type { Pushed, QueueStats } from "../../protocol/results/queue-results.ts";
import {
  type DeliveredTask,
  checkBulkPush,
  type Int64,
  type PeekedTask,
} from "../../protocol/verbs/requests.ts";
import {
  type Caller,
  type CallLimits,
  limitNames,
  writeNames,
  type WriteOptions,
} from "../caller.ts";
import { consumeNames, type ConsumeOptions, Consumer, type ConsumerParts } from "./consumer.ts";
import type { QueueDefinition } from "../definitions.ts";
import { optionalMs } from "../duration.ts";
import type { Running } from "../feed-reader.ts";
import type { LeaseKeepers } from "./lease-keepers.ts";
import { handlerGiven, optionsOf } from "../options.ts";
import { eventsOf, type EventsOptions, type SeenEvents } from "./queue-events.ts";
import {
  type CancelTaskOptions,
  cancelNames,
  createNames,
  type CreateOptions,
  moveNames,
  type MoveOptions,
  peekNames,
  type PeekOptions,
  popNames,
  type PopOptions,
  pushFields,
  pushNames,
  type PushOptions,
  pushRequest,
  pushOptionsOf,
  moveRequest,
  purgeNames,
  reviveNames,
  type ReviveOptions,
  type SearchOptions,
  type TaskName,
  taskRequest,
} from "./queue-options.ts";
import { policiesOf, policyOptionNames } from "./queue-policies.ts";
import type { QueueChanges } from "./queue-settings.ts";
import { priorityFields } from "./priority-fields.ts";
import { createQueue } from "./queue-creation.ts";
import { Schedules } from "../schedules.ts";
import { decoded, resultOf, type SeenTask, type TaskStatus, type FoundTask } from "./seen-task.ts";
import { type ResultHandler, Task, taskOf } from "./task.ts";
import type { ResultOptions } from "./task-ends.ts";
import {
  type InboxReceipt,
  type InTransaction,
  type ResultIn,
  transactionNames,
  transactionOf,
} from "./transaction.ts";
import type { AnyTransaction } from "./transaction-libraries.ts";
import { pooledBytes, pooledCopy, whenAllReady, whenReady } from "../values.ts";
import { type TaskHandler, Worker, workNames, type WorkOptions } from "./worker.ts";
import { batchNames, type BatchOptions } from "./batch-options.ts";
import { type BatchHandler, batchPlan } from "./task-batches.ts";
import { pushInParts } from "./push-each.ts";
import { itemRequests, type PushItem } from "./push-items.ts";

export interface QueueParts {
  readonly caller: Caller;
  readonly keepers: LeaseKeepers;
  readonly running: Set<Running>;
}

/**
 * A queue. `In` is the pushed type, `Out` the delivered type. Methods reject with TrubaError:
 * NOQUEUE until some client has called {@link Queue.create}. The queue `default` creates itself.
 */
export class Queue<In, Out = In, Result = unknown, ResultInput = unknown> {
  static {
    guardMethods(this, "queue", { counts: { work: 2, workBatches: 2 } });
  }

  readonly #definition: QueueDefinition<In, Out, Result>;
  readonly #caller: Caller;
  readonly #keepers: LeaseKeepers;
  readonly #running: Set<Running>;
  readonly #named: { readonly queue: string };

  constructor(
    definition: QueueDefinition<In, Out, Result>,
    { caller, keepers, running }: QueueParts,
  ) {
    this.#definition = definition;
    this.#caller = caller;
    this.#keepers = keepers;
    this.#running = running;
    this.#named = { queue: definition.name };
  }

  get name(): string {
    return this.#definition.name;
  }

  /** The schedules that push tasks into this queue. */
  get schedules(): Schedules<In, Out> {
    return new Schedules({ queue: this.name }, this.#definition.values, this.#caller);
  }

  /**
   * Creates the queue unless it exists; true if it was created. An existing queue takes the
   * settings, priorities and schedules that the definition names. Rejects with QUEUEEXISTS if the
   * queue would have to lose priorities, or has another order.
   * @example await emails.create(); // at each start of the program
   */
  async create(options?: CreateOptions): Promise<boolean> {
    const given = optionsOf(options, createNames, "create");
    return createQueue(this.#caller, this.#definition, given);
  }

  /**
   * Changes the queue's settings; its tasks stay. True if anything changed.
   * @example await emails.alter({ rate: { max: 100, per: "1m" }, maxSize: null });
   */
  async alter(changes: QueueChanges, options?: WriteOptions): Promise<boolean> {
    const given = optionsOf(changes, policyOptionNames, "alter");
    const queue = this.name;
    const request = { queue, ...policiesOf(given, queue), ...priorityFields(given, queue) };
    const limited = optionsOf(options, writeNames, "alter");
    return (await this.#caller.call("queue.alter", request, limited)).altered;
  }

  /**
   * Deletes the queue with all its tasks, results and events. Resolves with true if it existed.
   * @example await emails.delete();
   */
  async delete(options?: WriteOptions): Promise<boolean> {
    const limited = optionsOf(options, writeNames, "delete");
    const { deleted } = await this.#caller.call("queue.delete", { queue: this.name }, limited);
    this.#caller.declarations.forget({ type: "queue", name: this.name });
    return deleted;
  }

  /**
   * Adds a task when the SQL transaction `tx` commits: see {@link InTransaction}.
   * @example await emails.push({ to: "ann" }, { tx: client });
   */
  push<Tx extends AnyTransaction | undefined>(
    value: In,
    options: PushOptions & InTransaction<Tx>,
  ): Promise<ResultIn<Tx, Pushed>>;
  /**
   * Adds a task exactly once, even if the request is resent. Resolves when it is durable.
   * @example const { task } = await emails.push({ to: "ann" }, { delay: "5m" });
   */
  push(value: In, options?: PushOptions): Promise<Pushed>;
  async push(
    value: In,
    options?: PushOptions & Partial<InTransaction>,
  ): Promise<Pushed | InboxReceipt> {
    const given = pushOptionsOf(value, options, pushNames, "push");
    const tx = transactionOf(given);
    const encoded = this.#definition.values.encode(value, pooledBytes);
    const request = whenReady(encoded, (payload) => {
      // The program may reuse its bytes after this call, while the push still waits for its batch.
      const mustCopy = payload === value && payload.length <= limits.batchedPushMaxBytes;
      return pushRequest(this.name, mustCopy ? pooledCopy(payload) : payload, given);
    });
    if (tx === undefined)
      return await this.#caller.callWhenReady("queue.push", this.#named, request, given);
    const asked = { verb: "queue.push", request: await this.#checked(request, given) } as const;
    return await this.#caller.insert(tx, asked, this.#definition.settings);
  }

  /**
   * Adds the tasks when `tx` commits. They share one row of the inbox, and so one receipt.
   * @example await emails.pushMany([{ to: "ann" }, { to: "bob" }], { tx: client });
   */
  pushMany<Tx extends AnyTransaction | undefined>(
    values: readonly In[],
    options: PushOptions & InTransaction<Tx>,
  ): Promise<ResultIn<Tx, Pushed>[]>;
  /**
   * Atomically adds up to 5,000 tasks (4 MiB), with consecutive numbers and the same options. A
   * dedup id covers all. For different options, use `pushEach`.
   * @example await emails.pushMany([{ to: "ann" }, { to: "bob" }]);
   */
  pushMany(values: readonly In[], options?: PushOptions): Promise<Pushed[]>;
  async pushMany(
    values: readonly In[],
    options?: PushOptions & Partial<InTransaction>,
  ): Promise<(Pushed | InboxReceipt)[]> {
    const given = optionsOf(options, pushNames, "pushMany");
    checkBulkPush(given);
    const tx = transactionOf(given);
    if (!Array.isArray(values) || values.length > limits.pushMaxCount) {
      const got = Array.isArray(values) ? `${values.length} values` : shown(values);
      throw new TrubaError(
        "BADVALUE",
        `pushMany got ${got}; it accepts an array of up to ${limits.pushMaxCount}`,
      );
    }
    if (values.length === 0) return [];
    const encoded = Array.from(values, (value: In) => {
      const payload = this.#definition.values.encode(value, pooledBytes);
      // Nobody awaits it if a later value throws.
      if (payload instanceof Promise) payload.catch(() => {});
      return payload;
    });
    const request = whenReady(whenAllReady(encoded), (payloads) =>
      pushFields({ queue: this.name, payloads }, given),
    );
    if (tx !== undefined) {
      const asked = {
        verb: "queue.pushmany",
        request: await this.#checked(request, given),
      } as const;
      const receipt = await this.#caller.insert(tx, asked, this.#definition.settings);
      return encoded.map(() => receipt);
    }
    const pushed = this.#caller.callWhenReady("queue.pushmany", this.#named, request, given);
    const { task, duplicate } = await pushed;
    return encoded.map((_, i) => ({ task: task + i, duplicate }));
  }

  /**
   * Adds the tasks when `tx` commits, all or none. Each has its own row of the inbox.
   * @example await emails.pushEach([{ value: { to: "ann" }, key: "ann" }], { tx: client });
   */
  pushEach<Tx extends AnyTransaction | undefined>(
    items: readonly PushItem<In>[],
    options: WriteOptions & InTransaction<Tx>,
  ): Promise<ResultIn<Tx, Pushed>[]>;
  /**
   * Adds any number of tasks in order, each a `PushItem` with its own options. If the call fails
   * partway, its `PushEachError` says what was stored. All are checked first. Up to 1,000 items
   * with 1 MiB of values are atomic, and more are stored in such parts.
   * @example await emails.pushEach([{ value: { to: "ann" } }, { value: { to: "bob" }, delay: "1h" }]);
   */
  pushEach(items: readonly PushItem<In>[], options?: WriteOptions): Promise<Pushed[]>;
  async pushEach(
    items: readonly PushItem<In>[],
    options?: WriteOptions & Partial<InTransaction>,
  ): Promise<(Pushed | InboxReceipt)[]> {
    const names = { ...writeNames, ...transactionNames };
    const given = optionsOf(
      options,
      names,
      "pushEach",
      "BADVALUE",
      "; give a task's options in its item",
    );
    const tx = transactionOf(given);
    const requests = whenAllReady(itemRequests(this.#definition, items));
    if (items.length === 0) return [];
    if (tx !== undefined)
      return this.#caller.insertEach(
        tx,
        await this.#checked(requests, given),
        this.#definition.settings,
      );
    return pushInParts(this.#caller, { queue: this.name, requests }, given);
  }

  /**
   * Removes a task in any state; true if it existed. Its consumer loses the lease. A key removes
   * both a leased task and its replacement.
   * @example await emails.cancel({ key: "order-7" });
   */
  async cancel(task: TaskName, options?: CancelTaskOptions): Promise<boolean> {
    const given = optionsOf(options, { ...cancelNames, ...writeNames }, "cancel");
    const request = { ...taskRequest(this.name, task), ...present({ state: given.state }) };
    return (await this.#caller.callOnTask("queue.cancel", request, given)).cancelled;
  }

  /**
   * Changes a task's time, priority or queue, and revives it if dead. Rejects with NOTASK,
   * TASKLEASED, or EXISTS if its key is taken.
   * @example await emails.move(pushed.task, { delay: "1h" });
   */
  async move(task: TaskName, options: MoveOptions): Promise<void> {
    const given = optionsOf(options, moveNames, "move");
    await this.#caller.callOnTask("queue.move", moveRequest(this.name, task, given), given);
  }

  /**
   * Reads a task's state, progress, result and failures, given its number or `{ key }`.
   * @example console.log((await emails.task(pushed.task))?.state);
   */
  async task(task: TaskName, options?: CallLimits): Promise<TaskStatus<Out, Result> | undefined> {
    const limited = optionsOf(options, limitNames, "task");
    try {
      const status = await this.#caller.call("queue.task", taskRequest(this.name, task), limited);
      return await decoded<TaskStatus<Out, Result>>(status, this.#definition);
    } catch (error) {
      if (hasCode(error, "NOTASK")) return undefined;
      throw error;
    }
  }

  /**
   * Waits until any consumer completes the task, and resolves with its result. Rejects with
   * TASKFAILED if it ends in another way, NOTASK if it is unknown, and NOEVENTS if the queue has no
   * `keep`. A key follows a task that is replaced.
   * @example const receipt = await emails.result(pushed.task, { onProgress: console.log });
   */
  async result(task: TaskName, options?: ResultOptions): Promise<Result> {
    const given = optionsOf(options, { onProgress: true, ...limitNames }, "result");
    this.#caller.isolation.awaits(`queue "${this.name}"`);
    return resultOf(
      await this.#keepers.of(this.name).ends.wait(taskRequest(this.name, task), given),
      this.#definition,
    );
  }

  /**
   * Yields the queue's events (`SeenEvent`) in order, by default from now on. Requires `keep`.
   * @example for await (const { type, task } of emails.events()) console.log(type, task);
   */
  events(options?: EventsOptions): SeenEvents<Result, Out> {
    const given = optionsOf(options, { after: true, ...limitNames }, "events");
    return eventsOf(this.#caller, this.#definition, given);
  }

  /**
   * Takes the next task; `undefined` if none is available within `wait`.
   * @example await using task = await emails.pop({ wait: "5s" });
   */
  async pop(options?: PopOptions): Promise<Task<Out, ResultInput> | undefined> {
    return (await this.popMany(1, options))[0];
  }

  /**
   * Takes up to `count` tasks, at most 1,024, without waiting for more once it has one.
   * @example const tasks = await emails.popMany(100, { lease: "5m" });
   */
  async popMany(count: number, options?: PopOptions): Promise<Task<Out, ResultInput>[]> {
    const given = optionsOf(options, popNames, "pop");
    const leaseMs = optionalMs(given.lease, "lease");
    const queue = this.name;
    const request = leaseMs === undefined ? { queue, count } : { queue, count, leaseMs };
    let tasks: readonly DeliveredTask[];
    let leftMs = optionalMs(given.wait, "wait") ?? 0;
    // The node limits how long one request waits, so split longer waits into several requests.
    do {
      const waitMs = Math.min(leftMs, limits.waitMaxMs);
      const waiting = waitMs === 0 ? request : { ...request, waitMs };
      ({ tasks } = await this.#caller.call("queue.pop", waiting, given));
      leftMs -= waitMs;
    } while (tasks.length === 0 && leftMs > 0);
    const keeper = this.#keepers.of(queue);
    const held = tasks.map((task) => keeper.hold(task, undefined));
    const made = held.map((one) => taskOf(one, keeper, this.#definition));
    if (made.every((task) => task instanceof Task)) return made;
    return Promise.all(made.map(async (task) => task));
  }

  /**
   * Yields tasks as they arrive, holding up to `prefetch` of them at a time.
   * @example
   * for await (const task of emails.consume({ prefetch: 32 })) {
   *   await send(task.value, { signal: task.signal });
   *   await task.ack();
   * }
   */
  consume(options?: ConsumeOptions): Consumer<Out, ResultInput> {
    return new Consumer(this.#parts, optionsOf(options, consumeNames, "consume"));
  }

  /**
   * Runs a handler for each task, acknowledges the task if the handler returns, and retries it if
   * the handler throws. The lease is extended while the handler runs.
   * @example await using worker = emails.work({ concurrency: 32 }, (task) => send(task.value));
   */
  work<const Given = never>(handler: ResultHandler<Out, ResultInput, Given>): Worker<Out>;
  // P9: an `onError` without types keeps its `unknown` value, which programs cast to any type.
  work<const Given = never>(
    options: WorkOptions<unknown, Out>,
    handler: ResultHandler<Out, ResultInput, Given>,
  ): Worker<Out>;
  work<const Given = never>(
    options: WorkOptions<Out>,
    handler: ResultHandler<Out, ResultInput, Given>,
  ): Worker<Out>;
  work(...given: [TaskHandler<Out>] | [WorkOptions<Out>, TaskHandler<Out>]): Worker<Out> {
    const [options, handler] = handlerGiven<WorkOptions<Out>, TaskHandler<Out>>(given, "work");
    return new Worker(this.#parts, optionsOf(options, workNames, "work"), handler);
  }

  /**
   * Runs a `BatchHandler` for up to `size` tasks at a time. Returning acknowledges them. Throwing
   * fails them all, and `fail` fails one.
   * @example
   * await using worker = emails.workBatches({ size: 500, wait: "100ms" }, async (tasks) => {
   *   await Promise.all(tasks.map((task) => send(task.value)));
   * });
   */
  workBatches<Wanted = ResultInput>(
    // With `ResultInput` itself here, a queue would no longer fit a type that leaves it out.
    this: Queue<In, Out, Result, Wanted>,
    handler: BatchHandler<Out, Wanted>,
  ): Worker<Out>;
  workBatches<Wanted = ResultInput>(
    this: Queue<In, Out, Result, Wanted>,
    options: BatchOptions<Out>,
    handler: BatchHandler<Out, Wanted>,
  ): Worker<Out>;
  workBatches<Wanted, Handler extends BatchHandler<Out, Wanted>>(
    this: Queue<In, Out, Result, Wanted>,
    ...given: [Handler] | [BatchOptions<Out>, Handler]
  ): Worker<Out> {
    const [options, handler] = handlerGiven<BatchOptions<Out>, Handler>(given, "workBatches");
    const { size, wait, ...common } = optionsOf(options, batchNames, "workBatches");
    return new Worker(this.#parts, common, batchPlan<Out, Wanted>({ size, wait }, handler));
  }

  /**
   * Lists tasks without leasing them, by default those that would be delivered next. With `state`,
   * it lists the tasks in that state by number.
   * @example for (const { value } of await emails.peek({ state: "dead" })) console.log(value.to);
   */
  peek(options?: PeekOptions): Promise<SeenTask<Out>[]>;
  /**
   * Searches the queue until it has found `count` tasks, or has examined every task. It does not
   * block the node.
   * @example const [failed] = await emails.peek({ state: "dead", match: "ann", newest: true });
   */
  peek(options: SearchOptions): Promise<FoundTask<Out, Result>[]>;
  async peek(options?: SearchOptions): Promise<FoundTask<Out, Result>[]> {
    const given = optionsOf(options, peekNames, "peek");
    const { count = limits.peekDefaultCount, state, match, newest, previewBytes } = given;
    const tasks: PeekedTask[] = [];
    const { after, offset, hasPriority } = given;
    let rest = { count, ...present({ after, offset }) };
    for (;;) {
      const request = {
        queue: this.name,
        ...rest,
        ...present({ state, match, newest, previewBytes, hasPriority }),
      };
      const page = await this.#caller.call("queue.peek", request, given);
      if (tasks.push(...page.tasks) >= count || page.next === undefined) break;
      // An offset of 0 keeps the order by number.
      rest = {
        count: count - tasks.length,
        after: page.next,
        ...(offset !== undefined && { offset: 0 }),
      };
      // An embedded node answers without returning to the event loop.
      await nextTurn(this.#caller.clock);
    }
    return Promise.all(
      tasks.map((task) => decoded<FoundTask<Out, Result>>(task, this.#definition)),
    );
  }

  /**
   * Counts the tasks in each state. With `priority`, `waiting` counts only the tasks that have it.
   * @example const { waiting, dead } = await emails.count();
   */
  async count(options?: { readonly priority?: Int64 | undefined } & CallLimits): Promise<{
    readonly waiting: number;
    readonly delayed: number;
    readonly leased: number;
    readonly dead: number;
  }> {
    const given = optionsOf(options, { priority: true, ...limitNames }, "count");
    const request = { queue: this.name, ...present({ priority: given.priority }) };
    return this.#caller.call("queue.count", request, given);
  }

  /**
   * Returns the queue's settings, counters and health.
   * @example const { paused, leaseMs } = await emails.stats();
   */
  async stats(options?: CallLimits): Promise<QueueStats> {
    const limited = optionsOf(options, limitNames, "stats");
    return this.#caller.call("queue.stats", { queue: this.name, health: true }, limited);
  }

  /**
   * Drops the tasks in `state`, and returns how many. By default it drops waiting and delayed
   * tasks. With `"done"`, it also drops all results and events. Running tasks stay. Prefetched
   * tasks are dropped too, but not counted. `keepDelayed` spares the delayed tasks.
   * @example await emails.purge({ state: "dead" });
   */
  async purge(
    options?: {
      readonly state?: "waiting" | "dead" | "done";
      readonly keepDelayed?: boolean;
    } & WriteOptions,
  ): Promise<number> {
    const given = optionsOf(options, purgeNames, "purge");
    const { state, keepDelayed } = given;
    const request = { queue: this.name, ...present({ state, keepDelayed }) };
    return (await this.#caller.call("queue.purge", request, given)).count;
  }

  /**
   * Pauses deliveries to all consumers, and takes back the tasks that they have not started. Other
   * calls still work. False if already paused.
   * @example await emails.pause();
   */
  async pause(options?: WriteOptions): Promise<boolean> {
    const limited = optionsOf(options, writeNames, "pause");
    return (await this.#caller.call("queue.pause", { queue: this.name }, limited)).changed;
  }

  /**
   * Resumes deliveries. False if it was not paused.
   * @example await emails.resume();
   */
  async resume(options?: WriteOptions): Promise<boolean> {
    const limited = optionsOf(options, writeNames, "resume");
    return (await this.#caller.call("queue.resume", { queue: this.name }, limited)).changed;
  }

  /**
   * Requeues dead tasks, also from the dead-letter queue. Returns how many. A task whose key is
   * taken is skipped; if it was named, the call rejects with EXISTS.
   * @example const revived = await emails.revive({ match: "mailbox unavailable" });
   */
  async revive(options?: ReviveOptions): Promise<number> {
    const given = optionsOf(options, reviveNames, "revive");
    const { task, key, match, keepDeliveries } = given;
    const request = { queue: this.name, ...present({ task, key, match, keepDeliveries }) };
    return (await this.#caller.call("queue.revive", request, given)).count;
  }

  /**
   * Ends the delay of every task that waits for a retry, and returns how many. Planned tasks keep
   * their times. Each retry uses one of its task's attempts.
   * @example const count = await emails.retry();
   */
  async retry(options?: WriteOptions): Promise<number> {
    const limited = optionsOf(options, writeNames, "retry");
    return (await this.#caller.call("queue.retry", { queue: this.name }, limited)).count;
  }

  #checked<Value>(value: Value | Promise<Value>, { signal }: CallLimits): Value | Promise<Value> {
    return this.#caller.unready.checked(value, signal);
  }

  get #parts(): ConsumerParts<Out> {
    const definition = this.#definition;
    const { name, values, results, settings } = definition;
    const isLimited = typeof (settings.concurrency ?? settings.rate) === "number";
    const keeper = this.#keepers.of(name);
    return {
      caller: this.#caller,
      keeper,
      running: this.#running,
      definition,
      values,
      results,
      isLimited,
    };
  }
}
