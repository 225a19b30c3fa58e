/** The public API of the database, over any channel: in process, TCP or HTTP. */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { nextTurn } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { present } from "../base/present.ts";
import { HeldSet } from "../base/time/process-hold.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { QueueStats } from "../protocol/results/queue-results.ts";
import type { ScheduleInfo } from "../protocol/results/schedule-results.ts";
import type { RetriedRuns, WorkflowStats } from "../protocol/results/workflow-results.ts";
import {
  Caller,
  type CallLimits,
  type ClientWorld,
  limitNames,
  listNames,
  type ListOptions,
  writeNames,
  type WriteOptions,
} from "./caller.ts";
import type { Channel } from "../protocol/channel.ts";
import type { ConsoleOptions, MountedConsole } from "./console-options.ts";
import type { WithSchedules } from "./named-settings.ts";
import type {
  OutOf,
  QueueDefinition,
  RecordDefinition,
  SessionDefinition,
  SessionOptions,
} from "./definitions.ts";
import type { QueueOptions } from "./queues/queue-settings.ts";
import {
  documentOf,
  handleCounts,
  queueOf,
  recordsOf,
  sessionOf,
  workflowOf,
} from "./given-definitions.ts";
import { SharedDocument } from "./documents/document.ts";
import { type Duration, durationMs } from "./duration.ts";
import type { Running } from "./feed-reader.ts";
import { Group, type Synchronous } from "./group.ts";
import { SessionKeeper } from "./sessions/session-keeper.ts";
import { LeaseKeepers } from "./queues/lease-keepers.ts";
import { nameGiven, type NamesOf, optionsOf } from "./options.ts";
import { Queue } from "./queues/queue.ts";
import type { InOf, ParsedValue, RawIn } from "./values.ts";
import { Records } from "./records.ts";
import { Sessions } from "./sessions/sessions.ts";
import { type StopOptions, stopTimeoutMs } from "./stop-options.ts";
import { type OpenTelemetry, TracedCaller } from "./traced-caller.ts";
import type {
  Schema,
  Schemas,
  SchemaTypes,
  TypesOfSchemas,
  WorkflowDefinition,
  WorkflowOptions,
  WorkflowTypes,
} from "./workflows/definition.ts";
import { describeWaits } from "./workflows/describe-waits.ts";
import { retryExhausted } from "./workflows/retry-exhausted.ts";
import { Workflows } from "./workflows/workflows.ts";

/** Options of every client, however it is connected. */
export interface TrubaOptions {
  /**
   * The time limit of a call, including all retries. A call's `wait` is added to the limit. Default
   * 30 s.
   */
  readonly timeout?: Duration | undefined;
  /** The package `@opentelemetry/api`, for one trace per task and session. Default: no spans. */
  readonly opentelemetry?: OpenTelemetry | undefined;
}

export const trubaNames: NamesOf<TrubaOptions> = { timeout: true, opentelemetry: true };

export function clientTimeoutMs({ timeout = limits.clientTimeoutMs }: TrubaOptions): number {
  return durationMs(timeout, "timeout");
}

/**
 * A database: queues, sessions, workflows, records, documents and atomic groups. Get one from
 * `open` or `connect`. Close it, or declare it with `await using`.
 */
export class Truba implements AsyncDisposable {
  static {
    guardMethods(this, "db", { counts: { ...handleCounts, stop: Infinity } });
  }

  readonly #caller: Caller;
  readonly #sessionKeeper: SessionKeeper;
  readonly #leaseKeepers: LeaseKeepers;
  readonly #running: Set<Running>;
  readonly #mountConsole: ClientWorld["mountConsole"];
  readonly #unwatch: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  /** For `connect`: waits up to `timeout` for the channel, and closes the database on failure. */
  static async reached(db: Truba, ready: (untilMs?: number) => Promise<void>): Promise<Truba> {
    try {
      await db.#caller.retried(({ untilMs }) => ready(untilMs));
      return db;
    } catch (error) {
      await db.close();
      throw error;
    }
  }

