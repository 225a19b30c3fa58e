/**
 * Outcomes that wait for values from disk, while apply continues. Later outcomes for the same sink
 * wait behind them, and so do all notices: a holder must get its task before that task's notices.
 */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { withoutDamaged } from "../machines/damaged-items.ts";
import { type ErrorOutcome, type Outcome, errorOutcome } from "../machines/outcome.ts";
import { withoutUnreadable } from "../machines/unreadable-items.ts";
import type { AnswerReads } from "../values/answer-reads.ts";
import { type OutcomeSink, appliedPrefix } from "./answer.ts";
import type { OwnOperation } from "./own-operations.ts";

interface HeldOutcome {
  readonly sink: OutcomeSink;
  readonly tag: number;
  outcome: Outcome;
  isReady: boolean;
}

interface AnsweringPartition {
  /** Requests a turn, which calls {@link HeldAnswers.release} and then flushes the sockets. */
  wake(): void;
  propose(operation: OwnOperation): void;
}

export class HeldAnswers {
  #partition: AnsweringPartition;
  readonly #held = new Fifo<HeldOutcome | (() => void)>();
  /** The newest held outcome of each sink. */
  readonly #newest = new Map<OutcomeSink, HeldOutcome>();

  constructor(partition: AnsweringPartition) {
    this.#partition = partition;
  }

  /** Called when another object takes over the partition. */
  attachTo(partition: AnsweringPartition): this {
    this.#partition = partition;
    return this;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  settle(sink: OutcomeSink, tag: number, outcome: Outcome, reads: AnswerReads | undefined): void {
    // A group that was rolled back returns none of the values that it has read.
    const isReady = reads === undefined || outcome.kind === "aborted" || outcome.kind === "error";
    if (isReady && (this.isEmpty || !this.#newest.has(sink))) return sink.settle(tag, outcome);
    const held = { sink, tag, outcome, isReady };
    this.#held.push(held);
    this.#newest.set(sink, held);
    if (!isReady) this.#read(held, reads);
  }

  /** Calls `deliver` after the outcomes so far. */
  afterOutcomes(deliver: () => void): void {
    if (this.isEmpty) deliver();
    else this.#held.push(deliver);
  }

  /** Delivers what is ready, in order. With `failure`, unfinished outcomes get that instead. */
  release(failure?: ErrorOutcome): void {
    for (let held = this.#held.first; held !== undefined; held = this.#held.first) {
      if (typeof held !== "function" && !held.isReady && failure === undefined) return;
      this.#held.shift();
      if (typeof held === "function") held();
      else {
        if (this.#newest.get(held.sink) === held) this.#newest.delete(held.sink);
        held.sink.settle(held.tag, held.isReady ? held.outcome : must(failure));
      }
    }
  }

  #read(held: HeldOutcome, reads: AnswerReads): void {
    const { outcome } = held;
    const isDelivery = outcome.kind === "tasks" || outcome.kind === "sessions";
    if (isDelivery)
      reads.completeWith((damageOf, unreadableOf) => {
        const propose = (operation: OwnOperation): void =>
          this.#partition.propose({ ...operation, mayBeRefused: true });
        const readable = withoutUnreadable(outcome, unreadableOf, propose);
        held.outcome = withoutDamaged(readable, damageOf, propose);
      });
    reads.start(isDelivery ? "delivery" : "outcome", (error) => {
      const isOutage = error instanceof TrubaError && error.code === "NOQUORUM";
      const code = isOutage ? "UNKNOWNOUTCOME" : "DATADAMAGED";
      if (error !== undefined) held.outcome = errorOutcome(code, appliedPrefix + error.message);
      held.isReady = true;
      this.#partition.wake();
    });
  }
}
