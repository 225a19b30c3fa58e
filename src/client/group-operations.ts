/** The operations of an atomic group on queues, records and sessions. */
import { type ErrorCode, TrubaError } from "../base/errors.ts";
import { present } from "../base/present.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import { placedRecordKey } from "../slots/tags.ts";
import type { Pushed } from "../protocol/results/queue-results.ts";
import type { StoredResponse } from "../protocol/results/session-results.ts";
import type { RequestOf, ResponseOf, SessionHandle, Verb } from "../protocol/verbs/requests.ts";
import type { Declaration } from "./declarations.ts";
import type { QueueDefinition, RecordDefinition, SessionDefinition } from "./definitions.ts";
import { delayMsOf, type Duration, optionalDelayMs } from "./duration.ts";
import { isSessionLoss, type SessionKeeper } from "./sessions/session-keeper.ts";
import { nameGiven, optionsOf } from "./options.ts";
import {
  pushRequest,
  taskNames,
  type TaskOptions,
  pushOptionsOf,
  type CancelTaskOptions,
  cancelNames,
  changeNames,
  moveRequest,
  type TaskChanges,
  type TaskName,
  taskRequest,
} from "./queues/queue-options.ts";
import {
  conditionNames,
  type DeleteOptions,
  deleteRequest,
  type SetOptions,
  setRequest,
  versionNames,
} from "./records.ts";
import { declarationOf } from "./named-settings.ts";
import { Session } from "./sessions/session.ts";
import { decodeRecord } from "./sessions/session-records.ts";
import {
  placeNames,
  type NewSessionOptions,
  type SessionPlace,
  signalRequest,
  startNames,
  type StartOptions,
  startRequest,
} from "./sessions/sessions.ts";
import { itemRequests, type PushItem } from "./queues/push-items.ts";
import { whenReady } from "./values.ts";

/** The result of an operation in a group, available once `db.atomic` has resolved. */
export class Later<T> {
  #known: { readonly value: T } | undefined;

  /** Internal, for atomic groups. */
  static settle<U>(later: Later<U>, value: U): void {
    later.#known = { value };
  }

  /** The result. Throws TrubaError CLOSED unless the group has been applied. */
  get value(): T {
    if (this.#known !== undefined) return this.#known.value;
    throw new TrubaError("CLOSED", "the atomic group has not been applied");
  }
}

/** One recorded operation. */
export interface RecordedOperation<V extends Verb = Verb, Result = unknown> {
  readonly verb: V;
  readonly request: RequestOf<V> | Promise<RequestOf<V>>;
  /** The key that decides its partition, with a label for errors; `undefined` = the group's. */
  readonly key: { readonly text: string; readonly of: string } | undefined;
  /** A further name whose writes keep their order with this one: the group of a run. */
  readonly orderedWith?: string | undefined;
  /** For a start: the settings that `db.atomic` applies first. */
  readonly declaration?: Declaration | undefined;
  /** Called when the group was applied. Builds the result, which defaults to the response. */
  done?(response: ResponseOf<V>): Result | Promise<Result>;
  /** Called when the group was not applied. `code` is set if this operation was the cause. */
  undone?(code: ErrorCode | undefined, error: Error): void;
  /**
   * Set if the operation records finished work, so that its group waits for a full node. Called at
   * each refusal, and may throw to give up.
   */
  readonly onFull?: ((error: unknown, tries: number) => void) | undefined;
  /** How long its group is retried beyond the client's `timeout`. */
  readonly extraMs?: number;
}

export type RecordOne = <V extends Verb, Result = ResponseOf<V>>(
  one: RecordedOperation<V, Result>,
) => Later<Result>;

/** A queue in a group. */
export class GroupQueue<In> {
  static {
    guardMethods(this, "group.queue()");
  }

  readonly #definition: QueueDefinition<In, unknown>;
  readonly #record: RecordOne;

  constructor(definition: QueueDefinition<In, unknown>, record: RecordOne) {
    this.#definition = definition;
    this.#record = record;
  }

  /**
   * Adds a task, like `Queue.push`.
   * @example group.queue(emailQueue).push({ to: "ann" }, { delay: "5m" });
   */
  push(value: In, options?: TaskOptions): Later<Pushed> {
    const given = pushOptionsOf(value, options, taskNames, "push in a group");
    const { name, values } = this.#definition;
    const request = whenReady(values.encode(value), (bytes) => pushRequest(name, bytes, given));
    return this.#record({ verb: "queue.push", request, key: this.#key });
  }

  /**
   * Adds tasks, like `Queue.pushEach`. Each is one of the group's 1,024 operations.
   * @example group.queue(emailQueue).pushEach([{ value: { to: "ann" }, key: "ann" }]);
   */
  pushEach(items: readonly PushItem<In>[]): Later<Pushed>[] {
    return itemRequests(this.#definition, items).map((request) =>
      this.#record({ verb: "queue.push", request, key: this.#key }),
    );
  }

