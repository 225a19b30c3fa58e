/** The state transitions of a session. `sessions.ts` decodes operations and checks the epoch. */
import { limits } from "../../base/limits.ts";
import { backoffDelayMs, defaultBackoff } from "../../base/time/backoff-range.ts";
import { historyCapacity } from "../../protocol/history-limits.ts";
import { workerStopped } from "../../protocol/reason.ts";
import type { DeliveredSession, RequestOf } from "../../protocol/verbs/requests.ts";
import type { Value } from "../../values/reference.ts";
import { jitterOf } from "../jitter.ts";
import { doubledLeaseMs } from "../lease-length.ts";
import type { Moment } from "../machine.ts";
import type { ErrorOutcome, SessionOutcome, SessionStatus } from "../outcome.ts";
import { type Owner, detached, isCrashReservation, isDetached, isReservation } from "../owner.ts";
import { supports } from "../rule-levels.ts";
import { eventSummary } from "./event-summary.ts";
import { countingRecord, tailOf } from "./history-parts.ts";
import { laneName } from "./lanes.ts";
import { dueAfter, kindDelayMs, useKindDelay, notHandled } from "./repeat-time.ts";
import { sessionIdText } from "./session-id.ts";
import {
  type SessionLoss,
  countLoss,
  hasOnlyOneLoss,
  isSuspect,
  runsOnce,
} from "./session-losses.ts";
import type { RecordsSize } from "./session-notes.ts";
import type { SessionTables } from "./session-read.ts";
import {
  kindClosed,
  noKind,
  notDead,
  signalled,
  tooLong,
  tooManyRecords,
} from "./session-errors.ts";
import type { SessionRow } from "./session-row.ts";

export interface SessionOpening {
  readonly kind: string;
  readonly tag: string;
  readonly data?: Buffer | undefined;
  /** By default the session is detached. */
  readonly owner?: Owner;
  /** If set, the session starts in the stored state, and is due after this delay. */
  readonly afterMs?: number | undefined;
  readonly traceparent?: string;
  readonly lane?: number;
  readonly isFavoured?: boolean;
}

/** The `afterMs` of a retry that was given none. Below feature level 6 it has the effect of 0. */
export const afterBackoff = -0;

/** The body of a `turn` operation. */
export interface Turn {
  readonly records: readonly Buffer[];
  readonly replaces: boolean;
  readonly next: NonNullable<RequestOf<"session.turn">["next"]>;
  readonly afterMs: number;
  readonly reason: string;
  readonly stack?: string;
  /** The number of signals that the owner has seen, or Infinity if it did not specify one. */
  readonly seen: number;
}

interface Taker {
  readonly owner: Owner;
  readonly isolates: boolean;
  /** A delivery that a loss would make dead is provisional until it begins. */
  readonly confirms: boolean;
  /** See `history-parts.ts`. */
  readonly takesTails: boolean;
}

type Result = SessionOutcome | ErrorOutcome;

export class SessionLifecycle {
  readonly #tables: SessionTables;

  constructor(tables: SessionTables) {
    this.#tables = tables;
  }

