/**
 * A leader moves finished runs to disk, and drops their oldest histories when they exceed
 * `keepBytes` or the room that its node allows. One operation is in flight at a time.
 */
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import { type Operation, operationCodes } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { State } from "../state/state.ts";
import type { OutcomeSink } from "./answer.ts";
import type { LocalLimits, ProposalTarget } from "./proposal-target.ts";

/** The limits that a node sets for the histories of its partitions. */
export interface HistoryLimits {
  readonly entryMaxBytes: number;
  /** How many bytes of histories the partition should drop, for lack of memory or disk space. */
  excessBytes(partition: number): number;
}

export interface HistoryParts {
  readonly clock: Clock;
  readonly stack: MachineStack;
  readonly partition: ProposalTarget & {
    readonly id: number;
    readonly state: State;
    readonly admission: LocalLimits;
  };
  readonly historyLimits: HistoryLimits | undefined;
}

/** Between ticks, the room is checked again once the rows and values have changed by this much. */
const checkStepBytes = 65_536;

export class HistoryDuty implements OutcomeSink {
  readonly #parts: HistoryParts;
  /** After a failure, nothing is proposed until the next tick. */
  #state: "idle" | "proposing" | "failed" = "idle";
  #isCheckDue = false;
  #checkedBytes = 0;
  /** The monotonic time from which runs are moved however few they are. */
  #offloadAtMs: number;
  #isOffloadDue = false;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
    this.#offloadAtMs = parts.clock.monotonicMs() + limits.offloadEveryMs;
  }

  /** Called whenever the log is fully applied and proposing is allowed. */
  propose(): void {
    const { partition, historyLimits } = this.#parts;
    if (this.#state !== "idle" || historyLimits === undefined) return;
    const operation = this.#trim(historyLimits) ?? this.#offload(historyLimits);
    if (operation === undefined) return;
    this.#state = "proposing";
    // An entry of its own cannot become too large, and PostgreSQL keeps it without a copy.
    partition.seal();
    partition.open().write(operation, undefined);
    partition.enqueue(this, operation.code);
    partition.seal();
  }

  tick(): void {
    const { clock, partition } = this.#parts;
    if (this.#state === "failed") this.#state = "idle";
    this.#isCheckDue = true;
    if (clock.monotonicMs() >= this.#offloadAtMs) {
      this.#offloadAtMs = clock.monotonicMs() + limits.offloadEveryMs;
      this.#isOffloadDue = true;
    }
    if (partition.mayPropose) this.propose();
  }

  /** Both operations count 1 if they were cut short. */
  settle(code: number, outcome: Outcome): void {
    this.#state = outcome.kind === "error" ? "failed" : "idle";
    if (outcome.kind !== "count" || outcome.count === 0) return;
    if (code === operationCodes.workflowTrim) this.#isCheckDue = true;
    else this.#isOffloadDue = true;
  }

  #trim(historyLimits: HistoryLimits): Operation | undefined {
    const { stack, partition } = this.#parts;
    const { histories } = stack.workflows;
    if (histories.bytes === 0) return undefined;
    const bytes = partition.state.slab.touchedBytes + stack.values.liveBytes;
    if (!this.#isCheckDue && Math.abs(bytes - this.#checkedBytes) < checkStepBytes)
      return undefined;
    this.#isCheckDue = false;
    this.#checkedBytes = bytes;
    return histories.trimOperation(historyLimits.excessBytes(partition.id), partition.time.now());
  }

  #offload({ entryMaxBytes }: HistoryLimits): Operation | undefined {
    const { stack, partition } = this.#parts;
    const { histories } = stack.workflows;
    const batchBytes = limits.offloadBatchRatio * stack.values.minBytes;
    if (!this.#isOffloadDue && histories.readyBytes < batchBytes) return undefined;
    if (partition.admission.refusal?.outcome.code === "DISKFULL") return undefined;
    // That search costs more than a small batch does.
    const checksParents = this.#isOffloadDue;
    this.#isOffloadDue = false;
    return histories.offloadOperation(entryMaxBytes, { checksParents });
  }
}
