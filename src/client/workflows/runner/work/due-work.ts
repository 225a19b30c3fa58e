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
    const { calls, end } = this.#parts.replay;
    return end?.isAbrupt ? [] : calls.index.work.list().filter(this.#isPending);
  }

  /** Of the {@link pending} work, that whose scopes are within their deadlines. */
  startable(): Call[] {
    return this.pending().filter(this.#isInTime);
  }

  /** Of the {@link startable} work, that which may start now. */
  due(): Call[] {
    return withoutLaterPushes(this.startable()).filter(this.#isDue);
  }

  readonly #isPending = (call: Call): boolean => {
    const { replay, turns, steps, gate } = this.#parts;
    if (call.state !== "active" || steps.running.has(call) || replay.exhausted.has(call))
      return false;
    if (call.type === "undo") return replay.mayRunUndo(call);
    const isCancelling = turns.cancelRequest !== undefined;
    return gate.mayBegin(call) && !isCancelling && stopperOf(call) === undefined;
  };

  /** A write may show that a scope's deadline has passed, before its timeout is recorded. */
  readonly #isInTime = ({ type, scope }: Call): boolean => {
    if (type === "undo") return true;
    for (const { call } of scope.path)
      if (call?.begun !== undefined && call.untilMs <= this.#parts.turns.knownAtMs) return false;
    return true;
  };

  readonly #isDue = (call: Call): boolean => {
    const { turns, pushes, tasks } = this.#parts;
    return pushes.untilMsOf(call) <= turns.knownAtMs && !tasks.isHeldBack(call);
  };
}