  open(opening: SessionOpening, moment: Moment): Result {
    const { kinds, records, notes } = this.#tables;
    const { tag, data, afterMs, owner = detached, traceparent = "" } = opening;
    const kind = kinds.forNew(opening.kind);
    if (kind === undefined) return noKind(opening.kind);
    if (kind.closed) return kindClosed(opening.kind);
    const bytes = data?.length ?? 0;
    if (bytes > kind.maxBytes) return tooLong("a new session", bytes, kind);
    const { number, timestamp } = moment;
    if (data !== undefined) records.put(number, 0, data, this.#summarizerOf(kind.number));
    notes.setText(number, "traceparent", traceparent);
    this.#count("added", kind.number);
    const empty: SessionRow = {
      number,
      epoch: number,
      dueAtMs: afterMs === undefined ? timestamp + kind.silenceMs : dueAfter(moment, afterMs),
      openedAtMs: timestamp,
      kind: kind.number,
      repeats: 0,
      recordsCount: 0,
      bytes: 0,
      checksum: 0,
      state: afterMs === undefined ? "active" : "stored",
      lane: opening.lane ?? 0,
      isFavoured: opening.isFavoured ?? false,
      tag,
      owner,
    };
    return this.#put("created", data ? countingRecord(this.#tables, empty, data) : empty);
  }

  append(session: SessionRow, record: Buffer, moment: Moment): Result {
    return (
      this.#overflow(session, session, [record]) ??
      this.#put("appended", this.#withRecord(this.#touched(session, moment), record))
    );
  }

  replace(session: SessionRow, record: Buffer, moment: Moment): Result {
    const emptied = { ...this.#touched(session, moment), recordsCount: 0, bytes: 0 };
    const refusal = this.#overflow(session, emptied, [record]);
    if (refusal !== undefined) return refusal;
    this.#tables.records.drop(session.number, 1, session.recordsCount);
    return this.#put("replaced", this.#withRecord(emptied, record));
  }

  touch(session: SessionRow, moment: Moment): SessionOutcome {
    return this.#put("touched", this.#touched(session, moment));
  }

  /** Deletes a session that its owner has completed. */
  finish(session: SessionRow): SessionOutcome {
    this.#count("done", session.kind);
    this.#succeeded(session);
    return this.delete(session);
  }

  /** With `keepsRecords`, the records remain, and the caller must drop them later. */
  delete(session: SessionRow, { keepsRecords = false } = {}): SessionOutcome {
    const { records, notes, rows, pacing } = this.#tables;
    pacing.ended(session);
    if (!keepsRecords) records.drop(session.number, 0, session.recordsCount);
    notes.dropAll(session.number);
    rows.remove(session.number);
    return outcomeOf("deleted", { ...session, dueAtMs: 0, recordsCount: 0, bytes: 0 });
  }

  /** Removes a session at the request of any client, and notifies its owner. */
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
      // The session made progress, so only the current delivery counts towards its repeat limit.
      written = { ...written, repeats: Math.min(session.repeats, 1) };
      notes.setFailures(number, 0);
    }
    if (turn.replaces) records.drop(number, 0, session.recordsCount);
    written = this.#withRecords(written, turn.records);
    if (turn.next === "sleep") notes.forgetLosses(number);
    else if (turn.next === "retry" || turn.records.length > 0) notes.interruptLosses(number);
    if (turn.next === "hold") return this.#put("appended", this.#touched(written, moment));
    if (turn.next === "release") return this.release(written, moment, turn.afterMs);
    if (turn.next === "sleep") this.#succeeded(session);
    else {
      const delayMs = this.#failed(written, turn.next === "dead", moment);
      if (delayMs !== undefined)
        return this.release(written, moment, Math.max(delayMs, turn.afterMs));
    }
    notes.setLastError(number, turn.reason, turn.stack);
    notes.setFailures(number, turn.next === "retry" ? notes.failures(number) + 1 : 0);
    const afterMs =
      Object.is(turn.afterMs, afterBackoff) &&
      supports(this.#tables.context.level(), "defaultBackoff")
        ? backoffDelayMs(defaultBackoff, notes.failures(number), jitterOf(moment, number))
        : turn.afterMs;
    const dueAtMs = moment.timestamp + afterMs;
    if (turn.next === "retry") return this.#endDelivery(written, dueAtMs, moment);
    if (turn.next === "sleep")
      return this.#endDelivery({ ...written, repeats: 0 }, dueAtMs, moment);
    const dead = this.#withRecords(written, notes.takeSignals(number) ?? []);
    return this.#die({ ...dead, epoch: moment.number, owner: detached });
  }

  /** Makes a held session dead, because one of its records cannot be read. */
  failDamaged(session: SessionRow, reason: string, moment: Moment): void {
    const { kinds, runs } = this.#tables;
    this.turn(
      session,
      { records: [], replaces: false, next: "dead", afterMs: 0, reason, seen: Infinity },
      moment,
    );
    if (kinds.isWorkflow(session.kind)) runs().died(session.number, moment, reason);
  }

  /** Stores the session without counting its delivery. */
  release(session: SessionRow, moment: Moment, afterMs = 0): SessionOutcome {
    const repeats = Math.max(0, session.repeats - 1);
    return this.#endDelivery({ ...session, repeats }, moment.timestamp + afterMs, moment);
  }

  /** Stores a session for its owner. `reason` replaces the last error; empty if nothing failed. */
  store(session: SessionRow, afterMs: number, reason: string, moment: Moment): SessionOutcome {
    if (afterMs === notHandled) return this.release(session, moment);
    const { notes, kinds } = this.#tables;
    notes.interruptLosses(session.number);
    if (reason === "") {
      notes.setFailures(session.number, 0);
      this.#succeeded(session);
    } else {
      const delayMs = this.#failed(session, false, moment);
      const askedMs = afterMs === useKindDelay ? kinds.of(session.kind).delayMs : afterMs;
      if (delayMs !== undefined) return this.release(session, moment, Math.max(delayMs, askedMs));
    }
    notes.setLastError(session.number, reason);
    return this.#postpone(session, afterMs, moment);
  }

  /** Ends a delivery whose silence timeout has passed. */
  expire(session: SessionRow, moment: Moment): void {
    const { context, notes } = this.#tables;
    const { number, owner } = session;
    if (!supports(context.level(), "lateResults")) return this.lose(session, "silence", moment);
    if (isCrashReservation(owner)) return this.lose(session, "disconnection", moment);
    if (!isDetached(owner)) context.notices.add(owner, { type: "late" });
    notes.countExpiry(number);
    this.lose(session, "silence", moment);
  }

  /** Ends a delivery whose owner is gone. A provisional one does not count. */
  lose(session: SessionRow, loss: SessionLoss, moment: Moment): void {
    const { notes } = this.#tables;
    this.#noteLapse(session, loss === "silence" ? session.owner : detached, moment);
    if (notes.maybeEndProvisional(session.number)) {
      if (hasOnlyOneLoss(this.#tables, session)) notes.setLosses(session.number, 2);
      return void this.release(session, moment);
    }
    this.#noteInterruption(session);
    const cause = countLoss(this.#tables, session, loss);
    this.#postpone(session, loss === "silence" ? useKindDelay : 0, moment, cause);
  }

  /** Ends a delivery whose owner or node has stopped in order. */
  interrupt(session: SessionRow, moment: Moment): void {
    this.#noteInterruption(session);
    if (runsOnce(this.#tables, session) && !this.#tables.notes.isProvisional(session.number))
      return void this.#postpone(session, 0, moment, workerStopped);
    if (isReservation(session.owner)) this.#noteLapse(session, detached, moment);
    this.release(session, moment);
  }

  /**
   * Returns the session if it is held with this epoch, perhaps again. A delivery that the node has
   * ended can be resumed until anything else happens to the session.
   */
  heldOrResumed(session: SessionRow, epoch: number, moment: Moment): SessionRow | undefined {
    if (session.state === "active") return session.epoch === epoch ? session : undefined;
    const { notes, rows } = this.#tables;
    const lapsed = notes.lapsed(session.number);
    if (lapsed?.epoch !== epoch || lapsed.storedEpoch !== session.epoch) return undefined;
    if (session.state !== "stored") return undefined;
    const { owner, repeats } = lapsed;
    notes.setLapsed(session.number, undefined);
    notes.setLosses(session.number, lapsed.losses);
    const resumed = this.#touched({ ...session, state: "active", epoch, owner, repeats }, moment);
    rows.put(resumed);
    return resumed;
  }

  #noteInterruption({ kind, number }: SessionRow): void {
    if (this.#tables.kinds.isWorkflow(kind)) this.#tables.runs().interrupted(number);
  }

  /** Call it before the delivery ends. `owner` holds the session if the delivery is resumed. */
  #noteLapse({ number, epoch, repeats }: SessionRow, owner: Owner, moment: Moment): void {
    const { context, notes } = this.#tables;
    if (!supports(context.level(), "lateResults")) return;
    const losses = notes.losses(number);
    notes.setLapsed(number, { epoch, owner, repeats, losses, storedEpoch: moment.number });
  }

  /** Postpones the session by `afterMs` (or {@link useKindDelay}). It dies at its repeat limit. */
  #postpone(session: SessionRow, afterMs: number, moment: Moment, cause?: string): SessionOutcome {
    const kind = this.#tables.kinds.of(session.kind);
    const delayMs = afterMs === useKindDelay ? kindDelayMs(kind, moment, session.number) : afterMs;
    if (cause !== undefined) this.#count("failed", session.kind);
    const outcome = this.#endDelivery(session, dueAfter(moment, delayMs), moment, cause);
    if (outcome.status === "dead" && this.#tables.kinds.isWorkflow(session.kind))
      this.#tables.runs().died(session.number, moment);
    return outcome;
  }

  /**
   * Wakes a stored session. For an active session, the signal stays pending until the session is
   * stored. The owner can therefore neither sleep through a signal nor replace a record it has not
   * seen.
   */
  signal(session: SessionRow, record: Buffer | undefined, moment: Moment): Result {
    const refusal = record && this.#overflow(session, session, [record]);
    if (refusal !== undefined) return refusal;
    if (session.state === "active") {
      const { notes, context } = this.#tables;
      const { number, owner, epoch } = session;
      const atMs = moment.timestamp;
      const index = notes.waiting(number).recordsCount;
      notes.addSignal(number, record, supports(context.level(), "signalTimes") ? atMs : undefined);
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

  deliver(
    session: SessionRow,
    { owner, isolates, confirms, takesTails }: Taker,
    moment: Moment,
  ): DeliveredSession {
    const { kinds, rows, records, notes, runs } = this.#tables;
    const kind = kinds.of(session.kind);
    const repeats = session.repeats + 1;
    const epoch = moment.number;
    const silenceMs = this.#silenceMsOf(session);
    const dueAtMs = moment.timestamp + silenceMs;
    const active: SessionRow = { ...session, state: "active", owner, epoch, dueAtMs, repeats };
    rows.put(active);
    notes.setLapsed(session.number, undefined);
    const traceparent = notes.text(session.number, "traceparent");
    const failures = notes.failures(session.number);
    const id = idOf(session);
    const isAtRisk = isSuspect(this.#tables, session);
    const isLast = kind.maxRepeats > 0 && repeats >= kind.maxRepeats;
    const awaitsBegin = confirms && isLast && !(isAtRisk && isolates);
    const provisional = awaitsBegin || (isAtRisk && isolates);
    const alone = isAtRisk && !(isolates && hasOnlyOneLoss(this.#tables, session));
    if (provisional) notes.markProvisional(session.number);
    const { recordsCount: count, checksum } = session;
    const isTail = takesTails && count > limits.historyShortCount;
    const run = kinds.isWorkflow(kind.number) && runs().delivered(session.number, moment);
    return {
      session: id,
      epoch,
      kind: kind.name,
      repeats,
      createdAtMs: session.openedAtMs,
      records: isTail
        ? tailOf(this.#tables, session)
        : records.read(session.number, count, "session", id),
      ...(traceparent === undefined ? {} : { traceparent }),
      ...(failures === 0 ? {} : { failures }),
      ...(run && { run: isTail ? { ...run, history: { count, checksum } } : run }),
      ...(supports(this.#tables.context.level(), "deliveredSettings") && {
        silenceMs,
        ...(run && { maxBytes: kind.maxBytes - limits.historyReserveBytes }),
      }),
      ...(alone && { alone }),
      ...(provisional && { provisional }),
      ...(runsOnce(this.#tables, active) && { once: true }),
      ...(awaitsBegin && { awaitsBegin }),
      ...(confirms && { silenceEndsAtMs: dueAtMs }),
    };
  }

  /** Ends a delivery. A pending signal wakes the session; otherwise it dies at its repeat limit. */
  #endDelivery(
    session: SessionRow,
    dueAtMs: number,
    moment: Moment,
    cause?: string,
  ): SessionOutcome {
    const { maxRepeats } = this.#tables.kinds.of(session.kind);
    const unowned = { ...session, epoch: moment.number, owner: detached };
    this.#tables.notes.maybeEndProvisional(session.number);
    const signals = this.#tables.notes.takeSignals(session.number);
    if (signals !== undefined) return this.#wake(unowned, signals, moment.timestamp);
    if (maxRepeats > 0 && session.repeats >= maxRepeats) return this.#die(unowned, cause);
    return this.#put("stored", { ...unowned, state: "stored", dueAtMs });
  }

  /** From feature level 2 on, a dead session always has a last error. */
  #die(session: SessionRow, cause?: string): SessionOutcome {
    const { notes, context } = this.#tables;
    notes.forgetLosses(session.number);
    notes.maybeEndProvisional(session.number);
    if (supports(context.level(), "causeOfDeath")) {
      const defaultReason = `it was given up after ${session.repeats} deliveries`;
      if (cause !== undefined || notes.text(session.number, "reason") === undefined)
        notes.setLastError(session.number, cause ?? defaultReason);
    }
    return this.#put("dead", { ...session, state: "dead", dueAtMs: 0 });
  }

  /** Appends the records, stores the session, and resets its repeat and failure counts. */
  #wake(session: SessionRow, records: readonly Value[], dueAtMs: number): SessionOutcome {
    const longer = this.#withRecords(session, records);
    this.#tables.notes.setFailures(session.number, 0);
    // A late owner could delete the records, or sleep through the signal, without having seen it.
    this.#tables.notes.setLapsed(session.number, undefined);
    return this.#put("stored", { ...longer, state: "stored", dueAtMs, repeats: 0 });
  }

  /** Returns an error if `added`, `kept` and the pending signals together exceed a limit. */
  #overflow(
    session: SessionRow,
    kept: RecordsSize,
    added: readonly Buffer[],
  ): ErrorOutcome | undefined {
    const kind = this.#tables.kinds.of(session.kind);
    const waiting = this.#tables.notes.waiting(session.number);
    const bytes = added.reduce((sum, { length }) => sum + length, kept.bytes + waiting.bytes);
    const { count: maxCount, bytes: maxBytes } = this.#tables.kinds.isWorkflow(kind.number)
      ? historyCapacity(
          kind.maxBytes - limits.historyReserveBytes,
          laneName(session.lane).needsRules3,
        )
      : { count: limits.sessionRecordsMaxCount, bytes: kind.maxBytes };
    if (bytes > maxBytes) return tooLong(`session ${idOf(session)}`, bytes, { ...kind, maxBytes });
    const recordsCount = kept.recordsCount + waiting.recordsCount;
    if (recordsCount + added.length <= maxCount) return undefined;
    return tooManyRecords({ ...session, recordsCount }, maxCount);
  }

  #withRecords(session: SessionRow, records: readonly Value[]): SessionRow {
    return records.reduce((each, record) => this.#withRecord(each, record), session);
  }

  #withRecord(session: SessionRow, record: Value): SessionRow {
    const { number, recordsCount } = session;
    this.#tables.records.put(number, recordsCount, record, this.#summarizerOf(session.kind));
    return countingRecord(this.#tables, session, record);
  }

  #summarizerOf(kind: number): typeof eventSummary | undefined {
    return this.#tables.kinds.isWorkflow(kind) ? eventSummary : undefined;
  }

  /** Restarts the session's silence timeout. */
  #touched(session: SessionRow, moment: Moment): SessionRow {
    return { ...session, dueAtMs: moment.timestamp + this.#silenceMsOf(session) };
  }

  #silenceMsOf({ kind, number }: SessionRow): number {
    const { kinds, notes } = this.#tables;
    return doubledLeaseMs(kinds.of(kind).silenceMs, notes.expiries(number));
  }

  /** The turns of runs reach the breaker in `workflows/failed-attempts.ts`. */
  #succeeded({ kind, number }: SessionRow): void {
    const { breakers, kinds, notes } = this.#tables;
    if (breakers.count > 0 && !kinds.isWorkflow(kind))
      breakers.succeeded(kind, Number(notes.lastErrors.has(number)));
  }

  /** Returns a delay if the session is to go back uncounted, because its error would not fit. */
  #failed(
    { kind, number, repeats }: SessionRow,
    isFatal: boolean,
    moment: Moment,
  ): number | undefined {
    const { breakers, kinds, notes } = this.#tables;
    if (kinds.isWorkflow(kind)) return undefined;
    this.#count("failed", kind);
    const { maxRepeats } = kinds.of(kind);
    return breakers.failed(kind, moment.timestamp, {
      cost: 1,
      isRepeated: notes.text(number, "reason") !== undefined,
      isFinal: isFatal || (maxRepeats > 0 && repeats >= maxRepeats),
    });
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
