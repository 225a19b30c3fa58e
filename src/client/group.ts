/**
 * Atomic groups: operations on queues, sessions and records, applied together or not at all. The
 * callback of `db.atomic` only records them, so it has nothing to await. They are sent as one
 * request.
 */
import { assert } from "../base/assert.ts";
import { type ErrorCode, hasCode, TrubaError } from "../base/errors.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import { slotOf, slotOfName } from "../slots/slots.ts";
import type { AnyRequest, RequestOf, ResponseOf, Verb } from "../protocol/verbs/requests.ts";
import type { Caller, FullNodeWait, WriteOptions } from "./caller.ts";
import { crossSlotRemedy } from "./chance-groups.ts";
import type { GroupRefusal } from "../protocol/channel.ts";
import type {
  OutOf,
  QueueDefinition,
  RecordDefinition,
  SessionDefinition,
  SessionOptions,
} from "./definitions.ts";
import type { QueueOptions } from "./queues/queue-settings.ts";
import { handleCounts, queueOf, recordsOf, sessionOf, workflowOf } from "./given-definitions.ts";
import {
  type RecordedOperation,
  GroupQueue,
  GroupRecords,
  GroupSession,
  GroupSessions,
  Later,
  type RecordOne,
} from "./group-operations.ts";
import type { SessionKeeper } from "./sessions/session-keeper.ts";
import { functionGiven, optionsOf } from "./options.ts";
import type { Session } from "./sessions/session.ts";
import { ackNames, type AckOptions, nackFields, type NackOptions, Task } from "./queues/task.ts";
import type { TaskResult } from "./queues/task-result.ts";
import type {
  Schema,
  Schemas,
  TypesOfSchemas,
  WorkflowDefinition,
  WorkflowOptions,
  WorkflowTypes,
} from "./workflows/definition.ts";
import { GroupWorkflows } from "./workflows/group-workflows.ts";
import { type InOf, type RawIn, type ParsedValue, whenAllReady, whenReady } from "./values.ts";
import { isOrdered } from "./write-targets.ts";

/** Makes an `atomic` callback that returns a promise a type error, with a message that says why. */
export type Synchronous<T> = [T] extends [never]
  ? unknown
  : T extends PromiseLike<unknown>
    ? "the callback of atomic() must not be asynchronous"
    : unknown;

/** The argument of the `db.atomic` callback. */
export class Group {
  static {
    guardMethods(this, "group", { counts: handleCounts });
  }

  readonly #sessions: SessionKeeper;
  readonly #recorded: (RecordedOperation & { readonly later: Later<unknown> })[] = [];
  #open = true;

  /** For `db.atomic`: applies the recorded operations. */
  static commit(group: Group, caller: Caller, options: WriteOptions): Promise<void> {
    return group.#commit(caller, options);
  }

  /** For `ctx.atomic`, which sends the recorded operations together with its own. */
  static async requestsOf(group: Group): Promise<AnyRequest[]> {
    return group.#requests();
  }

  /** For `db.atomic`: runs its callback. If that throws, tasks and sessions are left unchanged. */
  static record<T>(group: Group, record: (group: Group) => T): T {
    try {
      const result = functionGiven(record, "the callback of atomic")(group);
      if (!(result instanceof Promise)) return result;
      result.catch(() => {});
      throw new TrubaError(
        "BADVALUE",
        "the callback of atomic() must not be asynchronous: it records operations, which are sent when it returns",
      );
    } catch (error) {
      group.#undo(error as Error);
      throw error;
    }
  }

  constructor(sessions: SessionKeeper) {
    this.#sessions = sessions;
  }

