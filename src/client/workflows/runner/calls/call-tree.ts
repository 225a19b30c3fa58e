/**
 * The open calls of a run, and the tree of scopes that they belong to. The run is its root.
 *
 * Each transition asserts its source state. A history may hold anything, so the replay checks an
 * event before it applies it, and the transitions for events accept every open call.
 */
import { assert, must } from "../../../../base/assert.ts";
import {
  type CallEvent,
  type CallName,
  keyOfCall,
  labelOfCall,
} from "../../../../protocol/workflow-history.ts";
import type { Ask, ChildAsk, StopRules } from "./asks.ts";
import { CallIndex } from "./call-index.ts";

/** What the code has asked for, and how far that has come. */
export type Call<Asked = unknown> = Ask & Asked & CallProgress;

type Begun = Extract<CallEvent, { event: "begun" }>;

type CallState =
  /** It was made during a rollback, and does not start before that has ended. */
  | "deferred"
  | "active"
  /** It has finished while being stopped. The code will get `Cancelled` instead of its result. */
  | "finished"
  /** The history cannot hold its attempt. It starts no more, but stays open as in a replay. */
  | "attemptLost"
  /** The same for its result. */
  | "resultLost"
  | "closed";

class CallProgress {
  readonly occurrence: number;
  readonly key: string;
  readonly scope: Scope;
  /** The place of the event after which the code made the call, or -1. */
  readonly cause: number;
  /** The number of calls that the code has made before it. */
  readonly sequence: number;
  readonly promise: Promise<unknown>;
  /** The indexes of its events in the history. */
  readonly places: number[] = [];
  #state: CallState;
  #begun: Begun | undefined;
  #attempts = 0;
  #omitted = 0;
  #untilMs = 0;
  #inner: Scope | undefined;
  #isAwaited = false;
  #resolve: (value: unknown) => void = ignore;
  #reject: (error: unknown) => void = ignore;

