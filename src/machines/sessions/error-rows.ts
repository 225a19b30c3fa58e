/**
 * The parts of runs that contain an error, from feature level 4 on: records of the history, the
 * outcome, and the ends of children and tasks among the pending signals. They are stored as changes
 * to shared samples (`failures/text-codec.ts`), and read back byte for byte, since a replay depends
 * on them.
 *
 *     key of a row     f64 number of the run, u32 place of the record, or 2^31 + place of the note
 *     body of a row    texts in Latin-1: the JSON up to a stack's frames, NUL and those frames, …
 */
import { limits } from "../../base/limits.ts";
import type { Steps } from "../../base/time/steps.ts";
import type { State } from "../../state/state.ts";
import { tableBytes } from "../failures/failure-rows.ts";
import { Samples } from "../failures/samples.ts";
import { TextReader, TextWriter, eachSampleId } from "../failures/text-codec.ts";
import type { MachineContext } from "../notices.ts";
import { type SlotByNumber, type TableSlots, inAllPartitions } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { PlacedRows } from "./placed-rows.ts";

const tableIds = { rows: 57, samples: 58 };
export const firstNotePlace = 2 ** 31;

/** Indented lines within a JSON string. Stored rows depend on this. */
const frames = /((?:\\n {4}(?:[^"\\]|\\[^n])*)+)/;
const textsMaxCount = 32;

export class ErrorRows {
  readonly #rows: PlacedRows;
  readonly #samples: Samples;
  readonly #context: MachineContext;

  constructor(state: State, context: MachineContext) {
    this.#context = context;
    this.#samples = new Samples(state, tableIds.samples);
    this.#rows = new PlacedRows(state, tableIds.rows);
    this.#rows.table.onChange = (before, after) => {
      if (before !== 0) this.#countUses(before, -1);
      if (after !== 0) this.#countUses(after, 1);
    };
  }

  get memoryBytes(): number {
    return (
      tableBytes(this.#rows.table) + tableBytes(this.#samples.rows.table) + this.#samples.indexBytes
    );
  }

  *loaded(): Steps {
    yield* this.#samples.rows.loaded();
    yield* this.#rows.table.eachInSteps((address) => this.#countUses(address, 1));
  }

  slots(ofRun: SlotByNumber): TableSlots[] {
    return [this.#rows.slots(ofRun), inAllPartitions(this.#samples.rows.table)];
  }

  /** Returns false if the caller must store the JSON itself. */
  maybePut(run: number, place: number, json: Buffer): boolean {
    if (json.length > limits.sharedErrorMaxBytes) return false;
    if (!supports(this.#context.level(), "sharedFailures")) return false;
    const texts = json.toString("latin1").split(frames);
    if (texts.length > textsMaxCount) return false;
    const writer = new TextWriter(this.#samples);
    for (const [at, text] of texts.entries())
      writer.text(at % 2 === 0 ? text : `\0${text}`, { isShortened: false });
    this.#rows.put(run, place, writer.toBuffer());
    this.#samples.removeUnused();
    return true;
  }

  get(run: number, place: number): Buffer | undefined {
    const body = this.#rows.get(run, place);
    if (body === undefined) return undefined;
    const reader = new TextReader(this.#samples, body);
    let json = "";
    for (let at = 0; !reader.isAtEnd; at++) json += reader.text().slice(at % 2);
    return Buffer.from(json, "latin1");
  }

  maybeRemove(run: number, place: number): boolean {
    if (!this.#rows.maybeRemove(run, place)) return false;
    this.#samples.removeUnused();
    return true;
  }

  #countUses(address: number, change: 1 | -1): void {
    eachSampleId(this.#rows.bodyAt(address), (id) => this.#samples.countUse(id, change));
  }
}
