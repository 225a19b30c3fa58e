/** A task that a client holds: its state, lease and abort signal. */
import { TrubaError } from "../../base/errors.ts";
import type { DeliveredTask, Int64 } from "../../protocol/requests.ts";

/** `held` alone can be settled. `grouped`: an atomic group is about to. */
export type TaskFate = "held" | "grouped" | "acknowledged" | "given back" | "lost";

/** Hands tasks to the user, and gains room for another when a task is gone. */
export interface TaskHolder {
  /** Settled or lost; told once for each task. */
  gone(held: HeldTask): void;
}

export class HeldTask {
  readonly task: number;
  readonly lease: number;
  readonly priority: Int64;
  readonly deliveries: number;
  readonly pushedAtMs: number;
  readonly payload: Uint8Array;
  readonly group: string | undefined;
  readonly traceparent: string | undefined;
  /** How long the lease was when it began. */
  readonly leaseMs: number;
  readonly holder: TaskHolder | undefined;
  leaseEndsAtMs: number;
  /** Length of the lease or its last extension, and the keeper's first look at it (monotonic). */
  grantedMs: number;
  seenMs: number | undefined;
  fate: TaskFate = "held";
  /** It waits to be handed to the user: given back before its lease ends. */
  buffered: boolean;
  /** Its lease begins anew as long as somebody works on it. */
  kept = false;
  /** An extension is on its way. */
  extending = false;
  /** Its work is done, and this error kept its result from being stored. */
  unstored: { readonly error: unknown } | undefined;
  /** Its consumer left the loop without settling it, as it does when its code throws. */
  abandoned = false;
  #controller: AbortController | undefined;
  /** Why it is lost. */
  lostBy: Error | undefined;

  constructor(delivered: DeliveredTask, leaseMs: number, holder: TaskHolder | undefined) {
    this.task = delivered.task;
    this.lease = delivered.lease;
    this.priority = delivered.priority;
    this.deliveries = delivered.deliveries;
    this.pushedAtMs = delivered.pushedAtMs;
    this.payload = delivered.payload;
    this.group = delivered.group;
    this.traceparent = delivered.traceparent;
    this.leaseEndsAtMs = delivered.leaseEndsAtMs;
    this.leaseMs = leaseMs;
    this.grantedMs = leaseMs;
    this.holder = holder;
    this.buffered = holder !== undefined;
  }

  /** Made when it is asked for: most tasks never need one. */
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

  /** Somebody else may have it from now on. */
  lose(error: Error): void {
    this.fate = "lost";
    this.lostBy = error;
    this.#controller?.abort(error);
  }

  /** Throws TrubaError LEASELOST unless it can be settled. */
  mustBeHeld(queue: string): void {
    if (this.fate === "held") return;
    const what = this.fate === "grouped" ? "is part of an atomic group" : `was ${this.fate} before`;
    throw new TrubaError("LEASELOST", `task ${this.task} of queue "${queue}" ${what}`, {
      cause: this.lostBy,
    });
  }
}
