/** The changes in the life of one session. `sessions.ts` reads operations and checks the epoch. */
import { limits } from "../../base/limits.ts";
import type { DeliveredSession, RequestOf } from "../../protocol/requests.ts";
import type { Moment } from "../machine.ts";
import type { ErrorOutcome, SessionOutcome, SessionStatus } from "../outcome.ts";
import { type Owner, detached } from "../owner.ts";
import { dueAfter, kindDelayMs, asKindSays, notHandled } from "./repeat-time.ts";
import { sessionIdText } from "./session-id.ts";
import type { RecordsSize } from "./session-notes.ts";
import type { SessionTables } from "./session-read.ts";
import {
  kindClosed,
  noKind,
  notDead,
  signalled,
  tooLong,
  tooManyRecords,
} from "./session-refusals.ts";
import type { SessionRow } from "./session-row.ts";

export interface Opening {
  readonly kind: string;
  readonly tag: string;
  readonly data?: Buffer | undefined;
  /** Default: nobody. */
  readonly owner?: Owner;
  /** With it the session begins stored, and is due after this time. */
  readonly afterMs?: number | undefined;
  readonly traceparent?: string;
}

/** The body of the operation `turn`. */
export interface Turn {
  readonly records: readonly Buffer[];
  readonly replaces: boolean;
  readonly next: NonNullable<RequestOf<"session.turn">["next"]>;
  readonly afterMs: number;
  readonly reason: string;
  /** Signals that the owner has seen; Infinity if it does not say. */
  readonly seen: number;
}

type Result = SessionOutcome | ErrorOutcome;

export class SessionLife {
  readonly #tables: SessionTables;

  constructor(tables: SessionTables) {
    this.#tables = tables;
  }