  /**
   * Removes a task, like `Queue.cancel`. The result is true if it existed.
   * @example group.queue(emailQueue).cancel({ key: "order-7" });
   */
  cancel(task: TaskName, options?: Pick<CancelTaskOptions, "state">): Later<boolean> {
    const { state } = optionsOf(options, cancelNames, "cancel in a group");
    const request = { ...taskRequest(this.#definition.name, task), ...present({ state }) };
    return this.#record({
      verb: "queue.cancel",
      request,
      key: this.#key,
      done: ({ cancelled }) => cancelled,
    });
  }

  /**
   * Changes a task, like `Queue.move`. The group is not applied if that is refused.
   * @example group.queue(emailQueue).move(pushed.task, { delay: "1h" });
   */
  move(task: TaskName, options: TaskChanges): void {
    const changes = optionsOf(options, changeNames, "move in a group");
    const request = moveRequest(this.#definition.name, task, changes);
    this.#record({ verb: "queue.move", request, key: this.#key });
  }

  get #key(): RecordedOperation["key"] {
    return { text: this.#definition.name, of: "queue" };
  }
}

/** Records in a group. A failed condition aborts the whole group. */
export class GroupRecords<In> {
  static {
    guardMethods(this, "group.records()");
  }

  readonly #definition: RecordDefinition<In, unknown>;
  readonly #record: RecordOne;

  constructor(definition: RecordDefinition<In, unknown>, record: RecordOne) {
    this.#definition = definition;
    this.#record = record;
  }

  /**
   * Sets a record. The result has its new version.
   * @example group.records().set("{order-7}.state", "new", { ifAbsent: true });
   */
  set(key: string, value: In, options?: SetOptions): Later<{ readonly version: number }> {
    const given = optionsOf(options, conditionNames, "set in a group");
    const placed = recordKey(key);
    const encoded = this.#definition.values.encode(value);
    const request = whenReady(encoded, (bytes) => setRequest(key, bytes, given));
    return this.#record({ verb: "record.set", request, key: placed });
  }

  /**
   * Deletes a record. The result is true if it existed.
   * @example group.records().delete("{order-7}.cart");
   */
  delete(key: string, options?: DeleteOptions): Later<boolean> {
    return this.#record({
      verb: "record.delete",
      request: deleteRequest(key, optionsOf(options, versionNames, "delete in a group")),
      key: recordKey(key),
      done: ({ status }) => status === "deleted",
    });
  }

  /**
   * Aborts the group unless the record has this version; 0 = the record must not exist.
   * @example group.records().check("{order-7}.refund", 0);
   */
  check(key: string, version: number): void {
    const request = { key, ifVersion: version };
    this.#record({ verb: "record.check", request, key: recordKey(key) });
  }
}

/** Sessions of a kind in a group. */
export class GroupSessions<In, Out = In> {
  static {
    guardMethods(this, "group.sessions()");
  }

  readonly #definition: SessionDefinition<In, Out>;
  readonly #keeper: SessionKeeper;
  readonly #record: RecordOne;

  constructor(definition: SessionDefinition<In, Out>, keeper: SessionKeeper, record: RecordOne) {
    this.#definition = definition;
    this.#keeper = keeper;
    this.#record = record;
  }

