/** The public API for the sessions of one kind. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import { epochMsOf } from "../../base/time/temporal.ts";
import { nearestTimeMs } from "../../protocol/moment.ts";
import type {
  KindInfo,
  SessionInfo,
  SessionState,
  StoredResponse,
} from "../../protocol/results/session-results.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { type CallLimits, limitNames, writeNames, type WriteOptions } from "../caller.ts";
import { declarationOf } from "../named-settings.ts";
import type { SessionDefinition } from "../definitions.ts";
import { type Duration, optionalDelayMs, type Time } from "../duration.ts";
import type { Running } from "../feed-reader.ts";
import { handleNames, type HandleOptions, Handling, type SessionHandler } from "./handling.ts";
import type { SessionKeeper } from "./session-keeper.ts";
import { handlerGiven, nameGiven, type NamesOf, optionsOf } from "../options.ts";
import { Schedules } from "../schedules.ts";
import { Session, type SessionSignal } from "./session.ts";
import { decodeRecord, listOfRecords } from "./session-records.ts";
import {
  type InboxReceipt,
  type InTransaction,
  type ResultIn,
  transactionOf,
  transactionNames,
} from "../queues/transaction.ts";
import type { AnyTransaction } from "../queues/transaction-libraries.ts";
import { unreadable, whenReady, withValue } from "../values.ts";

/** Options of `new`. */
export interface NewSessionOptions extends WriteOptions {
  /** A label for `list`, which also selects the partition. 1 to 64 bytes, without braces. */
  readonly tag?: string | undefined;
  /** Keeps the session yours after a disconnect, until its kind's `silence` timeout expires. */
  readonly detached?: boolean | undefined;
}

// P9: programs assign this to `Json`, so its fields cannot be `undefined`.
/** Options of `new` in an atomic group. */
export type SessionPlace = {
  /** A label for `list`, which also selects the partition. 1 to 64 bytes, without braces. */
  readonly tag?: string;
  /** Keeps the session yours after a disconnect, until its kind's `silence` timeout expires. */
  readonly detached?: boolean;
};

export const placeNames: NamesOf<SessionPlace> = { tag: true, detached: true };
const newNames: NamesOf<NewSessionOptions> = { ...placeNames, ...writeNames };

/** Options of `start`. */
export interface StartOptions {
  /** A label for `list`, which also selects the partition. 1 to 64 bytes, without braces. */
  readonly tag?: string | undefined;
  /** The delay before the handler receives the session. Default 0. */
  readonly after?: Duration | undefined;
}

export const startNames: NamesOf<StartOptions> = { tag: true, after: true };

/** The request of `start`, without its record. */
export function startRequest(kind: string, { tag, after }: StartOptions): RequestOf<"session.new"> {
  const afterMs = optionalDelayMs(after, "after") ?? 0;
  return { kind, afterMs, ...(tag === undefined ? {} : { tag }) };
}

/** The request of `signal`, without its record. */
export function signalRequest(kind: string, id: string): RequestOf<"session.signal"> {
  return { session: nameGiven(id, "the id of a session"), kind };
}

/** Options of `create`. */
export interface CreateKindOptions extends WriteOptions {
  /** Also resets the settings that the definition omits, or an operator has changed. Default false. */
  readonly alter?: boolean | undefined;
}

/** Options of `list`. */
export interface SessionListOptions extends CallLimits {
  /** Only sessions in this state: `active`, `stored` or `dead`. Default: all. */
  readonly state?: SessionState | undefined;
  /** Only sessions with this tag. */
  readonly tag?: string | undefined;
  /** Only sessions with a `lastError`. */
  readonly failed?: boolean | undefined;
  /** Only sessions opened before this moment. */
  readonly createdBefore?: Time | undefined;
  /**
   * Includes each session's records. A page then ends at 4 MiB, so keep listing until a page is
   * empty.
   */
  readonly steps?: boolean | undefined;
  /** Start after the session with this id. */
  readonly after?: string | undefined;
  /** The maximum number of sessions, 1 to 1,000. Default 100. */
  readonly count?: number | undefined;
}

