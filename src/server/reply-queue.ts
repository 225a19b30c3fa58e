/**
 * One connection's answers, in request order. A pending request holds a place, and later answers
 * wait for it. Reads run only in their turn, so that they see the connection's earlier writes.
 */
import { must } from "../base/assert.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { OutcomeSink } from "../partition/answer.ts";

/** Writes the answer of an outcome. */
export type Render = (outcome: Outcome) => void;

/** The two ways of a read that has its turn. */
export interface TurnRead {
  /** Writes the answer from this node's replicas. */
  read(): void;
  /** Asks the replicas wherever they are. Resolves with a function that writes the answer. */
  query(): Promise<() => void>;
}

interface ReplyPlace {
  /** Set when the outcome is there. */
  outcome: Outcome | undefined;
  readonly render: Render | undefined;
  /** Runs when all earlier places are answered. A place with `render` then awaits its outcome. */
  run: (() => void) | undefined;
}

export class ReplyQueue implements OutcomeSink {
  /** Places from `#head` on wait. Earlier ones are cleared, since an answer may hold megabytes. */
  #places: (ReplyPlace | undefined)[] = [];
  #head = 0;
  /** Tag of the place at index 0. */
  #base = 0;
  readonly #progress: () => void;
  readonly #hasRoom: () => boolean;

  /**
   * `progress` is called after answers are written. Tasks run only while `hasRoom`, so that one
   * turn does not answer thousands of reads. Call {@link advance} when there is room again.
   */
  constructor(progress: () => void, hasRoom: () => boolean) {
    this.#progress = progress;
    this.#hasRoom = hasRoom;
  }

  get length(): number {
    return this.#places.length - this.#head;
  }

  /** Holds a place for an outcome; returns the tag to settle it with. */
  expect(render: Render): number {
    this.#places.push({ outcome: undefined, render, run: undefined });
    return this.#base + this.#places.length - 1;
  }

  /** Runs `task`, which writes an answer, after all earlier answers; at once if none is pending. */
  inTurn(task: () => void): void {
    if (this.length === 0) task();
    else this.#places.push({ outcome: undefined, render: undefined, run: task });
  }

  /** As {@link inTurn}, but the place then awaits the outcome of the tag given to `begin`. */
  expectInTurn(begin: (tag: number) => void, render: Render): number {
    const isNext = this.length === 0;
    const tag = this.expect(render);
    if (isNext) begin(tag);
    else must(this.#places.at(-1)).run = () => begin(tag);
    return tag;
  }

  /** Whether a place that still waits for earlier ones has its outcome. */
  isSettled(tag: number): boolean {
    return this.#places[tag - this.#base]?.outcome !== undefined;
  }

  /** The place that has its turn gives it back, and runs `begin` once there is room. */
  beginAgain(begin: () => void): void {
    must(this.#places[this.#head]).run = begin;
  }

  settle(tag: number, outcome: Outcome): void {
    const index = tag - this.#base;
    const place = must(this.#places[index]);
    place.outcome = outcome;
    if (index === this.#head) this.advance();
  }

  /** Whether the next answer waits for room only. */
  get runnable(): boolean {
    return this.#places[this.#head]?.run !== undefined;
  }

  /** Writes the answers whose turn has come. */
  advance(): void {
    for (;;) {
      const place = this.#places[this.#head];
      if (place === undefined) break;
      if (place.run !== undefined) {
        if (!this.#hasRoom()) break;
        const { run } = place;
        if (place.render === undefined) this.#places[this.#head++] = undefined;
        place.run = undefined;
        // It may settle at once, which advances too.
        run();
      } else if (place.outcome !== undefined) {
        this.#places[this.#head++] = undefined;
        must(place.render)(place.outcome);
      } else break;
    }
    if (this.#head === this.#places.length) {
      this.#base += this.#head;
      this.#places = [];
      this.#head = 0;
    } else if (this.#head >= 1_024) {
      this.#places.splice(0, this.#head);
      this.#base += this.#head;
      this.#head = 0;
    }
    this.#progress();
  }
}
