/**
 * A leader's duties that follow the wall clock: advancing schedules, and releasing tasks delayed
 * until a given time. The clock is read here and the reading is written to the log, so applying
 * stays deterministic.
 */
import type { Clock } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { type OperationWriter, operationCodes } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import { awaitsWrongTime, nextStep } from "../machines/schedules/due-times.ts";
import { stepOperation } from "../machines/schedules/schedule-operation.ts";
import { keyOf, keyText } from "../machines/schedules/schedule-row.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import { LogAlarm, type TimeLine } from "./log-alarm.ts";
import { proposeSlices } from "./overdue-slices.ts";
import type { LocalLimits, ProposalTarget } from "./proposal-target.ts";

export interface WallParts {
  readonly clock: Clock;
  readonly logClock: TimeLine;
  readonly logger: Logger;
  readonly stack: MachineStack;
  readonly partition: ProposalTarget & { readonly admission: LocalLimits };
}

/** A clock that is set back by less than this delays the schedules without a warning. */
const setBackWarnMs = 3_600_000;

export class WallClockDuties implements OutcomeSink {
  readonly #parts: WallParts;
  readonly #wall: TimeLine;
  readonly #alarm: LogAlarm;
  /** The number of proposed operations that have no outcome yet. */
  #proposed = 0;
  /** The wall time in the last operation that releases delayed tasks. */
  #releasedUpToMs = -Infinity;
  /** Set from a failure until the next tick, since an immediate retry would fail as well. */
  #isPaused = false;
  /** Whether a failure has been logged since the last success. */
  #hasWarned = false;
  /** Log time never goes back, so it is ahead of a wall clock that was set back. */
  #isSetBack = false;

  constructor(parts: WallParts) {
    const { clock, logClock, partition } = parts;
    this.#parts = parts;
    // Capped at log time, which in a cluster does not follow a single clock that runs ahead.
    this.#wall = { now: () => Math.min(clock.wallMs(), logClock.now()), restMs: 0 };
    this.#alarm = new LogAlarm(
      clock,
      () => this.#wall,
      () => partition.wake(),
    );
  }

  /** Proposes due operations. Called whenever the log is fully applied and proposing is allowed. */
  propose(): void {
    if (this.#proposed > 0 || this.#isPaused) return;
    const nextAtMs = this.#nextAtMs;
    const wallMs = nextAtMs === Infinity ? 0 : this.#wall.now();
    this.#alarm.set(nextAtMs > wallMs ? nextAtMs : Infinity);
    if (nextAtMs > wallMs) return;
    if (this.#parts.stack.nextWallClockDue() <= wallMs) this.#proposeReleases(wallMs);
    if (this.#mayFire) this.#proposeSteps(wallMs);
  }

  /** Called every second, because timers do not notice when the wall clock is set. */
  tick(): void {
    if (this.#isPaused) this.#parts.partition.wake();
    this.#isPaused = false;
    const nextAtMs = this.#nextAtMs;
    if (nextAtMs !== Infinity && nextAtMs <= this.#wall.now()) this.#parts.partition.wake();
    if (nextAtMs !== Infinity) this.#checkClock();
  }

  end(): void {
    this.#alarm.clear();
  }

  /** A failed operation leaves its schedule due, so it is proposed again. */
  settle(_tag: number, outcome: Outcome): void {
    this.#proposed--;
    if (outcome.kind !== "error") {
      this.#hasWarned = false;
      return;
    }
    this.#isPaused = true;
    const { code, text } = outcome;
    // The node logs a lost majority or database once, for all partitions.
    const warns = !this.#hasWarned && code !== "NOQUORUM" && code !== "UNKNOWNOUTCOME";
    this.#hasWarned ||= warns;
    this.#parts.logger[warns ? "warn" : "debug"](
      { code },
      `postponed a due schedule or task: ${text}`,
    );
  }

  /** Firing a schedule adds data, so it is postponed while the node rejects writes. */
  get #mayFire(): boolean {
    return this.#parts.partition.admission.refusal === undefined;
  }

  get #nextAtMs(): number {
    const { stack } = this.#parts;
    return Math.min(
      stack.nextWallClockDue(),
      this.#mayFire ? stack.schedules.table.nextStepAtMs : Infinity,
    );
  }

  /** No due time may fire twice, so such a schedule waits, perhaps for years. */
  #checkClock(): void {
    const { clock, logClock, stack, logger } = this.#parts;
    const wallMs = clock.wallMs();
    const aheadMs = wallMs + setBackWarnMs;
    const wasSetBack = this.#isSetBack;
    this.#isSetBack = logClock.now() > aheadMs;
    if (wasSetBack || !this.#isSetBack) return;
    stack.schedules.table.eachDue(Infinity, (schedule) => {
      if (!awaitsWrongTime(schedule, { wallMs, aheadMs })) return true;
      const until = new Date(schedule.nextAtMs).toISOString();
      logger.warn(
        {},
        `the clock was set back, so ${keyText(keyOf(schedule))} does not fire until ${until}; if the clock is right now, delete it, and create it again. "truba schedule list" shows whether others wait too`,
      );
      return false;
    });
  }

  #proposeReleases(wallMs: number): void {
    const isBehind = this.#parts.stack.nextWallClockDue() <= this.#releasedUpToMs;
    const encode = (writer: OperationWriter): void => writer.f64(wallMs);
    const operation = { code: operationCodes.dueByWall, encode };
    this.#releasedUpToMs = wallMs;
    this.#proposed++;
    proposeSlices(this.#parts, { operation, isBehind, sink: this });
  }

  #proposeSteps(wallMs: number): void {
    const { clock, stack, partition } = this.#parts;
    const maxCount = stack.shareOf(limits.scheduleRoundMaxCount);
    const endMs = clock.monotonicMs() + stack.shareOf(limits.scheduleRoundMaxMs);
    stack.schedules.table.eachDue(wallMs, (schedule) => {
      const step = stepOperation(schedule, nextStep(schedule, wallMs));
      this.#proposed++;
      partition.open().write(step, undefined);
      partition.enqueue(this, 0);
      return this.#proposed < maxCount && clock.monotonicMs() < endMs;
    });
  }
}
