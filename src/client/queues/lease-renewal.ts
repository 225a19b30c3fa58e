/**
 * Checks the leases of one queue's held tasks with a single timer:
 *
 *     task                               lease left    action
 *     running, or waiting for space      2/3           extended
 *     prefetched                         1/2           given back uncounted
 *     its result can never be stored     1/4           marked dead
 *     any other                          none          lost
 *
 * After a stall or a clock jump the node may still accept an extension. So a running task is lost
 * only if its extension has also been due for half a lease, in which this process was awake.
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

  get #checkEveryMs(): number {
    return Math.min(1_000, Math.max(checkMinMs, this.#shortestLeaseMs / 10));
  }

  #scheduleCheck(): void {
    if (this.#timer !== undefined || this.#held.size === 0) return;
    this.#checkDueMs = this.#caller.clock.monotonicMs() + this.#checkEveryMs;
    this.#timer = this.#caller.clock.after(this.#checkEveryMs, () => {
      this.#timer = undefined;
      this.checkLeases(this.#checkEveryMs);
      this.#checkDueMs = Infinity;
      if (this.#held.size === 0) this.#shortestLeaseMs = Infinity;
      this.#scheduleCheck();
    });
  }

  /** Also call it when log time has jumped. `awakeMs` have passed since the last regular check. */
  checkLeases(awakeMs = 0): void {
    const { channel } = this.#caller;
    const nowMs = channel.serverNowMs();
    const ownMs = this.#caller.clock.monotonicMs();
    this.#caller.stalls.noteCheck(this.#checkDueMs, this.#shortestLeaseMs);
    let hasEnded = false;
    for (const held of this.#held) {
      const leftMs = held.leaseEndsAtMs - nowMs;
      // The queue's partition may have another leader, whose time is ahead of the channel's.
      const leastMs = Math.min(leftMs, held.countDown(ownMs));
      const isDue = isKept(held) && leastMs < (held.leaseMs * 2) / 3;
      if (isDue) held.unrenewedMs += awakeMs;
      if (held.use === "prefetched" && leastMs < held.leaseMs / 2) this.#actions.refuse(held);
      else if (this.#isLost(held, nowMs)) hasEnded = true;
      else if (held.unstored !== undefined && !isKept(held) && leastMs < held.leaseMs / 4)
        this.#actions.markDead(held, held.unstored.error);
      else if (isDue && !held.isRenewing) this.#renew(held);
    }
    if (hasEnded) void this.#dropExpired();
  }

  /** Drops expired leases. Asks the node's time first, since the local clock may have jumped. */
  async #dropExpired(): Promise<void> {
    if (this.#isAskingTime) return;
    this.#isAskingTime = true;
    await this.#caller.channel.askTime?.();
    this.#isAskingTime = false;
    const nowMs = this.#caller.channel.serverNowMs();
    for (const held of this.#held) if (this.#isLost(held, nowMs)) this.#actions.expire(held);
  }

  #isLost(held: HeldTask, nowMs: number): boolean {
    if (held.leaseEndsAtMs > nowMs) return false;
    if (!isKept(held)) return true;
    // A silent node of this machine gives the task to nobody else, unless it shares a database.
    const { isOnThisMachine, isOnDatabase } = this.#caller.channel;
    return held.unrenewedMs >= held.leaseMs / 2 && !(isOnThisMachine && !isOnDatabase);
  }

  #renew(held: HeldTask): void {
    if (held.fate !== "held" && !held.waitsForSpace) return;
    held.beginRenewal();
    const { clock } = this.#caller;
    const sentMs = clock.monotonicMs();
    const renewed = (): void => {
      held.endRenewal();
      // The response has waited through a stall, and the node delivers again before the next check.
      if (isKept(held) && clock.monotonicMs() - sentMs >= held.leaseMs) this.#renew(held);
    };
    this.#actions.extend(held).then(renewed, () => held.endRenewal());
  }
}

/** Whether the library extends its lease. */
export function isKept(held: HeldTask): boolean {
  return (held.use === "running" && held.holder?.renewsLeases !== false) || held.waitsForSpace;
}
