/** The API that workflow code sees. */
import type { Recorded } from "../../base/json.ts";
import type { Int64 } from "../../protocol/verbs/field.ts";
import type { BackoffOptions } from "../backoff.ts";
import type { QueueDefinition } from "../definitions.ts";
import type { RawIn } from "../values.ts";
import type { Duration, Time } from "../duration.ts";
import type { Group, Synchronous } from "../group.ts";
import type {
  EventTypes,
  QuestionTypes,
  ValueArguments,
  WorkflowDefinition,
  WorkflowTypes,
} from "./definition.ts";
import type { OnExhausted } from "./on-exhausted.ts";

/** The argument of a step, and the second argument of its undo. */
export interface StepContext<Event = unknown> {
  /** The attempt number, from 1. A crash does not count as an attempt. */
  readonly attempt: number;
  /** Aborted on timeout, cancel or stop, when the run is lost, and when the database is closed. */
  readonly signal: AbortSignal;
  /**
   * An idempotency key for external services: unique to this step and the same in every attempt.
   */
  readonly key: string;
  /**
   * Adds a value to the run's events. It waits only while 64 KiB are unwritten, and does nothing
   * after the attempt's end. Rejects with BADVALUE or TOOLARGE for an invalid value.
   * @example await ctx.step("answer", ({ emit }) => emit("Hello"));
   */
  emit(this: void, value: Event): Promise<void>;
}

/** Options of `ctx.step`. Its undo has the same attempts, back-off, timeout and `onExhausted`. */
export interface StepOptions<Result> {
  /** The maximum number of attempts, 1 to 1,000. Default 10. */
  readonly attempts?: number | undefined;
  /** The delay after a failed attempt, doubled each time, with jitter. Default 1 s to 5 min. */
  readonly backoff?: BackoffOptions | undefined;
  /**
   * Whether the step throws, or fails the run, after its last failed attempt. Default: as in the
   * workflow.
   */
  readonly onExhausted?: OnExhausted | undefined;
  /** The time limit of one attempt, after which it fails and its signal aborts. Default: none. */
  readonly timeout?: Duration | undefined;
  /**
   * A function that reverses the completed step. It runs when the step's scope is stopped, in
   * `rollback`, and after a cancel.
   */
  readonly undo?: ((result: Result, step: StepContext) => unknown) | undefined;
  /** How long a stop waits for the step if it ignores its signal. Default: as in its scope. */
  readonly grace?: Duration | undefined;
}

/** Options of a step whose undo can do without its result. */
export interface UnfinishedStepOptions<Result> extends StepOptions<Result | undefined> {
  /**
   * Also undoes a step that has no result but may have had an effect. That is the case if an
   * attempt timed out, was aborted, lost its worker, or threw anything but `FatalError`. In
   * `undo(result, { key })`, `result` is then `undefined`, and `key` is the step's idempotency key.
   * Default: as in its scope, or false.
   */
  readonly undoUnfinished: boolean;
}

/** Options of `ctx.child`. */
export interface ChildOptions<Result> {
  /** A function that reverses the finished child. It runs as a step of the parent. */
  readonly undo?: ((result: Result, step: StepContext) => unknown) | undefined;
}

/** Options of `ctx.task`. */
export interface TaskCallOptions<Result> {
  /** The task's `name`, for its consumers and for lists. Default: none. */
  readonly name?: string | undefined;
  /** The task's `metadata`: any text of up to 2 KiB. */
  readonly metadata?: string | undefined;
  /** Overrides the queue's `maxDeliveries` for this task; 0 = unlimited. */
  readonly maxDeliveries?: number | undefined;
  /** Overrides the `backoff` of the queue's workers. */
  readonly backoff?: BackoffOptions | undefined;
  /**
   * Whether `ctx.task` throws, or fails the run, when the task has used up its attempts. Default:
   * as in the workflow.
   */
  readonly onExhausted?: OnExhausted | undefined;
  /** The task's priority. Default 0. */
  readonly priority?: Int64 | undefined;
  /** A group's tasks are delivered in order, one at a time. */
  readonly group?: string | undefined;
  /** How long to wait before the task can be delivered. */
  readonly delay?: Duration | undefined;
  /** Instead of `delay`: a `Time`, RFC 3339 text or milliseconds since 1970. */
  readonly at?: Time | string | number | undefined;
  /**
   * The task is dropped this long after the push, unless a consumer holds it at that moment. The
   * expiry must be longer than the wait for `delay` or `at`.
   */
  readonly expiry?: Duration | undefined;
  /** A function that reverses the finished task. It runs as a step of the run. */
  readonly undo?: ((result: Result, step: StepContext) => unknown) | undefined;
  /** How long a stop waits for a handler that ignores its signal. Default: as for a step. */
  readonly grace?: Duration | undefined;
}

