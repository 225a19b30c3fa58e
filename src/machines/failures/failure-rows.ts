/**
 * The failures of tasks or sessions, from feature level 4 on: one row for each item, in the
 * encoding of `text-codec.ts`. The newest failure comes first, so older ones can repeat its words.
 *
 *     key    f64 number of the item
 *     body   for each failure: number 2 × delivery, plus 1 with a stack; number: log time in ms
 *            for the newest, else how long before the previous; text: reason;
 *            [text: the unindented lines of the stack; text: NUL and the stack without them]
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import type { Steps } from "../../base/time/steps.ts";
import type { TaskFailure } from "../../protocol/results/queue-results.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { MachineContext } from "../notices.ts";
import { NumberedRows } from "../numbered-rows.ts";
import { type SlotByNumber, type TableSlots, inAllPartitions, slotsByKey } from "../row-slots.ts";
import { Samples, sampleIdOf, wordsOf } from "./samples.ts";
import { TextReader, TextWriter, eachSampleId } from "./text-codec.ts";

/** A row's header, its padding and its entry in the table's index. */
const rowOverheadBytes = 32;
const unrecorded = "the reason was not recorded, because a node was nearly full";

export class FailureRows {
  readonly #rows: NumberedRows;
  readonly #samples: Samples;
  readonly #context: MachineContext;

  constructor(state: State, ids: { rows: number; samples: number }, context: MachineContext) {
    this.#context = context;
    this.#samples = new Samples(state, ids.samples);
    this.#rows = new NumberedRows(state, ids.rows, (_number, body, change) =>
      eachSampleId(body, (id) => this.#samples.countUse(id, change === "add" ? 1 : -1)),
    );
  }

  /** The number of items that have failures. */
  get count(): number {
    return this.#rows.table.count;
  }

  /** The estimated memory of all failures. */
  get memoryBytes(): number {
    return [this.#rows, this.#samples.rows].reduce(
      (sum, { table }) => sum + tableBytes(table),
      this.#samples.indexBytes,
    );
  }

  *loaded(): Steps {
    yield* this.#samples.rows.loaded();
    yield* this.#rows.loaded();
  }

  /** A partition drops the samples that it does not need with its next change of a failure. */
  slots(ofItem: SlotByNumber): TableSlots[] {
    return [slotsByKey(this.#rows.table, ofItem), inAllPartitions(this.#samples.rows.table)];
  }

  has(number: number): boolean {
    return this.#rows.has(number);
  }

  /** Oldest first. */
  of(number: number): TaskFailure[] | undefined {
    const body = this.#rows.get(number);
    if (body === undefined) return undefined;
    const failures: TaskFailure[] = [];
    for (const reader = new TextReader(this.#samples, body); !reader.isAtEnd;) {
      const head = reader.number();
      const atMs = failures[0] === undefined ? reader.number() : failures[0].atMs - reader.number();
      const failure = { delivery: Math.floor(head / 2), atMs, reason: reader.text() };
      if (head % 2 === 0) failures.unshift(failure);
      else failures.unshift({ ...failure, stack: joinedStack(reader.text(), reader.text()) });
    }
    return failures;
  }

  /** `failures` are oldest first, and at least one. */
  put(number: number, failures: readonly TaskFailure[]): void {
    const isShort = this.#context.pressure.has("shortensTexts");
    const kept = failures.toReversed().map((each) => (isShort ? this.#ifShared(each) : each));
    let wholeCount = isShort ? 0 : kept.length;
    let body = this.#encode(kept, wholeCount);
    const isBounded = isShort || this.count > this.#context.shareOf(limits.failuresWholeMaxItems);
    const maxBytes = isBounded ? limits.failuresMaxBytes : Infinity;
    // Earlier failures give way: first their own words, and then they themselves.
    while (body.length > maxBytes && kept.length > 1) {
      if (wholeCount > 1) wholeCount = Math.ceil(wholeCount / 2);
      else kept.pop();
      body = this.#encode(kept, wholeCount);
    }
    this.#rows.put(number, body);
    this.#samples.removeUnused();
  }

  remove(number: number): void {
    if (this.#rows.maybeRemove(number)) this.#samples.removeUnused();
  }

  /** Leaves out the texts that would need one sample too many. */
  #ifShared(failure: TaskFailure): TaskFailure {
    const { rows } = this.#samples;
    if (rows.table.count < this.#context.shareOf(limits.failureSamplesMaxCount)) return failure;
    const lacking = textsOf(failure).findIndex((text) => !rows.has(sampleIdOf(wordsOf(text))));
    if (lacking < 0) return failure;
    return { ...without(failure, "stack"), ...(lacking === 0 && { reason: unrecorded }) };
  }

  #encode(newestFirst: readonly TaskFailure[], wholeCount: number): Buffer {
    const writer = new TextWriter(this.#samples);
    for (const [at, failure] of newestFirst.entries()) {
      const { delivery, atMs, stack } = failure;
      writer.number(2 * delivery + (stack === undefined ? 0 : 1));
      writer.number(at === 0 ? atMs : Math.max(0, must(newestFirst[at - 1]).atMs - atMs));
      for (const text of textsOf(failure)) writer.text(text, { isShortened: at >= wholeCount });
    }
    return writer.toBuffer();
  }
}

/** The estimated memory of a table's rows. */
export function tableBytes({ liveBytes, count }: Table): number {
  return liveBytes + rowOverheadBytes * count;
}

/** The frames are a text of their own, so messages of any shape share them. */
function textsOf({ reason, stack }: TaskFailure): string[] {
  if (stack === undefined) return [reason];
  const lines = stack.split("\n");
  const frames = lines.map((line) => (isFrame(line) ? line : ""));
  return [reason, lines.filter((line) => !isFrame(line)).join("\n"), `\0${frames.join("\n")}`];
}

function joinedStack(heads: string, frames: string): string {
  const unindented = heads.split("\n");
  const lines = frames.slice(1).split("\n");
  return lines.map((line) => line || unindented.shift()).join("\n");
}

function isFrame(line: string): boolean {
  return line.startsWith(" ") || line.startsWith("\t");
}
