/**
 * Session records, by their place in the session. A record's row has no room for a flag, so
 * references have a second table (feature level 3). Both have the keys of `placed-rows.ts`.
 *
 *     body in the first table     the record
 *     body in the second table    summary, reference
 *
 * The summary is the part of a record that apply may need. It is empty unless the session is a run.
 * The failed attempts of a run are in `error-rows.ts`.
 */
import { assert, must } from "../../base/assert.ts";
import type { State } from "../../state/state.ts";
import {
  type Reference,
  type ReferringTable,
  type Value,
  atEndIf,
  isReference,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "../../values/reference.ts";
import type { MachineContext } from "../notices.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import type { ErrorRows } from "./error-rows.ts";
import { hasError } from "./event-summary.ts";
import { PlacedRows } from "./placed-rows.ts";
import { sessionIdText } from "./session-id.ts";

const tableId = 8;
const missing = "a record of a session is missing";
const noSummary: Buffer = Buffer.alloc(0);

export const sessionReferences: ReferringTable = {
  id: 44,
  eachReference: atEndIf(() => true),
  itemOf: ({ key }) => itemOfSession(key.readDoubleLE()),
};

export function itemOfSession(number: number): string {
  return `session or run ${sessionIdText(number, "…")}`;
}

export class SessionRecords {
  /** Absent for pending signals. */
  errors: ErrorRows | undefined;
  readonly #context: MachineContext;
  readonly #inline: PlacedRows;
  readonly #references: PlacedRows;

  /** `session-notes.ts` passes its own tables, for the pending signals. */
  constructor(
    state: State,
    context: MachineContext,
    inline = new PlacedRows(state, tableId),
    referring = sessionReferences,
  ) {
    this.#context = context;
    this.#inline = inline;
    this.#references = new PlacedRows(state, referring.id);
  }

  slots(ofSession: SlotByNumber): TableSlots[] {
    return [this.#inline.slots(ofSession), this.#references.slots(ofSession)];
  }

  /** A record stays in its row if `summaryOf` returns `undefined`. */
  put(
    session: number,
    place: number,
    record: Value,
    summaryOf?: (record: Buffer) => Buffer | undefined,
  ): void {
    const { values } = this.#context;
    const isEvent = summaryOf !== undefined && place > 0 && !isReference(record);
    if (isEvent && hasError(record) && this.errors?.maybePut(session, place, record)) return;
    const needsSummary =
      summaryOf !== undefined && record.length >= values.minBytes && !isReference(record);
    const summary = needsSummary ? summaryOf(record) : noSummary;
    const value = summary === undefined ? record : values.toStore(record);
    if (!isReference(value)) {
      this.#references.maybeRemove(session, place);
      return this.#inline.put(session, place, value);
    }
    const { length } = must(summary);
    const body = Buffer.concat([must(summary)], length + referenceBytes);
    writeReference(body, length, value);
    this.#inline.maybeRemove(session, place);
    this.#references.put(session, place, body);
  }

  get(session: number, place: number): Value {
    return this.reference(session, place) ?? this.summary(session, place);
  }

  /** `undefined` for a record that is in its row. */
  reference(session: number, place: number): Reference | undefined {
    const body = this.#references.get(session, place);
    return body && referenceBefore(body, body.length);
  }

  /** Copies the records from 0 to `count` - 1 into an answer. */
  read(session: number, count: number, noun: "session" | "run", id: string): Buffer[] {
    const records: Buffer[] = [];
    for (let place = 0; place < count; place++)
      records.push(this.#context.answers.copy(this.get(session, place), noun, id));
    return records;
  }

  /** The same records for apply, without copies: of a referenced one, only its summary. */
  summaries(session: number, count: number): Buffer[] {
    return Array.from({ length: count }, (_, place) => this.summary(session, place));
  }

  summary(session: number, place: number): Buffer {
    return (
      this.#inline.get(session, place) ??
      this.errors?.get(session, place) ??
      must(this.#references.get(session, place), missing).subarray(0, -referenceBytes)
    );
  }

  /** Drops the records from `from` to `count` - 1. */
  drop(session: number, from: number, count: number): void {
    for (let place = from; place < count; place++)
      assert(
        this.#inline.maybeRemove(session, place) ||
          this.#references.maybeRemove(session, place) ||
          this.errors?.maybeRemove(session, place) === true,
        missing,
      );
  }
}
