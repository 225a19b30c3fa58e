/**
 * Optional session data, kept in separate rows so that it costs nothing when absent.
 *
 *     key of a row     f64 number of the session, u32 place
 *     place 0          the traceparent, as text
 *           1          the reason for the last failure, as text
 *           2          signals received while active: u32 pending records, u32 their bytes
 *           3 …        those records, or their references as in session-records.ts
 *           65,527     empty: a delivery of the run has ended without a turn (feature level 6)
 *           65,528     the {@link LapsedDelivery}, as JSON (feature level 6)
 *           65,529     f64 silence timeouts since the last sleep (feature level 6)
 *           65,530     for a run: the attempts without a record, as JSON (feature level 4)
 *           65,531     empty: the current delivery is provisional (feature level 4)
 *           65,532     f64 consecutive losses, once there has been one (feature level 4)
 *           65,533     for a run: its running steps, as JSON (feature level 3)
 *           65,534     the stack of the last failure, as text (feature level 3)
 *           65,535     f64 consecutive deliveries that ended with a retry (feature level 2)
 *           65,536 …   f64 log time of each of those signals (feature level 2)
 *
 * From feature level 4 on, a new reason and stack go to `failure-rows.ts` instead.
 */
import type { WaitingSignal } from "../../protocol/verbs/requests.ts";
import type { State } from "../../state/state.ts";
import { type Value, ownedValue } from "../../values/reference.ts";
import { FailureRows } from "../failures/failure-rows.ts";
import type { MachineContext } from "../notices.ts";
import type { Owner } from "../owner.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { PlacedRows } from "./placed-rows.ts";
import { sessionIdText } from "./session-id.ts";
import { SessionRecords, sessionReferences } from "./session-records.ts";
import type { SessionRow } from "./session-row.ts";

const tableId = 20;
const failureTableIds = { rows: 53, samples: 54 };
export const signalReferences = { ...sessionReferences, id: 45 };
const places = {
  traceparent: 0,
  reason: 1,
  signals: 2,
  firstRecord: 3,
  interrupted: 0xfff7,
  lapsed: 0xfff8,
  expiries: 0xfff9,
  attempts: 0xfffa,
  provisional: 0xfffb,
  losses: 0xfffc,
  runningSteps: 0xfffd,
  stack: 0xfffe,
  failures: 0xffff,
  firstTime: 0x1_0000,
} as const;

type TextNote = "traceparent" | "reason" | "stack" | "runningSteps" | "attempts";

export interface RecordsSize {
  readonly recordsCount: number;
  readonly bytes: number;
}

/** What a late owner needs to resume its delivery. See `SessionLifecycle.heldOrResumed`. */
export interface LapsedDelivery {
  readonly epoch: number;
  readonly owner: Owner;
  readonly repeats: number;
  readonly losses: number | undefined;
  /** The epoch with which the session was stored. */
  readonly storedEpoch: number;
}

const noRecords: RecordsSize = { recordsCount: 0, bytes: 0 };

export class SessionNotes {
  readonly lastErrors: FailureRows;
  readonly #rows: PlacedRows;
  readonly #signals: SessionRecords;
  readonly #context: MachineContext;

  constructor(state: State, context: MachineContext) {
    this.#rows = new PlacedRows(state, tableId);
    this.#signals = new SessionRecords(state, context, this.#rows, signalReferences);
    this.#context = context;
    this.lastErrors = new FailureRows(state, failureTableIds, context);
  }

