/**
 * Due times, from cron patterns and time zones. Nodes may differ in their time-zone data, so none
 * of this runs while the log is applied. A leader works out each step and writes it into the log.
 */
import { Cron } from "croner";
import { limits } from "../../base/limits.ts";
import { type Definition, type Schedule, finished, unplanned } from "./schedule-row.ts";

/** The next change of a schedule. */
export interface ScheduleStep {
  /** The due time that fires; 0 = none. */
  readonly dueAtMs: number;
  /** `unplanned`: this node cannot read the pattern or the time zone. */
  readonly nextAtMs: number;
  /** When to try again if the step fails. */
  readonly retryAtMs: number;
}

/** The step for a schedule that is unplanned, or due at `wallMs`. */
export function nextStep(schedule: Schedule, wallMs: number): ScheduleStep {
  // The wait doubles with each failure, because it is as long as the firing is late.
  const lateMs = Math.max(wallMs - schedule.nextAtMs, limits.scheduleRetryMinMs);
  const retryAtMs = wallMs + Math.min(lateMs, limits.scheduleRetryMaxMs);
  try {
    if (schedule.nextAtMs !== unplanned) return { ...firing(schedule, wallMs), retryAtMs };
    return { dueAtMs: 0, nextAtMs: firstDueTime(schedule, wallMs), retryAtMs };
  } catch {
    return { dueAtMs: 0, nextAtMs: unplanned, retryAtMs };
  }
}

/** Throws Croner's error for a pattern that it cannot read. */
export function hasDueTimes(cron: string): boolean {
  return after(patternOf({ cron, timeZone: "UTC" }), 0) !== finished;
}

function firstDueTime(schedule: Schedule, wallMs: number): number {
  const { atMs, lastAtMs, sinceMs } = schedule;
  if (atMs !== null) return atMs === lastAtMs ? finished : atMs;
  // After a clock was set back, log time is ahead of it, and so may be the last firing.
  return after(patternOf(schedule), Math.max(lastAtMs, Math.min(sinceMs, wallMs)));
}

function firing(schedule: Schedule, wallMs: number): Omit<ScheduleStep, "retryAtMs"> {
  const { catchUp } = schedule;
  let dueAtMs = schedule.nextAtMs;
  let nextAtMs = finished;
  if (schedule.cron !== null) {
    const pattern = patternOf(schedule);
    nextAtMs = after(pattern, dueAtMs);
    if (catchUp !== "all" && nextAtMs !== finished && nextAtMs <= wallMs) {
      dueAtMs = lastUpTo(pattern, wallMs) ?? nextAtMs;
      nextAtMs = after(pattern, wallMs);
    }
  }
  const isSkipped = catchUp === "none" && wallMs - dueAtMs > limits.scheduleGraceMs;
  return { dueAtMs: isSkipped ? 0 : dueAtMs, nextAtMs };
}

/** Without a callback Croner sets no timer. */
function patternOf({ cron, timeZone }: Pick<Definition, "cron" | "timeZone">): Cron {
  const zone = timeZone === null || timeZone === "UTC" ? { utcOffset: 0 } : { timezone: timeZone };
  return new Cron(cron ?? "", zone);
}

function after(pattern: Cron, timeMs: number): number {
  return pattern.nextRun(new Date(timeMs))?.getTime() ?? finished;
}

function lastUpTo(pattern: Cron, timeMs: number): number | undefined {
  return pattern.previousRuns(1, new Date(timeMs + 1))[0]?.getTime();
}
