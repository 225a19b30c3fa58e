/** The fourth stage of the write pipeline: delivers outcomes to the callers waiting for them. */
import { limits } from "../base/limits.ts";
import type { Operation } from "../machines/operation.ts";
import { type Outcome, errorOf, errorOutcome } from "../machines/outcome.ts";

/** Receives the outcomes of operations: a connection, an in-process caller, or the node itself. */
export interface OutcomeSink {
  /** Called once for each operation that was submitted with this tag. Must not throw. */
  settle(tag: number, outcome: Outcome): void;
}

/** A promise form of `submit`, for rare operations. Rejects with a TrubaError on failure. */
export async function execute(
  target: { submit(operation: Operation, sink: OutcomeSink, tag: number): void },
  operation: Operation,
): Promise<Outcome> {
  const outcome = await new Promise<Outcome>((resolve) => {
    target.submit(operation, { settle: (_tag, settled) => resolve(settled) }, 0);
  });
  if (outcome.kind === "error") throw errorOf(outcome);
  return outcome;
}

/** Begins the error of an operation whose response lacks a value. */
export const appliedPrefix = "the request was applied, but ";

/**
 * Wraps the sink of a read that goes through the log. A read changes nothing, so UNKNOWNOUTCOME is
 * reported as NOQUORUM.
 */
export function readOnlySink(sink: OutcomeSink): OutcomeSink {
  return {
    settle(tag, outcome) {
      const isUnknown = outcome.kind === "error" && outcome.code === "UNKNOWNOUTCOME";
      const text =
        isUnknown && outcome.text.startsWith(appliedPrefix)
          ? outcome.text.slice(appliedPrefix.length)
          : "the log did not confirm the read; nothing was changed";
      sink.settle(
        tag,
        isUnknown ? errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs) : outcome,
      );
    },
  };
}

/** The waiters of one batch, in order. Parallel arrays avoid allocations on this hot path. */
export class BatchWaiters {
  readonly sinks: (OutcomeSink | undefined)[] = [];
  readonly tags: number[] = [];
  /** Encoded size of the batch. */
  bytes = 0;
  isDismissed = false;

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

  /** Settles all waiters with `outcome` now. The batch's real outcomes are discarded later. */
  dismiss(outcome: Outcome): void {
    this.isDismissed = true;
    this.settleFrom(0, outcome);
    this.sinks.fill(undefined);
  }

  /** Settles the waiters from index `first` onwards. */
  settleFrom(first: number, outcome: Outcome): void {
    for (let i = first; i < this.sinks.length; i++) this.settle(i, outcome);
  }
}
