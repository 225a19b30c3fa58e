/** The stack of undos of one run, and the steps that may have acted without finishing. */
import { assert, must } from "../../../../base/assert.ts";
import {
  type CallName,
  type HistoryEvent,
  keyOfCall,
  type Loss,
  undoOfCall,
} from "../../../../protocol/workflow-history.ts";
import type { Call, CallTree, Scope } from "../calls/call-tree.ts";
import type { Ask, ChildAsk } from "../calls/asks.ts";
import { isLastFailure } from "../calls/exhaustion.ts";
import type { StepContext } from "../../context.ts";
import { DoubtfulCalls } from "./doubtful-calls.ts";
import { TaskPushes } from "./task-pushes.ts";

export interface Undo {
  readonly ask: Ask;
  /** The call that it undoes. */
  readonly of: CallName;
  readonly scope: Scope;
  /** Its open call. An outer scope may take over from the scope that made it. */
  call?: Call | undefined;
  /** With `call`: selects the undos that its scope or rollback is running. */
  isDue?: (undo: Undo) => boolean;
  /** The message of its last failure, or why it could not start. */
  failure?: string;
}

export class Undos {
  /** In the order in which their calls ended. An undo stays here until it is done. */
  readonly stack: Undo[] = [];
  readonly pushes = new TaskPushes();
  readonly doubtful = new DoubtfulCalls();
  readonly #calls: CallTree;
  /** The keys of steps whose last attempt has started and has no outcome. */
  readonly #started = new Set<string>();
  /** The keys of steps with a failed attempt that may have had its effect. */
  readonly #unfinished = new Set<string>();
  /** The keys of calls that have thrown before rules 3. Version 0.6.0 took that for no effect. */
  readonly #thrown = new Set<string>();
  /** The steps among them that have ended without an undo. A cancel under rules 3 adds it. */
  readonly #overlooked: Call[] = [];
  #hasRules3 = false;
  readonly #losses = new Map<string, Loss>();
  readonly #owed = new Set<Undo>();
  /** The part of the stack for each scope but the run, with the undos of its inner scopes. */
  readonly #byScope = new Map<Scope, Undo[]>();
  #round = 0;

  constructor(calls: CallTree) {
    this.#calls = calls;
  }

  /** By key: the calls that may have acted, and have no result for an undo. */
  get losses(): ReadonlyMap<string, Loss> {
    return this.#losses;
  }