  /**
   * Pushes tasks to a queue.
   * @example group.queue(emailQueue).push({ to: "ann" });
   */
  queue<In, Out>(definition: QueueDefinition<In, Out>): GroupQueue<In>;
  queue<S extends Schema = undefined, R extends Schema = undefined>(
    name: string,
    options: QueueOptions<S, R> | undefined,
  ): GroupQueue<InOf<S>>;
  queue(name: string): GroupQueue<RawIn>;
  queue(...given: unknown[]): GroupQueue<never> {
    const defined = queueOf(given);
    return new GroupQueue(defined, this.#record);
  }

  /**
   * Acknowledges a task. Aborts the group if the lease is lost. Like `task.ack`, the group then
   * waits while the node's disk or memory is full.
   * @example group.ack(task, { result: "sent" });
   */
  ack<Wanted, Result extends Wanted, Given>(
    task: Task<unknown, Wanted>,
    options?: AckOptions<TaskResult<Result, Given>>,
  ): void {
    const { result } = optionsOf<AckOptions>(options, ackNames, "ack");
    const leases = leasesOf(task);
    if (result === undefined) return this.#settle(task, "queue.ack", leases);
    const request = Task.encodeResult(task, result).then((bytes) => ({ ...leases, result: bytes }));
    // `#settle` may throw before it records the request.
    request.catch(() => {});
    this.#settle(task, "queue.ack", request);
  }

  /**
   * Returns a task to its queue, as `task.nack` does. Aborts the group if the lease is lost.
   * @example group.nack(task, { delay: "1m" });
   */
  nack(task: Task<unknown>, options?: NackOptions): void {
    const manner = nackFields(Task.partsOf(task), options);
    this.#settle(task, "queue.nack", { ...leasesOf(task), ...manner });
  }

  /**
   * Aborts the group if the task's lease is lost.
   * @example group.check(task);
   */
  check(task: Task<unknown>): void {
    const request = leasesOf(task);
    this.#record({ verb: "queue.check", request, key: { text: request.queue, of: "queue" } });
  }

  /**
   * Sets, deletes and checks records.
   * @example group.records().set("{order-7}.state", "paid");
   */
  records<In, Out>(definition: RecordDefinition<In, Out>): GroupRecords<In>;
  records<S extends Schema = undefined>(options: { readonly schema?: S }): GroupRecords<InOf<S>>;
  records(): GroupRecords<RawIn>;
  records(given?: object): GroupRecords<never> {
    return new GroupRecords(recordsOf(given), this.#record);
  }

  /**
   * Opens sessions.
   * @example group.sessions(checkout).start({ step: "reserved" });
   */
  sessions<In, Out>(definition: SessionDefinition<In, Out>): GroupSessions<In, Out>;
  sessions<S extends Schema = undefined>(
    kind: string,
    options: SessionOptions<S> | undefined,
  ): GroupSessions<InOf<S>, OutOf<S>>;
  sessions(kind: string): GroupSessions<RawIn, ParsedValue>;
  sessions(...given: unknown[]): GroupSessions<never, unknown> {
    const defined = sessionOf(given);
    return new GroupSessions(defined, this.#sessions, this.#record);
  }

  /**
   * Starts and signals the runs of a workflow.
   * @example group.workflows(order).start({ sku: "pear" });
   */
  workflows<
    Input extends Schema = undefined,
    Result extends Schema = undefined,
    Signals extends Schemas = undefined,
    Events extends Schema = undefined,
  >(
    name: string,
    options: WorkflowOptions<Input, Result, Signals, Events> | undefined,
  ): GroupWorkflows<TypesOfSchemas<Input, Result, Signals, Events>>;
  workflows<Types extends WorkflowTypes = WorkflowTypes>(
    definition: WorkflowDefinition<Types> | string,
  ): GroupWorkflows<Types>;
  workflows(...given: unknown[]): GroupWorkflows<WorkflowTypes> {
    return new GroupWorkflows(workflowOf(given), this.#record);
  }

  /**
   * Writes to a session that you own. Aborts the group if you have lost the session.
   * @example group.session(session).append({ step: "charged" });
   */
  session<In, Out>(owned: Session<In, Out>): GroupSession<In, Out> {
    return new GroupSession(owned, this.#record);
  }

  #settle(
    task: Task<unknown>,
    verb: "queue.ack" | "queue.nack",
    request: RecordedOperation<typeof verb>["request"],
  ): void {
    const { held, keeper } = Task.partsOf(task);
    // Encoding a result runs the application's code, which may have settled the task.
    keeper.mustBeHeld(held);
    this.#record({
      verb,
      request,
      key: { text: keeper.queue, of: "queue" },
      onFull: verb === "queue.ack" ? (error) => keeper.keepWaiting(held, error) : undefined,
      extraMs: held.extraRetryMs,
      done() {
        keeper.settleByGroup(held, verb === "queue.ack" ? "acknowledged" : "given back");
      },
      undone(code, error) {
        keeper.endWait(held);
        held.leaveGroup();
        if (code === "LEASELOST") keeper.lose(held, error);
        else if (held.fate === "held" && held.use === "taken") keeper.releaseUnsettled(held, error);
      },
    });
    held.joinGroup();
  }

  readonly #record: RecordOne = (one) => {
    // The commit reports a rejection, unless the callback throws first.
    if (one.request instanceof Promise) one.request.catch(() => {});
    if (!this.#open)
      throw new TrubaError(
        "CLOSED",
        "cannot add to an atomic group after its callback has returned",
      );
    const later = new Later<never>();
    this.#recorded.push({ ...one, later });
    return later;
  };

  #requests(): AnyRequest[] | Promise<AnyRequest[]> {
    this.#open = false;
    const requests = this.#recorded.map(({ verb, request }) =>
      whenReady(request, (ready) => ({ verb, request: ready }) as AnyRequest),
    );
    return whenAllReady(requests);
  }

