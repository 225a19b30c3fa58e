/**
 * A reference model that runs a program over a history by the documented rules. It shares no code
 * with the replayer, and identifies each call by its path, so it detects swapped outcomes.
 */
import assert from "node:assert/strict";
import { must } from "../../../../src/base/assert.ts";
import type { CallEvent, HistoryEvent } from "../../../../src/protocol/workflow-history.ts";
import {
  attemptsCount,
  type Calls,
  type Input,
  type Leaf,
  runProgram,
  type Scope,
} from "./random-program.ts";

export interface ModelCall {
  readonly type: string;
  readonly leaf: Leaf | Scope;
  readonly path: string;
  readonly occurrence: number;
  readonly key: string;
  readonly scope: ModelScope;
  /** The number of events before the call. */
  readonly at: number;
  readonly events: CallEvent[];
  readonly promise: Promise<unknown>;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
  inner?: ModelScope;
  isDeferred: boolean;
}

interface ModelScope {
  /** Every call inside has a path that begins with this. */
  readonly prefix: string;
  readonly label: string;
  readonly undoesUnfinished: boolean;
  end?: { value: string } | { error: Error };
  isUndone?: boolean;
  hasUndoFailed?: boolean;
  isClosed?: boolean;
  rollbackAt?: number | undefined;
  rollsBackChildren?: boolean;
  rollbacks: Promise<unknown>;
  /** Those who wait for its `stop` event. */
  readonly stops: ((error?: Error) => void)[];
}

const never = (): Promise<never> => new Promise(() => {});
const errorOf = (fields: object): Error => Object.assign(new Error(), fields);

