/**
 * A partition's waiters: subscriptions, and pops and takes that found nothing. They wait in the
 * memory of their client's node and cost the log nothing. When work arrives their pops are
 * proposed, and all pops of a turn share one entry and one sync
 * (docs/ARCHITECTURE.md#waiters-cost-the-log-nothing).
 *
 * Each source has a wait queue, first come first served. No more items are requested than exist:
 * those of proposed but unapplied pops count as gone.
 *
 * All waiters come in by {@link Waiters.enter}. Every replica proposes for its own waiters; a
 * waiter that loses the race gets nothing and keeps waiting (fair-share.ts). A node without a
 * replica does the same through its route, and knows of the work by hints.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Operation } from "../machines/operation.ts";
import type { ErrorOutcome, Outcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import { FairShare } from "./fair-share.ts";
import { LogAlarm } from "./log-alarm.ts";
import type { Proposing } from "./proposing.ts";
import { Watchers } from "./watchers.ts";
import { type WorkSource, type WorkView, hostLost, keyOf, localWork } from "./work-view.ts";

export interface Waiter {
  /** How many items it would take now; with 0 it stays in the wait queue. */
  wanted(): number;
  /** The pop or take of so many. */
  operation(count: number): Operation;
  /** So many were asked for on its behalf. */
  asked(count: number): void;
  /** The request's outcome: `tasks`, `sessions` or an error. Returns whether it keeps waiting. */
  settled(count: number, outcome: Outcome): boolean;
  /** It waits in vain: nobody will ask on its behalf any more. */
  refused(outcome: ErrorOutcome): void;
  /** The work of its source has become known, and the waiter has had its turn. */
  informed?(): void;
}

/** Where pops go, and what is known of the work there. */
interface WorkPlace {
  readonly partition: Proposing;
  readonly work: WorkView;
}

interface WaitQueue {
  readonly source: WorkSource;
  /** In the order of their turns. */
  readonly waiters: Set<Waiter>;
  /** Asked for and not settled. */
  claimed: number;
  /** Its waiters have been served since the work became known. */
  isInformed: boolean;
}

interface Asked {
  readonly waitQueue: WaitQueue;
  readonly waiter: Waiter;
  readonly count: number;
}

export class Waiters implements OutcomeSink {
  /** Reads that wait. Like waiters, they outlast a state that is replaced. */
  readonly watchers = new Watchers();
  /** The node is about to stop: waiters stay, and get nothing more. */
  isPaused = false;
  /** Called, while an operation is applied, if a local queue may have more ready tasks. */
  onReady: ((queue: string) => void) | undefined;
  #local: WorkPlace;
  #forwarded: WorkPlace | undefined;
  /** Rings when sessions are due that somebody waits for. */
  readonly #due: LogAlarm;
  readonly #share: FairShare;
  readonly #waitQueues = new Map<string, WaitQueue>();
  /** Wait queues whose source may have changed. */
  readonly #noted = new Set<WaitQueue>();
  readonly #asked = new Map<number, Asked>();
  #nextTag = 1;
  #count = 0;

