/**
 * A partition's waiters: subscriptions, and pops and takes that found no work. They wait in the
 * memory of their client's node and write nothing to the log. When work arrives their pops are
 * proposed, and all pops of a turn share one entry and one sync
 * (docs/ARCHITECTURE.md#waiters-cost-the-log-nothing).
 *
 * Each source has a first-come, first-served wait queue. No more items are requested than exist:
 * items requested by pops that are not applied yet count as taken. A waiter prefetches only the
 * tasks for which no other waiter has a free handler.
 *
 * All waiters are added through {@link Waiters.enter}. Every replica proposes for its own waiters;
 * a waiter that loses the race gets nothing and keeps waiting (fair-share.ts). A node without a
 * replica does the same through its route, and learns about work from hints.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { DueRun, DueTasks, Operation } from "../machines/operation.ts";
import type { ErrorOutcome, Outcome } from "../machines/outcome.ts";
import type { Owner } from "../machines/owner.ts";
import type { MachineStack } from "../machines/stack.ts";
import { parseTakenKind } from "../protocol/workflow-names.ts";
import type { OutcomeSink } from "./answer.ts";
import { FairShare } from "./fair-share.ts";
import { LogAlarm } from "./log-alarm.ts";
import type { ProposalTarget } from "./proposal-target.ts";
import { Watchers } from "./watchers.ts";
import {
  type WorkSource,
  type WorkView,
  hostLost,
  keyOf,
  localWork,
  queueDeleted,
} from "./work-view.ts";

export interface Waiter {
  /** It goes on after it has received items. */
  readonly isSubscription?: boolean;
  /** Who waits, for the list of a queue's workers. */
  readonly taker?: { readonly owner: Owner; readonly name?: string | undefined } | undefined;
  /** How many items the waiter would accept now. With 0, it still stays in the wait queue. */
  wanted(): number;
  /** How many of them it could start at once. Default: all. */
  startable?(): number;
  /** Creates the pop or take operation for `count` items. */
  operation(count: number): Operation;
  /** Called when `count` items were requested on the waiter's behalf. */
  asked(count: number): void;
  /** Receives the outcome: `tasks`, `sessions` or an error. Returns whether to keep waiting. */
  settled(count: number, outcome: Outcome): boolean;
  /** Called when the wait ends with an error. Nothing more is requested for this waiter. */
  refused(outcome: ErrorOutcome): void;
  /** Called once the source's available work is known and has been offered to this waiter. */
  informed?(): void;
  /** Called when the host or the state has changed, so that notices may have been lost. */
  noticesMissed?(): void;
  /** Called when the partition has become unavailable. */
  outageBegan?(): void;
}

/** The partition that pops are sent to, and a view of its work. */
interface WorkPlace {
  readonly partition: ProposalTarget;
  readonly work: WorkView;
}

interface WaitQueue {
  readonly source: WorkSource;
  /** In the order in which they will be served. */
  readonly waiters: Set<Waiter>;
  /** The number of items requested by pops or takes that have no outcome yet. */
  claimed: number;
  /** Whether the waiters have been offered the source's work since it became known. */
  isInformed: boolean;
}

interface Asked {
  readonly waitQueue: WaitQueue;
  readonly waiter: Waiter;
  readonly count: number;
}

export class Waiters implements OutcomeSink {
  /** Blocking reads. Like waiters, they survive a replacement of the state. */
  readonly watchers = new Watchers();
  /** Set when the node is about to stop. Waiters keep waiting, but receive no more work. */
  isPaused = false;
  /** Called, while an operation is applied, if a local queue may have more ready tasks. */
  onReady: ((queue: string) => void) | undefined;
  #local: WorkPlace;
  #forwarded: WorkPlace | undefined;
  /** Rings when a session is due that a waiter can take. */
  readonly #due: LogAlarm;
  readonly #share: FairShare;
  readonly #waitQueues = new Map<string, WaitQueue>();
  /** Wait queues whose source may have changed. */
  readonly #pending = new Set<WaitQueue>();
  /** The number of tasks that the open batch pushes, for each awaited queue. */
  readonly #pushed = new Map<string, number>();
  /** Subscriptions whose queue was deleted, until they have been told. */
  readonly #orphans = new Map<Waiter, string>();
  readonly #asked = new Map<number, Asked>();
  #nextTag = 1;
  #count = 0;

