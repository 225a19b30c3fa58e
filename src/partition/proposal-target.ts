/** The interface of a partition for the components that propose operations. */
import type { Growth } from "../machines/growth.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { OperationWriter } from "../machines/operation.ts";
import type { OutcomeSink } from "./answer.ts";
import type { TimeLine } from "./log-alarm.ts";

export interface ProposalTarget {
  /**
   * Throws TrubaError NOTLEADER, LOADING or STOPPED unless the partition accepts waiters. It needs
   * no leader for that.
   */
  mustAcceptWaiters(): void;
  /** Whether operations may be proposed now, and would go to the log immediately. */
  readonly mayPropose: boolean;
  /** Whether so many values are being read that waiters should get no more work. */
  readonly isBacklogged?: boolean;
  /** This replica's estimate of log time. */
  readonly time: TimeLine;
  open(): OperationWriter;
  enqueue(sink: OutcomeSink, tag: number): void;
  /** Closes the current batch, so that a slow operation does not delay later ones. */
  seal(): void;
  /** Requests a turn, in which pending proposals are made. */
  wake(): void;
}

/** An operation or group encoded by another node, with the facts needed to admit it. */
export interface EncodedOperation {
  readonly bytes: Buffer;
  readonly growth: Growth;
  /** The feature level that the operation requires. */
  readonly level: number;
}

/** The node's reason why a partition must reject operations. */
export interface WriteRefusal {
  readonly outcome: ErrorOutcome;
  /** Operations up to this growth are still accepted. If `undefined`, none are. */
  readonly admits: Growth | undefined;
}
