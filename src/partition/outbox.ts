/**
 * The second stage of the write pipeline: sealed batches that are not applied yet. They may be
 * lost, duplicated or reordered in transit, but the state applies each once and in order
 * (writers.ts). Missing batches can therefore be resent without their waiters noticing.
 *
 *     begins    waits for a writer number from the log; again after its node is declared dead
 *     open      the log has accepted all batches, so the next one may be sealed
 *     closed    no leader is known, or the log rejected a batch; operations accumulate
 */
import { must } from "../base/assert.ts";
import { type Random, randomSafeInteger } from "../base/random.ts";
import { Fifo } from "../base/fifo.ts";
import type { SharedLog } from "../log/shared-log.ts";
import { OperationWriter, operationCodes } from "../machines/operation.ts";
import { type ErrorOutcome, outcomeOf } from "../machines/outcome.ts";
import type { BatchWaiters } from "./answer.ts";
import { type BatchHeader, batchHeaderBytes, readBatchHeader, writeBatchHeader } from "./batch.ts";
import type { PipelineLoad, SealedBatch } from "./batch-builder.ts";
import { type Writers, writeWriterRegistration } from "./writers.ts";

/** Provides the log time for a batch, or 0 while another replica stamps the log. */
export interface Stamps {
  now(): number;
}

export interface OutboxParts {
  readonly log: SharedLog;
  readonly load: PipelineLoad;
  readonly node: number;
  readonly random: Random;
  /** Requests a turn, in which the log processes the appended batches. */
  readonly wake: () => void;
}

export class Outbox {
  readonly #parts: OutboxParts;
  /** A random name, so that a new replica on this node does not claim its predecessor's batches. */
  #name: number;
  readonly #batches = new Fifo<SealedBatch>();
  /** The writer number (see {@link Writers}), or 0 before the log has assigned one. */
  #writer = 0;
  /** The sequence number of the newest batch. */
  #sequence = 0;
  /** How many of the oldest batches the log has accepted. */
  #sent = 0;
  /** How many times the pending batches have been resent. */
  #sending = 0;
  /** The term of the leader that the batches were sent to. */
  #term = 0;
  /** The oldest pending batch at the previous call of {@link tick}. */
  #oldestAtLastTick: SealedBatch | undefined;

  constructor(parts: OutboxParts) {
    this.#parts = parts;
    this.#name = randomSafeInteger(parts.random);
  }

  get writer(): number {
    return this.#writer;
  }

  /** The number of batches that are not applied yet. */
  get count(): number {
    return this.#batches.length;
  }

  get oldestBatch(): Buffer | undefined {
    return this.#batches.first?.batch;
  }

  /** Whether the next batch would be sent to the log immediately. */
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

  /** Sends a batch to the log. Its header must come from {@link next}. */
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

  /** Called when the state accepts this writer's oldest batch. Returns the batch's waiters. */
  applied(): BatchWaiters {
    const waiting = this.#release(
      must(this.#batches.shift(), "no batch of this writer is pending"),
    );
    if (this.#sent > 0) this.#sent--;
    return waiting;
  }

  /** Called when the state skips a batch of this writer. Resends if an earlier batch was lost. */
  batchSkipped({ sequence, sending }: BatchHeader, stamps: Stamps): void {
    const isGap = sequence > this.#sequence - this.#batches.length + 1;
    if (isGap && sending === this.#sending) this.#resendAll(stamps);
  }

  /** Updates the writer number after a writer began or ended, or the state was replaced. */
  noteWriters(writers: Writers, stamps: Stamps): void {
    const self = writers.named(this.#name);
    if ((self?.number ?? 0) === this.#writer) return;
    this.#writer = self?.number ?? 0;
    this.#sequence = (self?.sequence ?? 0) + this.#batches.length;
    if (this.#term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else this.#resendAll(stamps);
  }

  /**
   * Called after a peer's state was installed. This writer's batches that it includes are applied,
   * but their outcomes are lost.
   */
  replaced(writers: Writers, lost: ErrorOutcome): void {
    const { number, sequence } = writers.named(this.#name) ?? { number: 0, sequence: 0 };
    if (number === this.#writer)
      while (this.#batches.length > 0 && this.#sequence - this.#batches.length < sequence)
        this.applied().settleFrom(0, lost);
    // The writer has ended, and the state does not record which batches were applied before that.
    else if (this.#writer > 0) this.giveUp(lost);
    this.#term = 0;
  }

  /**
   * Starts over as a new writer: the log may have lost this one's entries and reused its number.
   */
  resetWriter(lost: ErrorOutcome): void {
    this.#name = randomSafeInteger(this.#parts.random);
    this.#writer = 0;
    this.#term = 0;
    this.giveUp(lost);
  }

  /**
   * Sets the term of the leader that accepts batches, or 0 if there is none. Resends on a change.
   */
  setLeaderTerm(term: number, stamps: Stamps): void {
    if (term === this.#term) return;
    this.#term = term;
    if (term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else if (this.#batches.length > 0) this.#resendAll(stamps);
  }

  /**
   * Called every second to resend stuck batches. With `isOrdered`, accepted ones cannot be lost.
   */
  tick(isOrdered: boolean, stamps: Stamps): void {
    const { first } = this.#batches;
    const isStuck = first !== undefined && first === this.#oldestAtLastTick;
    this.#oldestAtLastTick = first;
    if (this.#term === 0) return;
    if (this.#writer === 0) this.#begin(stamps);
    else if (this.#sent < this.#batches.length || (isStuck && !isOrdered)) this.#resendAll(stamps);
  }

  /**
   * Settles the waiters now. Their batches keep their sequence numbers and are resent later. They
   * no longer count as load, or they would slow the other partitions while this one is lost.
   */
  dismiss(outcome: ErrorOutcome): void {
    for (let at = 0; at < this.#batches.length; at++) {
      const sealed = this.#batches.at(at);
      if (!sealed.waiting.isDismissed) this.#release(sealed).dismiss(outcome);
    }
  }

  /** Discards all pending batches, and settles their waiters with `outcome`. */
  giveUp(outcome: ErrorOutcome): void {
    this.#sent = 0;
    while (this.#batches.length > 0) this.applied().settleFrom(0, outcome);
  }

  #release({ waiting }: SealedBatch): BatchWaiters {
    if (waiting.isDismissed) return waiting;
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
    writeWriterRegistration(writer, node, this.#name);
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
    // If this append is rejected or lost, the next tick retries it.
    log.append(batch);
    wake();
  }

  /** Resends all pending batches. It sends copies, because the log may still read the originals. */
  #resendAll(stamps: Stamps): void {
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