  slots(ofSession: SlotByNumber): TableSlots[] {
    return [...this.#signals.slots(ofSession), ...this.lastErrors.slots(ofSession)];
  }

  text(session: number, note: TextNote): string | undefined {
    const text = this.#rows.get(session, places[note])?.toString("utf8");
    if (note !== "reason" && note !== "stack") return text;
    return text ?? this.lastErrors.of(session)?.[0]?.[note];
  }

  /** An empty text removes the note. */
  setText(session: number, note: TextNote, text: string): void {
    if (text === "") this.#rows.maybeRemove(session, places[note]);
    else this.#rows.put(session, places[note], Buffer.from(text));
  }

  /** Replaces the last failure. An empty reason removes it. */
  setLastError(session: number, reason: string, stack = ""): void {
    const isShared = reason !== "" && supports(this.#context.level(), "sharedFailures");
    this.setText(session, "reason", isShared ? "" : reason);
    this.setText(session, "stack", isShared || reason === "" ? "" : stack);
    if (!isShared) return this.lastErrors.remove(session);
    this.lastErrors.put(session, [
      { delivery: 0, atMs: 0, reason, ...(stack !== "" && { stack }) },
    ]);
  }

  /** Returns the count and size of the signal records that are pending until the delivery ends. */
  waiting(session: number): RecordsSize {
    const row = this.#rows.get(session, places.signals);
    if (row === undefined) return noRecords;
    return { recordsCount: row.readUInt32LE(0), bytes: row.readUInt32LE(4) };
  }

  failures(session: number): number {
    return this.#number(session, places.failures) ?? 0;
  }

  setFailures(session: number, count: number): void {
    if (count === 0) this.#rows.maybeRemove(session, places.failures);
    else this.#putNumber(session, places.failures, count);
  }

  /** The consecutive losses; `undefined` if there has been none since the last sleep or death. */
  losses(session: number): number | undefined {
    return this.#number(session, places.losses);
  }

  setLosses(session: number, count: number | undefined): void {
    if (count === undefined) this.#rows.maybeRemove(session, places.losses);
    else this.#putNumber(session, places.losses, count);
  }

  /** An owner has survived its work on the session. */
  interruptLosses(session: number): void {
    if (this.losses(session) !== undefined) this.setLosses(session, 0);
  }

  /** See `lease-length.ts`. */
  expiries(session: number): number {
    return this.#number(session, places.expiries) ?? 0;
  }

  countExpiry(session: number): void {
    this.#putNumber(session, places.expiries, this.expiries(session) + 1);
  }

  /** After a sleep or a death, earlier losses say nothing about the next delivery. */
  forgetLosses(session: number): void {
    this.setLosses(session, undefined);
    this.setLapsed(session, undefined);
    this.#rows.maybeRemove(session, places.expiries);
  }

  lapsed(session: number): LapsedDelivery | undefined {
    const json = this.#rows.get(session, places.lapsed);
    return json && (JSON.parse(json.toString()) as LapsedDelivery);
  }

  setLapsed(session: number, lapsed: LapsedDelivery | undefined): void {
    if (lapsed === undefined) this.#rows.maybeRemove(session, places.lapsed);
    else this.#rows.put(session, places.lapsed, Buffer.from(JSON.stringify(lapsed)));
  }

  /** Whether a step of this run may have acted, and no worker has said so in its history yet. */
  wasInterrupted(session: number): boolean {
    return this.#rows.get(session, places.interrupted) !== undefined;
  }

  setInterrupted(session: number, wasInterrupted: boolean): void {
    if (wasInterrupted) this.#rows.put(session, places.interrupted, Buffer.alloc(0));
    else this.#rows.maybeRemove(session, places.interrupted);
  }

  markProvisional(session: number): void {
    this.#rows.put(session, places.provisional, Buffer.alloc(0));
  }

  isProvisional(session: number): boolean {
    return this.#rows.get(session, places.provisional) !== undefined;
  }

  /** Returns whether the delivery was provisional. */
  maybeEndProvisional(session: number): boolean {
    return this.#rows.maybeRemove(session, places.provisional);
  }

  /** Copies the pending signals into an answer. Those of feature level 1 get the session's time. */
  signals({ number, tag, openedAtMs }: SessionRow): WaitingSignal[] {
    return Array.from({ length: this.waiting(number).recordsCount }, (_, i) => ({
      record: this.#context.answers.copy(
        this.#signals.get(number, places.firstRecord + i),
        "session",
        sessionIdText(number, tag),
      ),
      atMs: this.#number(number, places.firstTime + i) ?? openedAtMs,
    }));
  }

  addSignal(session: number, record: Buffer | undefined, atMs: number | undefined): void {
    const { recordsCount, bytes } = this.waiting(session);
    if (record !== undefined) {
      this.#signals.put(session, places.firstRecord + recordsCount, record);
      if (atMs !== undefined) this.#putNumber(session, places.firstTime + recordsCount, atMs);
    }
    const row = Buffer.alloc(8);
    row.writeUInt32LE(recordsCount + (record === undefined ? 0 : 1), 0);
    row.writeUInt32LE(bytes + (record?.length ?? 0), 4);
    this.#rows.put(session, places.signals, row);
  }

  /** Removes the signals and returns their records, or `undefined` if there was no signal. */
  takeSignals(session: number): Value[] | undefined {
    const { recordsCount } = this.waiting(session);
    if (!this.#rows.maybeRemove(session, places.signals)) return undefined;
    const records = Array.from({ length: recordsCount }, (_, i) =>
      ownedValue(this.#signals.get(session, places.firstRecord + i)),
    );
    this.#signals.drop(session, places.firstRecord, places.firstRecord + recordsCount);
    for (let i = 0; i < recordsCount; i++) this.#rows.maybeRemove(session, places.firstTime + i);
    return records;
  }

  dropAll(session: number): void {
    this.setText(session, "traceparent", "");
    this.setText(session, "runningSteps", "");
    this.setText(session, "attempts", "");
    this.setInterrupted(session, false);
    this.setLastError(session, "");
    this.setFailures(session, 0);
    this.forgetLosses(session);
    this.maybeEndProvisional(session);
    this.takeSignals(session);
  }

  #number(session: number, place: number): number | undefined {
    return this.#rows.get(session, place)?.readDoubleLE();
  }

  #putNumber(session: number, place: number, value: number): void {
    const row = Buffer.alloc(8);
    row.writeDoubleLE(value);
    this.#rows.put(session, place, row);
  }
}