  open(opening: Opening, moment: Moment): Result {
    const { kinds, records, notes } = this.#tables;
    const { tag, data, afterMs, owner = detached, traceparent = "" } = opening;
    const kind = kinds.forNew(opening.kind);
    if (kind === undefined) return noKind(opening.kind);
    if (kind.closed) return kindClosed(opening.kind);
    const bytes = data?.length ?? 0;
    if (bytes > kind.maxBytes) return tooLong("a new session", bytes, kind);
    const { number, timestamp } = moment;
    if (data !== undefined) records.put(number, 0, data);
    notes.setText(number, "traceparent", traceparent);
    this.#count("added", kind.number);
    return this.#put("created", {
      number,
      epoch: number,
      dueAtMs: afterMs === undefined ? timestamp + kind.silenceMs : dueAfter(moment, afterMs),
      openedAtMs: timestamp,
      kind: kind.number,
      repeats: 0,
      recordsCount: data === undefined ? 0 : 1,
      bytes,
      state: afterMs === undefined ? "active" : "stored",
      tag,
      owner,
    });
  }

  append(session: SessionRow, record: Buffer, moment: Moment): Result {
    return (
      this.#overflow(session, session, [record]) ??
      this.#put("appended", this.#withRecord(this.#alive(session, moment), record))
    );
  }

  replace(session: SessionRow, record: Buffer, moment: Moment): Result {
    const emptied = { ...this.#alive(session, moment), recordsCount: 0, bytes: 0 };
    const refusal = this.#overflow(session, emptied, [record]);
    if (refusal !== undefined) return refusal;
    this.#tables.records.drop(session.number, 1, session.recordsCount);
    return this.#put("replaced", this.#withRecord(emptied, record));
  }

  touch(session: SessionRow, moment: Moment): SessionOutcome {
    return this.#put("touched", this.#alive(session, moment));
  }

  /** Its owner has done its work. */
  finish(session: SessionRow): SessionOutcome {
    this.#count("done", session.kind);
    return this.delete(session);
  }

  /** With `keepsRecords` the caller takes the records over, and must drop them later. */
  delete(session: SessionRow, { keepsRecords = false } = {}): SessionOutcome {
    const { records, notes, rows } = this.#tables;
    if (!keepsRecords) records.drop(session.number, 0, session.recordsCount);
    notes.dropAll(session.number);
    rows.remove(session.number);
    return outcomeOf("deleted", { ...session, dueAtMs: 0, recordsCount: 0, bytes: 0 });
  }

  /** Anybody removes it. */
  remove(session: SessionRow): void {
    const { owner, epoch } = session;
    this.#tables.context.notices.add(owner, { type: "removed", session: idOf(session), epoch });
    this.delete(session);
  }

  /** Adds all records or none, and then holds, stores or deletes the session. */
  turn(session: SessionRow, turn: Turn, moment: Moment): Result {
    const { records, notes } = this.#tables;
    const { number } = session;
    const waiting = notes.waiting(number).recordsCount;
    if (waiting > turn.seen) return signalled(session, waiting, turn.seen);
    if (turn.next === "delete") return this.finish(session);
    let written = turn.replaces ? { ...session, recordsCount: 0, bytes: 0 } : session;
    if (turn.records.length > 0) {
      const refusal = this.#overflow(session, written, turn.records);
      if (refusal !== undefined) return refusal;
      // Progress: of all its deliveries, only the present one still counts.
      written = { ...written, repeats: Math.min(session.repeats, 1) };
      notes.setFailures(number, 0);
    }
    if (turn.replaces) records.drop(number, 0, session.recordsCount);
    written = this.#withRecords(written, turn.records);
    if (turn.next === "hold") return this.#put("appended", this.#alive(written, moment));
    if (turn.next === "release") return this.release(written, moment, turn.afterMs);
    if (turn.next !== "sleep") this.#count("failed", session.kind);
    notes.setText(number, "reason", turn.reason);
    notes.setFailures(number, turn.next === "retry" ? notes.failures(number) + 1 : 0);
    const dueAtMs = moment.timestamp + turn.afterMs;
    if (turn.next === "retry") return this.#leave(written, dueAtMs, moment);
    if (turn.next === "sleep") return this.#leave({ ...written, repeats: 0 }, dueAtMs, moment);
    const dead = this.#withRecords(written, notes.takeSignals(number) ?? []);
    return this.#die({ ...dead, epoch: moment.number, owner: detached });
  }

  /** It is stored, and its delivery does not count. */
  release(session: SessionRow, moment: Moment, afterMs = 0): SessionOutcome {
    const repeats = Math.max(0, session.repeats - 1);
    return this.#leave({ ...session, repeats }, moment.timestamp + afterMs, moment);
  }

  /** Its owner puts it off. `reason` replaces the last one; it is empty if nothing failed. */
  store(session: SessionRow, afterMs: number, reason: string, moment: Moment): SessionOutcome {
    if (afterMs === notHandled) return this.release(session, moment);
    this.#tables.notes.setText(session.number, "reason", reason);
    if (reason === "") this.#tables.notes.setFailures(session.number, 0);
    else this.#count("failed", session.kind);
    return this.putOff(session, afterMs, moment);
  }

  /** Out of its owner's hands for `afterMs`, which may be {@link asKindSays}; or it is dead. */
  putOff(session: SessionRow, afterMs: number, moment: Moment, cause?: string): SessionOutcome {
    const kind = this.#tables.kinds.of(session.kind);
    const delayMs = afterMs === asKindSays ? kindDelayMs(kind, moment, session.number) : afterMs;
    if (cause !== undefined) this.#count("failed", session.kind);
    const outcome = this.#leave(session, dueAfter(moment, delayMs), moment, cause);
    if (outcome.status === "dead" && this.#tables.kinds.isWorkflow(session.kind))
      this.#tables.runs().died(session.number, moment);
    return outcome;
  }

  /**
   * Wakes a stored session. An active one keeps the signal until it is put off, so that its owner
   * can neither sleep through the signal nor replace a record that it has not seen.
   */
  signal(session: SessionRow, record: Buffer | undefined, moment: Moment): Result {
    const refusal = record && this.#overflow(session, session, [record]);
    if (refusal !== undefined) return refusal;
    if (session.state === "active") {
      const { notes, context } = this.#tables;
      const { number, owner, epoch } = session;
      const atMs = moment.timestamp;
      const index = notes.waiting(number).recordsCount;
      notes.addSignal(number, record, context.level() >= 2 ? atMs : undefined);
      if (record !== undefined) {
        const signal = { index, record: Buffer.from(record), atMs };
        context.notices.add(owner, { type: "signalled", session: idOf(session), epoch, ...signal });
      }
      return outcomeOf("touched", session);
    }
    // A session that is already due keeps its place.
    const dueAtMs = Math.min(session.dueAtMs, moment.timestamp);
    return this.#wake(session, record === undefined ? [] : [record], dueAtMs);
  }

  revive(session: SessionRow, moment: Moment): Result {
    if (session.state !== "dead") return notDead(session);
    return this.#wake({ ...session, epoch: moment.number }, [], moment.timestamp);
  }

  deliver(session: SessionRow, owner: Owner, moment: Moment): DeliveredSession {
    const { kinds, rows, records, notes, runs } = this.#tables;
    const kind = kinds.of(session.kind);
    const repeats = session.repeats + 1;
    const epoch = moment.number;
    const dueAtMs = moment.timestamp + kind.silenceMs;
    rows.put({ ...session, state: "active", owner, epoch, dueAtMs, repeats });
    const traceparent = notes.text(session.number, "traceparent");
    const failures = notes.failures(session.number);
    return {
      session: idOf(session),
      epoch,
      kind: kind.name,
      repeats,
      createdAtMs: session.openedAtMs,
      records: records.read(session.number, session.recordsCount),
      ...(traceparent === undefined ? {} : { traceparent }),
      ...(failures === 0 ? {} : { failures }),
      ...(kinds.isWorkflow(kind.number) && { run: runs().delivered(session.number, moment) }),
    };
  }

  /** Ends a delivery. A waiting signal wakes the session; at its repeat limit it dies instead. */
  #leave(session: SessionRow, dueAtMs: number, moment: Moment, cause?: string): SessionOutcome {
    const { maxRepeats } = this.#tables.kinds.of(session.kind);
    const away = { ...session, epoch: moment.number, owner: detached };
    const signals = this.#tables.notes.takeSignals(session.number);
    if (signals !== undefined) return this.#wake(away, signals, moment.timestamp);
    if (maxRepeats > 0 && session.repeats >= maxRepeats) return this.#die(away, cause);
    return this.#put("stored", { ...away, state: "stored", dueAtMs });
  }

  /** From feature level 2 on, a dead session always has a last error. */
  #die(session: SessionRow, cause?: string): SessionOutcome {
    const { notes, context } = this.#tables;
    if (context.level() >= 2) {
      const otherwise = `it was given up after ${session.repeats} deliveries`;
      const reason = cause ?? notes.text(session.number, "reason") ?? otherwise;
      notes.setText(session.number, "reason", reason);
    }
    return this.#put("dead", { ...session, state: "dead", dueAtMs: 0 });
  }

  /** Stored with more records, and with its repeats counted anew. */
  #wake(session: SessionRow, records: readonly Buffer[], dueAtMs: number): SessionOutcome {
    const longer = this.#withRecords(session, records);
    this.#tables.notes.setFailures(session.number, 0);
    return this.#put("stored", { ...longer, state: "stored", dueAtMs, repeats: 0 });
  }

  /** The refusal if records have no room beside those that are `kept` and those of signals. */
  #overflow(
    session: SessionRow,
    kept: RecordsSize,
    added: readonly Buffer[],
  ): ErrorOutcome | undefined {
    const kind = this.#tables.kinds.of(session.kind);
    const waiting = this.#tables.notes.waiting(session.number);
    const bytes = added.reduce((sum, { length }) => sum + length, kept.bytes + waiting.bytes);
    if (bytes > kind.maxBytes) return tooLong(`session ${idOf(session)}`, bytes, kind);
    const recordsCount = kept.recordsCount + waiting.recordsCount;
    const maxCount = this.#tables.kinds.isWorkflow(kind.number)
      ? limits.historyRecordsMaxCount + limits.historyReserveCount
      : limits.sessionRecordsMaxCount;
    if (recordsCount + added.length <= maxCount) return undefined;
    return tooManyRecords({ ...session, recordsCount }, maxCount);
  }

  #withRecords(session: SessionRow, records: readonly Buffer[]): SessionRow {
    return records.reduce((each, record) => this.#withRecord(each, record), session);
  }

  #withRecord(session: SessionRow, record: Buffer): SessionRow {
    const { number, recordsCount, bytes } = session;
    this.#tables.records.put(number, recordsCount, record);
    return { ...session, recordsCount: recordsCount + 1, bytes: bytes + record.length };
  }

  /** Its silence begins anew. */
  #alive(session: SessionRow, moment: Moment): SessionRow {
    const { silenceMs } = this.#tables.kinds.of(session.kind);
    return { ...session, dueAtMs: moment.timestamp + silenceMs };
  }

  #count(event: "added" | "done" | "failed", kind: number): void {
    if (!this.#tables.kinds.isWorkflow(kind)) this.#tables.context.work.sessions[event]++;
  }

  #put(status: SessionStatus, session: SessionRow): SessionOutcome {
    this.#tables.rows.put(session);
    return outcomeOf(status, session);
  }
}

function outcomeOf(status: SessionStatus, session: SessionRow): SessionOutcome {
  const { epoch, dueAtMs, recordsCount, bytes } = session;
  return { kind: "session", status, session: idOf(session), epoch, dueAtMs, recordsCount, bytes };
}

function idOf({ number, tag }: SessionRow): string {
  return sessionIdText(number, tag);
}
