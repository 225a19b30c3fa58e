/** Turns a job scheduler's repeat options into the timing of its schedule. */
import { limits } from "../base/limits.ts";
import type { ScheduleOptions } from "../client/schedules.ts";
import { badValue, clamped } from "./job-options.ts";
import { checkOptions, notSupported } from "./refusals.ts";
import type { RepeatOptions } from "./option-types.ts";

const aliases: Readonly<Record<string, string>> = {
  "@secondly": "* * * * * *",
  "@minutely": "* * * * *",
  "@weekdays": "0 0 * * 1-5",
  "@weekends": "0 0 * * 0,6",
};

/** Throws TrubaError NOTSUPPORTED or BADVALUE. */
export function timingOf(repeat: RepeatOptions): ScheduleOptions {
  checkOptions(repeat, ["pattern", "every", "tz", "immediately"], "a job scheduler");
  const { pattern, every, tz, immediately } = repeat;
  if (!pattern === !every) throw badValue("repeat", repeat, "either { pattern } or { every }");
  // In BullMQ, each upsert starts a pattern afresh, while an unchanged interval continues.
  if (pattern)
    return {
      cron: cronOf(pattern),
      timeZone: tz ?? localZone(),
      fixedTimes: true,
      restart: true,
      immediately: Boolean(immediately),
    };
  const everyMs = clamped(every, "every", 0, Infinity);
  if (everyMs >= limits.scheduleEveryMinMs) return { every: everyMs, immediately: true };
  throw notSupported(
    `the option every below ${limits.scheduleEveryMinMs} ms`,
    "let each job add the next one with a delay",
  );
}

/** Spells out what Truba refuses as ambiguous. What both accept has the same meaning. */
function cronOf(pattern: string): string {
  if (typeof pattern !== "string") throw badValue("pattern", pattern, "text");
  if (/\bH\b/.test(pattern)) throw notSupported("H in a pattern", "write a number in its place");
  const openWeekdayStep = /(?<=[\s,]\w+)\/(?=\S+\s*$)/g;
  return aliases[pattern] ?? pattern.replaceAll("?", "*").replaceAll(openWeekdayStep, "-7/");
}

/** With an empty or unknown TZ, the zone has no name, and Node uses UTC. */
function localZone(): string {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  if (timeZone && timeZone !== "Etc/Unknown") return timeZone;
  if (new Date().getTimezoneOffset() === 0) return "UTC";
  throw badValue("tz", undefined, "given, because the local time zone has no IANA name");
}
