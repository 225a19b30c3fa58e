/**
 * Notes beside a session, in rows of their own: a session without them costs nothing more.
 *
 *     key of a row     f64 number of the session, u32 place
 *     place 0          its traceparent, as text
 *           1          the reason of its last failure, as text
 *           2          it was signalled while active: u32 records that wait, u32 their bytes
 *           3 …        those records
 */
import { must } from "../../base/assert.ts";
import type { State } from "../../state/state.ts";
import { SessionRecords } from "./session-records.ts";

const tableId = 20;
const places = { traceparent: 0, reason: 1, signals: 2, firstRecord: 3 } as const;

type TextNote = "traceparent" | "reason";

export interface RecordsSize {
  readonly recordsCount: number;
  readonly bytes: number;
}

const nothing: RecordsSize = { recordsCount: 0, bytes: 0 };

export class SessionNotes {
  readonly #rows: SessionRecords;

  constructor(state: State) {
    this.#rows = new SessionRecords(state, tableId);
  }

  text(session: number, note: TextNote): string | undefined {
    return this.#rows.get(session, places[note])?.toString("utf8");
  }

  /** An empty text removes the note. */
  setText(session: number, note: TextNote, text: string): void {
    if (text === "") this.#rows.maybeRemove(session, places[note]);
    else this.#rows.put(session, places[note], Buffer.from(text));
  }

  /** Records of signals that wait for the session to leave its owner's hands. */
  waiting(session: number): RecordsSize {
    const row = this.#rows.get(session, places.signals);
    if (row === undefined) return nothing;
    return { recordsCount: row.readUInt32LE(0), bytes: row.readUInt32LE(4) };
  }

  addSignal(session: number, record: Buffer | undefined): void {
    const { recordsCount, bytes } = this.waiting(session);
    if (record !== undefined) this.#rows.put(session, places.firstRecord + recordsCount, record);
    const row = Buffer.alloc(8);
    row.writeUInt32LE(recordsCount + (record === undefined ? 0 : 1), 0);
    row.writeUInt32LE(bytes + (record?.length ?? 0), 4);
    this.#rows.put(session, places.signals, row);
  }

  /** Removes the signals and returns their records; `undefined`: there was no signal. */
  takeSignals(session: number): Buffer[] | undefined {
    const { recordsCount } = this.waiting(session);
    if (!this.#rows.maybeRemove(session, places.signals)) return undefined;
    const records = Array.from({ length: recordsCount }, (_, i) =>
      must(this.#rows.get(session, places.firstRecord + i)),
    );
    this.#rows.drop(session, places.firstRecord, places.firstRecord + recordsCount);
    return records;
  }

  dropAll(session: number): void {
    this.setText(session, "traceparent", "");
    this.setText(session, "reason", "");
    this.takeSignals(session);
  }
}
