/** BullMQ 5's option `repeat`. A repeatable job is a job scheduler whose id comes from its options. */
import { createHash } from "node:crypto";
import { present } from "../base/present.ts";
import type { ScheduleOptions, SeenSchedule } from "../client/schedules.ts";
import { storedOptions } from "./job-options.ts";
import { schedulerOf } from "./job-schedulers.ts";
import { timingOf } from "./repeat-options.ts";
import type { RepeatableJob, RepeatOptions } from "./option-types.ts";

/** With the older name of `pattern`, and the `jobId` that a job's own `opts.repeat` has. */
export type Repeat = RepeatOptions & { readonly cron?: string; readonly jobId?: string };

/** The same key as in BullMQ 5, since applications store it. */
export function repeatKeyOf(name: string, repeat: Repeat): string {
  const { key, jobId, tz, cron, pattern = cron, every } = repeat;
  return key ?? hashedKey([name, jobId, "", tz, pattern || every].join(":"));
}

/** Before version 5.10, the key was the text itself, and applications still build it. */
export function hashedKey(text: string): string {
  return createHash("md5").update(text).digest("hex");
}

/** Throws TrubaError NOTSUPPORTED or BADVALUE. */
export function repeatTimingOf(repeat: Repeat): ScheduleOptions {
  const { key: _, jobId: __, utc, cron, ...others } = repeat;
  const pattern = others.pattern ?? cron;
  const timing = timingOf({ ...others, ...present({ pattern }), ...(utc && { tz: "UTC" }) });
  const { every } = timing;
  return every === undefined || repeat.immediately ? timing : { every, aligned: true };
}

export function repeatableOf(schedule: SeenSchedule<unknown>): RepeatableJob {
  const { key, name, tz = null, pattern = null, every, next } = schedulerOf(schedule);
  const { jobId: id }: Repeat = storedOptions(schedule.metadata).repeat ?? {};
  const timing = { endDate: null, tz, pattern, every: every?.toString() ?? null };
  return { key, name, ...timing, ...present({ id, next }) };
}
