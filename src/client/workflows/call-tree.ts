/** The open calls of a run, and the tree of scopes that they belong to. The run is its root. */
import { type CallEvent, keyOfCall } from "../../protocol/workflow-history.ts";
import type { Ask, ChildAsk, StopRules } from "./calls.ts";

/** A call whose outcome the workflow code has not received yet. */
export type Call<Asked = unknown> = Ask &
  Asked & {
    readonly occurrence: number;
    readonly key: string;
    readonly scope: Scope;
    /** The place of the event after which the code made the call, or -1. */
    readonly cause: number;
    readonly promise: Promise<unknown>;
    readonly resolve: (value: unknown) => void;
    readonly reject: (error: unknown) => void;
    /** The indexes of its events in the history. */
    readonly places: number[];
    begun?: Extract<CallEvent, { event: "begun" }> | undefined;
    /** Failed attempts so far. */
    attempts: number;
    /** Log time of the next attempt, or the deadline of a call that has begun. */
    untilMs: number;
    /** For a call of `ctx.scope`: the scope that it has opened. */
    inner?: Scope;
    /** It was made during a rollback, and does not start before that has ended. */
    isDeferred?: boolean;
    /** It has finished while being stopped. The code will get `Cancelled` instead of its result. */
    hasFinished?: boolean;
    /** What the history cannot hold. The call starts no more, but stays open as in a replay. */
    unrecordable?: "attempt" | "result";
    /** For a child: the code has awaited its promise, or added a handler to it. */
    isAwaited?: boolean;
  };

export type ScopeOutcome = { readonly value: unknown } | { readonly error: unknown };

/** Waits until the steps and children that a scope or its rollback stops have ended. */
export interface Stop {
  /** Resolves with the error of a child that could not undo its steps, if there is one. */
  readonly ended: Promise<Error | undefined>;
  readonly end: (error?: Error) => void;
  /** The events of aborted attempts. */
  readonly places: number[];
}

export class Scope {
  readonly rules: StopRules;
  /** `undefined` for the run. */
  readonly call: Call | undefined;
  /** This scope and those around it, from the inside out. */
  readonly path: readonly Scope[];
  /** The calls made in it or in an inner scope, open or not. Empty for the run. */
  readonly calls: Call[] = [];
  state: "open" | "stopping" | "closed" = "open";
  stop: Stop | undefined;
  /** How its function has ended, or why the scope was stopped. A failed undo replaces it. */
  outcome: ScopeOutcome | undefined;
  /** Everything is stopped and undone, so the outcome can be recorded. */
  isSettled = false;
  /** It has run an undo or cancelled a child, which no retry can take back. */
  hasUndone = false;
  hasUndoFailed = false;
  /** Set during a rollback: the `cause` of the calls that the code made together with it. */
  rollbackCause: number | undefined;
  lastRollback: Promise<unknown> = Promise.resolve();

  constructor(rules: StopRules, call?: Call) {
    this.rules = rules;
    this.call = call;
    this.path = [this, ...(call?.scope.path ?? [])];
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
    if (call.type === "undo") return false;
    if (this.state !== "open") return true;
    if (this.rollbackCause === undefined) return false;
    if (call.scope !== this || call.type === "scope" || hasUndo(call)) return true;
    return (call.type === "child" || call.type === "task") && call.cause !== this.rollbackCause;
  }
}

export class CallTree {
  readonly root = new Scope({ graceMs: undefined, undoesUnfinished: false });
  /** By key, in call order. */
  readonly open = new Map<string, Call>();
  /** Children that have failed, and keep their finished steps until they are cancelled. */
  readonly failedChildren = new Set<Call<ChildAsk>>();
  /** The place of the last event that was applied. */
  place = -1;
  /** Counts the calls made so far. */
  count = 0;
  readonly #occurrences = new Map<string, number>();

  /** Whether the code has no call whose outcome could let it go on. */
  get hasOnlyScopes(): boolean {
    for (const { type } of this.open.values()) if (type !== "scope") return false;
    return true;
  }

  add(ask: Ask, scope: Scope, occurrence = this.#nextOccurrence(ask)): Call {
    const key = keyOfCall({ type: ask.type, name: ask.name, occurrence });
    let resolve: Call["resolve"] = ignore;
    let reject: Call["reject"] = ignore;
    const promise = new Promise((fulfil, refuse) => {
      resolve = fulfil;
      reject = refuse;
    });
    // Avoid an unhandled rejection: the code may await the promise later, or never.
    promise.catch(ignore);
    const cause = this.place;
    const progress = {
      occurrence,
      key,
      scope,
      cause,
      promise,
      resolve,
      reject,
      places: [],
      attempts: 0,
      untilMs: 0,
    };
    const call: Call = Object.assign(progress, ask);
    if ((ask.type === "step" || ask.type === "atomic") && (scope.rollbackCause ?? cause) !== cause)
      call.isDeferred = true;
    if (ask.type === "child") watchUse(promise, () => (call.isAwaited = true));
    this.open.set(key, call);
    for (const each of scope.path) if (each !== this.root) each.calls.push(call);
    this.count++;
    return call;
  }

  /** The open calls of a scope, and of the scopes in it. */
  within(scope: Scope): Call[] {
    if (scope === this.root) return [...this.open.values()];
    return scope.calls.filter((call) => this.open.get(call.key) === call);
  }

  #nextOccurrence({ type, name }: Ask): number {
    const key = `${type} ${name}`;
    const occurrence = (this.#occurrences.get(key) ?? 0) + 1;
    this.#occurrences.set(key, occurrence);
    return occurrence;
  }
}

/** The outermost scope that is stopping this call, which then neither starts nor times out. */
export function stopperOf(call: Call): Scope | undefined {
  return call.scope.path.findLast((scope) => scope.stop !== undefined && scope.ends(call));
}

/** Whether the worker does the call itself, in attempts. A task is work until it is pushed. */
export function isWork(call: Call): boolean {
  return "maxAttempts" in call && call.begun === undefined;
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

function ignore(): void {}