  constructor(clock: Clock, partition: ProposalTarget, stack: MachineStack) {
    this.#local = { partition, work: localWork(stack) };
    const ring = (): void => {
      if (this.#partition.mayPropose) this.serve();
    };
    this.#due = new LogAlarm(clock, () => this.#partition.time, ring);
    this.#share = new FairShare(clock, (queue) => this.note({ queue }));
    this.attachTo(partition, stack);
  }

  /** Attaches the waiters to a partition's state, initially or after the state was replaced. */
  attachTo(partition: ProposalTarget, stack: MachineStack): void {
    this.#local = { partition, work: localWork(stack) };
    for (const waitQueue of this.#waitQueues.values()) this.#pending.add(waitQueue);
    this.watchers.attachTo(stack);
    this.#noticesMissed();
    stack.queues.watchDeletions((queue) => this.#queueDeleted(queue));
    stack.queues.onReady = (queue) => {
      this.onReady?.(queue);
      if (this.#waitQueues.size === 0) return;
      const waitQueue = this.#waitQueues.get(keyOf({ queue }));
      if (waitQueue !== undefined) this.#pending.add(waitQueue);
    };
  }

  /** Sends future pops to a host, or with `undefined` to the local replica again. */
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

  of(source: WorkSource): Iterable<Waiter> {
    return this.#waitQueues.get(keyOf(source))?.waiters ?? [];
  }

  /** Whether any waiter is waiting for this source. */
  isAwaited(source: WorkSource): boolean {
    return this.#waitQueues.has(keyOf(source));
  }

  /** Whether the waiters of this source have been offered its available work. */
  isInformed(source: WorkSource): boolean {
    return this.#waitQueues.get(keyOf(source))?.isInformed !== false;
  }

  /** Whether there are waiters to serve, or stale watchers to wake. */
  get waits(): boolean {
    return this.#waitQueues.size > 0 || this.watchers.isStale || this.#orphans.size > 0;
  }

  /** The number of waiters. */
  get count(): number {
    return this.#count;
  }

  /**
   * Adds a waiter to the end of the wait queue of `source`. It is served until it leaves, starting
   * immediately if items are ready. Throws TrubaError NOTLEADER or STOPPED if this partition does
   * not accept waiters. A waiter for sessions has other partitions too, so its caller checks that.
   */
  enter(source: WorkSource, waiter: Waiter): void {
    if ("queue" in source) this.#partition.mustAcceptWaiters();
    const key = keyOf(source);
    let waitQueue = this.#waitQueues.get(key);
    if (waitQueue === undefined) {
      waitQueue = { source, waiters: new Set(), claimed: 0, isInformed: !this.isForwarded };
      this.#waitQueues.set(key, waitQueue);
    }
    if (!waitQueue.waiters.has(waiter)) this.#count++;
    waitQueue.waiters.add(waiter);
    // The host's hint may have arrived already, in which case no further hint will come.
    if (!waitQueue.isInformed) this.#pending.add(waitQueue);
    this.ask(source);
  }

  /** Serves the waiters of this source now, before another partition does. */
  ask(source: WorkSource): void {
    const waitQueue = this.#waitQueues.get(keyOf(source));
    if (waitQueue !== undefined) this.#serve(waitQueue, this.#partition.time.now());
    this.#setDue();
    this.#partition.wake();
  }

  /**
   * Pops `count` tasks that this node is about to append ahead of its next batch, which saves a
   * commit. If the tasks do not arrive, the pops find nothing, as after a lost race.
   */
  expect(queue: string, count: number, isAlone = false): void {
    const waitQueue = this.#waitQueues.get(keyOf({ queue }));
    if (waitQueue !== undefined && (isAlone || this.#share.asksEarly(queue)))
      this.#serve(waitQueue, this.#partition.time.now(), count);
  }

  /** Records a push of this node, whose tasks {@link popBeforeSeal} may pop in the same entry. */
  notePush({ queue, count }: DueTasks): void {
    if (this.#waitQueues.size === 0 || this.isForwarded) return;
    const before = this.#pushed.get(queue);
    if (before !== undefined || this.isAwaited({ queue }))
      this.#pushed.set(queue, (before ?? 0) + count);
  }

  /** Like {@link expect}, for a run that this node has just proposed. */
  expectRun(run: DueRun): void {
    for (const waitQueue of this.#waitQueues.values()) {
      const { source, claimed } = waitQueue;
      if (!("kinds" in source)) continue;
      const { kind, version } = parseTakenKind(must(source.kinds[0]));
      if (kind !== run.kind || version < run.version) continue;
      this.#serve(waitQueue, this.#partition.time.now(), 1);
      if (waitQueue.claimed > claimed) return;
    }
  }

  /** Orders partitions for a take of these kinds: the lowest rank is asked first. */
  rankOf(kinds: readonly string[]): number {
    const dueMs = this.work.nextStored(kinds, this.#partition.time.now());
    return Math.min(dueMs, Number.MAX_SAFE_INTEGER);
  }

  /** Removes a waiter. Requests already made for it are still settled. */
  leave(source: WorkSource, waiter: Waiter): void {
    const key = keyOf(source);
    const waitQueue = this.#waitQueues.get(key);
    if (waitQueue === undefined) return;
    this.#remove(waitQueue, waiter);
    this.#maybeForget(key, waitQueue);
  }

  /** Schedules this source to be served again, because a waiter can accept more items. */
  note(source: WorkSource): void {
    const waitQueue = this.#waitQueues.get(keyOf(source));
    if (waitQueue !== undefined) this.#pending.add(waitQueue);
    this.#partition.wake();
  }

  /** Schedules all sources to be served again, because the view of the work is outdated. */
  noteAll(): void {
    for (const waitQueue of this.#waitQueues.values()) {
      waitQueue.isInformed = false;
      this.#pending.add(waitQueue);
    }
    this.#noticesMissed();
    this.#partition.wake();
  }

  /** Proposes pops and takes for ready items. Called when all committed entries are applied. */
  serve(): void {
    if (this.watchers.isStale) this.watchers.wakeAll();
    if (this.#orphans.size > 0) this.#refuseOrphans();
    const nowMs = this.#partition.time.now();
    const pending = [...this.#pending];
    this.#pending.clear();
    for (const waitQueue of pending) {
      const missing = this.work.missing(waitQueue.source);
      if (missing === undefined) this.#serve(waitQueue, nowMs);
      else {
        this.#waitQueues.delete(keyOf(waitQueue.source));
        this.#refuseWaiters(waitQueue, missing);
      }
    }
    for (const waitQueue of this.#waitQueues.values())
      if ("kinds" in waitQueue.source) this.#serve(waitQueue, nowMs);
    for (const waitQueue of pending) if (!waitQueue.isInformed) this.#maybeInform(waitQueue);
    this.#setDue();
  }

  /**
   * Adds the pops for new tasks and new credit to the open batch. So a push shares an entry with its
   * delivery, and a worker's acknowledgements with its next pop. The pops come last, so they find the
   * tasks that the batch gives back. `isAlone`: no other node can have waiters.
   */
  popBeforeSeal(isAlone: boolean): void {
    // If a busy client got its responses and its tasks at once, it and the node would take turns.
    for (const [queue, count] of this.#pushed)
      if (count <= limits.earlyPopMaxCount) this.expect(queue, count, isAlone);
    if (this.#pushed.size > 0) this.#pushed.clear();
    for (const waitQueue of this.#pending)
      if ("queue" in waitQueue.source) this.#serve(waitQueue, this.#partition.time.now());
  }

  /** Records that another node's pop received `count` tasks. */
  poppedElsewhere(queue: string, count: number): void {
    this.#share.poppedElsewhere(queue, { count, ready: this.#local.work.readyCount(queue) });
  }

  /** Resets the alarm after log time has jumped, since timers do not follow the jump. */
  timeChanged(): void {
    this.#due.clear();
    this.#setDue();
  }

  /** Tells all waiters that the partition has become unavailable. */
  outageBegan(): void {
    for (const { waiters } of this.#waitQueues.values())
      for (const waiter of waiters) waiter.outageBegan?.();
  }

  /** Rejects all waiters and watchers with `outcome`. */
  refuseAll(outcome: ErrorOutcome): void {
    this.watchers.wakeAll(outcome);
    this.#refuseOrphans();
    this.#due.clear();
    const waitQueues = [...this.#waitQueues.values()];
    this.#waitQueues.clear();
    this.#pending.clear();
    for (const waitQueue of waitQueues) this.#refuseWaiters(waitQueue, outcome);
  }

  settle(tag: number, outcome: Outcome): void {
    const { waitQueue, waiter, count } = must(this.#asked.get(tag));
    this.#asked.delete(tag);
    waitQueue.claimed -= count;
    if ("queue" in waitQueue.source && outcome.kind === "tasks" && outcome.tasks.length > 0)
      this.#share.won(waitQueue.source.queue);
    // Treat a lost pop as empty. Any work that it took is released when its lease expires.
    const settled = outcome === hostLost ? nothingOf(waitQueue.source) : outcome;
    if (!waiter.settled(count, settled)) this.#remove(waitQueue, waiter);
    const key = keyOf(waitQueue.source);
    if (this.#waitQueues.get(key) === waitQueue) {
      this.#pending.add(waitQueue);
      this.#maybeForget(key, waitQueue);
    }
  }

  get #partition(): ProposalTarget {
    return (this.#forwarded ?? this.#local).partition;
  }

  /**
   * The queue may exist again before the waiters are served. Its workers must still learn of the
   * deletion, because the new queue lacks the settings that they have declared.
   */
  #queueDeleted(queue: string): void {
    if (this.isForwarded || queue === "default") return;
    for (const waiter of this.of({ queue })) {
      if (waiter.isSubscription !== true) continue;
      this.leave({ queue }, waiter);
      this.#orphans.set(waiter, queue);
    }
  }

  #refuseOrphans(): void {
    const orphans = [...this.#orphans];
    this.#orphans.clear();
    for (const [waiter, queue] of orphans) waiter.refused(queueDeleted(queue));
  }

  #noticesMissed(): void {
    for (const { waiters } of this.#waitQueues.values())
      for (const waiter of waiters) waiter.noticesMissed?.();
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
    this.#pending.delete(waitQueue);
  }

  /**
   * Sets no alarm while proposing is blocked: it would ring in a loop. {@link serve} sets it later.
   */
  #setDue(): void {
    const { mayPropose, admission } = this.#partition;
    const isBacklogged = admission?.isBacklogged === true;
    this.#due.set(mayPropose && !isBacklogged && !this.isPaused ? this.#nextDue() : Infinity);
  }

  /** The log time at which the next awaited session is due, or Infinity if none is known. */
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
    if (!partition.mayPropose || partition.admission?.isBacklogged === true) {
      // Tasks that are already ready trigger no further notification, so keep the source pending.
      this.#pending.add(waitQueue);
      return;
    }
    let available = this.#available(waitQueue, nowMs, expected);
    const { source, claimed } = waitQueue;
    const leftCount = "queue" in source ? partition.admission?.leasesLeft(source.queue) : undefined;
    if (leftCount !== undefined && leftCount - claimed < available) {
      available = leftCount - claimed;
      this.#pending.add(waitQueue);
    }
    let spare: number | undefined;
    for (let turns = waitQueue.waiters.size; turns > 0 && available > 0; turns--) {
      // Move the waiter to the end of the wait queue, whether or not it gets work.
      const waiter = must(waitQueue.waiters.values().next().value);
      waitQueue.waiters.delete(waiter);
      waitQueue.waiters.add(waiter);
      let count = Math.min(waiter.wanted(), available, limits.takeMaxCount);
      const startable = waiter.startable?.() ?? count;
      if (count > startable) {
        spare ??= spareCount(waitQueue.waiters, available);
        count = Math.min(count, startable + spare);
        spare -= count - startable;
      }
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

  #available(waitQueue: WaitQueue, nowMs: number, expected: number): number {
    const { source } = waitQueue;
    if ("queue" in source) {
      const ready = this.work.readyCount(source.queue, expected) - waitQueue.claimed;
      return ready > 0 && this.#share.yieldsToOthers(source.queue) ? 0 : ready;
    }
    return this.#dueCount(source.kinds, waitQueue.claimed, nowMs) + expected;
  }

  #dueCount(kinds: readonly string[], claimed: number, nowMs: number): number {
    if (this.work.nextStored(kinds) > nowMs) return 0;
    // A waiter's credit is shared by all partitions, so an oversized take would starve the others.
    const due = this.work.dueCount?.(kinds, nowMs);
    if (due !== undefined) return Math.max(0, due - claimed);
    return claimed > 0 ? 0 : limits.takeMaxCount;
  }
}

/** How many of the available items are left once every free handler has one. */
function spareCount(waiters: Iterable<Waiter>, available: number): number {
  let spare = available;
  for (const waiter of waiters) {
    spare -= waiter.startable?.() ?? waiter.wanted();
    if (spare <= 0) return 0;
  }
  return spare;
}

/** The outcome of a pop or take that finds no work. */
export function nothingOf(source: WorkSource): Outcome {
  return "queue" in source ? { kind: "tasks", tasks: [] } : { kind: "sessions", sessions: [] };
}
