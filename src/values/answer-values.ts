/**
 * Turns handles into the bytes of an answer. An answer is built at once, from one state. A value
 * that is not in memory gets an empty buffer, and the answer waits until reads have filled them
 * all.
 *
 * Only a caller that can wait gets such buffers: it builds the answer between `begin` and `end`.
 * For any other caller a miss throws {@link cacheMiss}, so an unfilled buffer cannot escape.
 */
import { must } from "../base/assert.ts";
import { AnswerReads, type Completion } from "./answer-reads.ts";
import { type Value, isReference } from "./reference.ts";
import type { ValueSource } from "./value-source.ts";

/** A synchronous read needs a value from disk, and must be repeated as a query. */
export const cacheMiss = new Error("a synchronous read needs a value that is not in memory");

const noBytes = Buffer.alloc(0);

export class AnswerValues {
  /** The total length of all values requested so far, whether or not they were copied. */
  requestedBytes = 0;
  readonly #source: ValueSource | undefined;
  #mode: "immediate" | "waiting" | "unanswered" = "immediate";
  #reads: AnswerReads | undefined;

  constructor(source: ValueSource | undefined) {
    this.#source = source;
  }

  /** Without `isAnswered`, no client of this node waits for the outcome, so it gets no values. */
  begin(isAnswered: boolean): void {
    this.#mode = isAnswered ? "waiting" : "unanswered";
  }

  /** Returns the reads that the answer needs, if any. Start them in this turn, or drop it. */
  end(): AnswerReads | undefined {
    const reads = this.#reads;
    this.#mode = "immediate";
    this.#reads = undefined;
    return reads;
  }

  /** Runs a query between {@link begin} and {@link end}. Calls may be nested. */
  collect<Answer>(query: () => Answer): { answer: Answer; reads: AnswerReads | undefined } {
    const mode = this.#mode;
    const outer = this.end();
    this.begin(true);
    try {
      return { answer: query(), reads: this.#reads };
    } finally {
      this.#mode = mode;
      this.#reads = outer;
    }
  }

  /** Whether the current answer has unfilled buffers. */
  get mustWait(): boolean {
    return this.#reads !== undefined;
  }

  /** The bytes, without a copy, if they are in memory. Valid until the state changes. */
  view(value: Value): Buffer | undefined {
    return isReference(value) ? must(this.#source).cached(value) : value;
  }

  isInMemory(value: Value): boolean {
    return !isReference(value) || must(this.#source).isCached(value);
  }

  /** Copies up to `maxBytes` of a value. `noun` and `id` name its item if it is damaged. */
  copy(value: Value, noun: string, id: string | number, maxBytes = value.length): Buffer {
    this.requestedBytes += value.length;
    if (this.#mode === "unanswered" || maxBytes === 0) return noBytes;
    const length = Math.min(maxBytes, value.length);
    const bytes = this.view(value);
    if (bytes === undefined && isReference(value)) {
      this.mustAllowWaiting();
      this.#reads ??= new AnswerReads(must(this.#source));
      return this.#reads.add(value, `${noun} ${id}`, length);
    }
    const copy = Buffer.allocUnsafe(length);
    must(bytes).copy(copy);
    return copy;
  }

  /** Lets an answer that {@link mustWait} finish itself in place. */
  afterReads(completion: Completion): void {
    must(this.#reads, "the answer waits for no read").completeWith(completion);
  }

  /** Adds the fields that need all values of the answer, at once if it can. Any damage fails it. */
  whenRead<Answer extends object, Fields>(answer: Answer, fields: () => Fields): Answer & Fields {
    if (this.#reads === undefined) return Object.assign(answer, fields());
    this.#reads.completeIfIntact(() => Object.assign(answer, fields()));
    return answer as Answer & Fields;
  }

  /** Throws {@link cacheMiss} in a synchronous read. */
  mustAllowWaiting(): void {
    if (this.#mode === "immediate") throw cacheMiss;
  }

  /** See `ValueSource.maybeReadAhead`. A value in its row needs no read. */
  maybeReadAhead(value: Value): boolean {
    return isReference(value) && must(this.#source).maybeReadAhead(value);
  }
}
