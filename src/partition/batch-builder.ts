/**
 * The first stage of the write pipeline: encodes operations into the open batch while the previous
 * batch commits.
 */
import { limits } from "../base/limits.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import { OperationWriter } from "../machines/operation.ts";
import { type OutcomeSink, BatchWaiters } from "./answer.ts";
import { type BatchHeader, batchHeaderBytes, writeBatchHeader } from "./batch.ts";

/** The gathered and uncommitted operations across all partitions of a node. */
export interface PipelineLoad {
  bytes: number;
  operations: number;
  /** The total number of batches that have left the pipeline. */
  committed: number;
}

export interface SealedBatch {
  readonly batch: Buffer;
  readonly waiting: BatchWaiters;
}

export class BatchBuilder {
  readonly writer = new OperationWriter();
  readonly #load: PipelineLoad;
  #waiting = new BatchWaiters();

  constructor(load: PipelineLoad) {
    this.#load = load;
  }

  get count(): number {
    return this.#waiting.count;
  }

  /** Whether the open batch has reached its limit of bytes or operations. */
  get full(): boolean {
    return (
      this.writer.bytes >= limits.batchMaxBytes || this.#waiting.count >= limits.batchMaxOperations
    );
  }

  /** Must be called before an operation is written. */
  open(): void {
    if (this.writer.bytes === 0) this.writer.reserve(batchHeaderBytes);
  }

  /** Registers the sink for the outcome of the operation just written. */
  add(sink: OutcomeSink | undefined, tag: number): void {
    this.#waiting.add(sink, tag);
    this.#load.operations++;
    this.#load.bytes += this.writer.bytes - this.#waiting.bytes;
    this.#waiting.bytes = this.writer.bytes;
  }

  /** Closes the open batch, returns it, and starts a new one. */
  seal(header: Omit<BatchHeader, "count" | "format">): SealedBatch {
    const waiting = this.#waiting;
    const batch = this.writer.take();
    writeBatchHeader(batch, header, waiting.count);
    this.#waiting = new BatchWaiters();
    return { batch, waiting };
  }

  /** Rejects all gathered operations with one outcome. None of them enters the log. */
  refuse(outcome: ErrorOutcome): void {
    const waiting = this.#waiting;
    this.#waiting = new BatchWaiters();
    this.writer.take();
    this.#load.operations -= waiting.count;
    this.#load.bytes -= waiting.bytes;
    waiting.settleFrom(0, outcome);
  }
}