  /** For authors of channels; others use `open` or `connect`. `close` closes the channel too. */
  constructor(channel: Channel, world: ClientWorld, options: TrubaOptions = {}) {
    if (world === undefined)
      throw new TrubaError(
        "BADCONFIG",
        "get a database from open() or connect(), not from new Truba()",
      );
    this.#mountConsole = world.mountConsole;
    const parts = { channel, ...world, timeoutMs: clientTimeoutMs(options) };
    const { opentelemetry } = options;
    this.#caller =
      opentelemetry === undefined ? new Caller(parts) : new TracedCaller(parts, opentelemetry);
    this.#running = new HeldSet(world.hold);
    this.#sessionKeeper = new SessionKeeper(this.#caller);
    this.#leaseKeepers = new LeaseKeepers(this.#caller);
    this.#unwatch = world.clock.watch?.({
      handlersCount: () =>
        [...this.#running].reduce((sum, one) => sum + (one.handlersCount ?? 0), 0),
      describeWaits: () => describeWaits(this.#caller),
    });
    channel.onLoss?.((loss) => {
      this.#sessionKeeper.disconnected(loss);
      if (loss.failure !== undefined) this.#caller.retryNow();
    });
    channel.onNotice?.((notice) => {
      if (notice.type === "late") this.#renewAll();
      else if ("queue" in notice) this.#leaseKeepers.find(notice.queue)?.noticed(notice);
      else this.#sessionKeeper.noticed(notice);
    });
  }

  /** The `logger` of `open` or `connect`, or the default one. It never throws. */
  get logger(): Logger {
    return this.#caller.logger;
  }

