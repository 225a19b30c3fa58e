/**
 * The first stage of the write pipeline: encodes operations into the open batch while the previous
 * batch commits. While the log accepts nothing, as during an election, full batches queue up here.
 * They have not been sent, so they can still be rejected with a definite error.
 */
import { Fifo } from "../base/fifo.ts";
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
  /** The full batches before the open one, still without headers. */
  readonly #held = new Fifo<SealedBatch>();

  constructor(load: PipelineLoad) {
    this.#load = load;
  }

  /** The number of operations in the batch that is sealed next; 0 if none are gathered. */
  get count(): number {
    return (this.#held.first?.waiting ?? this.#waiting).count;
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

  /** Queues the open batch and starts a new one. It is copied, because arenas are reused. */
  hold(): void {
    const { batch, waiting } = this.#close();
    this.#held.push({ batch: Buffer.from(batch), waiting });
  }

  /** Removes the oldest batch, and returns it with this header. */
  seal(header: Omit<BatchHeader, "count" | "format">): SealedBatch {
    const sealed = this.#held.shift() ?? this.#close();
    writeBatchHeader(sealed.batch, header, sealed.waiting.count);
    return sealed;
  }

  /** Rejects all gathered operations with one outcome. None of them enters the log. */
  refuse(outcome: ErrorOutcome): void {
    const batches: SealedBatch[] = [];
    for (let held = this.#held.shift(); held; held = this.#held.shift()) batches.push(held);
    for (const { waiting } of [...batches, this.#close()]) {
      this.#load.operations -= waiting.count;
      this.#load.bytes -= waiting.bytes;
      waiting.settleFrom(0, outcome);
    }
  }

  #close(): SealedBatch {
    const waiting = this.#waiting;
    this.#waiting = new BatchWaiters();
    return { batch: this.writer.take(), waiting };
  }
}