  async #commit(caller: Caller, options: WriteOptions): Promise<void> {
    this.#open = false;
    const recorded = this.#recorded;
    if (recorded.length === 0) return;
    let sent: readonly AnyRequest[] = [];
    let responses: readonly unknown[];
    try {
      let requests = caller.unready.checked(this.#requests(), options.signal);
      for (const one of recorded)
        requests = caller.declarations.before(requests, one.declaration, options.signal);
      const onFull = (error: unknown, tries: number): void => {
        if (recorded.every((one) => one.onFull === undefined)) throw error;
        for (const one of recorded) one.onFull?.(error, tries);
      };
      const extraMs = recorded.reduce((most, one) => Math.max(most, one.extraMs ?? 0), 0);
      const send = (ready: readonly AnyRequest[], turn: WriteOptions) => {
        sent = ready;
        const write = (fullWait: FullNodeWait) =>
          caller.atomic(ready, { ...turn, fullWait, extraMs });
        return caller.whileFull(write, onFull, options);
      };
      responses = await (requests instanceof Promise
        ? caller.unready.inTurn(slotsOf(recorded), requests, options, send)
        : send(requests, options));
    } catch (error) {
      this.#undo(error as Error);
      throw withKeys(error, recorded);
    }
    assert(responses.length === recorded.length, "a group has one response per operation");
    caller.chanceGroups.succeeded(sent);
    for (const [i, one] of recorded.entries()) {
      const response = responses[i] as ResponseOf<Verb>;
      Later.settle(one.later, one.done === undefined ? response : await one.done(response));
    }
  }

  #undo(error: Error): void {
    this.#open = false;
    const refusal = refusalOf(error);
    for (const [i, one] of this.#recorded.entries())
      one.undone?.(i === refusal?.index ? (refusal.code as ErrorCode) : undefined, error);
  }
}

/** The targets of operations whose requests are not ready yet. */
function slotsOf(recorded: readonly RecordedOperation[]): number[] {
  const keys = recorded.flatMap(({ verb, key, orderedWith }) =>
    key && isOrdered(verb) ? [key.text, orderedWith ?? key.text] : [],
  );
  return [...new Set(keys.map(slotOfName))];
}

/** Throws TrubaError LEASELOST unless the task is held. */
function leasesOf(task: Task<unknown>): RequestOf<"queue.check"> {
  const { held, keeper } = Task.partsOf(task);
  keeper.mustBeHeld(held);
  return { queue: keeper.queue, leases: [{ task: held.task, lease: held.lease }] };
}

/** Returns the operation that aborted a group, if the error names one. */
export function refusalOf(error: unknown): GroupRefusal | undefined {
  if (!hasCode(error, "EXECABORT")) return undefined;
  const { cause } = error;
  return typeof cause === "object" && cause !== null && "index" in cause
    ? (cause as GroupRefusal)
    : undefined;
}

/** Adds the keys and their slots to a CROSSSLOT error, so that the user can fix them. */
function withKeys(error: unknown, recorded: readonly RecordedOperation[]): unknown {
  if (!hasCode(error, "CROSSSLOT")) return error;
  const bytes = new TextEncoder();
  const bySlot = new Map<number, string>();
  for (const { key } of recorded) {
    if (key === undefined) continue;
    const slot = slotOf(bytes.encode(key.text));
    if (!bySlot.has(slot)) bySlot.set(slot, `${key.of} ${key.text} (slot ${slot})`);
  }
  const named = [...bySlot.values()].slice(0, 8).join(", ");
  const text = `${named} are not all on one partition; ${crossSlotRemedy}`;
  return new TrubaError("CROSSSLOT", text, { cause: error });
}
