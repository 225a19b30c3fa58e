/**
 * The second queue: sealed batches that have not come back from the log. They may be lost,
 * duplicated or reordered on the way, but the state applies each once and in order (writers.ts). So
 * missing batches are resent, and their waiters notice nothing.
 *
 *     begins    it gets a writer number from the log, and a new one if its node is declared dead
 *     open      all batches are with the log: the next may be sealed
 *     closed    no leader is known, or the log has refused a batch: operations gather
 */
import { must } from "../base/assert.ts";
import { type Random, randomSafeInteger } from "../base/random.ts";
import { Fifo } from "../base/fifo.ts";
import type { SharedLog } from "../log/shared-log.ts";
import { OperationWriter, operationCodes } from "../machines/operation.ts";
import { type ErrorOutcome, outcomeOf } from "../machines/outcome.ts";
import type { BatchWaiters } from "./answer.ts";
import { type BatchHeader, batchHeaderBytes, readBatchHeader, writeBatchHeader } from "./batch.ts";
import type { PipelineLoad, SealedBatch } from "./gather.ts";
import { type Writers, writeBeginning } from "./writers.ts";

/** Log time for a batch; 0 while somebody else stamps the log. */
export interface Stamps {
  now(): number;
}

export interface OutboxParts {
  readonly log: SharedLog;
  readonly load: PipelineLoad;
  readonly node: number;
  readonly random: Random;
  /** Asks for a turn, in which the log handles the appended batches. */
  readonly wake: () => void;
}

export class Outbox {
  readonly #parts: OutboxParts;
  /** Unique, because a new replica on this node reads its predecessor's batches in the log. */
  #name: number;
  readonly #batches = new Fifo<SealedBatch>();
  /** See {@link Writers}; 0 = has not begun. */
  #writer = 0;
  /** Of the newest batch. */
  #sequence = 0;
  /** So many of the oldest batches are with the log. */
  #sent = 0;
  /** How often all were sent anew. */
  #sending = 0;
  /** Of the leader that has them. */
  #term = 0;
  /** The oldest batch when {@link look} was called last. */
  #seen: SealedBatch | undefined;

  constructor(parts: OutboxParts) {
    this.#parts = parts;
    this.#name = randomSafeInteger(parts.random);
  }

  get writer(): number {
    return this.#writer;
  }

  /** Batches that have not come back. */
  get count(): number {
    return this.#batches.length;
  }

  get oldestBatch(): Buffer | undefined {
    return this.#batches.first?.batch;
  }

  /** The next batch would go to the log at once. */
  get isOpen(): boolean {
    return this.#writer > 0 && this.#term > 0 && this.#sent === this.#batches.length;
  }

  /** The header of the next batch. */
  next(stamps: Stamps, seed: number): Omit<BatchHeader, "count" | "format"> {
    const sequence = this.#sequence + 1;
    return {
      writer: this.#writer,
      sequence,
      timestamp: stamps.now(),
      seed,
      sending: this.#sending,
    };
  }

  /** `sealed` has the header of {@link next}. */
  send(sealed: SealedBatch): void {
    this.#sequence++;
    this.#batches.push(sealed);
    const refusal = this.#parts.log.append(sealed.batch);
    if (refusal === undefined) {
      this.#sent++;
      return;
    }
    if (refusal.code !== "TOOLARGE") return;
    this.#sequence--;
    this.#release(must(this.#batches.pop())).settleFrom(0, outcomeOf(refusal));
  }

