/**
 * A partition's waiters: subscriptions, and pops and takes that found nothing. They wait in the
 * memory of their client's node and cost the log nothing. When work arrives their pops are
 * proposed, and all pops of a turn share one entry and one sync
 * (docs/ARCHITECTURE.md#whoever-waits-costs-the-log-nothing).
 *
 * Each source has a wait queue, first come first served. No more items are requested than exist:
 * those of proposed but unapplied pops count as gone.
 *
 * All waiters come in by {@link Waiters.enter}. Every replica proposes for its own waiters; a waiter
 * that loses the race gets nothing and keeps waiting.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { limits } from "../base/limits.ts";
import type { Operation } from "../machines/operation.ts";
import { type ErrorOutcome, type Outcome, errorOutcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import { LogAlarm } from "./log-alarm.ts";
import type { Proposing } from "./proposing.ts";
import { Watchers } from "./watchers.ts";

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
}

/** The queue, or kinds of sessions, that a waiter takes from. */
export type Source = { readonly queue: string } | { readonly kinds: readonly string[] };

interface WaitQueue {
  readonly source: Source;
  /** In the order of their turns. */
  readonly waiters: Set<Waiter>;
  /** Asked for and not settled. */
  claimed: number;
}

interface Asked {
  readonly line: WaitQueue;
  readonly waiter: Waiter;
  readonly count: number;
}

export class Waiters implements OutcomeSink {
  /** Reads that wait. Like waiters, they outlast a state that is replaced. */
  readonly watchers = new Watchers();
  #stack: MachineStack;
  #partition: Proposing;
  /** Rings when sessions are due that somebody waits for. */
  readonly #due: LogAlarm;
  readonly #lines = new Map<string, WaitQueue>();
  /** Wait queues whose source may have changed. */
  readonly #noted = new Set<WaitQueue>();
  readonly #asked = new Map<number, Asked>();
  #nextTag = 1;
  #count = 0;