  /** The undos that have failed, and those that a failure has prevented from running. Next one first. */
  get owed(): Undo[] {
    return this.stack.filter((undo) => this.#owed.has(undo)).toReversed();
  }

  /** Counts the failed undos and the cancels. Undoing goes on after either by a new request. */
  get round(): number {
    return this.#round;
  }

  /** Also gets the events that a retry skips, since their attempts did happen. */
  observe(event: HistoryEvent): void {
    this.pushes.observe(event);
    this.doubtful.observe(event);
    this.#hasRules3 ||= event.rules === 3;
    if (event.event === "cancel" && this.#hasRules3)
      for (const call of this.#overlooked.splice(0)) this.#push(call, undefined, call);
    const hasUndoFailed = "type" in event && event.type === "undo" && isLastFailure(event);
    if (event.event === "cancel" || hasUndoFailed) this.#round++;
    if (event.event === "started" && event.lost !== undefined)
      this.#losses.set(event.call, event.lost);
    else if (event.event === "started")
      (this.#started.has(event.call) ? this.#unfinished : this.#started).add(event.call);
    else if (event.event === "attempt" || event.event === "error") {
      this.#started.delete(keyOfCall(event));
      if (event.isUnfinished) this.#unfinished.add(keyOfCall(event));
      else if (!this.#hasRules3 && event.error.name !== "FatalError")
        this.#thrown.add(keyOfCall(event));
    } else if (event.event === "rewind" || event.event === "renew")
      for (const key of event.renews) {
        this.#started.delete(key);
        this.#unfinished.delete(key);
        this.#thrown.delete(key);
      }
  }

  within(scope: Scope): readonly Undo[] {
    return scope.call === undefined ? this.stack : (this.#byScope.get(scope) ?? []);
  }

  /** Whether the history must record that an attempt of this call starts. */
  needsStart(call: Call): boolean {
    return call.type === "step" && call.undoesUnfinished && !this.#unfinished.has(call.key);
  }

  succeeded(call: Call, result: unknown): void {
    this.#losses.delete(call.key);
    if (call.type !== "undo") return this.#push(call, result);
    const undo = this.#undoOf(call);
    for (const stack of this.#stacksOf(undo)) stack.splice(stack.lastIndexOf(undo), 1);
  }

  failed(call: Call, { message }: Error): void {
    if (call.type !== "undo") return this.abandoned(call, false);
    this.noteOwed(call, message);
    this.#undoOf(call).call = undefined;
  }

  /** An undo has used up its attempts, which also holds back those after it. */
  noteOwed(call: Call, message: string): void {
    const undo = this.#undoOf(call);
    undo.failure = message;
    for (const each of this.stack.filter(must(undo.isDue))) this.#owed.add(each);
  }

  /** A rollback has come after its item had failed. Only a later stop can run these undos. */
  missed(scope: Scope): void {
    for (const undo of this.within(scope)) {
      undo.failure ??= "its item had failed before the rollback";
      this.#owed.add(undo);
    }
  }

  /** Its undo comes last, so that its failure keeps no other undo of the stop from running. */
  childFailed(child: Call<ChildAsk>): void {
    const { name } = undoOfCall(child);
    const workflow = child.definition.name;
    const ask = { type: "undo", name, workflow, child, round: this.#round } as const;
    const undo = { ask, of: child, scope: child.scope };
    for (const stack of this.#stacksOf(undo)) stack.unshift(undo);
  }

  /** The call has failed, or was dropped. */
  abandoned(call: Call, isDropped: boolean): void {
    assert(call.type !== "undo", "a stop drops an undo");
    if ((call.type !== "step" && call.type !== "task") || call.undo === undefined) return;
    const wasPushed = this.pushes.of(call.key).length > 0;
    if (!call.undoesUnfinished) {
      // The run's error names a loss.
      if (!this.#losses.has(call.key)) this.doubtful.add(call, { wasPushed, isDropped });
    } else if (this.#started.has(call.key) || this.#unfinished.has(call.key) || wasPushed)
      this.#push(call, undefined, this.pushes.idempotencyKeyOf(call.key) ?? call);
    else if (call.type === "step" && this.#thrown.has(call.key)) {
      if (this.#hasRules3) this.#push(call, undefined, call);
      else this.#overlooked.push(call);
    }
  }

  /** The call of a scope's next undo: one that is already open, or else a new one for the last. */
  next(scope: Scope, spared?: ReadonlySet<Undo>): Call | undefined {
    const isOwn = (undo: Undo): boolean => scope.contains(undo) && spared?.has(undo) !== true;
    const open = this.#calls.index.undos.list().find((call) => scope.contains(call));
    const next = open === undefined ? this.within(scope).findLast(isOwn) : this.#undoOf(open);
    if (next === undefined) return undefined;
    assert(next.call === open, "an undo runs twice at a time");
    next.isDue = isOwn;
    return (next.call ??= this.#calls.add(next.ask, next.scope, next.of.occurrence));
  }

  #stacksOf({ scope }: Undo): Undo[][] {
    return scope.path.map((each) => {
      if (each.call === undefined) return this.stack;
      if (!this.#byScope.has(each)) this.#byScope.set(each, []);
      return must(this.#byScope.get(each));
    });
  }

  #undoOf(call: Call): Undo {
    return must(
      this.stack.findLast((undo) => undo.call === call),
      "an open undo is not on the stack",
    );
  }

  #push(call: Call, result: unknown, keyed?: Call | string): void {
    if (!("undo" in call) || call.undo === undefined) return;
    const { undo, scope } = call;
    const { work: compensate } = undo;
    const work = (step: StepContext): unknown => compensate(result, step);
    const { name } = undoOfCall(call);
    const rules = { undo: undefined, graceMs: undefined, undoesUnfinished: false };
    const added: Undo = {
      ask: { ...undo, ...rules, type: "undo", name, work, keyed },
      of: call,
      scope,
    };
    for (const stack of this.#stacksOf(added)) stack.push(added);
  }
}