  /** The state has accepted a batch of ours. Returns its waiters. */
  applied(): BatchWaiters {
    const waiting = this.#release(must(this.#batches.shift(), "a batch of ours is applied once"));
    if (this.#sent > 0) this.#sent--;
    return waiting;
  }

  /** A batch of ours was skipped: it followed a lost one, or its writer had ended. */
  passedOver({ sequence, sending }: BatchHeader, stamps: Stamps): void {
    const isGap = sequence > this.#sequence - this.#batches.length + 1;
    if (isGap && sending === this.#sending) this.#sendAll(stamps);
  }

  /** A writer has begun or ended, or the state was replaced. */
  noteWriters(writers: Writers, stamps: Stamps): void {
    const self = writers.named(this.#name);
    if ((self?.number ?? 0) === this.#writer) return;
    this.#writer = self?.number ?? 0;
    this.#sequence = (self?.sequence ?? 0) + this.#batches.length;
    if (this.#term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else this.#sendAll(stamps);
  }

  /** A peer's state was installed: our batches in it are done, but their outcomes are lost. */
  replaced(writers: Writers, lost: ErrorOutcome): void {
    const { number, sequence } = writers.named(this.#name) ?? { number: 0, sequence: 0 };
    if (number === this.#writer)
      while (this.#batches.length > 0 && this.#sequence - this.#batches.length < sequence)
        this.applied().settleFrom(0, lost);
    // Its writer has ended meanwhile, and the state does not say which batches came before the end.
    else if (this.#writer > 0) this.giveUp(lost);
    this.#term = 0;
  }

  /** The log may have lost this writer's entries, and its number may be another's by now. */
  beginAnew(lost: ErrorOutcome): void {
    this.#name = randomSafeInteger(this.#parts.random);
    this.#writer = 0;
    this.#term = 0;
    this.giveUp(lost);
  }

  /** The leader of this term takes batches; 0 = there is none. */
  reached(term: number, stamps: Stamps): void {
    if (term === this.#term) return;
    this.#term = term;
    if (term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else if (this.#batches.length > 0) this.#sendAll(stamps);
  }

  /** Called every second. `isOrdered`: accepted batches cannot be lost on the way. */
  look(isOrdered: boolean, stamps: Stamps): void {
    const { first } = this.#batches;
    const waits = first !== undefined && first === this.#seen;
    this.#seen = first;
    if (this.#term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else if (this.#sent < this.#batches.length || (waits && !isOrdered)) this.#sendAll(stamps);
  }

  /** The waiters are answered now. Their batches keep their sequences, and are sent again later. */
  dismiss(outcome: ErrorOutcome): void {
    for (let at = 0; at < this.#batches.length; at++) this.#batches.at(at).waiting.dismiss(outcome);
  }

  /** Nothing comes back any more. */
  giveUp(outcome: ErrorOutcome): void {
    this.#sent = 0;
    while (this.#batches.length > 0) this.applied().settleFrom(0, outcome);
  }

  #release({ waiting }: SealedBatch): BatchWaiters {
    const { load } = this.#parts;
    load.operations -= waiting.count;
    load.bytes -= waiting.bytes;
    load.committed++;
    return waiting;
  }

  #begin(stamps: Stamps): void {
    const { log, node, wake } = this.#parts;
    const writer = new OperationWriter();
    writer.reserve(batchHeaderBytes);
    writer.begin(operationCodes.begin, undefined);
    writeBeginning(writer, node, this.#name);
    writer.end();
    const batch = writer.take();
    const header = {
      writer: 0,
      sequence: 0,
      timestamp: stamps.now(),
      seed: 0,
      sending: this.#sending,
    };
    writeBatchHeader(batch, header, 1);
    // If it is refused or lost the next look does it again.
    log.append(batch);
    wake();
  }

  /** Sends clones, because the earlier buffers may still be read. */
  #sendAll(stamps: Stamps): void {
    const timestamp = stamps.now();
    this.#sending++;
    this.#sent = 0;
    const first = this.#sequence - this.#batches.length + 1;
    for (; this.#sent < this.#batches.length; this.#sent++) {
      const batch = Buffer.from(this.#batches.at(this.#sent).batch);
      const { seed, count } = readBatchHeader(batch);
      const sequence = first + this.#sent;
      const [writer, sending] = [this.#writer, this.#sending];
      writeBatchHeader(batch, { writer, sequence, timestamp, seed, sending }, count);
      if (this.#parts.log.append(batch) !== undefined) break;
    }
    this.#parts.wake();
  }
}
