/** Staged, unwritten records: the full batches and the open one. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { BatchBuffer } from "./batch-buffer.ts";
import { commitBytes, recordBytes } from "./format.ts";
import type { WalRecordKind } from "./format.ts";
import type { GroupLog } from "./group.ts";

const firstBufferBytes = 262_144;
/** Buffers that grew beyond this size are not reused. */
const keptBufferBytes = 2 * limits.walBatchMaxBytes;
const keptBuffers = 2;

export class StagedBatches {
  /** The limit for a record plus its commit record: half a segment, so it always fits a new one. */
  readonly #recordMaxBytes: number;
  readonly #batchMaxBytes: number;
  #filling = new BatchBuffer(firstBufferBytes);
  #filled: BatchBuffer[] = [];
  #filledBytes = 0;
  #filledRecords = 0;
  readonly #free: BatchBuffer[] = [];

  constructor(segmentBytes: number) {
    this.#recordMaxBytes = segmentBytes / 2;
    this.#batchMaxBytes = Math.min(limits.walBatchMaxBytes, segmentBytes / 2);
  }

  get bytes(): number {
    return this.#filledBytes + (this.#filling.count === 0 ? 0 : this.#filling.encodedBytes);
  }

  get records(): number {
    return this.#filledRecords + this.#filling.count;
  }

  /** Copies a record into the open batch. Throws TrubaError TOOLARGE if no segment can hold it. */
  stage(
    kind: WalRecordKind,
    group: GroupLog,
    index: number,
    term: number,
    body?: Uint8Array,
  ): void {
    const alone = recordBytes(body === undefined ? 0 : body.length) + commitBytes(1, 1);
    if (alone > this.#recordMaxBytes) {
      throw new TrubaError(
        "TOOLARGE",
        `a log record needs ${alone} bytes; the segments of this log allow ${this.#recordMaxBytes}`,
      );
    }
    const { count, encodedBytes } = this.#filling;
    // `alone` is an upper bound: the record adds less to this commit record than a separate one.
    if (count > 0 && encodedBytes + alone > this.#batchMaxBytes) this.#fill();
    this.#filling.stage(kind, group, index, term, body);
  }

  /** Returns all staged batches, oldest first. The caller owns them until {@link giveBack}. */
  take(): BatchBuffer[] {
    if (this.#filling.count > 0) this.#fill();
    const taken = this.#filled;
    this.#filled = [];
    this.#filledBytes = 0;
    this.#filledRecords = 0;
    return taken;
  }

  giveBack(batch: BatchBuffer): void {
    batch.clear();
    if (this.#free.length < keptBuffers && batch.capacityBytes <= keptBufferBytes)
      this.#free.push(batch);
  }

  #fill(): void {
    this.#filledBytes += this.#filling.encodedBytes;
    this.#filledRecords += this.#filling.count;
    this.#filled.push(this.#filling);
    this.#filling = this.#free.pop() ?? new BatchBuffer(firstBufferBytes);
  }
}
