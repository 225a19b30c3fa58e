/**
 * Waiters for tasks or sessions: a pop that waits for one answer, and a lasting subscription. A
 * waiter for sessions is in the wait queues of several partitions at once; a count requested in one
 * is not requested in another.
 *
 * Items that arrive after their waiter has left are given back at once.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Operation } from "../machines/operation.ts";
import { type ErrorOutcome, type Outcome, errorOutcome, itemsCount } from "../machines/outcome.ts";
import { type Waiter, nothingOf } from "../partition/waiters.ts";
import type { WorkSource } from "../partition/work-view.ts";
import type { Route } from "./routing/route.ts";

/** Where a waiter waits, and the operations made on its behalf. */
export interface WaitingParts {
  readonly routes: readonly Route[];
  readonly source: WorkSource;
  /** The pop or take of so many, of which the consumer can start `startable` at once. */
  operation(count: number, startable: number): Operation;
  /** Whether a pop for a consumer without a free handler would get anything. Default: yes. */
  mayPrefetch?(): boolean;
  /** Gives back an outcome's items when the waiter has left. */
  giveBack(outcome: Outcome): void;
}

/** The partition with the oldest due session first: in a fixed order, a backlog starves others. */
function oldestFirst({ routes, source }: WaitingParts): readonly Route[] {
  if (!("kinds" in source)) return routes;
  const dueMs = ({ waiters }: Route): number =>
    Math.min(waiters.work.nextStored(source.kinds), Number.MAX_SAFE_INTEGER);
  return routes.toSorted((a, b) => dueMs(a) - dueMs(b));
}

function enterLines(parts: WaitingParts, waiter: Waiter): void {
  for (const { waiters } of oldestFirst(parts)) waiters.enter(parts.source, waiter);
}

/** The waiter wants more than it did. A partition sets no alarm for a waiter that wants nothing. */
function noteQueues(parts: WaitingParts): void {
  for (const { waiters } of parts.routes) waiters.note(parts.source);
}

function leaveLines(parts: WaitingParts, waiter: Waiter): void {
  for (const { waiters } of parts.routes) waiters.leave(parts.source, waiter);
}

/**
 * Waits for the first available items, up to `count`. After `waitMs` the answer is empty, but only
 * once every partition has been looked at: a forwarded one may not have sent its first hint yet.
 */
export class WaitingTake implements Waiter {
  readonly #parts: WaitingParts;
  readonly #count: number;
  readonly #answer: (outcome: Outcome) => void;
  #timer: Timer | undefined;
  #asked = false;
  /** The wait has timed out, and goes on for a partition whose work is unknown. */
  #isOverdue = false;
  /** The wait has timed out; a pending request still counts. */
  #late = false;
  #over = false;

  /** Throws TrubaError NOTLEADER or STOPPED. `answer` is told once, unless given up before. */
  constructor(
    parts: WaitingParts,
    wait: {
      clock: Clock;
      count: number;
      waitMs: number;
      answer: (outcome: Outcome) => void;
    },
  ) {
    this.#parts = parts;
    this.#count = wait.count;
    this.#answer = wait.answer;
    this.#timer = wait.clock.after(wait.waitMs, () => {
      this.#isOverdue = true;
      this.informed();
      if (this.#late) return;
      this.#timer = wait.clock.after(limits.hostlessMaxMs, () => this.#timeOut());
    });
    try {
      enterLines(parts, this);
    } catch (error) {
      this.giveUp();
      throw error;
    }
  }

  /** Nobody waits for the answer any more. */
  giveUp(): void {
    this.#over = true;
    this.#leave();
  }

  wanted(): number {
    return this.#asked || this.#late || this.#over ? 0 : this.#count;
  }

  operation(count: number): Operation {
    return this.#parts.operation(count, count);
  }

  asked(): void {
    this.#asked = true;
  }

  settled(_count: number, outcome: Outcome): boolean {
    this.#asked = false;
    if (this.#over) {
      this.#parts.giveBack(outcome);
      return false;
    }
    // Somebody else was faster.
    if (outcome.kind !== "error" && itemsCount(outcome) === 0 && !this.#late) {
      noteQueues(this.#parts);
      return true;
    }
    this.#finish(outcome);
    return false;
  }

  refused(outcome: ErrorOutcome): void {
    // A pending request gets its own outcome.
    if (!this.#over && !this.#asked) this.#finish(outcome);
  }

  informed(): void {
    if (this.#isOverdue && this.#unknown === undefined) this.#timeOut();
  }

  get #unknown(): Route | undefined {
    const { routes, source } = this.#parts;
    return routes.find(({ waiters }) => waiters.isForwarded && !waiters.isInformed(source));
  }

  #timeOut(): void {
    this.#late = true;
    if (this.#asked || this.#over) return;
    const unknown = this.#unknown;
    if (unknown === undefined) return this.#finish(nothingOf(this.#parts.source));
    const text = `partition ${unknown.id} may have work, but no majority of its replicas answers`;
    this.#finish(errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs));
  }

  #finish(outcome: Outcome): void {
    this.#over = true;
    this.#leave();
    this.#answer(outcome);
  }

  #leave(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    leaveLines(this.#parts, this);
  }
}

/** Takes items as they come, as far as there is credit. */
export class CreditWaiter implements Waiter {
  readonly #parts: WaitingParts;
  readonly #items: (outcome: Outcome) => void;
  readonly #ended: (outcome: ErrorOutcome) => void;
  #credit: number;
  /** The part of the credit that is for prefetching; the rest stands for free handlers. */
  #ahead: number;
  #pending = 0;
  #over = false;

  /** Throws TrubaError NOTLEADER or STOPPED. `ended` is told once, unless it is closed before. */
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
      enterLines(parts, this);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  credit(count: number, ahead = this.#ahead): void {
    if (this.#over) return;
    this.#credit += count;
    this.#ahead = ahead;
    const { source } = this.#parts;
    if ("kinds" in source) for (const { waiters } of oldestFirst(this.#parts)) waiters.ask(source);
    else noteQueues(this.#parts);
  }

  close(): void {
    this.#over = true;
    leaveLines(this.#parts, this);
  }

  wanted(): number {
    const wanted = this.#over ? 0 : this.#credit - this.#pending;
    const isPrefetch = wanted > 0 && wanted <= this.#ahead;
    return isPrefetch && this.#parts.mayPrefetch?.() === false ? 0 : wanted;
  }

  operation(count: number): Operation {
    return this.#parts.operation(count, Math.max(0, this.#credit - this.#pending - this.#ahead));
  }

  asked(count: number): void {
    this.#pending += count;
  }

  settled(count: number, outcome: Outcome): boolean {
    this.#pending -= count;
    if (this.#over) {
      this.#parts.giveBack(outcome);
      return false;
    }
    if (outcome.kind === "error") {
      this.#end(outcome);
      return false;
    }
    this.#credit -= itemsCount(outcome);
    if (itemsCount(outcome) < count) noteQueues(this.#parts);
    if (itemsCount(outcome) > 0) this.#items(outcome);
    return !this.#over;
  }

  refused(outcome: ErrorOutcome): void {
    this.#end(outcome);
  }

  #end(outcome: ErrorOutcome): void {
    if (this.#over) return;
    this.close();
    this.#ended(outcome);
  }
}
