/** A partition, as its own parts see it that propose operations. */
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { OperationWriter } from "../machines/operation.ts";
import type { OutcomeSink } from "./answer.ts";
import type { TimeLine } from "./log-alarm.ts";

export interface Proposing {
  /** Throws TrubaError NOTLEADER, LOADING or STOPPED if nobody can wait here. Without a leader one waits. */
  mustTake(): void;
  /** Operations may be proposed now, and go to the log at once. */
  readonly mayPropose: boolean;
  /** Log time, as far as it is known here. */
  readonly time: TimeLine;
  open(): OperationWriter;
  enqueue(sink: OutcomeSink, tag: number): void;
  /** What comes now goes into another entry: one with much to do must not hold up others. */
  seal(): void;
  /** Asks for a turn, in which what may be proposed is. */
  wake(): void;
}

/** Why a partition takes no operations, as its node says. */
export interface Refusal {
  readonly outcome: ErrorOutcome;
  /** What makes room is done nevertheless: see `makesRoom` of operations. */
  readonly takesRoomMakers: boolean;
}