export class Model {
  readonly calls: ModelCall[] = [];
  readonly open = new Set<ModelCall>();
  /** `data` is the result or the error message. */
  end: { readonly next: string; readonly data?: string } | undefined;
  readonly #run: ModelScope = {
    prefix: "p",
    label: "",
    undoesUnfinished: false,
    rollbacks: Promise.resolve(),
    stops: [],
  };
  /** Outer scopes come before inner ones. */
  readonly #scopes = [this.#run];
  /** A stack of the steps and children that have an undo. */
  #undoable: ModelCall[] = [];
  #failedChildren: ModelCall[] = [];
  /** For each step: its announced attempts that did not fail by themselves. */
  readonly #unfinished = new Map<string, number>();
  /** The keys of the steps that have thrown before rules 3, whatever their scope was then. */
  readonly #thrown = new Set<string>();
  eventsCount = 0;
  #hasReturned = false;
  #hasRules3 = false;
  #settlesLosers = false;
  /** The dropped calls of scopes that have returned, until those scopes are closed. */
  readonly #losers = new Map<ModelCall, Error>();
  #afterLosers: (() => void) | undefined;

  async start(input: Input): Promise<void> {
    runProgram(input, this.#callsOf(this.#run)).then(
      (data) => this.#return({ next: "done", data }),
      (error: Error) => this.#return({ next: "failed", data: error.message }),
    );
    await this.#rest();
  }

  /** Gets every event, including those that a retry skips. */
  note(event: HistoryEvent): void {
    const add = (key: string, count: number) =>
      this.#unfinished.set(key, (this.#unfinished.get(key) ?? 0) + count);
    this.eventsCount++;
    this.#settlesLosers ||= event.settlesLosers === true;
    this.#hasRules3 ||= event.rules === 3;
    if (event.event === "started" && event.lost === undefined) add(event.call, 1);
    if (event.event === "rewind")
      for (const key of event.renews) {
        this.#unfinished.delete(key);
        this.#thrown.delete(key);
      }
    if (event.event !== "attempt" && event.event !== "error") return;
    const key = `${event.type} ${event.occurrence} ${event.name}`;
    add(key, event.isUnfinished || (this.#unfinished.get(key) ?? 0) > 1 ? Infinity : -1);
    if (!this.#hasRules3 && event.error.name !== "FatalError") this.#thrown.add(key);
  }

  /** Returns the call that the event belongs to. */
  async give(event: HistoryEvent): Promise<ModelCall | undefined> {
    for (const key of ("failedChildren" in event && event.failedChildren) || [])
      this.#undoable.unshift(must(this.calls.find((call) => call.key === key)));
    if (event.event === "cancel") {
      this.#run.end = { error: new Error() };
      this.end = undefined;
      this.#stopped(this.#run);
      if (this.#hasReturned) this.#undoAndEnd();
    } else if (event.event === "stop") {
      const scope = event.scope === undefined ? this.#run : must(this.#find(event.scope).inner);
      assert.ok(scope.stops.length > 0, `${scope.prefix} is stopped without a reason`);
      this.#stopped(scope, event.error && errorOf(event.error));
    }
    const call = "type" in event ? this.#giveToCall(event) : undefined;
    await this.#rest();
    return call;
  }

  /** Whether a scope or a rollback has begun to stop this call. */
  isStopping(call: ModelCall): boolean {
    return this.#scopes.some((scope) => this.#stops(scope, call));
  }

  #giveToCall(event: CallEvent): ModelCall {
    const call = this.#find(`${event.type} ${event.occurrence} ${event.name}`);
    const isStopping = this.isStopping(call);
    call.events.push(event);
    if (event.event === "attempt" && !isStopping && call.type !== "task")
      assert.ok(call.events.length < attemptsCount, `${call.path} gets too many attempts`);
    if (event.event === "done" && call.type === "undo")
      this.#undoable = this.#undoable.filter(({ path }) => path !== call.path);
    else if (event.event === "done" && "undo" in call.leaf) this.#undoable.push(call);
    if (isStopping)
      assert.match(
        `${call.type} ${event.event}`,
        /^(step|task) attempt|^task begun|^(step|child|task|atomic) done/,
        call.path,
      );
    if (isStopping || event.event === "begun" || event.event === "attempt") return call;
    if (call.inner !== undefined) this.#giveToScope(call, call.inner, event);
    else if (event.event === "error") {
      this.#abandon(call, errorOf(event.error));
      if (call.type === "child") this.#failedChildren.push(call);
    } else {
      this.open.delete(call);
      const isList = "names" in call.leaf && call.leaf.names.length > 1;
      if (event.event !== "done") call.resolve(undefined);
      else call.resolve(isList ? { name: event.signal, value: event.value } : event.value);
    }
    return call;
  }

  #giveToScope(call: ModelCall, scope: ModelScope, { event }: CallEvent): void {
    if (event === "timeout") {
      assert.equal(scope.end, undefined, `${call.path} times out after its end`);
      const message = `${scope.label} took longer than its timeout`;
      return this.#endScope(scope, { error: errorOf({ name: "TimeoutError", message }) });
    }
    assert.ok(scope.isUndone, `${call.path} ends before it is stopped and undone`);
    const end = must(scope.end);
    assert.equal(event, "value" in end ? "done" : "error", call.path);
    scope.isClosed = true;
    this.open.delete(call);
    if (this.#rejectLosers(scope))
      this.#afterLosers = () =>
        "value" in end ? call.resolve(end.value) : this.#hasReturned || call.reject(end.error);
    else if ("value" in end) call.resolve(end.value);
    else if (!this.#hasReturned) call.reject(end.error);
    else if (scope.hasUndoFailed && this.end?.next !== "failed")
      this.end = { next: "failed", data: end.error.message };
  }

  #rejectLosers({ prefix }: ModelScope): boolean {
    if (!this.#settlesLosers || this.#hasReturned) return false;
    const losers = [...this.#losers].filter(([{ path }]) => path.startsWith(prefix));
    for (const [call, error] of losers) {
      this.#losers.delete(call);
      call.reject(error);
    }
    return losers.length > 0;
  }

  #find(key: string): ModelCall {
    return must(
      [...this.open].find((call) => call.key === key),
      `there is no open call ${key}`,
    );
  }

  #callsOf(scope: ModelScope): Calls {
    const whileRunning = <T>(call: () => Promise<T>): Promise<T> =>
      this.#hasReturned ? never() : call();
    return {
      call: (leaf, path) => whileRunning(() => this.#ask(leaf.is, { leaf, path, scope }).promise),
      scope: (leaf, path, work) =>
        whileRunning(() => this.#openScope(this.#ask("scope", { leaf, path, scope }), work)),
      rollback: () => whileRunning(() => this.#rollback(scope)),
      restart: () => {
        const isStopped = this.#scopes
          .slice(1)
          .some((each) => scope.prefix.startsWith(each.prefix) && (each.end ?? each.isClosed));
        if (!isStopped) this.#return({ next: "restart" }, scope);
        return never();
      },
    };
  }

  #ask(
    type: string,
    { leaf, path, scope }: Pick<ModelCall, "leaf" | "path" | "scope">,
    given?: number,
  ): ModelCall {
    const same = this.calls.filter(
      (call) => call.type === type && nameOf(call.leaf) === nameOf(leaf),
    );
    const occurrence = given ?? same.length + 1;
    const key = `${type} ${occurrence} ${nameOf(leaf)}${type === "undo" && leaf.is !== "step" ? ` (${leaf.is})` : ""}`;
    let settlers: Pick<ModelCall, "resolve" | "reject"> | undefined;
    const promise = new Promise((resolve, reject) => {
      settlers = { resolve, reject };
    });
    const at = this.eventsCount;
    const isDeferred = /step|atomic/.test(type) && (scope.rollbackAt ?? at) < at;
    const call = {
      type,
      leaf,
      path,
      scope,
      occurrence,
      key,
      at,
      isDeferred,
      events: [],
      promise,
      ...must(settlers),
    };
    this.calls.push(call);
    this.open.add(call);
    return call;
  }

  #openScope(call: ModelCall, work: (calls: Calls) => Promise<string>): Promise<unknown> {
    const { name, undoUnfinished = call.scope.undoesUnfinished } = call.leaf as Scope;
    const label = `scope "${name}${call.occurrence > 1 ? `#${call.occurrence}` : ""}"`;
    const scope = {
      prefix: `${call.path}.`,
      label,
      undoesUnfinished: undoUnfinished,
      rollbacks: Promise.resolve(),
      stops: [],
    };
    call.inner = scope;
    this.#scopes.push(scope);
    new Promise<string>((resolve) => resolve(work(this.#callsOf(scope)))).then(
      (value) => this.#hasReturned || this.#endScope(scope, { value }),
      (error: Error) => this.#hasReturned || this.#endScope(scope, { error }),
    );
    return call.promise;
  }

  #endScope(scope: ModelScope, end: NonNullable<ModelScope["end"]>, left = scope): void {
    if (scope.end !== undefined || scope.isClosed) return;
    const kept = this.#undoable.filter(
      (call) => "value" in end && left.prefix.startsWith(this.#ownerOf(call).prefix),
    );
    scope.end = end;
    const hasWork =
      [...this.open].some((call) => this.#stops(scope, call)) ||
      this.#childrenToCancel(scope).length > 0;
    const stop = hasWork || scope.stops.length > 0 ? untilStop(scope) : undefined;
    const undone = async (): Promise<void> => {
      const error = await stop;
      for (let undo; (undo = this.#nextUndo(scope, kept));) await undo.promise;
      if (error !== undefined) throw error;
    };
    scope.rollbacks = scope.rollbacks.then(undone, undone);
    scope.rollbacks.then(
      () => (scope.isUndone = true),
      (error: Error) =>
        Object.assign(scope, { end: { error }, isUndone: true, hasUndoFailed: true }),
    );
  }

  #rollback(scope: ModelScope): Promise<void> {
    const at = this.eventsCount;
    const hasRules3 = this.#hasRules3;
    const undone = async (): Promise<void> => {
      if (scope.end === undefined && !scope.isClosed) scope.rollbackAt = at;
      scope.rollsBackChildren = hasRules3 && scope.rollbackAt !== undefined;
      const isAwaited = (call: ModelCall): boolean =>
        this.#stops(scope, call) || (call.scope === scope && isWork(call) && !call.isDeferred);
      const waits =
        scope.rollbackAt === undefined
          ? scope.stops.length > 0
          : [...this.open].some(isAwaited) || this.#childrenToCancel(scope).length > 0;
      try {
        const error = waits ? await untilStop(scope) : undefined;
        for (let undo; (undo = this.#nextUndo(scope, []));) await undo.promise;
        if (error !== undefined) throw error;
      } finally {
        scope.rollbackAt = undefined;
        scope.rollsBackChildren = false;
      }
    };
    const rollback = scope.rollbacks.then(undone, undone);
    scope.rollbacks = rollback;
    return rollback;
  }

  #nextUndo({ prefix, isClosed }: ModelScope, kept: readonly ModelCall[]): ModelCall | undefined {
    if (isClosed) return undefined;
    const running = [...this.open].find(
      ({ type, path }) => type === "undo" && path.startsWith(prefix),
    );
    const last = this.#undoable.findLast(
      (call) => call.path.startsWith(prefix) && !kept.includes(call),
    );
    return running ?? (last && this.#ask("undo", last, last.occurrence));
  }

  #stops(scope: ModelScope, { type, path, leaf, at, scope: own }: ModelCall): boolean {
    if (type === "undo" || !path.startsWith(scope.prefix)) return false;
    if (scope.end !== undefined || scope.isClosed) return true;
    const isUndoable =
      own !== scope ||
      type === "scope" ||
      "undo" in leaf ||
      (/child|task/.test(type) && at !== scope.rollbackAt);
    return scope.rollbackAt !== undefined && isUndoable;
  }

  #ownerOf({ path }: ModelCall): ModelScope {
    return must(
      this.#scopes.findLast(({ prefix, isClosed }) => path.startsWith(prefix) && !isClosed),
    );
  }

  #childrenToCancel(scope: ModelScope): ModelCall[] {
    const throws = "error" in (scope.end ?? {});
    return this.#failedChildren.filter(
      (call) =>
        call.path.startsWith(scope.prefix) &&
        (throws ||
          (scope.rollsBackChildren && this.#stops(scope, call)) ||
          this.#ownerOf(call) !== scope),
    );
  }

  #stopped(scope: ModelScope, error?: Error): void {
    const cancelled = this.#childrenToCancel(scope);
    this.#failedChildren = this.#failedChildren.filter((call) => !cancelled.includes(call));
    for (const call of this.open) if (this.#stops(scope, call)) this.#drop(call, scope);
    for (const resume of scope.stops.splice(0)) resume(error);
  }

  #drop(call: ModelCall, by: ModelScope): void {
    let message =
      by === this.#run
        ? "the run was cancelled"
        : `the call was cancelled, because ${by.label} has ended`;
    if (by.end === undefined && !by.isClosed) message = "the call was cancelled by a rollback";
    if (call.inner !== undefined) call.inner.isClosed = true;
    for (const resume of call.inner?.stops.splice(0) ?? []) resume();
    const isSilent = "value" in (by.end ?? {}) && !by.isClosed;
    const error = errorOf({ name: "Cancelled", message });
    if (isSilent) this.#losers.set(call, error);
    else if (call.inner !== undefined) this.#rejectLosers(call.inner);
    this.#abandon(call, isSilent ? undefined : error);
  }

  #abandon(call: ModelCall, error: Error | undefined): void {
    this.open.delete(call);
    const isInDoubt =
      (this.#unfinished.get(call.key) ?? 0) > 0 || (this.#hasRules3 && this.#thrown.has(call.key));
    const isUnfinished = isInDoubt && call.events.at(-1)?.event !== "done";
    if (call.type === "step" && "undo" in call.leaf && call.scope.undoesUnfinished && isUnfinished)
      this.#undoable.push(call);
    if (error !== undefined && (call.type === "undo" || !this.#hasReturned)) call.reject(error);
  }

  #return(end: NonNullable<Model["end"]>, from = this.#run): void {
    if (this.#hasReturned) return;
    this.#hasReturned = true;
    if (this.#run.end !== undefined) return this.#undoAndEnd();
    this.end = end;
    for (const { inner, scope } of end.next === "failed" ? [] : this.open)
      if (inner !== undefined && scope === this.#run)
        this.#endScope(
          inner,
          from.prefix.startsWith(inner.prefix) ? { value: "" } : { error: new Error() },
          from,
        );
  }

  #undoAndEnd(): void {
    this.#rollback(this.#run).then(
      () => (this.end = { next: "cancelled" }),
      (error: Error) => (this.end = { next: "failed", data: error.message }),
    );
  }

  /** Runs the program until it blocks. After a stop, all new calls except undos throw. */
  async #rest(): Promise<void> {
    for (let count = -1; count !== this.open.size;) {
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
      count = this.open.size;
      for (const call of this.open) {
        const by = this.#scopes.find(
          (scope) => scope.stops.length === 0 && this.#stops(scope, call),
        );
        if (by !== undefined) this.#drop(call, by);
      }
      if (count !== this.open.size || this.#afterLosers === undefined) continue;
      this.#afterLosers();
      this.#afterLosers = undefined;
      count = -1;
    }
    for (const call of this.open) {
      if (call.isDeferred && this.#hasReturned) this.open.delete(call);
      call.isDeferred &&= call.scope.rollbackAt !== undefined;
    }
  }
}

function isWork({ type, events }: ModelCall): boolean {
  return type === "task" ? events.at(-1)?.event !== "begun" : /step|atomic/.test(type);
}

function untilStop({ stops }: ModelScope): Promise<Error | undefined> {
  return new Promise((resolve) => void stops.push(resolve));
}

function nameOf(leaf: Leaf | Scope): string {
  if (leaf.is === "waitFor") return leaf.names.join();
  return leaf.is === "sleep" ? "sleep" : leaf.name;
}
