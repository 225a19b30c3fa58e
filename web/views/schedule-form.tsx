/** The form that changes when a repeating schedule fires. */
import { profileIn } from "../../src/protocol/push-rules.ts";
import type { ScheduleInfo } from "../../src/protocol/results/schedule-results.ts";
import { targetOf } from "../address.ts";
import { Action } from "../parts/action.tsx";
import { choiceField, durationField, initialDuration, wordField } from "../parts/fields.ts";
import { type Answer, call } from "../verbs.ts";

export function EditSchedule({ info }: { info: ScheduleInfo }) {
  const { schedule } = info;
  const [type, target] = targetOf(info);
  const name = { schedule, [type]: target };
  const ofQueue = info.queue === null ? [] : (["coalesce"] as const);
  const fields = {
    cron: wordField("Cron pattern", { initial: info.cron ?? "", hint: "For example 0 3 * * *." }),
    timeZone: wordField("Time zone", {
      initial: info.timeZone ?? "",
      hint: "Of the pattern; UTC if empty.",
    }),
    everyMs: durationField("Every", {
      initial: initialDuration(info.everyMs),
      hint: "Instead of a pattern, such as 90s.",
    }),
    overlap: choiceField("Overlap", ["allow", "skip", ...ofQueue], {
      initial: info.overlap ?? "allow",
      hint: "Whether it fires while its last run is unfinished, or with coalesce has not begun.",
    }),
  };
  return (
    <Action
      ask={{
        title: `Edit the schedule ${schedule}`,
        text: "The change lasts until the code declares this schedule differently, or calls schedules.create for it.",
        fields,
        submit: "Save",
      }}
      run={async (times) => {
        // Creating replaces the whole schedule, so the rest must be as it is now.
        const stored = await call("schedule.get", name);
        const fixedTimes = times.cron === undefined ? undefined : stored.fixedTimes;
        const aligned = times.everyMs === undefined ? undefined : stored.aligned;
        const rest = { ...contentOf(stored), fixedTimes, aligned };
        const timeZone = times.cron && times.timeZone;
        await call("schedule.create", { ...name, ...rest, ...times, timeZone });
        return `Saved the schedule ${schedule}.`;
      }}
    >
      Edit
    </Action>
  );
}

/** The settings that the form does not show. */
function contentOf(stored: Answer<"schedule.get">) {
  const { catchUp, payload, group } = stored;
  const placeholder = stored.placeholder ?? undefined;
  const priority = stored.queue === null ? undefined : stored.priority;
  return { catchUp, payload, placeholder, priority, group, ...profileIn(stored) };
}
