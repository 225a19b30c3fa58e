/**
 * Waiters for tasks or sessions: a blocking pop or take, and a long-lived subscription. A session
 * waiter is in the wait queues of several partitions at the same time. Items that it has requested
 * from one partition are not also requested from another.
 *
 * Items that arrive after their waiter has left are released immediately.
 */
import type { Clock, Timer } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Operation } from "../../machines/operation.ts";
import {
  type ErrorOutcome,
  type Outcome,
  errorOf,
  errorOutcome,
  itemsCount,
} from "../../machines/outcome.ts";
import { logBlocked } from "../../partition/stall-check.ts";
import { type Waiter, nothingOf } from "../../partition/waiters.ts";
import type { WorkSource } from "../../partition/work-view.ts";
import type { PartitionRoute } from "../routing/route.ts";
import type { PrefetchBudget } from "./prefetch-budget.ts";

/** Where a waiter waits, and the operations made on its behalf. */
export interface WaitingParts {
  readonly routes: readonly PartitionRoute[];
  readonly source: WorkSource;
  readonly taker?: Waiter["taker"];
  /**
   * Builds a pop or take of `count` items, of which the consumer can start `startable` immediately.
   * A cautious subscription passes the bytes that it may prefetch.
   */
  operation(count: number, startable: number, cautiousBytes?: number): Operation;
  /**
   * Whether a pop for a consumer without a free handler would return anything. Defaults to true.
   */
  mayPrefetch?(): boolean;
  /** Set for a cautious subscription. */
  readonly budget?: PrefetchBudget | undefined;
  /** Whether the consumer must get no work now. If so, `wake` is called when that ends. */
  isLate?(wake: () => void): boolean;
  /** Asks the consumer to return what it has prefetched. */
  recall?(): void;
  /** Releases an outcome's items after the waiter has left. */
  giveBack(source: WorkSource, outcome: Outcome, onSettled?: () => void): void;
}

/**
 * Sorts partitions by oldest due session. With a fixed order, one backlog would starve the rest.
 */
function oldestFirst({ routes, source }: WaitingParts): readonly PartitionRoute[] {
  if (!("kinds" in source)) return routes;
  const ranked = routes.map((route) => ({ route, rank: route.waiters.rankOf(source.kinds) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ route }) => route);
}

function enterWaitQueues(parts: WaitingParts, waiter: Waiter): void {
  for (const { waiters } of oldestFirst(parts)) waiters.enter(parts.source, waiter);
}

/** Signals increased demand. A partition sets no timer for a waiter that wants nothing. */
function notifyWaitQueues(parts: WaitingParts): void {
  for (const { waiters } of parts.routes) waiters.note(parts.source);
}

function leaveWaitQueues(parts: WaitingParts, waiter: Waiter): void {
  for (const { waiters } of parts.routes) waiters.leave(parts.source, waiter);
}

/** The error for a waiter that no partition can serve. */
function outageOf({ routes }: WaitingParts): ErrorOutcome | undefined {
  return routes.every(({ outage }) => outage !== undefined) ? routes[0]?.outage : undefined;
}

/**
 * Whether a take failed only because one of several partitions is unavailable. That partition is
 * not asked again, because a host hints no sessions that it cannot hand out.
 */
function isPartialFailure({ routes }: WaitingParts, { code }: ErrorOutcome): boolean {
  if (code !== "NOQUORUM" && code !== "UNKNOWNOUTCOME" && code !== "DISKFULL") return false;
  return routes.length > 1 && routes.every(({ mayForward }) => mayForward);
}

/**
 * Waits for the first available items, up to `count`. After `waitMs` the result is empty, but only
 * once every partition has been checked: a forwarded partition may not have sent its first hint
 * yet.
 */
