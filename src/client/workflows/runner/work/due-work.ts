/** Selects the steps, undos, groups and pushes that the worker has yet to start. */
import { type Call, stopperOf } from "../calls/call-tree.ts";
import type { Turns } from "../history/turns.ts";
import type { Replay } from "../replay/replay.ts";
import { type PushOrder, withoutLaterPushes } from "./push-order.ts";
import type { StartGate } from "./start-gate.ts";
import type { Steps } from "./steps.ts";

/** The port to `task-stops.ts`. */
export interface EarlierPushes {
  /** Whether the task waits for the end of a push that a retry has skipped. */
  isHeldBack(call: Call): boolean;
}

interface DueWorkParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly steps: Steps;
  readonly pushes: PushOrder;
  readonly gate: StartGate;
  readonly tasks: EarlierPushes;
}

export class DueWork {
  readonly #parts: DueWorkParts;

  constructor(parts: DueWorkParts) {
    this.#parts = parts;
  }

  /** The work that has yet to start, now or after a back-off. */
  pending(): Call[] {
    const { replay, turns, steps, gate } = this.#parts;
    const { calls, end, exhausted } = replay;
    if (end?.isAbrupt) return [];
    const isCancelling = turns.cancelRequest !== undefined;
    return calls.index.work.list().filter((call) => {
      if (call.state !== "active" || steps.running.has(call) || exhausted.has(call)) return false;
      const hasFailed = end?.next === "failed";
      // A failed run undoes nothing, but a scope that has begun to stop completes that.
      if (call.type === "undo")
        return !hasFailed || call.scope.path.some(({ isEnding }) => isEnding);
      return gate.mayBegin(call) && !isCancelling && stopperOf(call) === undefined;
    });
  }

  /** Of the {@link pending} work, that whose scopes are within their deadlines. */
  startable(): Call[] {
    const { knownAtMs } = this.#parts.turns;
    // A write may show that a scope's deadline has passed, before its timeout is recorded.
    const isLate = ({ type, scope }: Call): boolean =>
      type !== "undo" &&
      scope.path.some(({ call }) => call?.begun !== undefined && call.untilMs <= knownAtMs);
    return this.pending().filter((call) => !isLate(call));
  }

  /** Of the {@link startable} work, that which may start now. */
  due(): Call[] {
    const { turns, pushes, tasks } = this.#parts;
    const { knownAtMs } = turns;
    return withoutLaterPushes(this.startable()).filter(
      (call) => pushes.untilMsOf(call) <= knownAtMs && !tasks.isHeldBack(call),
    );
  }
}
