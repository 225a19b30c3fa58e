/**
 * Computes due times from intervals and cron patterns. Nodes may have different time-zone data, so
 * this code never runs while the log is applied. The leader computes each step and logs it.
 */
import { Cron, CronPattern } from "croner";
import { limits } from "../../base/limits.ts";
import { type Definition, type Schedule, finished, unplanned } from "./schedule-row.ts";

/** The next change of a schedule. */
export interface ScheduleStep {
  /** The due time to fire for, or 0 if the step does not fire. */
  readonly dueAtMs: number;
  /** The next due time, or `unplanned` if this node cannot parse the pattern or time zone. */
  readonly nextAtMs: number;
  /** When to try again if the step fails. */
  readonly retryAtMs: number;
}

/** Computes the next step of a schedule that is unplanned, or is due at `wallMs`. */
export function nextStep(schedule: Schedule, wallMs: number): ScheduleStep {
  // The retry delay equals the firing's lateness so far, so it doubles with each failure.
  const lateMs = Math.max(wallMs - schedule.nextAtMs, limits.scheduleRetryMinMs);
  const retryAtMs = wallMs + Math.min(lateMs, limits.scheduleRetryMaxMs);
  try {
    if (schedule.nextAtMs !== unplanned) return { ...firing(schedule, wallMs), retryAtMs };
    return { dueAtMs: 0, nextAtMs: firstDueTime(schedule, wallMs), retryAtMs };
  } catch {
    return { dueAtMs: 0, nextAtMs: unplanned, retryAtMs };
  }
}

/** Whether a schedule waits for a due time that was planned by a clock later than `aheadMs`. */
export function awaitsWrongTime(
  schedule: Schedule,
  { wallMs, aheadMs }: { wallMs: number; aheadMs: number },
): boolean {
  const { atMs, lastAtMs, sinceMs, nextAtMs } = schedule;
  const plannedAtMs = Math.max(lastAtMs, sinceMs < nextAtMs ? sinceMs : 0);
  if (schedule.retiredAtMs !== undefined) return false;
  if (atMs !== null || plannedAtMs <= aheadMs || nextAtMs <= aheadMs) return false;
  const fresh = { ...schedule, lastAtMs: 0, sinceMs: wallMs, nextAtMs: unplanned };
  return nextStep(fresh, wallMs).nextAtMs < nextAtMs;
}

/** Whether any date matches the pattern. Throws Croner's error if the pattern is invalid. */
export function hasDueTimes(cron: string): boolean {
  return after(patternOf({ cron, timeZone: "UTC" }), 0) !== finished;
}

function firstDueTime(schedule: Schedule, wallMs: number): number {
  const { atMs, everyMs, sinceMs } = schedule;
  // An immediate firing has a log time, which is no due time that could repeat.
  const lastAtMs = schedule.immediately && schedule.lastAtMs === sinceMs ? 0 : schedule.lastAtMs;
  if (atMs !== null) return atMs === lastAtMs ? finished : atMs;
  // If the wall clock was set back, both log time and the last firing may be ahead of it.
  const fromMs = Math.max(lastAtMs, Math.min(sinceMs, wallMs));
  if (everyMs === undefined) return after(patternOf(schedule), fromMs);
  return fromMs + everyMs - (schedule.aligned ? fromMs % everyMs : 0);
}

function firing(schedule: Schedule, wallMs: number): Omit<ScheduleStep, "retryAtMs"> {
  const { catchUp, everyMs } = schedule;
  let dueAtMs = schedule.nextAtMs;
  let nextAtMs = finished;
  if (everyMs !== undefined) {
    if (catchUp !== "all" && wallMs > dueAtMs) dueAtMs = wallMs - ((wallMs - dueAtMs) % everyMs);
    nextAtMs = dueAtMs + everyMs;
  } else if (schedule.cron !== null) {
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

/** Parses the pattern. Croner starts no timer, because it is given no callback. */
function patternOf(timing: Pick<Definition, "cron" | "timeZone" | "fixedTimes">): Cron {
  const { cron, timeZone, fixedTimes } = timing;
  const zone = timeZone === null || timeZone === "UTC" ? { utcOffset: 0 } : { timezone: timeZone };
  if (cron === null || cron.includes("@") || !(fixedTimes ?? listsSeveralTimes(cron)))
    return new Cron(cron ?? "", zone);
  return new Cron(withListedTimes(cron), { ...zone, fixedTimeRule: "no-wildcard" });
}

/** As in `30 2,14 * * *`. By default Croner would omit or repeat these, unlike a single time. */
function listsSeveralTimes(cron: string): boolean {
  const times = cron.trim().split(/\s+/).slice(0, -3).join(" ");
  return /[,-]/.test(times) && !/[*/]/.test(times);
}

/** Croner treats lists as fixed times, and wildcards as intervals, which only "every hour" stays. */
function withListedTimes(cron: string): string {
  const { second, minute, hour } = new CronPattern(cron);
  const days = cron.trim().split(/\s+/).slice(-3);
  return [listed(second), listed(minute), hour.includes(0) ? listed(hour) : "*", ...days].join(" ");
}

function listed(marks: number[]): string {
  return [...marks.keys()].filter((value) => marks[value]).join();
}

function after(pattern: Cron, timeMs: number): number {
  const next = pattern.nextRun(new Date(timeMs));
  if (next === null) return finished;
  if (pattern.options.fixedTimeRule !== "no-wildcard" || pattern.match(next)) return next.getTime();
  // Croner moves a skipped 02:30 to 03:00. At 03:30 it merges with a due time of that hour.
  const [second, minute] = (pattern.getPattern() ?? "").split(" ");
  return after(new Cron(`${second} ${minute} * * * *`, pattern.options), next.getTime() - 1);
}

function lastUpTo(pattern: Cron, timeMs: number): number | undefined {
  return pattern.previousRuns(1, new Date(timeMs + 1))[0]?.getTime();
}
