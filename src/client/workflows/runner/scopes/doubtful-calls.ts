/**
 * The steps and tasks that have an undo, may have acted, and have no result: their answers were
 * lost, or a stop has aborted them. Without `undoUnfinished` no stop undoes them, so it reports them.
 */
import { type HistoryEvent, keyOfCall } from "../../../../protocol/workflow-history.ts";
import type { Call, Scope } from "../calls/call-tree.ts";

export class DoubtfulCalls {
  /** Those that a stop has passed over since {@link takePassed}. */
  readonly #passed: Call[] = [];
  /** Those that have failed, and that no stop has reached yet. */
  readonly #failed = new Set<Call>();
  /** The keys of the calls with an attempt that may have acted. */
  readonly #attempted = new Set<string>();
  /** The last stop or cancel has ended a step that may have acted without leaving a record. */
  #hasUnrecorded = false;

  /** Also gets the events that a retry skips, since their attempts did happen. */
  observe(event: HistoryEvent): void {
    this.#hasUnrecorded = "hasUnrecorded" in event;
    if ("renews" in event) for (const key of event.renews) this.#attempted.delete(key);
    if (event.event !== "attempt" && event.event !== "error") return;
    if (event.isUnfinished || (event.type === "step" && event.error.name !== "FatalError"))
      this.#attempted.add(keyOfCall(event));
  }

  /** The call has ended without a result. `wasPushed`: a push of this task has no known outcome. */
  add(call: Call, { wasPushed, isDropped }: { wasPushed: boolean; isDropped: boolean }): void {
    const isUnrecorded = this.#hasUnrecorded && call.type === "step" && call.places.length === 0;
    if (!(wasPushed || isUnrecorded || this.#attempted.has(call.key))) return;
    if (isDropped) this.#passed.push(call);
    else this.#failed.add(call);
  }

  /** A stop undoes the work of this scope. */
  pass(scope: Scope): void {
    for (const call of this.#failed)
      if (scope.contains(call) && this.#failed.delete(call)) this.#passed.push(call);
  }

  takePassed(): Call[] {
    return this.#passed.splice(0);
  }

  get hasPassed(): boolean {
    return this.#passed.length > 0;
  }
}
