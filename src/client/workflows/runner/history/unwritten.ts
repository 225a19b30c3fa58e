/**
 * A run's unwritten records and events, in one order, so that a commit is written with its result.
 * An entry stays until a write has confirmed it. So a turn repeats the events of a shared write
 * that is in flight, and the node skips those that it has.
 */
import { assert } from "../../../../base/assert.ts";
import { limits } from "../../../../base/limits.ts";
import type { RequestOf } from "../../../../protocol/verbs/requests.ts";
import type { RunSignal } from "../../../../protocol/verbs/workflow-fields.ts";

/** A record, with what must be written in the same operation. */
export interface Unwritten {
  readonly record: Uint8Array;
  /** The record relies on rules 3, which its turn reports to the node. */
  readonly needsRules3?: boolean | undefined;
  readonly used?: RunSignal | undefined;
  readonly child?: RequestOf<"workflow.start"> | undefined;
  /** A line for the caller of a question. Even without a record, it counts as one here. */
  readonly reply?: string | undefined;
  /** An event for the run's readers, as JSON. */
  readonly output?: string | undefined;
}

/** The oldest entries, for one write. */
export interface Slice {
  readonly entries: readonly Partial<Unwritten>[];
  /** Their events, as the JSON of a turn's `output`. */
  readonly output: string | undefined;
  /** The number of entries up to its end, written ones included. */
  readonly end: number;
  readonly isAll: boolean;
}

/**
 * A write holds at most this many records, and ends with the record that exceeds the byte limit.
 * Its events and replies stay below that limit, which leaves space for the run's name.
 */
const writeMaxCount = 256;
const writeMaxBytes = limits.valueMaxBytes - 1_024;

/** The port to the writer of the events (`step-output.ts`), since a turn may write them for it. */
export interface OutputListener {
  /** A write has been confirmed while events were unwritten. */
  outputWritten(): void;
}

export class UnwrittenEntries {
  /** The size of the events. */
  outputBytes = 0;
  readonly #listener: OutputListener;
  #entries: Partial<Unwritten>[] = [];
  #writtenCount = 0;
  #writtenEventsCount = 0;

  constructor(listener: OutputListener) {
    this.#listener = listener;
  }

  get hasRecords(): boolean {
    return this.#entries.some(({ record, reply }) => (record ?? reply) !== undefined);
  }

  add(entry: Partial<Unwritten>): void {
    this.#entries.push(entry);
    if (entry.output !== undefined) this.outputBytes += Buffer.byteLength(entry.output);
  }

  /** The next write, with at most this many records. */
  next(maxCount = writeMaxCount): Slice {
    let [bytes, outputBytes, recordsCount, count] = [0, 0, 0, 0];
    let events = "";
    for (const { record, child, output, reply } of this.#entries) {
      if (output !== undefined) outputBytes += Buffer.byteLength(output) + 1;
      if (reply !== undefined) outputBytes += Buffer.byteLength(reply) + 1;
      if ((record ?? reply) !== undefined) recordsCount++;
      if (recordsCount > maxCount || Math.max(bytes, outputBytes) > writeMaxBytes) break;
      if (output !== undefined) events += `,${output}`;
      bytes += (record?.length ?? 0) + (child?.input?.length ?? 0);
      count++;
    }
    return {
      entries: this.#entries.slice(0, count),
      output: events === "" ? undefined : `[${this.#writtenEventsCount}${events}]`,
      end: this.#writtenCount + count,
      isAll: count === this.#entries.length,
    };
  }

  /** Writes may overlap, and may end in any order. */
  confirm({ end }: Slice): void {
    assert(end <= this.#writtenCount + this.#entries.length, "a write confirms a dropped entry");
    const hadOutput = this.outputBytes > 0;
    for (const { output } of this.#entries.splice(0, end - this.#writtenCount)) {
      this.#writtenCount++;
      if (output === undefined) continue;
      this.#writtenEventsCount++;
      this.outputBytes -= Buffer.byteLength(output);
    }
    if (hadOutput) this.#listener.outputWritten();
  }

  /** For a delivery that is ending. No earlier slice may be confirmed afterwards. */
  retain(stays: (entry: Partial<Unwritten>) => boolean): void {
    this.#entries = this.#entries.filter(stays);
  }
}