  constructor(clock: Clock, partition: Proposing, stack: MachineStack) {
    this.#stack = stack;
    this.#partition = partition;
    const ring = (): void => {
      if (this.#partition.mayPropose) this.serve();
    };
    this.#due = new LogAlarm(clock, () => this.#partition.time, ring);
    this.standAt(partition, stack);
  }

  /** The state was replaced; the waiters keep waiting. */
  standAt(partition: Proposing, stack: MachineStack): void {
    this.#partition = partition;
    this.#stack = stack;
    for (const line of this.#lines.values()) this.#noted.add(line);
    this.watchers.standAt(stack.queues);
    stack.queues.onReady = (queue) => {
      if (this.#lines.size === 0) return;
      const line = this.#lines.get(queueKey(queue));
      if (line !== undefined) this.#noted.add(line);
    };
  }

  /** Whether anybody waits. */
  get waits(): boolean {
    return this.#lines.size > 0 || this.watchers.isStale;
  }

  /** The number of waiters. */
  get count(): number {
    return this.#count;
  }

  /**
   * Adds a waiter to the end of the wait queue of `source`. It is served until it leaves, at once
   * if items are ready. Throws TrubaError NOTLEADER or STOPPED if waiters are refused here.
   */
  enter(source: Source, waiter: Waiter): void {
    this.#partition.mustTake();
    const key = keyOf(source);
    let line = this.#lines.get(key);
    if (line === undefined) {
      line = { source, waiters: new Set(), claimed: 0 };
      this.#lines.set(key, line);
    }
    if (!line.waiters.has(waiter)) this.#count++;
    line.waiters.add(waiter);
    this.ask(source);
  }

  /** Asks now for the waiters of this source, before another partition does. */
  ask(source: Source): void {
    const line = this.#lines.get(keyOf(source));
    if (line !== undefined) this.#serve(line, this.#partition.time.now());
    this.#setDue();
    this.#partition.wake();
  }

  /** Log time at which the first stored session of these kinds is due; Infinity if none. */
  nextStored(kinds: readonly string[]): number {
    return this.#stack.sessions.nextStored(kinds);
  }

  /** Removes a waiter. Requests already made for it are still settled. */
  leave(source: Source, waiter: Waiter): void {
    const key = keyOf(source);
    const line = this.#lines.get(key);
    if (line === undefined) return;
    this.#remove(line, waiter);
    this.#maybeForget(key, line);
  }

  /** A waiter of this source wants more than it did. */
  note(source: Source): void {
    const line = this.#lines.get(keyOf(source));
    if (line !== undefined) this.#noted.add(line);
    this.#partition.wake();
  }

  /** Proposes pops and takes for ready items. Called when all committed entries are applied. */
  serve(): void {
    if (this.watchers.isStale) this.watchers.wakeAll();
    const nowMs = this.#partition.time.now();
    const noted = [...this.#noted];
    this.#noted.clear();
    for (const line of noted) {
      if (this.#isGone(line)) this.#refuse(line);
      else this.#serve(line, nowMs);
    }
    for (const line of this.#lines.values()) if ("kinds" in line.source) this.#serve(line, nowMs);
    this.#setDue();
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
    const lines = [...this.#lines.values()];
    this.#lines.clear();
    this.#noted.clear();
    for (const line of lines) this.#refuseLine(line, outcome);
  }

  settle(tag: number, outcome: Outcome): void {
    const { line, waiter, count } = must(this.#asked.get(tag));
    this.#asked.delete(tag);
    line.claimed -= count;
    if (!waiter.settled(count, outcome)) this.#remove(line, waiter);
    const key = keyOf(line.source);
    if (this.#lines.get(key) === line) {
      this.#noted.add(line);
      this.#maybeForget(key, line);
    }
  }

  /** Its queue was deleted. `default` would make itself. */
  #isGone({ source }: WaitQueue): boolean {
    return "queue" in source && source.queue !== "default" && !this.#stack.queues.has(source.queue);
  }

  #refuse(line: WaitQueue): void {
    const { source } = line;
    const name = "queue" in source ? source.queue : "";
    this.#lines.delete(keyOf(source));
    this.#refuseLine(line, errorOutcome("NOQUEUE", `queue ${JSON.stringify(name)} was deleted`));
  }

  #refuseLine(line: WaitQueue, outcome: ErrorOutcome): void {
    const waiters = [...line.waiters];
    this.#count -= waiters.length;
    line.waiters.clear();
    for (const waiter of waiters) waiter.refused(outcome);
  }

  #remove(line: WaitQueue, waiter: Waiter): void {
    if (line.waiters.delete(waiter)) this.#count--;
  }

  #maybeForget(key: string, line: WaitQueue): void {
    if (line.waiters.size > 0 || line.claimed > 0) return;
    this.#lines.delete(key);
    this.#noted.delete(line);
  }

  /** No alarm while proposing is barred, or it would ring in a loop; {@link serve} comes later. */
  #setDue(): void {
    this.#due.set(this.#partition.mayPropose ? this.#nextDue() : Infinity);
  }

  /** Log time at which an awaited session is next due, as known now; Infinity = none. */
  #nextDue(): number {
    let next = Infinity;
    for (const line of this.#lines.values()) {
      if (!("kinds" in line.source) || line.claimed > 0) continue;
      if (![...line.waiters].some((waiter) => waiter.wanted() > 0)) continue;
      next = Math.min(next, this.#stack.sessions.nextStored(line.source.kinds));
    }
    return next;
  }

  #serve(line: WaitQueue, nowMs: number): void {
    const partition = this.#partition;
    if (!partition.mayPropose) return;
    let available = this.#available(line, nowMs);
    for (let turns = line.waiters.size; turns > 0 && available > 0; turns--) {
      // To the end of the wait queue, whatever its turn brings.
      const waiter = must(line.waiters.values().next().value);
      line.waiters.delete(waiter);
      line.waiters.add(waiter);
      const count = Math.min(waiter.wanted(), available, limits.takeMaxCount);
      if (count <= 0) continue;
      available -= count;
      line.claimed += count;
      const tag = this.#nextTag++;
      this.#asked.set(tag, { line, waiter, count });
      waiter.asked(count);
      const operation = waiter.operation(count);
      partition.open().write(operation, undefined);
      partition.enqueue(this, tag);
    }
  }

  #available(line: WaitQueue, nowMs: number): number {
    const { source } = line;
    if ("queue" in source) return this.#stack.queues.readyCount(source.queue) - line.claimed;
    // How many sessions are due is not counted: one take at a time, as large as its waiter wants.
    if (line.claimed > 0) return 0;
    return this.#stack.sessions.nextStored(source.kinds) <= nowMs ? 1_024 : 0;
  }
}

function queueKey(queue: string): string {
  return `queue ${queue}`;
}

function keyOf(source: Source): string {
  return "queue" in source ? queueKey(source.queue) : `kinds ${source.kinds.join(",")}`;
}
