/** The public types of schedules. `table-check.ts` keeps them equal to the verb table. */
import type { Int64 } from "../verbs/field.ts";
import type { KeepRuleFields } from "./queue-results.ts";

/** A schedule without its value. */
export type ScheduleInfo = {
  /** The schedule's name. */
  readonly schedule: string;
  /** The target, if the schedule pushes tasks. */
  readonly queue: string | null;
  /** The target, if it opens sessions. */
  readonly kind: string | null;
  /** The target, if it starts runs. */
  readonly workflow?: string;
  /** `done` means that it will not fire again. */
  readonly state: "active" | "paused" | "done";
  /** The cron pattern, unless it has an interval or fires only once. */
  readonly cron: string | null;
  /** The IANA time zone of `cron`. */
  readonly timeZone: string | null;
  /** The due time of a schedule that fires only once, in ms since 1970. */
  readonly atMs: number | null;
  /** Which missed due times fire: none, the latest one, or all. */
  readonly catchUp: "none" | "one" | "all";
  /** The next due time, in ms since 1970; 0 if there is none. */
  readonly nextAtMs: number;
  /** The due time of the last firing, in ms since 1970; 0 if there was none. */
  readonly lastAtMs: number;
  /** The number of firings so far. */
  readonly firings: number;
  /** The code of the error that blocks the next firing. */
  readonly error: string | null;
  /** The interval between due times, in ms. */
  readonly everyMs?: number;
  /** Absent if firings may overlap. */
  readonly overlap?: "allow" | "skip" | "coalesce";
  /** The number of due times that `overlap` has skipped so far. */
  readonly skipped?: number;
  /** The last skipped due time, in ms since 1970. */
  readonly lastSkippedAtMs?: number;
  /** The number of the task, or the id of the session or run, because of which it skips. */
  readonly unfinished?: string;
};

export interface ScheduleFields extends ScheduleInfo, KeepRuleFields {
  /** The priority of its tasks. */
  readonly priority: Int64;
  /** The group of its tasks or runs. */
  readonly group?: string;
  /** The text in the value that each firing replaces with its due time. */
  readonly placeholder: string | null;
  /** Whether its local times fire once when daylight saving skips or repeats them. */
  readonly fixedTimes?: boolean;
  /** Whether its due times are the multiples of its interval. */
  readonly aligned?: boolean;
  /** The task that the last `create` pushed, or with `overlap: "coalesce"` left waiting. */
  readonly initialTask?: number;
  /** The name of its tasks. */
  readonly name?: string;
  /** Their metadata. */
  readonly metadata?: string;
  /** Their own limit of deliveries. */
  readonly maxDeliveries?: number;
  /** Their own limit of lost workers or leases. */
  readonly maxLosses?: number;
  /** The first delay of their own back-off, in ms. */
  readonly backoffMs?: number;
  /** Its longest delay, in ms. */
  readonly backoffMaxMs?: number;
}

/** The result of a schedule's `run`. */
export type Fired = {
  /** The number of the task, if the target is a queue. */
  readonly task: number | null;
  /** The id of the session, if the target is a session kind. */
  readonly session: string | null;
  /** The id of the run, if the target is a workflow. */
  readonly id?: string;
};
