/** The schedule verbs. A schedule's target is a queue, a session kind or a workflow. */
import { limits } from "../../base/limits.ts";
import {
  bytes,
  choice,
  count,
  duration,
  flag,
  int64,
  list,
  moment,
  name,
  object,
  page,
  text,
} from "./field.ts";
import { keepRules, profile, queue, task, taskGroup, taskProfile } from "./queue-fields.ts";
import { checkKindName, checkScheduleName } from "../text-formats.ts";
import { defineVerbs } from "./verb-facts.ts";

const short = { max: limits.scheduleTextMaxCount };

const schedule = text("name of the schedule", { format: checkScheduleName, example: "nightly" });
const kind = name("kind", "name of the session kind", { format: checkKindName });
const workflow = name("workflow", "name of the workflow", { format: checkKindName });
const cron = text("cron pattern: [second] minute hour day month weekday", {
  ...short,
  example: "0 3 * * *",
});
const timeZone = text("IANA time zone of the cron pattern (default: UTC)", {
  ...short,
  example: "Europe/Berlin",
});
const atMs = moment("time of a single firing, instead of a cron pattern");
const everyMs = duration("interval between due times, instead of a cron pattern", {
  min: limits.scheduleEveryMinMs,
  max: limits.delayMaxMs,
});
const overlap = choice(
  ["allow", "skip", "coalesce"],
  "whether to fire while the last firing's task, session or run is unfinished: allow (default), skip, or coalesce, which skips only until its task begins",
);
const fixedTimes = flag(
  "fire once for local times that daylight saving skips or repeats, unless the pattern matches every hour",
);
const aligned = flag(
  "fire at the multiples of the interval since 1970, instead of counting from the creation",
);
const catchUp = choice(
  ["none", "one", "all"],
  "how many missed firings to make up for: none, one (default) or all",
);
const payload = bytes(
  "payload of the task, first record of the session, or JSON input of the run",
  {
    max: limits.schedulePayloadMaxBytes,
  },
);
const placeholder = text("text in the payload to replace with the due time of each firing", short);
const priority = int64("priority of the tasks (default: 0)");
const maxLosses = count("overrides the queue's MAXLOSSES for the tasks", {
  max: limits.deliveriesMaxCount,
});
const changed = flag("false if the schedule was already in that state");

const target = {
  queue: queue.option("QUEUE", "target queue, to which the schedule pushes tasks"),
  kind: kind.option("KIND", "target session kind, of which the schedule opens sessions"),
  workflow: workflow.option("WORKFLOW", "target workflow, of which the schedule starts runs"),
};
const named = { schedule, ...target };
const info = {
  schedule,
  queue: queue.orNull(),
  kind: kind.orNull(),
  workflow: workflow.optional(),
  state: choice(
    ["active", "paused", "done"],
    "state of the schedule; done means that it will not fire again",
  ),
  cron: cron.orNull(),
  timeZone: timeZone.orNull(),
  atMs: atMs.orNull(),
  catchUp,
  nextAtMs: moment("next due time, or 0 if there is none"),
  lastAtMs: moment("due time of the last firing, or 0 if there was none"),
  firings: count("number of firings so far"),
  error: text("code of the error that is blocking the next firing").orNull(),
  everyMs: everyMs.optional(),
  overlap: overlap.optional(),
  skipped: count("number of due times skipped to avoid an overlap").optional(),
  lastSkippedAtMs: moment("the last of those due times").optional(),
  unfinished: text(
    "number of the task, or id of the session or run, because of which due times are skipped",
  ).optional(),
};

export const targetErrors = [
  "NOQUEUE",
  "PAYLOADTOOLARGE",
  "PRIORITYOUTOFRANGE",
  "NOKIND",
  "KINDCLOSED",
  "SESSIONTOOLONG",
  "NOWORKFLOW",
  "BADJSON",
] as const;

const common = { group: "schedules", since: "0.4.0" } as const;

export const scheduleVerbs = defineVerbs(common, {
  "schedule.create": {
    kind: "admin",
    traits: { partition: "schedule", effect: "adds", waits: false, traced: false },
    help: "Create or replace a schedule. Specify one target (QUEUE, KIND or WORKFLOW), and one of CRON, EVERY and AT.",
    request: {
      ...named,
      cron: cron.option("CRON"),
      timeZone: timeZone.option("TIMEZONE"),
      atMs: atMs.option("AT"),
      catchUp: catchUp.option("CATCHUP"),
      payload: payload.option("PAYLOAD"),
      placeholder: placeholder.option("PLACEHOLDER"),
      priority: priority.option("PRIORITY"),
      group: taskGroup.option("GROUP", "group of the tasks or runs, so that they do not overlap"),
      everyMs: everyMs.option("EVERY"),
      overlap: overlap.option("OVERLAP"),
      fixedTimes: fixedTimes.option("FIXEDTIMES"),
      immediately: flag("also fire now, if the schedule is new or its timing changes").option(
        "IMMEDIATELY",
      ),
      restart: flag("count the due times from now, as if the timing had changed").option("RESTART"),
      ...taskProfile,
      ...keepRules,
      maxLosses: maxLosses.option("MAXLOSSES"),
      aligned: aligned.option("ALIGNED"),
    },
    response: { created: flag("false if an existing schedule was replaced") },
    errors: [...targetErrors, "TOOLARGE", "TOOMANY"],
  },
  "schedule.get": {
    kind: "read",
    traits: { partition: "schedule", effect: "none", waits: false, traced: false },
    help: "Show a schedule and its payload.",
    request: named,
    response: {
      ...info,
      priority,
      group: taskGroup.optional(),
      placeholder: placeholder.orNull(),
      payload,
      ...profile,
      ...keepRules,
      maxLosses: maxLosses.optional(),
      fixedTimes: fixedTimes.optional(),
      aligned: aligned.optional(),
      initialTask: count("task that the last create pushed, or left waiting").optional(),
    },
    errors: ["NOSCHEDULE"],
  },
  "schedule.list": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false },
    help: "List schedules by name, optionally for one target only.",
    request: { ...target, ...page },
    response: { schedules: list(object(info)) },
  },
  "schedule.pause": {
    kind: "admin",
    traits: { partition: "schedule", effect: "drains", waits: false, traced: false },
    help: "Stop a schedule from firing until it is resumed.",
    request: named,
    response: { changed },
    errors: ["NOSCHEDULE"],
  },
  "schedule.resume": {
    kind: "admin",
    traits: { partition: "schedule", effect: "configures", waits: false, traced: false },
    help: "Resume a paused schedule. A repeating schedule skips the firings that it missed while paused.",
    request: named,
    response: { changed },
    errors: ["NOSCHEDULE"],
  },
  "schedule.run": {
    kind: "admin",
    traits: { partition: "schedule", effect: "adds", waits: false, traced: false },
    help: "Fire a schedule once immediately, even if it is paused. Its due times do not change.",
    request: named,
    response: {
      task: task.orNull(),
      session: name("session", "id of the session").orNull(),
      id: text("id of the run").optional(),
    },
    errors: ["NOSCHEDULE", "QUEUEFULL", "EXISTS", ...targetErrors],
  },
  "schedule.delete": {
    kind: "admin",
    traits: { partition: "schedule", effect: "drains", waits: false, traced: false },
    help: "Delete a schedule. The tasks, sessions and runs that it created are kept.",
    request: named,
    response: { deleted: flag("false if the schedule did not exist") },
  },
});