export class WaitingTake implements Waiter {
  readonly #parts: WaitingParts;
  readonly #count: number;
  readonly #answer: (outcome: Outcome) => void;
  #timer: Timer | undefined;
  #asked = false;
  /** Set once `waitMs` has elapsed. The wait continues while a partition has sent no hint. */
  #isOverdue = false;
  /** Set once the wait has timed out. The outcome of a request in flight is still delivered. */
  #hasTimedOut = false;
  #isDone = false;

  /**
   * Throws TrubaError NOTLEADER, NOQUORUM, LOADING or STOPPED. `answer` is called once, unless the
   * wait is cancelled.
   */
  constructor(
    parts: WaitingParts,
    wait: {
      clock: Clock;
      count: number;
      waitMs: number;
      answer: (outcome: Outcome) => void;
    },
  ) {
    const outage = outageOf(parts);
    if (outage !== undefined) throw errorOf(outage);
    this.#parts = parts;
    this.#count = wait.count;
    this.#answer = wait.answer;
    this.#timer = wait.clock.after(wait.waitMs, () => {
      this.#isOverdue = true;
      this.informed();
      if (this.#hasTimedOut) return;
      this.#timer = wait.clock.after(limits.hostlessMaxMs, () => this.#timeOut());
    });
    try {
      enterWaitQueues(parts, this);
    } catch (error) {
      this.giveUp();
      throw error;
    }
  }

  get taker(): Waiter["taker"] {
    return this.#parts.taker;
  }

  /** Cancels the wait. */
  giveUp(): void {
    this.#isDone = true;
    this.#leave();
  }

  wanted(): number {
    return this.#asked || this.#hasTimedOut || this.#isDone ? 0 : this.#count;
  }

  operation(count: number): Operation {
    return this.#parts.operation(count, count);
  }

  asked(): void {
    this.#asked = true;
  }

  settled(_count: number, outcome: Outcome): boolean {
    this.#asked = false;
    if (this.#isDone) {
      this.#parts.giveBack(this.#parts.source, outcome);
      return false;
    }
    // Another consumer took the items first, so keep waiting.
    if (outcome.kind !== "error" && itemsCount(outcome) === 0 && !this.#hasTimedOut) {
      notifyWaitQueues(this.#parts);
      return true;
    }
    this.#finish(outcome);
    return false;
  }

  refused(outcome: ErrorOutcome): void {
    // A request in flight will get its own outcome.
    if (!this.#isDone && !this.#asked) this.#finish(outcome);
  }

  outageBegan(): void {
    const outage = outageOf(this.#parts);
    if (outage !== undefined) this.refused(outage);
  }

  informed(): void {
    if (this.#isOverdue && this.#uninformedRoute === undefined) this.#timeOut();
  }

  get #uninformedRoute(): PartitionRoute | undefined {
    const { routes, source } = this.#parts;
    return routes.find(({ waiters }) => waiters.isForwarded && !waiters.isInformed(source));
  }

  #timeOut(): void {
    this.#hasTimedOut = true;
    if (this.#asked || this.#isDone) return;
    const unknown = this.#uninformedRoute;
    if (unknown === undefined) return this.#finish(nothingOf(this.#parts.source));
    const text = `partition ${unknown.id} may have work, but a majority of its replicas is unreachable`;
    this.#finish(errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs));
  }

  #finish(outcome: Outcome): void {
    this.#isDone = true;
    this.#leave();
    this.#answer(outcome);
  }

  #leave(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    leaveWaitQueues(this.#parts, this);
  }
}

/** A subscription's waiter. Takes items as they become available, up to its credit. */
export class CreditWaiter implements Waiter {
  readonly isSubscription = true;
  readonly #parts: WaitingParts;
  readonly #items: (outcome: Outcome) => void;
  readonly #ended: (outcome: ErrorOutcome) => void;
  #credit: number;
  /** The part of the credit that is for prefetching. The rest represents free handlers. */
  #ahead: number;
  #pending = 0;
  /**
   * Only the log knows which tasks a cautious pop may prefetch. So after one has come back short,
   * the next waits for new credit.
   */
  #wasShort = false;
  #isDone = false;
  readonly #onDrained: (() => void)[] = [];

