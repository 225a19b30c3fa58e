/**
 * A task that a client holds: its state, lease and abort signal. The state has two independent
 * parts, because a handler may outlast its lease, and a prefetched task may be lost.
 */
import { assert } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Abortable } from "../attempt.ts";
import type { Backoff } from "../backoff.ts";
import { isFinalStop } from "../unknown-outcome.ts";
import type { Placed } from "../../base/placed-set.ts";
import type { DeliveredTask, Int64, Lease } from "../../protocol/verbs/requests.ts";
import type { Loss, SendReclaim } from "../../protocol/channel.ts";
import type { BackoffRange } from "../../base/time/backoff-range.ts";
import { backoffOfPush } from "../../protocol/push-rules.ts";

/** A settlement counts from its call, so the node's response can still change the fate. */
type TaskFate =
  /** Only now can the application settle it. */
  | "held"
  /** An atomic group is about to settle it. No other fate leads back to `held`. */
  | "grouped"
  | SettledFate
  | "lost";

export type SettledFate = "acknowledged" | "given back";

/** What the application does with the task. */
type TaskUse =
  /** It is given back if half of its lease passes first. */
  | "prefetched"
  /** The application extends the lease itself. */
  | "taken"
  /** A handler is running, so the lease is extended automatically. */
  | "running"
  /** The consumer's loop has exited at this task, as when its body throws. */
  | "abandoned";

/** Hands tasks to the user, and regains credit when a task is settled or lost. */
export interface TaskHolder {
  /** True once the holder has stopped. Its tasks then do not wait for a full node. */
  readonly isClosed: boolean;
  /** False once its handlers were aborted, so that a hung one does not keep its task for ever. */
  readonly renewsLeases: boolean;
  /** Its leases outlast the connection. */
  readonly isDetached?: boolean;
  /** It runs suspects alone. */
  readonly isolates?: boolean;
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
  readonly losses: number;
  readonly isLast: boolean;
  /** It must not start twice, so an interrupted delivery counts. */
  readonly runsOnce: boolean;
  /** See `isolation.ts`. */
  readonly isSuspect: boolean;
  readonly pushedAtMs: number;
  readonly expiresAtMs: number | undefined;
  readonly payload: Uint8Array;
  readonly group: string | undefined;
  readonly key: string | undefined;
  readonly name: string | undefined;
  readonly metadata: string | undefined;
  readonly maxDeliveries: number | undefined;
  readonly backoff: BackoffRange | undefined;
  /** Whether a workflow run waits for the task. */
  readonly isOfRun: boolean;
  /** See `protocol/task-uid.ts`. */
  readonly uid: string | undefined;
  readonly traceparent: string | undefined;
  /** The original duration of the lease. */
  readonly leaseMs: number;
  readonly holder: TaskHolder | undefined;
  place = 0;
  /** True while a suspect occupies a handler, and waits to run alone. */
  awaitsTurn = false;
  /** True until the node knows that it begins. A loss then uses no attempt. */
  awaitsBegin: boolean;
  /** True once `begin` was sent for it, so that a loss uses its last attempt. */
  hasBegun = false;
  /** Whether the application has got it. */
  wasSeen: boolean;
  /** When its handler times out, by the monotonic clock. Only kept in a shared directory. */
  timesOutAtMs = Infinity;
  /** For how long its renewal has been due, not counting stalls of this process. */
  unrenewedMs = 0;
  /** When its holder received it or confirmed its start, by the monotonic clock. */
  receivedMs = 0;
  /** The subscription that has delivered it. Its holder may have had several. */
  subscription: { finished(): void; holdAgain(): SendReclaim | undefined } | undefined;
  /** Set once a worker handles it. The application then gets the signal of that attempt. */
  attempt: Abortable | undefined;
  /** Of that worker. Without one, the node chooses the delay of a `nack`. */
  workerBackoff: Backoff | undefined;
  /** Reports the refusal that began a wait for space. Default: it is logged. */
  onFull: ((error: unknown) => void) | undefined;
  #fate: TaskFate = "held";
  #use: TaskUse;
  #leaseEndsAtMs: number;
  /** The duration of the lease or its last extension, and when it was first checked (monotonic). */
  #grantedMs: number;
  #seenMs: number | undefined;
  #isRenewing = false;
  #waitsForSpace = false;
  #unstored: { readonly error: unknown } | undefined;
  #lostBy: Error | undefined;
  #heldSince: Loss | undefined;
  #controller: AbortController | undefined;
  #isGone = false;
  #hasExpired = false;

