/** Where outcomes go: the fourth stage. */
import { limits } from "../base/limits.ts";
import { type Outcome, errorOutcome } from "../machines/outcome.ts";

/** An operation's waiter: a connection, a caller in the process, or the node itself. */
export interface OutcomeSink {
  /** Told once for each operation given with this tag. Must not throw. */
  settle(tag: number, outcome: Outcome): void;
}

/** For reads that go through the log: they change nothing, so no outcome is in doubt. */
export function readingSink(sink: OutcomeSink): OutcomeSink {
  return {
    settle(tag, outcome) {
      const isUnknown = outcome.kind === "error" && outcome.code === "UNKNOWNOUTCOME";
      const text = "the log did not confirm the read; nothing was changed";
      sink.settle(
        tag,
        isUnknown ? errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs) : outcome,
      );
    },
  };
}

/** The waiters of one batch, in order. Two arrays rather than objects: this is a hot path. */
export class BatchWaiters {
  readonly sinks: (OutcomeSink | undefined)[] = [];
  readonly tags: number[] = [];
  /** Encoded size of the batch. */
  bytes = 0;

  get count(): number {
    return this.sinks.length;
  }

  add(sink: OutcomeSink | undefined, tag: number): void {
    this.sinks.push(sink);
    this.tags.push(tag);
  }

  settle(index: number, outcome: Outcome): void {
    this.sinks[index]?.settle(this.tags[index] as number, outcome);
  }

  /** Settles all now; the batch's own outcomes will reach nobody. */
  dismiss(outcome: Outcome): void {
    this.settleFrom(0, outcome);
    this.sinks.fill(undefined);
  }

  /** Settles all from `first` on. */
  settleFrom(first: number, outcome: Outcome): void {
    for (let i = first; i < this.sinks.length; i++) this.settle(i, outcome);
  }
}