const listNames: NamesOf<SessionListOptions> = {
  state: true,
  tag: true,
  failed: true,
  createdBefore: true,
  steps: true,
  after: true,
  count: true,
  ...limitNames,
};

/** A read-only view of a session. */
export interface SeenSession<Out> extends SessionInfo {
  /** Throws TrubaError BADVALUE if one of them does not fit the schema. */
  readonly records: readonly Out[];
  /** For an active session: its pending signals, if any. */
  readonly signals?: readonly SessionSignal<Out>[];
  /** The name, stack frames and causes of the error that `lastError` describes. */
  readonly lastStack?: string;
}

/** Sessions of one kind. Records are written as `In` and read as `Out`. */
export class Sessions<In, Out = In> {
  static {
    guardMethods(this, "sessions", { counts: { handle: 2 } });
  }

  readonly #definition: SessionDefinition<In, Out>;
  readonly #keeper: SessionKeeper;
  readonly #running: Set<Running>;

  constructor(
    definition: SessionDefinition<In, Out>,
    keeper: SessionKeeper,
    running: Set<Running>,
  ) {
    this.#definition = definition;
    this.#keeper = keeper;
    this.#running = running;
  }

  get kind(): string {
    return this.#definition.kind;
  }

  /** The schedules that open sessions of this kind, for its handler. */
  get schedules(): Schedules<In, Out> {
    return new Schedules({ kind: this.kind }, this.#definition.values, this.#keeper.caller);
  }

  /**
   * Creates the kind unless it exists; true if it was created. An existing kind takes the settings
   * that the definition names, unless a node's configuration has that kind. Rejects with EXISTS if
   * another kind has its number.
   * @example await checkouts.create(); // at each start of the program
   */
  async create(options?: CreateKindOptions): Promise<boolean> {
    const given = optionsOf(options, { alter: true, ...writeNames }, "create");
    const { kind, settings } = this.#definition;
    const request = { kind, ...settings, ...present({ alter: given.alter }) };
    const { caller } = this.#keeper;
    const { created } = await caller.call("session.createkind", request, given);
    const target = { type: "kind", name: kind } as const;
    await caller.declarations.afterCreate(target, declarationOf(this.#definition), {
      ...given,
      created,
    });
    return created;
  }

  /**
   * Opens a session, with an optional first record. Resolves when it is durable; from then on
   * either you or its kind's handler will finish it.
   * @example
   * await using session = await checkouts.new({ step: "reserved" });
   * await charge(session.id);
   * await session.delete();
   */
  async new(data?: In, options?: NewSessionOptions): Promise<Session<In, Out>> {
    const { values } = this.#definition;
    const given = optionsOf(options, newNames, "new");
    const { tag, detached = false } = given;
    const { caller } = this.#keeper;
    const { data: bytes } = await this.#firstRecord(data, given);
    const request = {
      kind: this.kind,
      ...present({ data: bytes, tag, detached: detached || undefined }),
    };
    const createdAtMs = caller.channel.serverNowMs();
    const after = this.#keeper.lastLoss;
    const handle = await caller.call("session.new", request, given);
    const held = this.#keeper.hold(handle, { detached, after });
    const records = bytes === undefined ? [] : [await decodeRecord(values, bytes)];
    const facts = { kind: this.kind, repeats: 0, createdAtMs, records };
    return new Session({ held, keeper: this.#keeper, values }, facts);
  }

  /**
   * Starts a session when the SQL transaction `tx` commits: see {@link InTransaction}.
   * @example await checkouts.start({ step: "reserved" }, { tx: client });
   */
  start<Tx extends AnyTransaction | undefined>(
    data: In | undefined,
    options: StartOptions & WriteOptions & InTransaction<Tx>,
  ): Promise<ResultIn<Tx, string>>;
  /**
   * Opens a session and hands it to its handler, in one write. Resolves with its id.
   * @example const sessionId = await checkouts.start({ step: "reserved" }, { after: "10m" });
   */
  start(data?: In, options?: StartOptions & WriteOptions): Promise<string>;
  async start(
    data?: In,
    options?: StartOptions & WriteOptions & Partial<InTransaction>,
  ): Promise<string | InboxReceipt> {
    const given = optionsOf(
      options,
      { ...startNames, ...writeNames, ...transactionNames },
      "start",
    );
    const tx = transactionOf(given);
    const { caller } = this.#keeper;
    const request = {
      ...startRequest(this.kind, given),
      ...(await this.#firstRecord(data, given)),
    };
    if (tx !== undefined) return caller.insert(tx, { verb: "session.new", request });
    return (await caller.call("session.new", request, given)).session;
  }

  /**
   * Wakes a stored session, optionally appending a record. Resolves with false if the session is
   * active: its owner sees the record in `signals`, and the append and wake-up happen when it is
   * stored. Rejects with NOSESSION (also for another kind), REPEATLIMIT (it is dead) or
   * SESSIONTOOLONG.
   * @example await checkouts.signal(sessionId, { step: "cancel" });
   */
  async signal(id: string, data?: In, options?: WriteOptions): Promise<boolean> {
    const limited = optionsOf(options, writeNames, "signal");
    const { caller } = this.#keeper;
    const named = signalRequest(this.kind, id);
    const request = whenReady(this.#dataOf(data), (fields) => ({ ...named, ...fields }));
    return (await caller.callWhenReady("session.signal", named, request, limited)).woken;
  }

  /**
   * Removes a session in any state and aborts its owner's signal. Resolves with true if it existed.
   * Rejects with NOSESSION if it has another kind.
   * @example await checkouts.remove(sessionId);
   */
  async remove(id: string, options?: WriteOptions): Promise<boolean> {
    const request = { session: nameGiven(id, "the id of a session"), kind: this.kind };
    const limited = optionsOf(options, writeNames, "remove");
    return (await this.#keeper.caller.call("session.remove", request, limited)).removed;
  }

  /**
   * Runs a handler for each session of this kind that is due, or whose owner is gone or silent. The
   * handler gets all records and returns the next operation, until the session is deleted or
   * stored.
   * @example
   * await using handling = checkouts.handle({ concurrency: 8 }, async (session) => {
   *   if (session.records.at(-1)?.step !== "reserved") return { delete: true };
   *   await charge(session.id);
   *   return { append: { step: "charged" } };
   * });
   */
  handle(handler: SessionHandler<In, Out>): Handling<In, Out>;
  // P9: an `onError` without types keeps its `unknown` records, which programs cast to any type.
  handle(options: HandleOptions, handler: SessionHandler<In, Out>): Handling<In, Out>;
  handle(options: HandleOptions<In, Out>, handler: SessionHandler<In, Out>): Handling<In, Out>;
  handle(
    ...given: [SessionHandler<In, Out>] | [HandleOptions<In, Out>, SessionHandler<In, Out>]
  ): Handling<In, Out> {
    const [options, handler] = handlerGiven<HandleOptions<In, Out>, SessionHandler<In, Out>>(
      given,
      "handle",
    );
    const { values } = this.#definition;
    const declaration = declarationOf(this.#definition);
    const parts = {
      keeper: this.#keeper,
      kind: this.kind,
      values,
      declaration,
      running: this.#running,
    };
    return new Handling(parts, optionsOf(options, handleNames, "handle"), handler);
  }

  /**
   * Reads a session with its records, regardless of its owner. Rejects with NOSESSION.
   * @example const { state, records } = await checkouts.get(sessionId);
   */
  async get(id: string, options?: CallLimits): Promise<SeenSession<Out>> {
    const { caller } = this.#keeper;
    const request = { session: nameGiven(id, "the id of a session") };
    const limited = optionsOf(options, limitNames, "get");
    return this.#seen(await caller.call("session.get", request, limited));
  }

  /**
   * Lists the sessions of this kind that match all filters, sorted by id.
   * @example const failing = await checkouts.list({ failed: true, steps: true });
   */
  list(options: SessionListOptions & { steps: true }): Promise<readonly SeenSession<Out>[]>;
  list(options?: SessionListOptions): Promise<readonly SessionInfo[]>;
  async list(options?: SessionListOptions): Promise<readonly (SessionInfo | SeenSession<Out>)[]> {
    const given = optionsOf(options, listNames, "list");
    const { state, tag, failed, createdBefore, steps, after, count } = given;
    const request = {
      kind: this.kind,
      ...present({ state, tag, failed, steps, after, count }),
      ...(createdBefore === undefined ? {} : { createdBeforeMs: createdBeforeMs(createdBefore) }),
    };
    const { sessions } = await this.#keeper.caller.call("session.list", request, given);
    return steps ? Promise.all(sessions.map((one) => this.#seen(one))) : sessions;
  }

  /**
   * Revives a dead session: it is due immediately, with its repeat count reset.
   * @example
   * const dead = await checkouts.list({ state: "dead" });
   * for (const { session } of dead) await checkouts.revive(session);
   */
  async revive(id: string, options?: WriteOptions): Promise<StoredResponse> {
    const request = { session: nameGiven(id, "the id of a session") };
    const limited = optionsOf(options, writeNames, "revive");
    return this.#keeper.caller.call("session.revive", request, limited);
  }

  /**
   * Lists all kinds that the node knows, with their settings.
   * @example console.table(await checkouts.kinds());
   */
  async kinds(options?: CallLimits): Promise<readonly KindInfo[]> {
    const limited = optionsOf(options, limitNames, "kinds");
    return (await this.#keeper.caller.call("session.kinds", {}, limited)).kinds;
  }

  /**
   * Rejects new sessions of this kind, until `create` is called or a node that configures the kind
   * starts. Existing sessions are still delivered. False if it was already closed. Rejects with
   * NOKIND.
   * @example await checkouts.closeKind();
   */
  async closeKind(options?: WriteOptions): Promise<boolean> {
    const limited = optionsOf(options, writeNames, "closeKind");
    const { caller } = this.#keeper;
    const { closed } = await caller.call("session.closekind", { kind: this.kind }, limited);
    caller.declarations.forget({ type: "kind", name: this.kind });
    return closed;
  }

  /** Resolves once the record is checked, and the definition applies. */
  #firstRecord(record: In | undefined, { signal }: CallLimits) {
    const { unready, declarations } = this.#keeper.caller;
    return declarations.before(
      unready.checked(this.#dataOf(record), signal),
      declarationOf(this.#definition),
      signal,
    );
  }

  #dataOf(record: In | undefined): { data?: Uint8Array } | Promise<{ data?: Uint8Array }> {
    if (record === undefined) return {};
    return whenReady(this.#definition.values.encode(record), (data) => ({ data }));
  }

  async #seen({ records = [], signals, ...info }: ListedSession): Promise<SeenSession<Out>> {
    const { values } = this.#definition;
    if (records === null)
      return unreadable(info, must(info.damaged), ["records", "signals"]) as SeenSession<Out>;
    const decoded = signals?.map(({ record, atMs }) =>
      withValue({ at: new Date(atMs) }, "record", () => values.decode(record)),
    );
    const facts = decoded === undefined ? info : { ...info, signals: await Promise.all(decoded) };
    return withValue(facts, "records", async () =>
      listOfRecords(
        values,
        await Promise.all(records.map(async (one) => decodeRecord(values, one))),
      ),
    );
  }
}

type ListedSession = ResponseOf<"session.list">["sessions"][number];

function createdBeforeMs(date: unknown): number {
  const ms = epochMsOf(date, "createdBefore");
  if (ms !== undefined && ms >= 0) return nearestTimeMs(ms);
  throw new TrubaError(
    "BADVALUE",
    `createdBefore is ${shown(date)}; it must be a Date from 1970 on`,
  );
}