  /**
   * Opens a session, like `Sessions.new`.
   * @example const opened = group.sessions(checkout).new({ step: "reserved" });
   */
  new(data?: In, options?: Pick<NewSessionOptions, keyof SessionPlace>): Later<Session<In, Out>> {
    const { kind, values } = this.#definition;
    const { tag, detached = false } = optionsOf(options, placeNames, "new in a group");
    const encoded = this.#encode(data);
    const keeper = this.#keeper;
    const after = keeper.lastLoss;
    return this.#record({
      verb: "session.new",
      declaration: declarationOf(this.#definition),
      request: withData({ kind, ...present({ tag, detached: detached || undefined }) }, encoded),
      key: tagKey(tag),
      async done(response) {
        const held = keeper.hold(response, { detached, after });
        const records = encoded === undefined ? [] : [await decodeRecord(values, await encoded)];
        const createdAtMs = keeper.caller.channel.serverNowMs();
        return new Session({ held, keeper, values }, { kind, repeats: 0, createdAtMs, records });
      },
    });
  }

  /**
   * Opens a session and hands it to its handler. The result is its id.
   * @example group.sessions(checkout).start({ step: "reserved" }, { after: "10m" });
   */
  start(data?: In, options?: StartOptions): Later<string> {
    const given = optionsOf(options, startNames, "start in a group");
    return this.#record({
      verb: "session.new",
      declaration: declarationOf(this.#definition),
      request: withData(startRequest(this.#definition.kind, given), this.#encode(data)),
      key: tagKey(given.tag),
      done: ({ session }) => session,
    });
  }

  /**
   * Wakes a session. The group is not applied if the session is gone or dead.
   * @example group.sessions(checkout).signal(sessionId, { step: "cancel" });
   */
  signal(id: string, data?: In): void {
    const target = signalRequest(this.#definition.kind, id);
    const request = withData(target, this.#encode(data));
    this.#record({ verb: "session.signal", request, key: { text: id, of: "session" } });
  }

  #encode(record: In | undefined): PendingBytes | undefined {
    return record === undefined ? undefined : this.#definition.values.encode(record);
  }
}

/** An owned session in a group. */
export class GroupSession<In, Out = In> {
  static {
    guardMethods(this, "group.session()");
  }

  readonly #session: Session<In, Out>;
  readonly #record: RecordOne;

  constructor(owned: Session<In, Out>, record: RecordOne) {
    this.#session = owned;
    this.#record = record;
  }

  /**
   * Adds a record.
   * @example group.session(session).append({ step: "charged" });
   */
  append(record: In): void {
    this.#write("session.append", record);
  }

  /**
   * Replaces all records with this one.
   * @example group.session(session).replace({ step: "shipped" });
   */
  replace(record: In): void {
    this.#write("session.replace", record);
  }

  /**
   * Aborts the group unless you still own the session.
   * @example group.session(session).touch();
   */
  touch(): void {
    this.#record({ verb: "session.touch", ...this.#owned() });
  }

  /**
   * Deletes the finished session.
   * @example group.session(session).delete();
   */
  delete(): void {
    this.#end({ verb: "session.delete", ...this.#owned() }, "deleted");
  }

  /**
   * Hands the session to its handler after a delay, like `Session.store`.
   * @example group.session(session).store("30s");
   */
  store(after?: Duration): Later<StoredResponse> {
    const owned = this.#owned();
    const request = { ...owned.request, ...present({ afterMs: optionalDelayMs(after, "after") }) };
    return this.#end({ verb: "session.store", ...owned, request }, "stored");
  }

  /**
   * Puts the session to sleep, like `Session.sleep`.
   * @example group.session(session).sleep("1d");
   */
  sleep(duration: Duration): void {
    const owned = this.#owned();
    const turn = { next: "sleep", afterMs: delayMsOf(duration, "sleep") } as const;
    this.#end({ verb: "session.turn", ...owned, request: { ...owned.request, ...turn } }, "stored");
  }

  /** The parts of every operation on the session. Throws TrubaError FENCED unless it is held. */
  #owned(): Pick<RecordedOperation, "key" | "undone" | "onFull" | "extraMs"> & {
    request: SessionHandle;
  } {
    const { held, keeper } = Session.partsOf(this.#session);
    held.mustBeHeld();
    return {
      request: { session: held.session, epoch: held.epoch },
      key: { text: held.session, of: "session" },
      onFull: held.onFull,
      extraMs: held.extraRetryMs,
      undone(code, error) {
        if (isSessionLoss(code)) keeper.lose(held, error);
      },
    };
  }

  #write(verb: "session.append" | "session.replace", record: In): void {
    const owned = this.#owned();
    const { held, values } = Session.partsOf(this.#session);
    const encoded = values.encode(record);
    this.#record({
      ...owned,
      verb,
      request: whenReady(encoded, (data) => ({ ...owned.request, data })),
      done: async (response) => {
        held.answered(response);
        const decoded = await decodeRecord(values, await encoded);
        if (verb === "session.replace") Session.forget(this.#session);
        Session.remember(this.#session, response.recordsCount - 1, decoded);
      },
    });
  }

  #end<V extends Verb>(
    one: RecordedOperation<V>,
    fate: "deleted" | "stored",
  ): Later<ResponseOf<V>> {
    const { held, keeper } = Session.partsOf(this.#session);
    const later = this.#record<V>({
      ...one,
      done(response) {
        keeper.end(held, fate);
        keeper.answered(held, response);
        return response;
      },
      undone(code, error) {
        held.leaveGroup();
        one.undone?.(code, error);
      },
    });
    held.joinGroup();
    return later;
  }
}

function tagKey(tag: string | undefined): RecordedOperation["key"] {
  return tag === undefined ? undefined : { text: `{${tag}}`, of: "session tag" };
}

function recordKey(key: string): { text: string; of: string } {
  return { text: placedRecordKey(nameGiven(key, "the key of a record")), of: "record" };
}

type PendingBytes = Uint8Array | Promise<Uint8Array>;

function withData<T>(request: T, encoded: PendingBytes | undefined): T | Promise<T> {
  return encoded === undefined ? request : whenReady(encoded, (data) => ({ ...request, data }));
}
