/**
 * Combines the outcomes of an operation that runs on every partition. The result is the largest
 * count, or the first error. Retrying after an error completes the remaining partitions.
 */
import type { Outcome } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";

export class AllPartitionsSink implements OutcomeSink {
  readonly #sink: OutcomeSink;
  readonly #tag: number;
  #left: number;
  #answer: Outcome = { kind: "count", count: 0 };

  constructor(partitions: number, sink: OutcomeSink, tag: number) {
    this.#left = partitions;
    this.#sink = sink;
    this.#tag = tag;
  }

  settle(_tag: number, outcome: Outcome): void {
    if (this.#answer.kind === "count") {
      const isLess = outcome.kind === "count" && outcome.count <= this.#answer.count;
      if (!isLess) this.#answer = outcome;
    }
    if (--this.#left === 0) this.#sink.settle(this.#tag, this.#answer);
  }
}