  /**
   * Throws TrubaError NOTLEADER or STOPPED. `ended` is called once, unless the waiter is closed.
   */
  constructor(
    parts: WaitingParts,
    wait: {
      credit: number;
      ahead: number;
      items: (outcome: Outcome) => void;
      ended: (outcome: ErrorOutcome) => void;
    },
  ) {
    this.#parts = parts;
    this.#credit = wait.credit;
    this.#ahead = wait.ahead;
    this.#items = wait.items;
    this.#ended = wait.ended;
    try {
      enterWaitQueues(parts, this);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  get taker(): Waiter["taker"] {
    return this.#parts.taker;
  }

  credit(count: number, ahead = this.#ahead): void {
    if (this.#isDone) return;
    this.#credit += count;
    this.#ahead = ahead;
    this.#wasShort = false;
    const { source } = this.#parts;
    if ("kinds" in source) for (const { waiters } of oldestFirst(this.#parts)) waiters.ask(source);
    else notifyWaitQueues(this.#parts);
  }

  close(): void {
    this.#isDone = true;
    leaveWaitQueues(this.#parts, this);
  }

  drained(): Promise<void> | undefined {
    if (this.#pending === 0) return undefined;
    return new Promise((resolve) => void this.#onDrained.push(resolve));
  }

  wanted(): number {
    const wanted = this.#isIdle ? 0 : this.#credit - this.#pending;
    const startable = this.startable();
    if (wanted === startable) return wanted;
    if (this.#parts.budget !== undefined) {
      // The size of a prefetch in flight is not known yet.
      const isPrefetching = this.#pending > Math.max(0, this.#credit - this.#ahead);
      if (isPrefetching || this.#wasShort) return startable;
    }
    return startable === 0 && this.#parts.mayPrefetch?.() === false ? 0 : wanted;
  }

  startable(): number {
    return this.#isIdle ? 0 : Math.max(0, this.#credit - this.#pending - this.#ahead);
  }

  get #isIdle(): boolean {
    return this.#isDone || this.#parts.isLate?.(this.#wake) === true;
  }

  readonly #wake = (): void => this.credit(0);

  operation(count: number): Operation {
    // The prefetched tasks, and the running one for which they wait.
    const heldCount = this.#ahead - this.#credit + 1;
    return this.#parts.operation(count, this.startable(), this.#parts.budget?.leftBytes(heldCount));
  }

  noticesMissed(): void {
    if (this.#ahead > this.#credit) this.#parts.recall?.();
  }

  asked(count: number): void {
    this.#pending += count;
  }

  settled(count: number, outcome: Outcome): boolean {
    if (this.#isDone) {
      this.#parts.giveBack(this.#parts.source, outcome, () => {
        this.#pending -= count;
        if (this.#pending === 0) for (const resolve of this.#onDrained) resolve();
      });
      return false;
    }
    this.#pending -= count;
    if (outcome.kind === "error" && !isPartialFailure(this.#parts, outcome)) {
      this.#end(outcome);
      return false;
    }
    this.#credit -= itemsCount(outcome);
    if (itemsCount(outcome) < count) notifyWaitQueues(this.#parts);
    if (outcome.kind === "tasks") this.#parts.budget?.delivered(outcome.tasks);
    if (itemsCount(outcome) > 0) this.#items(outcome);
    if (itemsCount(outcome) < count) this.#wasShort = true;
    return !this.#isDone;
  }

  refused(outcome: ErrorOutcome): void {
    this.#end(outcome);
  }

  #end(outcome: ErrorOutcome): void {
    if (this.#isDone) return;
    this.close();
    this.#ended(outcome.code === "DISKFULL" ? logBlocked : outcome);
  }
}