/** Options of a task whose undo can do without its result. */
export interface UnfinishedTaskOptions<Result> extends TaskCallOptions<Result | undefined> {
  /**
   * Also undoes a task that was delivered but has no result, since it may have had an effect. A
   * task whose only attempt threw `FatalError` is not undone. In `undo(result, { key })`, `result`
   * is `undefined` for an unfinished task, and `key` is the `task.idempotencyKey` that its handler
   * saw. Default false, even if the scope sets it.
   */
  readonly undoUnfinished: boolean;
}

/** Options of `ctx.scope`. Inner scopes inherit `grace` and `undoUnfinished`. */
export interface ScopeOptions {
  /** After this time, or at this date, the scope stops and throws `TimeoutError`. Default: none. */
  readonly timeout?: Duration | Time | undefined;
  /** How long a stop waits for a step or task that ignores its signal. Default 30 s. */
  readonly grace?: Duration | undefined;
  /**
   * Sets `undoUnfinished` for the scope's steps. Their undos must accept `undefined` as the result.
   * Default false.
   */
  readonly undoUnfinished?: boolean | undefined;
}

/** Options of `ctx.map`. */
export interface MapOptions<Item> {
  /** The maximum number of items in progress, 1 to 1,000. Default 20. */
  readonly concurrency?: number | undefined;
  /** Names an item and its calls. It must be unique in the map. Default: the item's index. */
  readonly key?: ((item: Item, index: number) => string | number | bigint) | undefined;
}

/** Options of `ctx.waitFor` and `ctx.answer`. */
export interface WaitOptions {
  /**
   * After this time, or at this date, the wait resolves with `undefined`. A signal that was sent in
   * time is still received, however late the worker runs.
   */
  readonly timeout: Duration | Time;
}

/** The names of a workflow's signals. */
export type SignalName<Types extends WorkflowTypes> = keyof Types["signals"] & string;

/** A signal's value. Without one it is `true`, so that it differs from a timeout. */
export type SignalValue<Types extends WorkflowTypes, Name extends SignalName<Types>> = OrTrue<
  Types["signals"][Name]["out"]
>;
type OrTrue<Value> = Value extends undefined | void ? true : Value;

/** The result of waiting for one of several signals: its `name` and `value`. */
export type NamedSignal<Types extends WorkflowTypes, Names extends SignalName<Types>> = {
  [Name in Names]: { readonly name: Name; readonly value: SignalValue<Types, Name> };
}[Names];

/** The names of a workflow's questions. */
export type QuestionName<Types extends WorkflowTypes> = keyof QuestionTypes<Types> & string;

/** Answers one question. Without a schema, it may declare the type of its argument. */
export type AnswerFunction<Types extends WorkflowTypes, Name extends QuestionName<Types>> = {
  answer(
    question: QuestionTypes<Types>[Name]["question"]["out"],
  ):
    | QuestionTypes<Types>[Name]["answer"]["in"]
    | PromiseLike<QuestionTypes<Types>[Name]["answer"]["in"]>;
}["answer"];

/**
 * The first argument of a workflow. The workflow's code is replayed from the start after every wait
 * or crash, and these calls then return their recorded outcomes. So the code must await nothing
 * else, and must use other clocks, random numbers and I/O only inside steps.
 */
