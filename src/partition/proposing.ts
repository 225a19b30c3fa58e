/** A partition, as seen by its parts that propose operations. */
import type { Growth } from "../machines/growth.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { OperationWriter } from "../machines/operation.ts";
import type { OutcomeSink } from "./answer.ts";
import type { TimeLine } from "./log-alarm.ts";

export interface Proposing {
  /**
   * Throws TrubaError NOTLEADER, LOADING or STOPPED if waiters are refused. No leader is needed.
   */
  mustTake(): void;
  /** Operations may be proposed now, and go to the log at once. */
  readonly mayPropose: boolean;
  /** Log time, as far as it is known here. */
  readonly time: TimeLine;
  open(): OperationWriter;
  enqueue(sink: OutcomeSink, tag: number): void;
  /** Ends the entry, so that a slow operation does not hold up later ones. */
  seal(): void;
  /** Asks for a turn, in which pending proposals are made. */
  wake(): void;
}

/** An operation or a group that another node has encoded, with what its admission needs. */
export interface EncodedOperation {
  readonly bytes: Buffer;
  readonly growth: Growth;
  /** The feature level that it needs. */
  readonly level: number;
}

/** Why a partition takes no operations, as its node says. */
export interface WriteRefusal {
  readonly outcome: ErrorOutcome;
  /** Operations up to this growth are still done; `undefined`: none is. */
  readonly admits: Growth | undefined;
}
