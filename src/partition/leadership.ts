/**
 * The duties of a partition's leader: proposing digests, proposing `due` at the earliest deadline,
 * expiring request ids, and declaring nodes dead. A new object is created for each term as leader,
 * and its pending work ends with that term.
 */
import { limits } from "../base/limits.ts";
import type { Moment } from "../machines/machine.ts";
import { operationCodes } from "../machines/operation.ts";
import type { OutcomeSink } from "./answer.ts";
import type { DigestCheck } from "./digest-check.ts";
import { HistoryDuty, type HistoryParts } from "./history-duty.ts";
import { RequestIdExpiry } from "./request-id-expiry.ts";
import { proposeSlices } from "./overdue-slices.ts";
import { type OwnOperation, ended } from "./own-operations.ts";
import { PressureDuty, type PressureParts } from "./pressure-duty.ts";
import { ReservationExpiry } from "./reservations.ts";
import { LogAlarm } from "./log-alarm.ts";
import type { LogClock } from "./log-clock.ts";
import type { FailureDetector } from "./failure-detector.ts";
import { WallClockDuties, type WallParts } from "./wall-duties.ts";
import type { WriterProgress } from "./writers.ts";

interface LeadershipParts extends WallParts, PressureParts, HistoryParts {
  readonly partition: WallParts["partition"] & HistoryParts["partition"];
  readonly term: number;
  readonly logClock: LogClock;
  readonly moment: Moment;
  readonly digest: DigestCheck;
  readonly silence: FailureDetector | undefined;
}

const due = { code: operationCodes.due, encode() {} };

export class Leadership implements OutcomeSink {
  readonly term: number;
  readonly #parts: LeadershipParts;
  readonly #due: LogAlarm;
  readonly #forgetting: RequestIdExpiry;
  readonly #wall: WallClockDuties;
  readonly #pressure: PressureDuty;
  readonly #histories: HistoryDuty;
  readonly #reservations = new ReservationExpiry();
  /** Whether a `digest` or `due` operation from this leader is not applied yet. */
  #proposing = false;
  /** The log time at which the last `due` operation was proposed. */
  #dueProposedAtMs = -Infinity;
  #ended = false;

  /**
   * The log must be applied up to the first entry of `term`. Log time resumes from its last stamp.
   */
  constructor(parts: LeadershipParts) {
    const { clock, logClock, moment } = parts;
    this.term = parts.term;
    this.#parts = parts;
    logClock.reach(moment.timestamp);
    this.#due = new LogAlarm(
      clock,
      () => logClock,
      () => this.#proposeDue(),
    );
    this.#forgetting = new RequestIdExpiry(parts);
    this.#wall = new WallClockDuties(parts);
    this.#pressure = new PressureDuty(parts);
    this.#histories = new HistoryDuty(parts);
  }

  /** Proposes due operations. Called whenever the log is fully applied and proposing is allowed. */
  propose(): void {
    if (this.#ended) return;
    const { digest, moment, partition } = this.#parts;
    this.#forgetting.applied();
    this.#pressure.propose();
    this.#wall.propose();
    this.#histories.propose();
    if (this.#proposing) return;
    if (digest.isDue(moment.number)) {
      this.#proposing = true;
      digest.encode(partition.open());
      partition.enqueue(this, 0);
      return;
    }
    this.#due.setNoLater(this.#nextDue());
  }

  /** Called every second. Returns the operations for dead nodes and overdue reservations. */
  tick(living: readonly WriterProgress[]): OwnOperation[] {
    const { stack, partition } = this.#parts;
    this.#pressure.tick();
    this.#wall.tick();
    this.#histories.tick();
    // Nobody can reclaim while the log accepts no writes, so that time does not count.
    const overdue = partition.mayPropose ? this.#reservations.tick(stack.reservations()) : [];
    return [...this.#declareDead(living), ...overdue];
  }

  #declareDead(living: readonly WriterProgress[]): OwnOperation[] {
    const { silence, stack, logClock } = this.#parts;
    if (silence === undefined) return [];
    return silence
      .tick(living, stack.holdingNodes())
      .map((writer) => ended(writer, logClock.now() + silence.validMs));
  }

  /** Stops proposing, because this term of leadership is over. */
  end(): void {
    this.#ended = true;
    this.#due.clear();
    this.#forgetting.end();
    this.#wall.end();
  }

  /** Called with any outcome of the pending operation. It is proposed again if still needed. */
  settle(): void {
    this.#proposing = false;
    this.#due.clear();
  }

  /** Resets the alarm after log time has jumped, since timers do not follow the jump. */
  timeChanged(): void {
    this.#due.clear();
    if (this.#parts.partition.mayPropose && !this.#proposing) this.#due.set(this.#nextDue());
  }

  /**
   * The log time of the next `due` operation. If the wall clock is behind, a restart resumes from
   * the log's last stamp. So in that case the log is stamped regularly while deadlines are pending.
   */
  #nextDue(): number {
    const { stack, logClock, moment } = this.#parts;
    const next = stack.nextDue();
    if (!logClock.isAhead || next === Infinity) return next;
    return Math.min(next, moment.timestamp + limits.logTimeNoteMs);
  }

  #proposeDue(): void {
    const { partition, logClock, stack } = this.#parts;
    if (this.#ended || this.#proposing || !partition.mayPropose) return;
    if (this.#nextDue() > logClock.now()) {
      this.propose();
      return;
    }
    this.#proposing = true;
    const isBehind = stack.nextDue() <= this.#dueProposedAtMs;
    this.#dueProposedAtMs = logClock.now();
    proposeSlices(this.#parts, { operation: due, isBehind, sink: this });
  }
}
