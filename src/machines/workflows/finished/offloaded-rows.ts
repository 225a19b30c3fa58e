/**
 * The histories and results of finished runs that are on disk (feature level 4). A history is a
 * chain of parts. Its records after the last part still have their own rows.
 *
 *     key of a row     f64 number of the run, u32 place
 *     place 0          u32 zero, u8 zero, reference to its result
 *           1 + index  the part that begins with this record: u32 number of its records, u8 0,
 *                      reference to the part, references to its large records
 *     a part           for each record: u32 bytes, the record
 *
 * A large record is on disk already, so the part has only its summary, with 2^31 added to the bytes.
 *
 * A record in a row may exceed a log entry, as the input of a restart does. It is then a *sliced*
 * part: u32 1, u8 1, references to its slices. The first number is 0 until all have arrived.
 */
import { must } from "../../../base/assert.ts";
import type { State } from "../../../state/state.ts";
import {
  type Reference,
  type ReferringTable,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "../../../values/reference.ts";
import type { OperationWriter } from "../../operation.ts";
import type { SlotByNumber, TableSlots } from "../../row-slots.ts";
import { PlacedRows } from "../../sessions/placed-rows.ts";
import { itemOfSession } from "../../sessions/session-records.ts";

const referencesAt = 5;
const summaryFlag = 2 ** 31;
export const recordHeaderBytes = 4;

export const offloadedReferences: ReferringTable = {
  id: 62,
  eachReference(buffer, bodyStart, bodyEnd, visit) {
    let index = 0;
    for (let at = bodyStart + referencesAt; at < bodyEnd; at += referenceBytes)
      visit(referenceBefore(buffer, at + referenceBytes), index++);
  },
  itemOf: ({ key }) => itemOfSession(key.readDoubleLE()),
};

export interface HistoryPart {
  /** The index of its first record. */
  readonly first: number;
  readonly count: number;
  readonly isSliced: boolean;
  /** The slices, or else the part itself and then its large records. */
  readonly references: readonly Reference[];
}

export class OffloadedRows {
  readonly #rows: PlacedRows;

  constructor(state: State) {
    this.#rows = new PlacedRows(state, offloadedReferences.id);
  }

  slots(ofRun: SlotByNumber): TableSlots {
    return this.#rows.slots(ofRun);
  }

  result(run: number): Reference | undefined {
    const body = this.#rows.get(run, 0);
    return body && referenceBefore(body, body.length);
  }

  putResult(run: number, reference: Reference): void {
    this.#rows.put(run, 0, bodyOf({ count: 0, isSliced: false, references: [reference] }));
  }

  removeResult(run: number): void {
    this.#rows.maybeRemove(run, 0);
  }

  /** The number of records in the run's parts. */
  recordsCount(run: number): number {
    let count = 0;
    for (let more; (more = this.#rows.get(run, 1 + count)?.readUInt32LE());) count += more;
    return count;
  }

  /** The complete parts. */
  parts(run: number): HistoryPart[] {
    const parts: HistoryPart[] = [];
    for (let first = 0, part; (part = this.part(run, first)) && part.count > 0; first += part.count)
      parts.push(part);
    return parts;
  }

  part(run: number, first: number): HistoryPart | undefined {
    const body = this.#rows.get(run, 1 + first);
    if (body === undefined) return undefined;
    const references: Reference[] = [];
    offloadedReferences.eachReference(body, 0, body.length, (each) => references.push(each));
    return { first, count: body.readUInt32LE(), isSliced: body[4] === 1, references };
  }

  putPart(run: number, part: HistoryPart): void {
    this.#rows.put(run, 1 + part.first, bodyOf(part));
  }

  /** Returns the number of records that the parts had. */
  removeParts(run: number): number {
    let count = 0;
    for (let body; (body = this.#rows.get(run, 1 + count));) {
      const place = 1 + count;
      count += body.readUInt32LE();
      this.#rows.maybeRemove(run, place);
    }
    return count;
  }
}

export function writeRecord(writer: OperationWriter, bytes: Buffer, isSummary: boolean): void {
  writer.u32(bytes.length + (isSummary ? summaryFlag : 0));
  writer.bytesOf(bytes);
}

/** Takes the values of a part's references. */
export function recordsOfPart({ isSliced }: HistoryPart, values: readonly Buffer[]): Buffer[] {
  if (isSliced) return [Buffer.concat(values)];
  const part = must(values[0]);
  const records: Buffer[] = [];
  for (let at = 0, large = 1; at < part.length;) {
    const header = part.readUInt32LE(at);
    const start = at + recordHeaderBytes;
    at = start + (header % summaryFlag);
    records.push(header >= summaryFlag ? must(values[large++]) : part.subarray(start, at));
  }
  return records;
}

function bodyOf({ count, isSliced, references }: Omit<HistoryPart, "first">): Buffer {
  const body = Buffer.allocUnsafe(referencesAt + references.length * referenceBytes);
  body.writeUInt32LE(count);
  body[4] = Number(isSliced);
  for (const [index, reference] of references.entries())
    writeReference(body, referencesAt + index * referenceBytes, reference);
  return body;
}