  constructor(
    { type, name }: Ask,
    occurrence: number,
    scope: Scope,
    { place: cause, count }: CallTree,
  ) {
    this.sequence = count;
    this.occurrence = occurrence;
    this.key = keyOfCall({ type, name, occurrence });
    this.scope = scope;
    this.cause = cause;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // Avoid an unhandled rejection: the code may await the promise later, or never.
    this.promise.catch(ignore);
    if (type === "child") watchUse(this.promise, () => (this.#isAwaited = true));
    const followsRollback = (scope.rollbackCause ?? cause) !== cause;
    this.#state = followsRollback && (type === "step" || type === "atomic") ? "deferred" : "active";
  }

  get state(): CallState {
    return this.#state;
  }

  get begun(): Begun | undefined {
    return this.#begun;
  }

  /** Failed attempts so far. */
  get attempts(): number {
    return this.#attempts + this.#omitted;
  }

  /** Of those, the ones since its last record (`counted-attempts.ts`). */
  get omitted(): number {
    return this.#omitted;
  }

  /** It belongs to an item that waits for capacity in its map. A stop does not wait for that. */
  get isQueued(): boolean {
    return (
      this.scope.item !== undefined &&
      !this.key.startsWith("undo ") &&
      this.scope.path.some(({ isQueued }) => isQueued)
    );
  }

  /** Log time of the next attempt, or the deadline of a call that has begun. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** For a call of `ctx.scope`: the scope that it has opened. */
  get inner(): Scope | undefined {
    return this.#inner;
  }

  /** For a child: the code has awaited its promise, or added a handler to it. */
  get isAwaited(): boolean {
    return this.#isAwaited;
  }

  /** Whether a stop has its result, or knows that its child or task has ended with one. */
  get hasFinished(): boolean {
    return (
      this.#state === "finished" || (this.#state === "resultLost" && this.#begun !== undefined)
    );
  }

  openScope(this: Call, rules: StopRules, queue?: ItemQueue): Scope {
    assert(this.#inner === undefined, "a call opens a second scope");
    return (this.#inner = new Scope(rules, this, queue));
  }

  release(): void {
    assert(this.#state === "deferred", "a call is released that is not deferred");
    this.#state = "active";
  }

  begin(event: Begun): void {
    assert(this.#state !== "closed", "a closed call begins");
    this.#begun = event;
    this.#untilMs = event.untilMs ?? Infinity;
  }

  /** The task or child was cancelled. It begins again unless a stop ends the call. */
  withdraw(): void {
    assert(this.#begun !== undefined, "a call is withdrawn that has not begun");
    this.#begun = undefined;
    this.#untilMs = 0;
  }

  omitAttempts({ count, untilMs }: { readonly count: number; readonly untilMs: number }): void {
    this.#omitted = count;
    this.#untilMs = untilMs;
  }

  failAttempt({ untilMs, omitted = 0 }: Extract<CallEvent, { event: "attempt" }>): void {
    assert(this.#state !== "closed", "a closed call has an attempt");
    this.#attempts += omitted + 1;
    this.omitAttempts({ count: 0, untilMs });
  }

  finishWhileStopped(): void {
    assert(this.#state !== "closed", "a closed call finishes");
    this.#state = "finished";
  }

  loseAttempt(): void {
    assert(this.#state === "active", "a call that is not active has an attempt");
    this.#state = "attemptLost";
  }

  loseResult(): void {
    assert(this.#state === "active" || this.#state === "resultLost", "an idle call has a result");
    this.#state = "resultLost";
  }

  /** Only for {@link CallTree.close}. */
  close(): void {
    assert(this.#state !== "closed", "a call is closed twice");
    this.#state = "closed";
  }

  resolve(value: unknown): void {
    assert(this.#state === "closed", "the code gets the result of an open call");
    this.#resolve(value);
  }

  reject(error: unknown): void {
    assert(this.#state === "closed", "the code gets the error of an open call");
    this.#reject(error);
  }
}

export type ScopeOutcome = { readonly value: unknown } | { readonly error: unknown };

/** Waits until the steps and children that a scope or its rollback stops have ended. */
export interface Stop {
  /** Resolves with the error of a child that could not undo its steps, if there is one. */
  readonly ended: Promise<Error | undefined>;
  readonly end: (error?: Error) => void;
  /** The events of aborted attempts. */
  readonly places: number[];
}

/** A scope goes through these in order. An outer stop can close it in any of them. */
type ScopeState =
  /** It has a stop while a rollback waits for calls to end. */
  | { readonly name: "open"; readonly stop?: Stop }
  | { readonly name: "stopping"; readonly outcome: ScopeOutcome; readonly stop: Stop }
  /** The run has no outcome here, and stays in this state after its cancel. */
  | { readonly name: "undoing"; readonly outcome?: ScopeOutcome }
  /** Everything is stopped and undone, so the outcome can be recorded. */
  | { readonly name: "settled"; readonly outcome: ScopeOutcome; readonly hasUndoFailed: boolean }
  | { readonly name: "closed" };

/** The port through which the call tree reaches the map of an item (`running-map.ts`). */
export interface ItemQueue {
  /** A child or task has begun or ended in this item. It works even if the item is queued. */
  rebalance(item: Scope): void;
}

export class Scope {
  readonly rules: StopRules;
  /** `undefined` for the run. */
  readonly call: Call | undefined;
  /** This scope and those around it, from the inside out. */
  readonly path: readonly Scope[];
  /**
   * The open calls in it or in an inner scope, and the children that have failed. Finished
   * calls would be most of a large map's memory. Empty for the run.
   */
  readonly calls = new Set<Call>();
  /** Counts the finished ones too. */
  callsCount = 0;
  /** The innermost item of a map in its path. */
  readonly item: Scope | undefined;
  /** For an item: the queue of its map. */
  readonly queue: ItemQueue | undefined;
  /** For an item: it waits in that queue. */
  isQueued = false;
  #isAbandoned = false;
  #state: ScopeState = { name: "open" };
  #hasUndone = false;
  /** A rollback may outlast the state in which it began. */
  #rollbackCause: number | undefined;
  #lastRollback: Promise<unknown> = Promise.resolve();

  constructor(rules: StopRules, call?: Call, queue?: ItemQueue) {
    this.rules = rules;
    this.queue = queue;
    this.call = call;
    this.path = [this, ...(call?.scope.path ?? [])];
    this.item = call !== undefined && "isItem" in call ? this : call?.scope.item;
  }

  get state(): ScopeState["name"] {
    return this.#state.name;
  }

  /** A map or an item has failed, which stops and undoes nothing. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  get isEnding(): boolean {
    return this.state !== "open" && this.state !== "closed";
  }

  get stop(): Stop | undefined {
    return "stop" in this.#state ? this.#state.stop : undefined;
  }

  /** How its function has ended, or why the scope was stopped. A failed undo replaces it. */
  get outcome(): ScopeOutcome | undefined {
    return "outcome" in this.#state ? this.#state.outcome : undefined;
  }

  /** It has run an undo or cancelled a child, which no retry can take back. */
  get hasUndone(): boolean {
    return this.#hasUndone;
  }

  get hasUndoFailed(): boolean {
    return this.#state.name === "settled" && this.#state.hasUndoFailed;
  }

  /** Set during a rollback: the `cause` of the calls that the code made together with it. */
  get rollbackCause(): number | undefined {
    return this.#rollbackCause;
  }

  /** Its rollback waits for calls to end. */
  get hasWaitingRollback(): boolean {
    return this.state === "open" && this.stop !== undefined;
  }

  get hasReturned(): boolean {
    return this.outcome !== undefined && "value" in this.outcome;
  }

  contains({ scope }: { readonly scope: Scope }): boolean {
    return scope.path.includes(this);
  }

  /**
   * Whether the scope ends this call of its own or of an inner scope. A rollback ends only what it
   * could undo, since the code may still need the other calls.
   */
  ends(call: Call): boolean {
    if (call.type === "undo" || this.#isAbandoned) return false;
    if (this.state !== "open") return true;
    if (this.rollbackCause === undefined) return false;
    if (call.scope !== this || call.type === "scope" || hasUndo(call)) return true;
    return (call.type === "child" || call.type === "task") && call.cause !== this.rollbackCause;
  }

  /** Rollbacks and the scope's end take turns, so that undos run one at a time. */
  afterRollbacks(undoAll: () => Promise<void>): Promise<void> {
    const rollback = this.#lastRollback.then(undoAll, undoAll);
    this.#lastRollback = rollback;
    return rollback;
  }

  beginRollback(cause: number): void {
    assert(this.state === "open", "a rollback begins in a scope that has ended");
    assert(this.#rollbackCause === undefined, "two rollbacks of a scope overlap");
    this.#rollbackCause = cause;
  }

  endRollback(): void {
    this.#rollbackCause = undefined;
  }

  /** Takes over the stop of a rollback, if there is one. */
  end(outcome: ScopeOutcome): void {
    assert(this.#state.name === "open", "a scope ends twice");
    assert(this.call !== undefined, "the run ends like an inner scope");
    const { stop } = this.#state;
    this.#state = stop ? { name: "stopping", outcome, stop } : { name: "undoing", outcome };
  }

  abandon(error: unknown): void {
    assert(this.state === "open", "a scope ends twice");
    assert(this.#rollbackCause === undefined, "a scope is abandoned during its rollback");
    this.#isAbandoned = true;
    this.#state = { name: "settled", outcome: { error }, hasUndoFailed: false };
  }

  /** Returns the current stop, or begins one: for a rollback, or right after {@link end}. */
  beginStop(): Stop {
    if (this.stop !== undefined) return this.stop;
    const stop = newStop();
    if (this.#state.name === "undoing")
      this.#state = { name: "stopping", outcome: must(this.outcome), stop };
    else {
      assert(this.#state.name === "open", "a stop begins in a scope that has settled");
      assert(this.#rollbackCause !== undefined, "an open scope stops without a rollback");
      this.#state = { name: "open", stop };
    }
    return stop;
  }

  endStop(childError: Error | undefined): void {
    const { stop, outcome } = this;
    assert(stop !== undefined, "a stop ends that has not begun");
    stop.end(childError);
    this.#state = outcome === undefined ? { name: "open" } : { name: "undoing", outcome };
  }

  /** A run whose undo has failed can be cancelled again. The caller ends a rollback's stop. */
  cancel(): void {
    assert(this.call === undefined, "an inner scope is cancelled like the run");
    this.#state = { name: "undoing" };
  }

  noteUndo(): void {
    assert(this.state !== "closed", "a closed scope undoes work");
    this.#hasUndone = true;
  }

  settle(failedUndo: { readonly error: unknown } | undefined): void {
    assert(this.state === "undoing", "a scope settles that is not undoing");
    const outcome = failedUndo ?? must(this.outcome);
    this.#state = { name: "settled", outcome, hasUndoFailed: failedUndo !== undefined };
  }

  close(): void {
    assert(this.state !== "closed", "a scope is closed twice");
    assert(this.call?.state === "closed", "a scope is closed before its call");
    this.stop?.end();
    this.#state = { name: "closed" };
  }
}

/** The port through which the owner of a call tree learns of new calls. */
export interface CallListener {
  /** Called once the call is open, and before the code continues. */
  callMade?(call: Call, ask: Ask): void;
}

export class CallTree {
  readonly root = new Scope({ graceMs: undefined, undoesUnfinished: false });
  readonly #open = new Map<string, Call>();
  /** The calls whose outcome the code has not received yet: by key, in call order. */
  readonly open: ReadonlyMap<string, Call> = this.#open;
  readonly index = new CallIndex<Call>();
  /** The calls made since the scopes last checked whether they may stay open. */
  readonly fresh: Call[] = [];
  /** Children that have failed, and keep their finished steps until they are cancelled. */
  readonly failedChildren = new Set<Call<ChildAsk>>();
  /** The place of the last event that was applied. */
  place = -1;
  /** Counts the calls made so far. */
  count = 0;
  /** The item whose outcome the code is receiving. No code outside it may depend on that. */
  currentItem: Scope | undefined;
  readonly #listener: CallListener;
  readonly #occurrences = new Map<string, number>();
  #openScopesCount = 0;

  constructor(listener: CallListener) {
    this.#listener = listener;
  }

  /** Whether the code has no call whose outcome could let it go on. */
  get hasOnlyScopes(): boolean {
    return this.#open.size === this.#openScopesCount;
  }

  add(ask: Ask, scope: Scope, occurrence = this.#nextOccurrence(ask)): Call {
    const call: Call = Object.assign(new CallProgress(ask, occurrence, scope, this), ask);
    this.#open.set(call.key, call);
    this.index.add(call);
    this.fresh.push(call);
    if (ask.type === "scope") this.#openScopesCount++;
    for (const each of scope.path) {
      if (each !== this.root) each.calls.add(call);
      each.callsCount++;
    }
    this.count++;
    this.#listener.callMade?.(call, ask);
    return call;
  }

  /** Opens a call of an earlier replay, which no code awaits. No later call gets its name. */
  adopt(ask: Ask, occurrence: number): void {
    if (!this.hasMade({ ...ask, occurrence })) this.#occurrences.set(counterOf(ask), occurrence);
    this.add(ask, this.root, occurrence);
  }

  hasMade(call: CallName): boolean {
    return call.occurrence <= (this.#occurrences.get(counterOf(call)) ?? 0);
  }

  /** Whatever begins, withdraws or releases a call must run in here. */
  change(call: Call, transition: () => void): void {
    this.index.delete(call);
    transition();
    this.index.add(call);
    rebalanceMaps(call);
  }

  /** Holds back the calls of an item that have not begun. */
  queue(item: Scope): void {
    item.isQueued = true;
    for (const call of this.within(item)) {
      this.index.delete(call);
      this.index.add(call);
    }
  }

  /** Lets the calls of a queued item start. */
  admit(item: Scope): void {
    assert(item.isQueued, "an item is admitted that is not queued");
    item.isQueued = false;
    for (const call of this.within(item)) this.index.add(call);
  }

  /** The call gets no further events. Its promise can be settled afterwards. */
  close(call: Call): void {
    call.close();
    this.#open.delete(call.key);
    if (!this.failedChildren.has(call as Call<ChildAsk>))
      for (const { calls } of call.scope.path) calls.delete(call);
    this.index.delete(call);
    if (call.type === "scope") this.#openScopesCount--;
    rebalanceMaps(call);
  }

  /** The open calls of a scope, and of the scopes in it. */
  within(scope: Scope): Call[] {
    if (scope === this.root) return [...this.open.values()];
    return [...scope.calls].filter((call) => this.open.get(call.key) === call);
  }

  #nextOccurrence(ask: Ask): number {
    const key = counterOf(ask);
    const occurrence = (this.#occurrences.get(key) ?? 0) + 1;
    this.#occurrences.set(key, occurrence);
    return occurrence;
  }
}

/** Whether this is a child or task that has begun, and so goes on without the worker. */
export function isDelegated({ type, begun }: Call): boolean {
  return begun !== undefined && (type === "child" || type === "task");
}

function rebalanceMaps(call: Call): void {
  if (isDelegated(call)) for (const scope of call.scope.path) scope.queue?.rebalance(scope);
}

/** The outermost scope that is stopping this call, which then neither starts nor times out. */
export function stopperOf(call: Call): Scope | undefined {
  let outermost: Scope | undefined;
  for (const scope of call.scope.path)
    if (scope.stop !== undefined && scope.ends(call)) outermost = scope;
  return outermost;
}

/** Whether the worker does the call itself, in attempts. A task is work until it is pushed. */
export function isWork(call: Call): boolean {
  return "maxAttempts" in call && call.begun === undefined;
}

/**
 * The signal of this wait that `name` stands for. Besides its plain names, a wait has those that
 * `get` shows: with its item in front, as in `sign/bob/signed`, and with its number, as in `signed#2`.
 */
export function signalOf(call: Call, name: string): string | undefined {
  if (call.type !== "waitFor") return undefined;
  if (call.signals.includes(name)) return name;
  const item = call.scope.item?.call;
  return call.signals.find((signal) => {
    const whole = item === undefined ? signal : `${item.name}/${signal}`;
    return (
      name === whole ||
      name === labelOfCall({ type: call.type, name: whole, occurrence: call.occurrence })
    );
  });
}

export function hasUndo(call: Call): boolean {
  return "undo" in call && call.undo !== undefined;
}

/**
 * `await`, `then` and the combinators all read a promise's `constructor`. A subclass or a thenable
 * would add microtasks, and so change the order of calls in existing histories.
 */
function watchUse(promise: Promise<unknown>, onUse: () => void): void {
  const get = (): PromiseConstructor => {
    onUse();
    return Promise;
  };
  Object.setPrototypeOf(
    promise,
    Object.create(Promise.prototype, { constructor: { get } }) as object,
  );
}

/** The start of an item has the occurrence of the scope that it opens. */
function counterOf({ type, name }: Pick<CallName, "type" | "name">): string {
  return `${type === "item" ? "scope" : type} ${name}`;
}

function newStop(): Stop {
  const { promise: ended, resolve: end } = Promise.withResolvers<Error | undefined>();
  return { ended, end, places: [] };
}

function ignore(): void {}