  constructor(delivered: DeliveredTask, leaseMs: number, holder: TaskHolder | undefined) {
    this.task = delivered.task;
    this.lease = delivered.lease;
    this.priority = delivered.priority;
    this.deliveries = delivered.deliveries;
    this.losses = delivered.losses ?? 0;
    this.isLast = delivered.last === true;
    this.runsOnce = delivered.once === true;
    this.awaitsBegin = delivered.awaitsBegin === true;
    this.wasSeen = holder === undefined;
    this.isSuspect = delivered.alone === true && holder?.isolates === true;
    this.pushedAtMs = delivered.pushedAtMs;
    this.expiresAtMs = delivered.expiresAtMs;
    this.payload = delivered.payload;
    this.group = delivered.group;
    this.key = delivered.key;
    this.name = delivered.name;
    this.metadata = delivered.metadata;
    this.maxDeliveries = delivered.maxDeliveries;
    this.backoff = backoffOfPush(delivered);
    this.isOfRun = delivered.idempotencyKey !== undefined;
    this.uid = delivered.uid ?? delivered.idempotencyKey;
    this.traceparent = delivered.traceparent;
    this.#leaseEndsAtMs = delivered.leaseEndsAtMs;
    this.leaseMs = leaseMs;
    this.#grantedMs = leaseMs;
    this.holder = holder;
    this.#use = holder === undefined ? "taken" : "prefetched";
  }

  get fate(): TaskFate {
    return this.#fate;
  }

  get use(): TaskUse {
    return this.#use;
  }

  /** Whether no handler has taken it yet, so that the node may recall it. */
  get isUnstarted(): boolean {
    return this.#use === "prefetched" || this.awaitsTurn;
  }

  /** Whether a detached worker has begun it. The library then never gives it back by itself. */
  get keepsLease(): boolean {
    return this.holder?.isDetached === true && this.wasSeen;
  }

  /** How long a request about it is retried beyond the client's `timeout`. Not after a `pop`. */
  get extraRetryMs(): number {
    return this.holder !== undefined || this.#use === "running" ? this.#grantedMs : 0;
  }

  get leaseEndsAtMs(): number {
    return this.#leaseEndsAtMs;
  }

  /** True while an automatic extension is in flight. */
  get isRenewing(): boolean {
    return this.#isRenewing;
  }

  /** True while its acknowledgement waits for a full node. The lease is extended meanwhile. */
  get waitsForSpace(): boolean {
    return this.#waitsForSpace;
  }

  /** Set if the handler finished but its result can never be stored. */
  get unstored(): { readonly error: unknown } | undefined {
    return this.#unstored;
  }

  /** The error that caused the loss of the lease. */
  get lostBy(): Error | undefined {
    return this.#lostBy;
  }

  /** The last loss of a connection before the task was delivered or reclaimed. */
  get heldSince(): Loss | undefined {
    return this.#heldSince;
  }

  /** Created lazily, because most tasks never need a signal. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#lostBy !== undefined) this.#controller.abort(this.#lostBy);
    }
    return this.#controller.signal;
  }

  /** Whether its signal was aborted while it was still held. */
  get wasStopped(): boolean {
    const signal = this.#controller?.signal;
    return signal?.aborted === true && signal.reason instanceof TaskStopped;
  }

