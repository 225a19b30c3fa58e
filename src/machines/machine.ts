/** A deterministic state machine. It sees only its tables and the batch's time and seed. */
import type { OperationReader } from "./operation.ts";
import type { Outcome } from "./outcome.ts";
import type { TableSlots } from "./row-slots.ts";

/**
 * The state's place in the log. Each partition has one object, updated for every operation. Between
 * batches it describes the last applied operation.
 */
export interface Moment {
  /** Log time of the batch, ms since 1970. */
  timestamp: number;
  /** Position of the batch in the log. */
  position: number;
  /** Number of the operation: +1 for each of the partition. */
  number: number;
  /** Randomness of the batch, 32 bits. */
  seed: number;
}

export interface Machine {
  /** The operation codes it takes. */
  readonly codes: readonly number[];
  /** `operation` is positioned at its body. Must not throw: a failure is an outcome. */
  apply(operation: OperationReader, moment: Moment): Outcome;
  /** The slots of the rows of all its tables. */
  rowSlots(): TableSlots[];
  /** Rebuilds derived state after a checkpoint was loaded. */
  loaded(): void;
}

/** A machine with deadlines. */
export interface TimedMachine extends Machine {
  /** Log time at which its first deadline is due; Infinity if none. */
  nextDue(): number;
  /** Handles up to `maxRows` deadlines that are due at the moment; returns how many. */
  handleDue(moment: Moment, maxRows: number): number;
}
