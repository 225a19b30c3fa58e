/** The stack of undos of one run, and the steps that may have acted without finishing. */
import { type HistoryEvent, keyOfCall, undoOfCall } from "../../protocol/workflow-history.ts";
import type { Call, CallTree, Scope } from "./call-tree.ts";
import type { Ask } from "./calls.ts";
import type { StepContext } from "./context.ts";
import { TaskPushes } from "./task-pushes.ts";

export interface Undo {
  readonly ask: Ask;
  readonly occurrence: number;
  readonly scope: Scope;
  /** Its open call. An outer scope may take over from the scope that made it. */
  call?: Call | undefined;
}

export class Undos {
  /** In the order in which their calls ended. An undo stays here until it is done. */
  readonly stack: Undo[] = [];
  readonly pushes = new TaskPushes();
  readonly #calls: CallTree;
  /** The keys of steps whose last attempt has started and has no outcome. */
  readonly #started = new Set<string>();
  /** The keys of steps with an attempt that timed out, was aborted or lost its worker. */
  readonly #unfinished = new Set<string>();

  constructor(calls: CallTree) {
    this.#calls = calls;
  }

  /** Also gets the events that a retry skips, since their attempts did happen. */
  observe(event: HistoryEvent): void {
    this.pushes.observe(event);
    if (event.event === "started")
      (this.#started.has(event.call) ? this.#unfinished : this.#started).add(event.call);
    else if (event.event === "attempt" || event.event === "error") {
      this.#started.delete(keyOfCall(event));
      if (event.isUnfinished) this.#unfinished.add(keyOfCall(event));
    } else if (event.event === "rewind")
      for (const key of event.renews) {
        this.#started.delete(key);
        this.#unfinished.delete(key);
      }
  }

  /** Whether the history must record that an attempt of this call starts. */
  needsStart(call: Call): boolean {
    return call.type === "step" && call.undoesUnfinished && !this.#unfinished.has(call.key);
  }

  succeeded(call: Call, result: unknown): void {
    if (call.type !== "undo") this.#push(call, result);
    else
      this.stack.splice(
        this.stack.findLastIndex((undo) => undo.call === call),
        1,
      );
  }

  /** The call has failed, or was dropped. */
  abandoned(call: Call): void {
    if (call.type === "undo")
      for (const undo of this.stack) if (undo.call === call) undo.call = undefined;
    const mayHaveActed =
      this.#started.has(call.key) ||
      this.#unfinished.has(call.key) ||
      this.pushes.of(call.key).length > 0;
    if ((call.type === "step" || call.type === "task") && call.undoesUnfinished && mayHaveActed)
      this.#push(call, undefined, this.pushes.idempotencyKeyOf(call.key) ?? call);
  }

  /** The call of a scope's next undo: one that is already open, or else a new one for the last. */
  next(scope: Scope, kept?: ReadonlySet<Undo>): Call | undefined {
    const isOwn = (undo: Undo): boolean => scope.contains(undo) && kept?.has(undo) !== true;
    const open = this.#calls.within(scope).find(({ type }) => type === "undo");
    const last = this.stack.findLast(isOwn);
    if (open !== undefined || last === undefined) return open;
    last.call = this.#calls.add(last.ask, last.scope, last.occurrence);
    return last.call;
  }

  #push(call: Call, result: unknown, keyed?: Call | string): void {
    if (!("undo" in call) || call.undo === undefined) return;
    const { undo, occurrence, scope } = call;
    const { work: compensate } = undo;
    const work = (step: StepContext): unknown => compensate(result, step);
    const { name } = undoOfCall(call);
    const rules = { undo: undefined, graceMs: undefined, undoesUnfinished: false };
    this.stack.push({
      ask: { ...undo, ...rules, type: "undo", name, work, keyed },
      occurrence,
      scope,
    });
  }
}