export interface WorkflowContext<Types extends WorkflowTypes = WorkflowTypes> {
  /** The id of the run. */
  readonly id: string;
  /** The version of the workflow that the run was started with. */
  readonly version: number;
  /** Whether half of the history's space beside its input is used. A loop should then restart. */
  readonly isLong: boolean;
  /**
   * Returns when the code last received a call's outcome, or else when it began, in ms since 1970.
   * Each replay gets the same time.
   * @example await ctx.sleep(new Date(ctx.now() + 60_000));
   */
  now(): number;
  /**
   * Returns a new random UUID, which is the same in each replay.
   * @example const reference = ctx.uuid();
   */
  uuid(): string;
  /**
   * Runs `work` at least once, and records its result once. If the last attempt fails, it throws
   * an Error with the name, message and code of that attempt's error, unless `onExhausted` is "fail".
   * @example const payment = await ctx.step("charge", ({ key }) => charge(key), { undo: refund });
   */
  step<Result>(
    name: string,
    work: (step: StepContext<EventTypes<Types>["in"]>) => Result | PromiseLike<Result>,
    options?: StepOptions<Recorded<Result>> & { readonly undoUnfinished?: false | undefined },
  ): Promise<Recorded<Result>>;
  /**
   * Runs a step that is undone even if it has not finished.
   * @example
   * await ctx.step("charge", ({ key }) => charge(key), {
   *   undoUnfinished: true,
   *   undo: (payment, { key }) => console.log("refunding", payment ?? key),
   * });
   */
  step<Result>(
    name: string,
    work: (step: StepContext<EventTypes<Types>["in"]>) => Result | PromiseLike<Result>,
    options: UnfinishedStepOptions<Recorded<Result>>,
  ): Promise<Recorded<Result>>;
  /**
   * Waits for a duration or until a date, at most ten years. A sleeping run occupies no worker.
   * @example await ctx.sleep("3d");
   */
  sleep(until: Duration | Time): Promise<void>;
  /**
   * Waits for a signal and returns its value. Consumes the oldest one, even if it arrived earlier.
   * @example const { by } = await ctx.waitFor("approved");
   */
  waitFor<Name extends SignalName<Types>>(name: Name): Promise<SignalValue<Types, Name>>;
  /**
   * Waits for a signal; resolves with `undefined` if none was sent before the timeout.
   * @example if (!(await ctx.waitFor("approved", { timeout: "2d" }))) await ctx.rollback();
   */
  waitFor<Name extends SignalName<Types>>(
    name: Name,
    options: WaitOptions,
  ): Promise<SignalValue<Types, Name> | undefined>;
  /**
   * Waits for the first of several signals, and leaves the others unused.
   * @example const { name, value } = await ctx.waitFor(["approved", "declined"]);
   */
  waitFor<Name extends SignalName<Types>>(
    names: readonly Name[],
  ): Promise<NamedSignal<Types, Name>>;
  /**
   * Waits for the first of several signals; resolves with `undefined` on timeout.
   * @example const answer = await ctx.waitFor(["approved", "declined"], { timeout: "2d" });
   */
  waitFor<Name extends SignalName<Types>>(
    names: readonly Name[],
    options: WaitOptions,
  ): Promise<NamedSignal<Types, Name> | undefined>;
  /**
   * Waits for one question from `ask`, and answers it with the result or error of `work`. `work` is
   * workflow code, not a step. Resolves with the name in both cases, or with `undefined` on
   * timeout.
   * @example await ctx.answer("status", () => "packed", { timeout: "1h" });
   */
  answer<Name extends QuestionName<Types>>(
    name: Name,
    work: AnswerFunction<Types, Name>,
    options?: WaitOptions,
  ): Promise<Name | undefined>;
  /**
   * Answers the oldest question that has one of several names, and leaves the others waiting.
   * @example
   * const name = await ctx.answer(
   *   { status: () => "unpaid", pay: () => ctx.step("charge", ({ key }) => charge(key)) },
   *   { timeout: "1h" },
   * );
   */
  answer<Names extends QuestionName<Types>>(
    functions: { readonly [Name in Names]: AnswerFunction<Types, Name> },
    options?: WaitOptions,
  ): Promise<Names | undefined>;
  /**
   * Starts a child workflow exactly once, and returns its result or throws its error.
   * @example const parcel = await ctx.child("ship", shipment, { sku: "pear" });
   */
  child<Child extends WorkflowTypes = WorkflowTypes>(
    name: string,
    workflow: WorkflowDefinition<Child> | string,
    ...input: ValueArguments<Child["input"]["in"], ChildOptions<Child["result"]["out"]>>
  ): Promise<Child["result"]["out"]>;
  /**
   * Pushes a task exactly once, and returns its result. The run needs no worker meanwhile. Throws
   * an Error with the code TASKFAILED if the task is dead, expired or cancelled. While the queue is
   * full, the call waits. Without a `result` schema, the result is what the handler has returned, as
   * JSON, or `undefined` if that cannot be stored.
   * @example await ctx.task("mail", emailQueue, { to: "ann" }, { group: "tenant-7" });
   */
  task<In, Result>(
    name: string,
    queue: QueueDefinition<In, unknown, Result>,
    value: In,
    options?: TaskCallOptions<Result> & { readonly undoUnfinished?: false | undefined },
  ): Promise<Result>;
  task(
    name: string,
    queue: string,
    value: RawIn,
    options?: TaskCallOptions<unknown> & { readonly undoUnfinished?: false | undefined },
  ): Promise<unknown>;
  /**
   * Runs a task that is undone even if it has not finished.
   * @example
   * await ctx.task("mail", emailQueue, { to: "ann" }, {
   *   undoUnfinished: true,
   *   undo: (_, { key }) => console.log("recalling", key),
   * });
   */
  task<In, Result>(
    name: string,
    queue: QueueDefinition<In, unknown, Result>,
    value: In,
    options: UnfinishedTaskOptions<Result>,
  ): Promise<Result>;
  task(
    name: string,
    queue: string,
    value: RawIn,
    options: UnfinishedTaskOptions<unknown>,
  ): Promise<unknown>;
  /**
   * Applies an atomic group exactly once. If the group is rejected, throws
   * a TrubaError with the failed operation's code; only QUEUEFULL is retried, like a step. `record`
   * runs at once, unless the call is being replayed.
   * @example await ctx.atomic("mail", (group) => group.queue(emailQueue).push({ to: "ann" }));
   */
  atomic<T>(name: string, record: ((group: Group) => T) & Synchronous<T>): Promise<void>;
  /**
   * Runs `work` with a `ctx` of its own, and stops the open calls of that `ctx` when `work` ends.
   * If `work` throws or times out, all its calls are undone before the scope throws. If it returns,
   * only the calls that were still open are undone.
   * @example
   * await ctx.scope("payment", { timeout: "10m" }, async (inner) => {
   *   await inner.step("charge", ({ key }) => charge(key), { undo: refund });
   *   await inner.waitFor("approved");
   * });
   */
  scope<Result>(
    name: string,
    options: ScopeOptions,
    work: (ctx: WorkflowContext<Types>) => Result | PromiseLike<Result>,
  ): Promise<Result>;
  scope<Result>(
    name: string,
    work: (ctx: WorkflowContext<Types>) => Result | PromiseLike<Result>,
  ): Promise<Result>;
  /**
   * Runs `work` for each item with a `ctx` of its own, and returns the results in the order of the
   * items. A failed item does not stop the others. The map then throws an AggregateError with their
   * `errors` and `keys`, and a retry repeats exactly those items.
   * @example
   * await ctx.map("pay", ["ann", "bob"], { key: (name) => name }, (inner) =>
   *   inner.step("charge", ({ key }) => charge(key), { undo: refund }),
   * );
   */
  map<Item, Result>(
    name: string,
    items: Iterable<Item>,
    options: MapOptions<Item>,
    work: (ctx: WorkflowContext<Types>, item: Item, index: number) => Result | PromiseLike<Result>,
  ): Promise<Result[]>;
  map<Item, Result>(
    name: string,
    items: Iterable<Item>,
    work: (ctx: WorkflowContext<Types>, item: Item, index: number) => Result | PromiseLike<Result>,
  ): Promise<Result[]>;

  /**
   * Stops the open calls that may need undoing, and then runs this scope's undos in reverse order.
   * Those calls are children, tasks, inner scopes, and steps that have an undo. Throws if an undo
   * fails.
   * @example
   * if ((await ctx.waitFor(["approved", "declined"])).name === "declined") await ctx.rollback();
   */
  rollback(): Promise<void>;
  /**
   * Restarts the run with this input, an empty history and the current version. It keeps its id and
   * unused signals. Use it in long loops. It never resolves, so return it. The input may be as large
   * as the workflow's `maxBytes`.
   * @example return ctx.restart({ sku: "plum" });
   */
  restart(...input: ValueArguments<Types["input"]["in"]>): Promise<never>;
}

/** The code of a workflow. Without a schema, it may declare the type of its input. */
export type WorkflowFunction<Types extends WorkflowTypes = WorkflowTypes> = {
  // A method's parameters are bivariant.
  code(ctx: WorkflowContext<Types>, input: Types["input"]["out"]): Promise<Types["result"]["in"]>;
}["code"];
