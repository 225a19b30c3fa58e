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
  /** Absent if the operations may go to another node. */
  readonly admission?: LocalLimits;
  /** This replica's estimate of log time. */
  readonly time: TimeLine;
  open(): OperationWriter;
  enqueue(sink: OutcomeSink, tag: number): void;
  /** Closes the current batch, so that a slow operation does not delay later ones. */
  seal(): void;
  /** Requests a turn, in which pending proposals are made. */
  wake(): void;
}

/** The limits that this node's condition sets for proposals to its own replica. */
export interface LocalLimits {
  /** The reason why new operations are rejected, or `undefined` if they are accepted. */
  readonly refusal: WriteRefusal | undefined;
  /** Whether waiters should get no more work, because of many reads of values or a full disk. */
  readonly isBacklogged: boolean;
  /** How many more tasks of a queue a short disk allows to be leased. */
  leasesLeft(queue: string): number;
}

/** An operation or group encoded by another node, with the facts needed to admit it. */
export interface EncodedOperation {
  readonly bytes: Buffer;
  readonly growth: Growth;
  /** The feature level that the operation requires. */
  readonly level: number;
}

/** In force while a disk has no space for failures. See disk-admission.ts. */
export interface DiskRestriction {
  readonly outcome: ErrorOutcome;
  /** The most leased tasks of one queue. */
  readonly leasesMaxCount: number;
  /** Whether failures are refused even where circuit breakers limit them. */
  readonly refusesFailures: boolean;
  /** Whether the remaining space is only for deletions. */
  readonly isAtEnd: boolean;
}

/** The node's reason why a partition must reject operations. */
export interface WriteRefusal {
  readonly outcome: ErrorOutcome;
  /** Operations up to this growth are still accepted. If `undefined`, none are. */
  readonly admits: Growth | undefined;
  readonly disk?: DiskRestriction | undefined;
  /** Delivered sessions and runs may still write, although results are refused. */
  readonly admitsBegun?: boolean;
}
