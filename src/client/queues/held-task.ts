/** A task that a client holds: its state, lease and abort signal. */
import { TrubaError } from "../../base/errors.ts";
import { isFinalStop } from "../unknown-outcome.ts";
import type { Placed } from "../../base/placed-set.ts";
import type { DeliveredTask, Int64 } from "../../protocol/verbs/requests.ts";
import type { Loss } from "../../protocol/channel.ts";

/** Only a `held` task can be settled. `grouped`: an atomic group is about to settle it. */
export type TaskFate = "held" | "grouped" | "acknowledged" | "given back" | "lost";

/** Hands tasks to the user, and regains credit when a task is settled or lost. */
export interface TaskHolder {
  /** True once the holder has stopped. Its tasks then do not wait for a full node. */
  readonly isClosed: boolean;
  /** Called once per task, when it is settled or lost. */
  gone(held: HeldTask): void;
  /** Called with 1 when one of its tasks begins to wait for a full node, and with -1 afterwards. */
  waitsChanged(change: 1 | -1): void;
  /** Called after a reclaim of its tasks, or an overdue check: prefetched tasks may start again. */
  mayStart(): void;
}

/** Handlers know a cancel by the code LEASELOST, so a stop has that code too. */
class TaskStopped extends TrubaError {}

export class HeldTask implements Placed {
  readonly task: number;
  readonly lease: number;
  readonly priority: Int64;
  readonly deliveries: number;
  readonly pushedAtMs: number;
  readonly payload: Uint8Array;
  readonly group: string | undefined;
  readonly key: string | undefined;
  /** Set if a workflow run waits for the task. */
  readonly idempotencyKey: string | undefined;
  readonly traceparent: string | undefined;
  /** The original duration of the lease. */
  readonly leaseMs: number;
  readonly holder: TaskHolder | undefined;
  leaseEndsAtMs: number;
  /** The duration of the lease or its last extension, and when it was first checked (monotonic). */
  grantedMs: number;
  seenMs: number | undefined;
  place = 0;
  fate: TaskFate = "held";
  /** True while the task is prefetched. It is given back if half of its lease passes first. */
  buffered: boolean;
  /** True if the lease is extended automatically, because a handler is running. */
  kept = false;
  /** True while an extension is in flight. */
  extending = false;
  /** True while its acknowledgement waits for a full node. The lease is extended meanwhile. */
  waitsForSpace = false;
  /** Reports the refusal that began the wait. Default: it is logged. */
  onFull: ((error: unknown) => void) | undefined;
  /** Set if the handler finished but its result can never be stored. */
  unstored: { readonly error: unknown } | undefined;
  /** True if the consumer's loop exited without settling the task, as when its body throws. */
  abandoned = false;
  /** The last loss of a connection before the task was delivered or reclaimed. */
  after: Loss | undefined;
  #controller: AbortController | undefined;
  #isGone = false;
  /** The error that caused the loss of the lease. */
  lostBy: Error | undefined;

  constructor(delivered: DeliveredTask, leaseMs: number, holder: TaskHolder | undefined) {
    this.task = delivered.task;
    this.lease = delivered.lease;
    this.priority = delivered.priority;
    this.deliveries = delivered.deliveries;
    this.pushedAtMs = delivered.pushedAtMs;
    this.payload = delivered.payload;
    this.group = delivered.group;
    this.key = delivered.key;
    this.idempotencyKey = delivered.idempotencyKey;
    this.traceparent = delivered.traceparent;
    this.leaseEndsAtMs = delivered.leaseEndsAtMs;
    this.leaseMs = leaseMs;
    this.grantedMs = leaseMs;
    this.holder = holder;
    this.buffered = holder !== undefined;
  }

  /** Created lazily, because most tasks never need a signal. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.lostBy !== undefined) this.#controller.abort(this.lostBy);
    }
    return this.#controller.signal;
  }

  extendedBy(leaseMs: number): void {
    this.grantedMs = leaseMs;
    this.seenMs = undefined;
  }

  /** Notifies the holder once, although a refused acknowledgement makes the task held again. */
  leaveHolder(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.holder?.gone(this);
  }

  /** Whether its signal was aborted while it was still held. */
  get wasStopped(): boolean {
    const signal = this.#controller?.signal;
    return signal?.aborted === true && signal.reason instanceof TaskStopped;
  }

  /** Aborts the signal for the task's run. The task can still be settled. */
  stop(queue: string): void {
    const text = `task ${this.task} of queue "${queue}": it was cancelled by its workflow run`;
    (this.#controller ??= new AbortController()).abort(new TaskStopped("LEASELOST", text));
  }

  /** Marks the lease as lost; another consumer may receive the task. */
  lose(error: Error): void {
    this.fate = "lost";
    this.lostBy = error;
    this.#controller?.abort(error);
  }

  /** Throws TrubaError LEASELOST unless it can be settled. */
  mustBeHeld(queue: string): void {
    if (this.fate === "held") return;
    if (isFinalStop(this.lostBy)) throw this.lostBy;
    const what =
      this.fate === "grouped" ? "is part of an atomic group" : `was already ${this.fate}`;
    throw new TrubaError("LEASELOST", `task ${this.task} of queue "${queue}" ${what}`, {
      cause: this.lostBy,
    });
  }
}
