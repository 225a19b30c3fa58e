/**
 * Notices for clients that hold tasks or sessions. Notices are not part of the replicated state:
 * each replica forwards them to its own clients.
 */
import type { Notice } from "../protocol/notice.ts";
import type { AnswerValues } from "../values/answer-values.ts";
import type { RowValues } from "../values/row-values.ts";
import type { Target } from "./definitions/declaration-rows.ts";
import type { MessageMachine } from "./messages.ts";
import type { Owner } from "./owner.ts";
import type { PressureMachine } from "./pressure.ts";
import type { WorkCounters } from "./work-counters.ts";

/** The partition's services for its machines. */
export interface MachineContext {
  /** The feature level that the partition has applied. */
  level(): number;
  /** The partition's part of a limit that all partitions share. */
  shareOf(limit: number): number;
  readonly notices: Notices;
  readonly messages: MessageMachine;
  readonly pressure: PressureMachine;
  readonly work: WorkCounters;
  readonly values: RowValues;
  readonly answers: AnswerValues;
  /** Reports that a queue or workflow has been deleted, or a kind closed. */
  deleted(target: Target): void;
}

/** For the node's log: `task 7 of queue "a" WHAT: WHY`. */
export interface TaskWarning {
  readonly queue: string;
  readonly task: number;
  readonly what: string;
  readonly why: string;
}

export class Notices {
  /** Whether holders may be connected to this replica, directly or through a gateway. */
  isWanted = false;
  /** Undelivered notices. The partition drains this list; a failed group removes its notices. */
  readonly pending: { readonly owner: Owner; readonly notice: Notice }[] = [];
  /** Drained and removed in the same way. */
  readonly warnings: TaskWarning[] = [];
  /** Whether this replica logs warnings: one does, and none during a replay. */
  logsWarnings = (): boolean => false;

  warn(warning: TaskWarning): void {
    if (this.logsWarnings()) this.warnings.push(warning);
  }

  add(owner: Owner, notice: Notice): void {
    if (this.isWanted) this.pending.push({ owner, notice });
  }
}
