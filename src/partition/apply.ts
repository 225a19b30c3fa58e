/**
 * The third stage of the write pipeline: applies committed batches to the state machines, in order.
 * Any failure here indicates a bug or damaged data, and stops the node.
 */
import { assert } from "../base/assert.ts";
import type { Steps } from "../base/time/steps.ts";
import type { LogEntry } from "../log/shared-log.ts";
import { reworded } from "../machines/error-wording.ts";
import type { Moment } from "../machines/machine.ts";
import { type Operation, OperationReader, operationCodes } from "../machines/operation.ts";
import { type Outcome, done, errorOutcome } from "../machines/outcome.ts";
import { detached } from "../machines/owner.ts";
import { nameText, readName } from "../machines/queues/operations/queue-admin.ts";
import { queueOperation } from "../machines/queues/queue-operation.ts";
import { giveBackOperation } from "../machines/sessions/session-operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import { giveBackRequest } from "../protocol/verbs/requests.ts";
import type { State } from "../state/state.ts";
import type { AnswerReads } from "../values/answer-reads.ts";
import type { BatchWaiters, OutcomeSink } from "./answer.ts";
import { type BatchHeader, batchHeaderBytes, readBatchHeader } from "./batch.ts";
import type { DigestCheck } from "./digest-check.ts";
import type { Writers } from "./writers.ts";

interface ApplyParts {
  /** The id of this node. */
  readonly node: number;
  readonly state: State;
  readonly stack: MachineStack;
  readonly moment: Moment;
  readonly digest: DigestCheck;
  readonly writers: Writers;
}

/** The local writer's view of the applied batches. */
export interface OwnBatches {
  /** Returns the waiters of the batch being applied, if this replica wrote it. */
  waitersOfBatch(header: BatchHeader): BatchWaiters | undefined;
  /** Delivers the outcome of one of its operations, once `reads` have brought its values. */
  settle(sink: OutcomeSink, tag: number, outcome: Outcome, reads: AnswerReads | undefined): void;
  /** Called for a skipped batch: a duplicate, one after a gap, or one whose writer has ended. */
  batchSkipped(header: BatchHeader): void;
  /** Called when a pop in another writer's batch received `count` tasks. */
  poppedElsewhere(queue: string, count: number): void;
  /** Returns work, uncounted, whose pop or take has already been answered with UNKNOWNOUTCOME. */
  giveBack(operation: Operation): void;
}

export class BatchApplier {
  readonly #node: number;
  readonly #state: State;
  readonly #stack: MachineStack;
  readonly #moment: Moment;
  readonly #digest: DigestCheck;
  readonly #writers: Writers;
  readonly #reader = new OperationReader();
  /** The timestamp of the most recent batch, even if it was skipped. */
  stampMs = 0;

  constructor(parts: ApplyParts) {
    this.#node = parts.node;
    this.#state = parts.state;
    this.#stack = parts.stack;
    this.#moment = parts.moment;
    this.#digest = parts.digest;
    this.#writers = parts.writers;
  }

  /** The digest of all state that replicas must agree on. */
  get digest(): number {
    return this.#state.digest + this.#writers.digest;
  }

