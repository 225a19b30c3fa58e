/**
 * A leader's duties by the wall clock: steps of schedules, and tasks that wait for a moment. The
 * clock is read here and its reading goes into the log, so applying stays deterministic.
 */
import type { Clock } from "../base/time/clock.ts";
import type { Logger } from "../base/logger.ts";
import { type Operation, operationCodes } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import { nextStep } from "../machines/schedules/due-times.ts";
import { stepOperation } from "../machines/schedules/schedule-operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import { LogAlarm, type TimeLine } from "./log-alarm.ts";
import type { Proposing, WriteRefusal } from "./proposing.ts";

export interface WallParts {
  readonly clock: Clock;
  readonly logClock: TimeLine;
  readonly logger: Logger;
  readonly stack: MachineStack;
  readonly partition: Proposing & { readonly refusal: WriteRefusal | undefined };
}

/** Bounds of one round of steps, so that many schedules with one due time hold nobody up. */
const roundMaxSteps = 64;
const roundMaxMs = 1;

export class WallDuties implements OutcomeSink {
  readonly #parts: WallParts;
  readonly #wall: TimeLine;
  readonly #alarm: LogAlarm;
  /** Operations of ours that are not answered yet. */
  #proposed = 0;

  constructor(parts: WallParts) {
    const { clock, logClock, partition } = parts;
    this.#parts = parts;
    // In a cluster log time does not follow a single clock that runs ahead, and neither does this.
    this.#wall = { now: () => Math.min(clock.wallMs(), logClock.now()), restMs: 0 };
    this.#alarm = new LogAlarm(
      clock,
      () => this.#wall,
      () => partition.wake(),
    );
  }

  /** Called whenever everything is applied and may be proposed. */
  propose(): void {
    if (this.#proposed > 0) return;
    const nextAtMs = this.#nextAtMs;
    const wallMs = nextAtMs === Infinity ? 0 : this.#wall.now();
    this.#alarm.set(nextAtMs > wallMs ? nextAtMs : Infinity);
    if (nextAtMs > wallMs) return;
    if (this.#parts.stack.nextByWall() <= wallMs)
      this.#write({ code: operationCodes.dueByWall, encode: (writer) => writer.f64(wallMs) });
    if (this.#mayFire) this.#proposeSteps(wallMs);
  }

  /** Called every second: timers know nothing of a wall clock that was set. */
  look(): void {
    const nextAtMs = this.#nextAtMs;
    if (nextAtMs !== Infinity && nextAtMs <= this.#wall.now()) this.#parts.partition.wake();
  }

  end(): void {
    this.#alarm.clear();
  }

  /** An operation that was not done leaves its schedule due, so it is proposed again. */
  settle(_tag: number, outcome: Outcome): void {
    this.#proposed--;
    if (outcome.kind === "error")
      this.#parts.logger.warn({ code: outcome.code }, `a due time has to wait: ${outcome.text}`);
  }

  /** A firing adds data, so it waits while the node takes no writes. */
  get #mayFire(): boolean {
    return this.#parts.partition.refusal === undefined;
  }

  get #nextAtMs(): number {
    const { stack } = this.#parts;
    return Math.min(
      stack.nextByWall(),
      this.#mayFire ? stack.schedules.table.nextStepAtMs : Infinity,
    );
  }

  #proposeSteps(wallMs: number): void {
    const { clock, stack } = this.#parts;
    const endMs = clock.monotonicMs() + roundMaxMs;
    stack.schedules.table.eachDue(wallMs, (schedule) => {
      this.#write(stepOperation(schedule, nextStep(schedule, wallMs)));
      return this.#proposed < roundMaxSteps && clock.monotonicMs() < endMs;
    });
  }

  #write(operation: Omit<Operation, "slot">): void {
    const { partition } = this.#parts;
    this.#proposed++;
    partition.open().write(operation, undefined);
    partition.enqueue(this, 0);
  }
}