  constructor(clock: Clock, partition: Proposing, stack: MachineStack) {
    this.#local = { partition, work: localWork(stack) };
    const ring = (): void => {
      if (this.#partition.mayPropose) this.serve();
    };
    this.#due = new LogAlarm(clock, () => this.#partition.time, ring);
    this.#share = new FairShare(clock, (queue) => this.note({ queue }));
    this.standAt(partition, stack);
  }

  /** The state was replaced; the waiters keep waiting. */
  standAt(partition: Proposing, stack: MachineStack): void {
    this.#local = { partition, work: localWork(stack) };
    for (const waitQueue of this.#waitQueues.values()) this.#noted.add(waitQueue);
    this.watchers.standAt(stack);
    stack.queues.onReady = (queue) => {
      this.onReady?.(queue);
      if (this.#waitQueues.size === 0) return;
      const waitQueue = this.#waitQueues.get(keyOf({ queue }));
      if (waitQueue !== undefined) this.#noted.add(waitQueue);
    };
  }

  /** Pops go to a host from now on; with `undefined`, to the local replica again. */
  forwardTo(place: WorkPlace | undefined): void {
    this.#forwarded = place;
    this.watchers.wakeAll();
    this.noteAll();
  }

  get isForwarded(): boolean {
    return this.#forwarded !== undefined;
  }

  get work(): WorkView {
    return (this.#forwarded ?? this.#local).work;
  }

  /** Whether anybody waits for this source. */
  isAwaited(source: WorkSource): boolean {
    return this.#waitQueues.has(keyOf(source));
  }

  /** Whether the waiters of this source have been offered the work that there is. */
  isInformed(source: WorkSource): boolean {
    return this.#waitQueues.get(keyOf(source))?.isInformed !== false;
  }

  /** Whether anybody waits. */
  get waits(): boolean {
    return this.#waitQueues.size > 0 || this.watchers.isStale;
  }

  /** The number of waiters. */
  get count(): number {
    return this.#count;
  }

  /**
   * Adds a waiter to the end of the wait queue of `source`. It is served until it leaves, at once
   * if items are ready. Throws TrubaError NOTLEADER or STOPPED if waiters are refused here.
   */
  enter(source: WorkSource, waiter: Waiter): void {
    this.#partition.mustTake();
    const key = keyOf(source);
    let waitQueue = this.#waitQueues.get(key);
    if (waitQueue === undefined) {
      waitQueue = { source, waiters: new Set(), claimed: 0, isInformed: !this.isForwarded };
      this.#waitQueues.set(key, waitQueue);
    }
    if (!waitQueue.waiters.has(waiter)) this.#count++;
    waitQueue.waiters.add(waiter);
    // The hint may be there already, and then no other one comes.
    if (!waitQueue.isInformed) this.#noted.add(waitQueue);
    this.ask(source);
  }

  /** Asks now for the waiters of this source, before another partition does. */
  ask(source: WorkSource): void {
    const waitQueue = this.#waitQueues.get(keyOf(source));
    if (waitQueue !== undefined) this.#serve(waitQueue, this.#partition.time.now());
    this.#setDue();
    this.#partition.wake();
  }

  /**
   * This node is about to append so many tasks, ahead of its next batch. Asking now saves a commit.
   * If they do not come, the pops find nothing, as after a lost race.
   */
  expect(queue: string, count: number): void {
    const waitQueue = this.#waitQueues.get(keyOf({ queue }));
    if (waitQueue !== undefined && this.#share.asksEarly(queue))
      this.#serve(waitQueue, this.#partition.time.now(), count);
  }

  /** As {@link expect}, for a session of this kind that this node has just proposed. */
  expectSession(kind: string): void {
    const waitQueue = this.#waitQueues.get(keyOf({ kinds: [kind] }));
    if (waitQueue !== undefined) this.#serve(waitQueue, this.#partition.time.now(), 1);
  }

  /** Removes a waiter. Requests already made for it are still settled. */
  leave(source: WorkSource, waiter: Waiter): void {
    const key = keyOf(source);
    const waitQueue = this.#waitQueues.get(key);
    if (waitQueue === undefined) return;
    this.#remove(waitQueue, waiter);
    this.#maybeForget(key, waitQueue);
  }

  /** A waiter of this source wants more than it did. */
  note(source: WorkSource): void {
    const waitQueue = this.#waitQueues.get(keyOf(source));
    if (waitQueue !== undefined) this.#noted.add(waitQueue);
    this.#partition.wake();
  }

  /** All that was known of the work is void. */
  noteAll(): void {
    for (const waitQueue of this.#waitQueues.values()) {
      waitQueue.isInformed = false;
      this.#noted.add(waitQueue);
    }
    this.#partition.wake();
  }

  /** Proposes pops and takes for ready items. Called when all committed entries are applied. */
  serve(): void {
    if (this.watchers.isStale) this.watchers.wakeAll();
    const nowMs = this.#partition.time.now();
    const noted = [...this.#noted];
    this.#noted.clear();
    for (const waitQueue of noted) {
      const missing = this.work.missing(waitQueue.source);
      if (missing === undefined) this.#serve(waitQueue, nowMs);
      else {
        this.#waitQueues.delete(keyOf(waitQueue.source));
        this.#refuseWaiters(waitQueue, missing);
      }
    }
    for (const waitQueue of this.#waitQueues.values())
      if ("kinds" in waitQueue.source) this.#serve(waitQueue, nowMs);
    for (const waitQueue of noted) if (!waitQueue.isInformed) this.#maybeInform(waitQueue);
    this.#setDue();
  }

  /** A pop of another node got `count` tasks. */
  poppedElsewhere(queue: string, count: number): void {
    this.#share.poppedElsewhere(queue, { count, ready: this.#local.work.readyCount(queue) });
  }

  /** Log time has jumped: the alarm was set by a clock that knows nothing of it. */
  timeChanged(): void {
    this.#due.clear();
    this.#setDue();
  }

  /** Ends all waiting with `outcome`. */
  refuseAll(outcome: ErrorOutcome): void {
    this.watchers.wakeAll(outcome);
    this.#due.clear();
    const waitQueues = [...this.#waitQueues.values()];
    this.#waitQueues.clear();
    this.#noted.clear();
    for (const waitQueue of waitQueues) this.#refuseWaiters(waitQueue, outcome);
  }

  settle(tag: number, outcome: Outcome): void {
    const { waitQueue, waiter, count } = must(this.#asked.get(tag));
    this.#asked.delete(tag);
    waitQueue.claimed -= count;
    if ("queue" in waitQueue.source && outcome.kind === "tasks" && outcome.tasks.length > 0)
      this.#share.won(waitQueue.source.queue);
    // What a lost pop has got returns when its lease ends.
    const settled = outcome === hostLost ? nothingOf(waitQueue.source) : outcome;
    if (!waiter.settled(count, settled)) this.#remove(waitQueue, waiter);
    const key = keyOf(waitQueue.source);
    if (this.#waitQueues.get(key) === waitQueue) {
      this.#noted.add(waitQueue);
      this.#maybeForget(key, waitQueue);
    }
  }

  get #partition(): Proposing {
    return (this.#forwarded ?? this.#local).partition;
  }

  #maybeInform(waitQueue: WaitQueue): void {
    if (waitQueue.waiters.size === 0 || !this.work.isKnown(waitQueue.source)) return;
    waitQueue.isInformed = true;
    for (const waiter of waitQueue.waiters) waiter.informed?.();
  }

  #refuseWaiters(waitQueue: WaitQueue, outcome: ErrorOutcome): void {
    const waiters = [...waitQueue.waiters];
    this.#count -= waiters.length;
    waitQueue.waiters.clear();
    for (const waiter of waiters) waiter.refused(outcome);
  }

  #remove(waitQueue: WaitQueue, waiter: Waiter): void {
    if (waitQueue.waiters.delete(waiter)) this.#count--;
  }

  #maybeForget(key: string, waitQueue: WaitQueue): void {
    if (waitQueue.waiters.size > 0 || waitQueue.claimed > 0) return;
    this.#waitQueues.delete(key);
    this.#noted.delete(waitQueue);
  }

  /** No alarm while proposing is barred, or it would ring in a loop; {@link serve} comes later. */
  #setDue(): void {
    this.#due.set(this.#partition.mayPropose && !this.isPaused ? this.#nextDue() : Infinity);
  }

  /** Log time at which an awaited session is next due, as known now; Infinity = none. */
  #nextDue(): number {
    let next = Infinity;
    for (const waitQueue of this.#waitQueues.values()) {
      if (!("kinds" in waitQueue.source) || waitQueue.claimed > 0) continue;
      if (![...waitQueue.waiters].some((waiter) => waiter.wanted() > 0)) continue;
      next = Math.min(next, this.work.nextStored(waitQueue.source.kinds));
    }
    return next;
  }

  #serve(waitQueue: WaitQueue, nowMs: number, expected = 0): void {
    const partition = this.#partition;
    if (this.isPaused) return;
    if (!partition.mayPropose) {
      // Tasks that are ready already cause no further note, so the source must stay noted.
      this.#noted.add(waitQueue);
      return;
    }
    let available = this.#available(waitQueue, nowMs) + expected;
    for (let turns = waitQueue.waiters.size; turns > 0 && available > 0; turns--) {
      // To the end of the wait queue, whatever its turn brings.
      const waiter = must(waitQueue.waiters.values().next().value);
      waitQueue.waiters.delete(waiter);
      waitQueue.waiters.add(waiter);
      const count = Math.min(waiter.wanted(), available, limits.takeMaxCount);
      if (count <= 0) continue;
      available -= count;
      waitQueue.claimed += count;
      const tag = this.#nextTag++;
      this.#asked.set(tag, { waitQueue, waiter, count });
      const operation = waiter.operation(count);
      waiter.asked(count);
      partition.open().write(operation, undefined);
      partition.enqueue(this, tag);
    }
  }

  #available(waitQueue: WaitQueue, nowMs: number): number {
    const { source } = waitQueue;
    if ("queue" in source) {
      const ready = this.work.readyCount(source.queue) - waitQueue.claimed;
      return ready > 0 && this.#share.passes(source.queue) ? 0 : ready;
    }
    if (this.work.nextStored(source.kinds) > nowMs) return 0;
    // A waiter's credit serves all partitions, so too large a take holds up the others.
    const due = this.work.dueCount?.(source.kinds, nowMs);
    if (due !== undefined) return Math.max(0, due - waitQueue.claimed);
    return waitQueue.claimed > 0 ? 0 : limits.takeMaxCount;
  }
}

/** The outcome of a pop or take that finds no work. */
export function nothingOf(source: WorkSource): Outcome {
  return "queue" in source ? { kind: "tasks", tasks: [] } : { kind: "sessions", sessions: [] };
}
