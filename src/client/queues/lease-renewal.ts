/**
 * Checks the leases of one queue's held tasks with a single timer:
 *
 *     task                               lease left    action
 *     running, or waiting for space      2/3           extended
 *     prefetched                         1/2           given back uncounted
 *     its result can never be stored     1/4           marked dead
 *     any other                          none          lost
 */
import type { Timer } from "../../base/time/clock.ts";
import type { Caller } from "../caller.ts";
import type { HeldTask, TaskHolder } from "./held-task.ts";

type HeldTasks = Iterable<HeldTask> & { readonly size: number };

interface LeaseActions {
  extend(held: HeldTask): Promise<void>;
  refuse(held: HeldTask): void;
  markDead(held: HeldTask, error: unknown): void;
  expire(held: HeldTask): void;
}

const checkMinMs = 10;

export class LeaseRenewal {
  readonly #caller: Caller;
  readonly #held: HeldTasks;
  readonly #actions: LeaseActions;
  #timer: Timer | undefined;
  /** When {@link #timer} is due, by the monotonic clock. */
  #checkDueMs = Infinity;
  /** The holders that start no task until the overdue check is done. */
  readonly #postponed = new Set<TaskHolder>();
  /** True while the node is asked for its time, because leases appear to have expired. */
  #isAskingTime = false;
  #shortestLeaseMs = Infinity;

  constructor(caller: Caller, held: HeldTasks, actions: LeaseActions) {
    this.#caller = caller;
    this.#held = held;
    this.#actions = actions;
  }

  /** Call after adding a task to the held ones. */
  watch(held: HeldTask): void {
    if (held.leaseMs < this.#shortestLeaseMs) {
      this.#shortestLeaseMs = held.leaseMs;
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    this.#scheduleCheck();
  }

  /**
   * If a new or extended lease began well ahead of the estimated log time, its extension would
   * come too late, so the node is asked for its time.
   */
  noteGrant(leaseEndsAtMs: number, leaseMs: number): void {
    const { channel } = this.#caller;
    if (channel.askTime === undefined) return;
    const beganAtMs = leaseEndsAtMs - leaseMs;
    if (beganAtMs > channel.serverNowMs() + leaseMs / 8) void this.#dropExpired();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * If log time is only an estimate, or the node may have stalled too, the node decides instead.
   */
  expireIfCertain(held: HeldTask, nowMs: number): void {
    if (held.fate !== "held" || held.leaseEndsAtMs > nowMs) return;
    if (!this.#hasStalled() && this.#caller.channel.askTime === undefined)
      this.#actions.expire(held);
  }

  /**
   * Returns true if the holder must not start another task yet. Synchronous handlers would
   * otherwise follow each other without a turn of the event loop, so that no acknowledgement is
   * sent in time.
   */
  maybePostpone(holder: TaskHolder): boolean {
    if (this.#postponed.has(holder)) return true;
    const { clock } = this.#caller;
    if (clock.monotonicMs() - this.#checkDueMs < this.#checkEveryMs) return false;
    this.#postponed.add(holder);
    clock.after(checkMinMs, () => {
      this.#postponed.delete(holder);
      holder.mayStart();
    });
    return true;
  }

  #hasStalled(): boolean {
    return this.#caller.stalls.noteCheck(this.#checkDueMs, this.#shortestLeaseMs);
  }

  get #checkEveryMs(): number {
    return Math.min(1_000, Math.max(checkMinMs, this.#shortestLeaseMs / 10));
  }

  #scheduleCheck(): void {
    if (this.#timer !== undefined || this.#held.size === 0) return;
    this.#checkDueMs = this.#caller.clock.monotonicMs() + this.#checkEveryMs;
    this.#timer = this.#caller.clock.after(this.#checkEveryMs, () => {
      this.#timer = undefined;
      this.checkLeases();
      this.#checkDueMs = Infinity;
      if (this.#held.size === 0) this.#shortestLeaseMs = Infinity;
      this.#scheduleCheck();
    });
  }

  /** Also call it when log time has jumped. */
  checkLeases(): void {
    const { channel } = this.#caller;
    const nowMs = channel.serverNowMs();
    const ownMs = this.#caller.clock.monotonicMs();
    const hasStalled = this.#hasStalled();
    let hasEnded = false;
    for (const held of this.#held) {
      const leftMs = held.leaseEndsAtMs - nowMs;
      // The queue's partition may have another leader, whose time is ahead of the channel's.
      const leastMs = Math.min(leftMs, held.countDown(ownMs));
      const isRunning = held.use === "running" && held.holder?.renewsLeases !== false;
      const isKept = isRunning || held.waitsForSpace;
      if (held.use === "prefetched" && leastMs < held.leaseMs / 2) this.#actions.refuse(held);
      else if (leftMs <= 0 && !(isKept && hasStalled)) hasEnded = true;
      else if (held.unstored !== undefined && !isKept && leastMs < held.leaseMs / 4)
        this.#actions.markDead(held, held.unstored.error);
      else if (isKept && !held.isRenewing && leastMs < (held.leaseMs * 2) / 3) this.#renew(held);
    }
    if (hasEnded) void this.#dropExpired();
  }

  /** Drops expired leases. Asks the node's time first, since the local clock may have jumped. */
  async #dropExpired(): Promise<void> {
    if (this.#isAskingTime) return;
    this.#isAskingTime = true;
    await this.#caller.channel.askTime?.();
    this.#isAskingTime = false;
    const hasStalled = this.#hasStalled();
    const nowMs = this.#caller.channel.serverNowMs();
    for (const held of this.#held)
      if (held.leaseEndsAtMs <= nowMs && !(hasStalled && held.isRenewing))
        this.#actions.expire(held);
  }

  #renew(held: HeldTask): void {
    if (held.fate !== "held" && !held.waitsForSpace) return;
    held.beginRenewal();
    const ended = (): void => held.endRenewal();
    this.#actions.extend(held).then(ended, ended);
  }
}