  /**
   * Loads the values that the next entry compares. It must wait for the promise, if there is one.
   */
  prepare({ batch }: LogEntry): Promise<unknown> | undefined {
    if (this.#stack.values.minBytes === Infinity) return undefined;
    return this.#stack.prepareComparisons(batch, batchHeaderBytes);
  }

  /**
   * Applies one entry and delivers the outcomes to its waiters. Throws TrubaError DATADAMAGED on a
   * digest mismatch, and DATAVERSION for a batch written by a newer version.
   */
  entry(entry: LogEntry, own: OwnBatches): void {
    const header = this.#enter(entry, own);
    if (header === undefined) return;
    const { batch } = entry;
    const waiting = own.waitersOfBatch(header);
    const reader = this.#reader;
    let at = batchHeaderBytes;
    let index = 0;
    const { values, answers } = this.#stack;
    values.beginEntry(entry.position, batch);
    try {
      for (; index < header.count; index++) {
        const start = at;
        at = reader.open(batch, start);
        const sink = waiting?.sinks[index];
        answers.begin(sink !== undefined);
        const outcome = this.#operation(reader, header);
        const reads = answers.end();
        if (sink !== undefined)
          own.settle(sink, waiting?.tags[index] as number, reworded(outcome), reads);
        else if (outcome.kind === "tasks" && reader.code === operationCodes.queuePop) {
          reader.open(batch, start);
          const queue = nameText(readName(reader));
          if (waiting === undefined) own.poppedElsewhere(queue, outcome.tasks.length);
          else if (waiting.isDismissed && outcome.tasks.length > 0)
            own.giveBack(
              queueOperation("queue.nack", giveBackRequest(queue, outcome.tasks), detached),
            );
        } else if (outcome.kind === "sessions" && waiting?.isDismissed === true)
          for (const session of outcome.sessions) own.giveBack(giveBackOperation(session));
      }
      assert(at === batch.length, "a batch has trailing bytes");
    } catch (error) {
      answers.end();
      waiting?.settleFrom(index, errorOutcome("UNKNOWNOUTCOME", "the node stopped"));
      throw error;
    } finally {
      values.endEntry();
    }
  }

  /** Like {@link entry}, for an entry without waiters. Nothing may use the state between steps. */
  *replay(entry: LogEntry, own: OwnBatches): Steps {
    const header = this.#enter(entry, own);
    if (header === undefined) return;
    assert(own.waitersOfBatch(header) === undefined, "a replayed batch cannot have waiters");
    const { values, answers } = this.#stack;
    let at = batchHeaderBytes;
    values.beginEntry(entry.position, entry.batch);
    for (let index = 0; index < header.count; index++) {
      at = this.#reader.open(entry.batch, at);
      answers.begin(false);
      this.#operation(this.#reader, header);
      answers.end();
      yield;
    }
    assert(at === entry.batch.length, "a batch has trailing bytes");
    values.endEntry();
  }

  /** Moves to the entry. Returns its header if it has operations to apply. */
  #enter(entry: LogEntry, own: OwnBatches): BatchHeader | undefined {
    const moment = this.#moment;
    assert(entry.position === moment.position + 1, "entries must be applied in order");
    moment.position = entry.position;
    const batch = entry.batch;
    if (batch.length === 0) return undefined;
    const header = readBatchHeader(batch);
    this.stampMs = header.timestamp;
    if (header.format > 2) {
      if (header.writer === 0) {
        this.#reader.open(batch, batchHeaderBytes);
        if (this.#reader.code === operationCodes.begin) {
          this.#writers.begin(this.#reader, moment.position);
          return undefined;
        }
      } else if (!this.#writers.take(header.writer, header.sequence)) {
        own.batchSkipped(header);
        return undefined;
      }
    }
    moment.timestamp = Math.max(moment.timestamp, header.timestamp);
    moment.seed = header.seed;
    return header;
  }

  #operation(reader: OperationReader, header: BatchHeader): Outcome {
    const { code } = reader;
    if (code === operationCodes.ended || code === operationCodes.writerLeft)
      return this.#end(reader);
    if (code !== operationCodes.digest && code !== operationCodes.digestSaid)
      return this.#stack.apply(reader, this.#moment, header.format === 1);
    const number = ++this.#moment.number;
    const { node, replicas } = this.#writerOf(header);
    if (code === operationCodes.digestSaid) this.#digest.applyReport(reader, { node, replicas });
    else this.#digest.apply(reader, { node, replicas }, { number, digest: this.digest });
    return done;
  }

  /** Batches of formats 1 and 2 have no registered writer: they come from this node. */
  #writerOf({ writer }: BatchHeader): { node: number; replicas: number } {
    const node = this.#writers.nodeOf(writer) ?? this.#node;
    return { node, replicas: this.#writers.count };
  }

  #end(reader: OperationReader): Outcome {
    this.#moment.number++;
    const [node, number, sequence] = [reader.f64(), reader.f64(), reader.f64()];
    const untilMs = reader.at < reader.end ? reader.f64() : Infinity;
    // A leader that was cut off resends its declaration whenever it returns. A writer's sequence
    // shows whether the node has come back since, but a gateway has no writer.
    const isStale = this.#writers.nodeOf(number) === undefined && this.#moment.timestamp > untilMs;
    const hasEnded = this.#writers.end({ node, number, sequence });
    const isDead = hasEnded && !isStale && reader.code === operationCodes.ended;
    return isDead ? this.#stack.releaseNode(node, this.#moment) : { kind: "count", count: 0 };
  }
}
