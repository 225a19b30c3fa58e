/**
 * A leading partition's own duties: digests, `due` at the first deadline, forgetting request ids,
 * and declaring nodes dead. Made anew for each term that it leads; pending work ends with it.
 */
import { limits } from "../base/limits.ts";
import type { Moment } from "../machines/machine.ts";
import { operationCodes } from "../machines/operation.ts";
import type { OutcomeSink } from "./answer.ts";
import type { DigestCheck } from "./digest-check.ts";
import { Forgetting } from "./forgetting.ts";
import { LogAlarm } from "./log-alarm.ts";
import type { LogClock } from "./log-clock.ts";
import type { Silence } from "./silence.ts";
import { WallDuties, type WallParts } from "./wall-duties.ts";
import type { Silent } from "./writers.ts";

interface LeadershipParts extends WallParts {
  readonly term: number;
  readonly logClock: LogClock;
  readonly moment: Moment;
  readonly digest: DigestCheck;
  readonly silence: Silence | undefined;
}

export class Leadership implements OutcomeSink {
  readonly term: number;
  readonly #parts: LeadershipParts;
  readonly #due: LogAlarm;
  readonly #forgetting: Forgetting;
  readonly #wall: WallDuties;
  /** A digest or `due` of ours is not applied yet. */
  #proposing = false;
  #ended = false;

  /** All up to the first entry of `term` is applied: log time goes on from the last timestamp. */
  constructor(parts: LeadershipParts) {
    const { clock, logClock, moment, stack } = parts;
    this.term = parts.term;
    this.#parts = parts;
    logClock.reach(moment.timestamp);
    this.#due = new LogAlarm(
      clock,
      () => logClock,
      () => this.#proposeDue(),
    );
    this.#forgetting = new Forgetting({ ...parts, once: stack.once });
    this.#wall = new WallDuties(parts);
  }

  /** Called whenever everything is applied and may be proposed. */
  propose(): void {
    if (this.#ended) return;
    const { digest, moment, partition } = this.#parts;
    this.#forgetting.applied();
    this.#wall.propose();
    if (this.#proposing) return;
    if (digest.isDue(moment.number)) {
      this.#proposing = true;
      digest.encode(partition.open());
      partition.enqueue(this, 0);
      return;
    }
    this.#due.setNoLater(this.#nextDue());
  }

  /** Called every second. Returns the nodes that are to be taken for dead. */
  look(living: readonly Silent[]): Silent[] {
    this.#wall.look();
    return this.#parts.silence?.look(living, this.#parts.stack.holdingNodes()) ?? [];
  }

  /** Proposes nothing any more. */
  end(): void {
    this.#ended = true;
    this.#due.clear();
    this.#forgetting.end();
    this.#wall.end();
  }

  /** Our operation has some outcome; it is proposed again if it is still needed. */
  settle(): void {
    this.#proposing = false;
    this.#due.clear();
  }

  /** Log time has jumped: alarms were set by a clock that knows nothing of it. */
  timeChanged(): void {
    this.#due.clear();
    if (this.#parts.partition.mayPropose && !this.#proposing) this.#due.set(this.#nextDue());
  }

  /**
   * A restart resumes from the last stamp if the wall clock is behind it. So while deadlines are
   * pending, the log is stamped regularly.
   */
  #nextDue(): number {
    const { stack, logClock, moment } = this.#parts;
    const next = stack.nextDue();
    if (!logClock.isAhead || next === Infinity) return next;
    return Math.min(next, moment.timestamp + limits.logTimeNoteMs);
  }

  #proposeDue(): void {
    const { partition, logClock } = this.#parts;
    if (this.#ended || this.#proposing || !partition.mayPropose) return;
    if (this.#nextDue() > logClock.now()) {
      this.propose();
      return;
    }
    this.#proposing = true;
    const writer = partition.open();
    writer.begin(operationCodes.due, undefined);
    writer.end();
    partition.enqueue(this, 0);
  }
}