  take(): void {
    assert(this.#use === "prefetched", "a task is taken twice");
    assert(this.#fate === "held", "a task is taken that is not held");
    this.#use = "taken";
  }

  beginHandler(): void {
    assert(this.#use === "taken", "a handler begins for a task that it has not taken");
    this.#use = "running";
  }

  endHandler(): void {
    assert(this.#use === "running", "a handler ends that has not begun");
    this.#use = "taken";
  }

  abandon(): void {
    assert(this.#use === "taken", "a loop abandons a task that it has not taken");
    this.#use = "abandoned";
  }

  settle(fate: SettledFate): void {
    assert(this.#fate === "held", "a task is settled that is not held");
    this.#fate = fate;
  }

  joinGroup(): void {
    assert(this.#fate === "held", "a task joins an atomic group while it is not held");
    this.#fate = "grouped";
  }

  /** The group was applied, even if the task was marked lost or dropped before the response. */
  settleByGroup(fate: SettledFate): void {
    assert(this.#fate !== "held", "an atomic group settles a task that has not joined it");
    this.#fate = fate;
  }

  /** The group was not applied. A task that was lost or dropped meanwhile stays so. */
  leaveGroup(): void {
    if (this.#fate === "grouped") this.#fate = "held";
  }

  /** The library gives the task back. Any fate allows that, since a settlement can be refused. */
  drop(): void {
    this.#fate = "given back";
  }

  /** Another consumer may receive the task. Any fate allows that, since the node decides. */
  lose(error: Error): void {
    this.#fate = "lost";
    this.#lostBy = error;
    this.#hasExpired = false;
    this.#controller?.abort(error);
  }

  /** Whether it is lost only by this client's clock, so that the node may still accept its lease. */
  get hasExpired(): boolean {
    return this.#hasExpired;
  }

  /** Call it after {@link lose}. */
  noteExpiry(): void {
    this.#hasExpired = true;
  }

  /** Holds an expired task again that the application settles itself, so that the node decides. */
  maybeRegain(): boolean {
    if (!this.#hasExpired || !this.wasSeen) return false;
    // A handler that goes on after its signal was aborted may have left its work undone.
    if (this.attempt !== undefined || this.#use === "running") return false;
    this.#hasExpired = false;
    this.#fate = "held";
    this.#lostBy = undefined;
    return true;
  }

  beginWait(): void {
    assert(!this.#waitsForSpace, "two waits of a task overlap");
    const isFinished = this.#fate === "acknowledged" || this.#fate === "grouped";
    assert(isFinished, "a task waits for space without an acknowledgement");
    this.#waitsForSpace = true;
  }

  endWait(): void {
    assert(this.#waitsForSpace, "a wait ends that has not begun");
    this.#waitsForSpace = false;
  }

  failToStore(error: unknown): void {
    this.#unstored = { error };
  }

  holdSince(loss: Loss | undefined): void {
    this.#heldSince = loss;
  }

  beginRenewal(): void {
    assert(!this.#isRenewing, "two renewals of a lease overlap");
    this.#isRenewing = true;
  }

  endRenewal(): void {
    assert(this.#isRenewing, "a renewal ends that has not begun");
    this.#isRenewing = false;
  }

  extendUntil(leaseEndsAtMs: number): void {
    this.#leaseEndsAtMs = leaseEndsAtMs;
  }

  /** Returns what is left of the lease by the local clock. The first call starts the countdown. */
  countDown(monotonicMs: number): number {
    this.#seenMs ??= monotonicMs;
    return this.#seenMs + this.#grantedMs - monotonicMs;
  }

  resetCountdown(leaseMs: number): void {
    this.#grantedMs = leaseMs;
    this.#seenMs = undefined;
    this.unrenewedMs = 0;
  }

  /**
   * Notifies the holder once, although a refused acknowledgement makes the keeper track it again.
   */
  leaveHolder(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.holder?.gone(this);
  }

  /** Aborts the signal for the task's run. The task can still be settled. */
  stop(queue: string): void {
    const text = `task ${this.task} of queue "${queue}": it was cancelled by its workflow run`;
    (this.#controller ??= new AbortController()).abort(new TaskStopped("LEASELOST", text));
  }

  /** Throws TrubaError LEASELOST unless it can be settled. */
  mustBeHeld(queue: string): void {
    if (this.#fate === "held") return;
    if (isFinalStop(this.#lostBy)) throw this.#lostBy;
    const what =
      this.#fate === "grouped" ? "is part of an atomic group" : `was already ${this.#fate}`;
    throw new TrubaError("LEASELOST", `task ${this.task} of queue "${queue}" ${what}`, {
      cause: this.#lostBy,
    });
  }
}

export function leaseOf({ task, lease }: HeldTask): Lease {
  return { task, lease };
}

export function leaseLost(queue: string, held: HeldTask, why: string): TrubaError {
  return new TrubaError("LEASELOST", `task ${held.task} of queue "${queue}": ${why}`);
}