  /**
   * Returns a queue, given its definition, or its name and options. Sends no request: `create`
   * stores the settings.
   * @example const emails = db.queue(emailQueue);
   */
  queue<In, Out, Result = unknown, ResultInput = unknown>(
    definition: QueueDefinition<In, Out, Result, ResultInput>,
  ): Queue<In, Out, Result, ResultInput>;
  queue<S extends Schema = undefined, R extends Schema = undefined>(
    name: string,
    options: (QueueOptions<S, R> & WithSchedules<InOf<S>>) | undefined,
  ): Queue<InOf<S>, OutOf<S>, OutOf<R, unknown>, InOf<R, unknown>>;
  queue(name: string): Queue<RawIn, ParsedValue>;
  queue<In, Out>(...given: unknown[]): Queue<In, Out> {
    const defined = queueOf(given) as QueueDefinition<In, Out>;
    const keepers = this.#leaseKeepers;
    return new Queue(defined, { caller: this.#caller, keepers, running: this.#running });
  }

  /**
   * Lists the queues with their settings and counters, sorted by name.
   * @example for (const { queue, waiting } of await db.queues()) console.log(queue, waiting);
   */
  async queues(options?: ListOptions): Promise<readonly QueueStats[]> {
    const given = optionsOf(options, listNames, "queues");
    const request = present({ after: given.after, count: given.count });
    return (await this.#caller.call("queue.list", request, given)).queues;
  }

  /**
   * Returns the object that opens and handles the sessions of one kind.
   * @example const checkouts = db.sessions(checkout);
   */
  sessions<In, Out>(definition: SessionDefinition<In, Out>): Sessions<In, Out>;
  sessions<S extends Schema = undefined>(
    kind: string,
    options: (SessionOptions<S> & WithSchedules<InOf<S>>) | undefined,
  ): Sessions<InOf<S>, OutOf<S>>;
  sessions(kind: string): Sessions<RawIn, ParsedValue>;
  sessions<In, Out>(...given: unknown[]): Sessions<In, Out> {
    const defined = sessionOf(given) as SessionDefinition<In, Out>;
    return new Sessions(defined, this.#sessionKeeper, this.#running);
  }

  /**
   * Returns the object that starts and executes the runs of one workflow.
   * @example const orders = db.workflows(order);
   */
  workflows<
    Input extends Schema = undefined,
    Result extends Schema = undefined,
    Signals extends Schemas = undefined,
    Events extends Schema = undefined,
  >(
    name: string,
    options:
      | (WorkflowOptions<Input, Result, Signals, Events> & WithSchedules<SchemaTypes<Input>["in"]>)
      | undefined,
  ): Workflows<TypesOfSchemas<Input, Result, Signals, Events>>;
  workflows<Types extends WorkflowTypes = WorkflowTypes>(
    definition: WorkflowDefinition<Types> | string,
  ): Workflows<Types>;
  workflows(...given: unknown[]): Workflows {
    return new Workflows(workflowOf(given), this.#sessionKeeper, this.#running);
  }

  /**
   * Lists the workflows with their settings, and their numbers of runs in each state.
   * @example for (const { workflow, failed } of await db.workflowDefinitions()) console.log(workflow, failed);
   */
  async workflowDefinitions(options?: CallLimits): Promise<readonly WorkflowStats[]> {
    const limited = optionsOf(options, limitNames, "workflowDefinitions");
    return (await this.#caller.call("workflow.definitions", {}, limited)).workflows;
  }

  /**
   * Retries every run that has failed with EXHAUSTED, in all workflows.
   * @example const { retried, skipped } = await db.retryExhaustedRuns();
   */
  async retryExhaustedRuns(options?: CallLimits): Promise<RetriedRuns> {
    return retryExhausted(this.#caller, optionsOf(options, limitNames, "retryExhaustedRuns"));
  }

  /**
   * Lists the schedules of all queues, session kinds and workflows, sorted by name.
   * @example for (const { schedule, cron } of await db.schedules()) console.log(schedule, cron);
   */
  async schedules(options?: ListOptions): Promise<readonly ScheduleInfo[]> {
    const { signal, ...request } = optionsOf(options, listNames, "schedules");
    return (await this.#caller.call("schedule.list", present(request), { signal })).schedules;
  }

  /**
   * Returns the key-value store, whose values are bytes unless you pass a definition or schema.
   * @example const stock = db.records(records({ schema: json<number>() }));
   */
  records<In, Out>(definition: RecordDefinition<In, Out>): Records<In, Out>;
  records<S extends Schema = undefined>(options: {
    readonly schema?: S;
  }): Records<InOf<S>, OutOf<S>>;
  records(): Records<RawIn, ParsedValue>;
  records(given?: object): Records<never, unknown> {
    return new Records(recordsOf(given), this.#caller);
  }

  /**
   * Returns a shared document, without creating it. Its name has 1 to 128 characters from
   * `A-Z a-z 0-9 . _ ~ -`. A schema checks reads and `put`.
   *
   * It does not check patches, because it could not check those of other nodes.
   * @example const board = db.document("board");
   */
  document(name: string): SharedDocument<unknown, Json>;
  document<S extends StandardSchemaV1>(
    name: string,
    schema: S,
  ): SharedDocument<StandardSchemaV1.InferInput<S>, StandardSchemaV1.InferOutput<S>>;
  document(...given: unknown[]): SharedDocument<unknown, unknown> {
    const { name, values } = documentOf(given);
    return new SharedDocument({ name, values, caller: this.#caller, running: this.#running });
  }

  /**
   * Lists the names of the documents, sorted.
   * @example const names = await db.documents({ count: 20 });
   */
  async documents(options?: ListOptions): Promise<readonly string[]> {
    const { signal, ...request } = optionsOf(options, listNames, "documents");
    return (await this.#caller.call("doc.list", present(request), { signal })).names;
  }

  /**
   * Returns where a record key or queue name is stored: its hash slot, partition and nodes (leader
   * first). The key need not exist. Rejects with BADKEY if it is invalid.
   * @example const { partition, nodes } = await db.where("emails");
   */
  async where(key: string, options?: CallLimits): Promise<KeyPlace> {
    const limited = optionsOf(options, limitNames, "where");
    nameGiven(key, "the key");
    const { channel } = this.#caller;
    return this.#caller.read((call) => {
      if (channel.where === undefined)
        throw new TrubaError("NOTSUPPORTED", "this channel does not support where");
      return channel.where(key, call);
    }, limited);
  }

  /**
   * Applies several writes as one log entry: all or none. The callback records them and must be
   * synchronous. Resolves with the callback's result once the writes are durable.
   *
   * Rejects with EXECABORT if a condition failed and nothing was applied; the cause has the
   * operation's `index`, `code` and `text`. In a database with several partitions, rejects with
   * CROSSSLOT if the keys are not on one of them.
   * @example
   * await db.atomic((group) => {
   *   group.ack(task);
   *   group.records().set("{emails}.last", task.value.to);
   * });
   */
  async atomic<T>(
    record: ((group: Group) => T) & Synchronous<T>,
    options?: WriteOptions,
  ): Promise<T> {
    const limited = optionsOf(options, writeNames, "atomic");
    const group = new Group(this.#sessionKeeper);
    const result = Group.record(group, record);
    await Group.commit(group, this.#caller, limited);
    return result;
  }

  /**
   * Returns a request handler that serves the console inside your HTTP server. It has no login of
   * its own, so `role` says who may do what. Throws TrubaError BADCONFIG, or NOTSUPPORTED in a
   * browser.
   * @example const jobs = db.console({ role: "write" }); // app.use("/admin/jobs", login, jobs)
   */
  console<Incoming extends object = object>(
    options: ConsoleOptions<Incoming>,
  ): MountedConsole<Incoming> {
    if (this.#mountConsole !== undefined) return this.#mountConsole(options, this.#caller.logger);
    throw new TrubaError("NOTSUPPORTED", "the client for browsers cannot serve the console");
  }

  /**
   * Stops all workers of tasks, sessions and workflows, as their own `stop` does. The database stays
   * open. It never rejects.
   * @example await db.stop({ timeout: "20s" }); // at SIGTERM, before db.close()
   */
  stop(options?: StopOptions): Promise<void>;
  stop(): Promise<void>;
  async stop(...given: unknown[]): Promise<void> {
    const timeout = stopTimeoutMs(given, "db.stop", this.#caller.logger);
    await Promise.allSettled([...this.#running].map(async (one) => one.stop?.({ timeout })));
  }

  /**
   * Stops workers, consumers and handlers, sends pending acknowledgements, and releases held tasks
   * and sessions. It aborts the signals of running handlers; to let them finish, call
   * {@link stop} first. An embedded node stops too.
   *
   * It waits up to 5 s for an absent node. A worker's `onError` then gets each unconfirmed result.
   * Other calls that were already sent have a second to get their responses.
   *
   * An archive has 5 s to get the last writes. If it has `restore` and still lacks some, the call
   * rejects with TrubaError NOTARCHIVED. The database is closed nevertheless.
   * @example await db.close();
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Same as {@link close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The node has missed a renewal. In a shared directory it also asks which work still runs. */
  #renewAll(): void {
    this.#caller.channel.nameRunning?.();
    for (const keeper of [...this.#leaseKeepers.all, this.#sessionKeeper]) keeper.renewAll();
  }

  async #close(): Promise<void> {
    this.#unwatch?.();
    for (const one of this.#running) one.close();
    // Give handlers a turn to react to their abort signals.
    await nextTurn(this.#caller.clock);
    for (const keeper of this.#leaseKeepers.all) keeper.beforeClose();
    if (!(await this.#caller.stopWait.until(this.#settled()))) this.#caller.channel.giveUp?.();
    await this.#caller.close().finally(async () => {
      // Workers report their unconfirmed results now, because the program may exit next.
      await nextTurn(this.#caller.clock);
      const error = new TrubaError("CLOSED", "the database was closed");
      for (const keeper of this.#leaseKeepers.all) keeper.loseAll(error);
      this.#sessionKeeper.loseAll(error);
    });
  }

  async #settled(): Promise<void> {
    await this.#caller.resultsWritten();
    // A run writes one turn at a time, so the result of a step may have waited for that write.
    await nextTurn(this.#caller.clock);
    await this.#caller.resultsWritten();
    await Promise.all(this.#leaseKeepers.all.map((keeper) => keeper.settled()));
  }
}
