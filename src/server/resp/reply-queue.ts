/**
 * Keeps one connection's replies in request order. Each pending request has an entry, and later
 * replies wait for it. A read runs only at the head of the queue, so it sees earlier writes.
 */
import { must } from "../../base/assert.ts";
import type { ErrorOutcome, Outcome } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";

/** Writes the reply for an outcome. */
export type Render = (outcome: Outcome) => void;

/** The two ways to run a read that has reached the head of the queue. */
export interface TurnRead {
  /** Writes the reply from this node's replicas, or throws `cacheMiss` and writes nothing. */
  read(): void;
  /** Queries local or remote replicas. Resolves with a function that writes the reply. */
  query(): Promise<() => void>;
}

interface ReplyEntry {
  /** Set once the request has completed. */
  outcome: Outcome | undefined;
  readonly render: Render | undefined;
  /** Runs after all earlier replies. An entry with `render` then waits for its outcome. */
  run: (() => void) | undefined;
  /** The outcome if the request is given up. Without one, it may take any time. */
  readonly overdue: ErrorOutcome | undefined;
  readonly arrivedMs: number;
}

export class ReplyQueue implements OutcomeSink {
  /** When the input of the next entries arrived, in the time of reply-deadline.ts. */
  arrivedMs = 0;
  /** Entries from `#head` on are pending. Earlier ones are cleared, since replies can be large. */
  #entries: (ReplyEntry | undefined)[] = [];
  #head = 0;
  /** The tag of the entry at index 0. */
  #base = 0;
  readonly #progress: () => void;
  readonly #hasRoom: () => boolean;

  /**
   * `progress` is called after replies are written. Tasks run only while `hasRoom` is true, so that
   * one turn does not buffer thousands of reads. Call {@link advance} when space frees up.
   */
  constructor(progress: () => void, hasRoom: () => boolean) {
    this.#progress = progress;
    this.#hasRoom = hasRoom;
  }

  get length(): number {
    return this.#entries.length - this.#head;
  }

  /** Reserves an entry, and returns the tag to settle it with. See {@link giveUp} for `overdue`. */
  expect(render: Render, overdue?: ErrorOutcome): number {
    const { arrivedMs } = this;
    this.#entries.push({ outcome: undefined, render, run: undefined, overdue, arrivedMs });
    return this.#base + this.#entries.length - 1;
  }

  /** Runs `task`, which writes a reply, after all earlier replies (immediately if none). */
  inTurn(task: () => void): void {
    if (this.length === 0) task();
    else
      this.#entries.push({
        outcome: undefined,
        render: undefined,
        run: task,
        overdue: undefined,
        arrivedMs: 0,
      });
  }

  /** Like {@link inTurn}, but the entry then waits for the tag passed to `begin` to be settled. */
  expectInTurn(begin: (tag: number) => void, render: Render, overdue?: ErrorOutcome): number {
    const isNext = this.length === 0;
    const tag = this.expect(render, overdue);
    if (isNext) begin(tag);
    else must(this.#entries.at(-1)).run = () => begin(tag);
    return tag;
  }

  /** Like {@link expect}, for the task or renderer that is running: it keeps its place. */
  expectAgain(render: Render, overdue: ErrorOutcome): number {
    if (this.length === 0) return this.expect(render, overdue);
    const { arrivedMs } = this;
    this.#entries[--this.#head] = {
      outcome: undefined,
      render,
      run: undefined,
      overdue,
      arrivedMs,
    };
    return this.#base + this.#head;
  }

  /** Whether a queued entry already has its outcome. */
  isSettled(tag: number): boolean {
    return this.#entries[tag - this.#base]?.outcome !== undefined;
  }

  /** Whether an entry's reply has been written. Before its outcome, that means it was given up. */
  isAnswered(tag: number): boolean {
    return tag < this.#base + this.#head;
  }

  /** Whether the head entry is running, and could be given up. */
  get mayGiveUp(): boolean {
    return this.#entries[this.#head]?.overdue !== undefined && !this.runnable;
  }

  /** Settles the leading entries that arrived by `dueMs` with their `overdue`, if they have one. */
  giveUp(dueMs: number): void {
    while (this.mayGiveUp) {
      const { overdue, arrivedMs } = must(this.#entries[this.#head]);
      if (arrivedMs > dueMs) return;
      this.settle(this.#base + this.#head, must(overdue));
    }
  }

  /** Restarts the head entry: `begin` runs once there is buffer space. */
  beginAgain(begin: () => void): void {
    must(this.#entries[this.#head]).run = begin;
  }

  settle(tag: number, outcome: Outcome): void {
    const index = tag - this.#base;
    // The entry was given up.
    if (index < this.#head) return;
    const entry = must(this.#entries[index]);
    entry.outcome = outcome;
    if (index === this.#head) this.advance();
  }

  /** Whether the head entry is waiting only for buffer space. */
  get runnable(): boolean {
    return this.#entries[this.#head]?.run !== undefined;
  }

  /** Writes all replies that are ready, in order. */
  advance(): void {
    for (;;) {
      const entry = this.#entries[this.#head];
      if (entry === undefined) break;
      if (entry.run !== undefined) {
        if (!this.#hasRoom()) break;
        const { run } = entry;
        if (entry.render === undefined) this.#entries[this.#head++] = undefined;
        entry.run = undefined;
        // `run` may settle synchronously, which re-enters this method.
        run();
      } else if (entry.outcome !== undefined) {
        this.#entries[this.#head++] = undefined;
        must(entry.render)(entry.outcome);
      } else break;
    }
    if (this.#head === this.#entries.length) {
      this.#base += this.#head;
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head >= 1_024) {
      this.#entries.splice(0, this.#head);
      this.#base += this.#head;
      this.#head = 0;
    }
    this.#progress();
  }
}
