/** The verbs of schedules. A schedule's target is a queue, a kind of sessions or a workflow. */
import { limits } from "../base/limits.ts";
import {
  type ValuesOf,
  bytes,
  choice,
  count,
  flag,
  int64,
  list,
  moment,
  name,
  object,
  page,
  text,
} from "./field.ts";
import { queue, task, taskGroup } from "./queue-fields.ts";
import { defineVerbs } from "./verb-facts.ts";

const short = { max: limits.scheduleTextMaxCount };

const schedule = text("name of the schedule", { example: "nightly" });
const kind = name("kind", "kind of the sessions");
const workflow = name("workflow", "name of the workflow");
const cron = text("[second] minute hour day month weekday", { ...short, example: "0 3 * * *" });
const timeZone = text("IANA time zone of the pattern (UTC)", {
  ...short,
  example: "Europe/Berlin",
});
const atMs = moment("a single due time, instead of a pattern");
const catchUp = choice(["none", "one", "all"], "how many missed due times fire (one)");
const payload = bytes("the task, the session's first record, or the run's input as JSON", {
  max: limits.schedulePayloadMaxBytes,
});
const placeholder = text("text in the payload that the due time replaces", short);
const priority = int64("priority of the tasks (0)");
const changed = flag("false if it was so already");

const target = {
  queue: queue.option("QUEUE", "the target: a queue that gets tasks"),
  kind: kind.option("KIND", "or a kind that gets sessions"),
  workflow: workflow.option("WORKFLOW", "or a workflow that gets runs"),
};
const named = { schedule, ...target };
const info = {
  schedule,
  queue: queue.orNull(),
  kind: kind.orNull(),
  workflow: workflow.optional(),
  state: choice(["active", "paused", "done"], "done: no due time is left"),
  cron: cron.orNull(),
  timeZone: timeZone.orNull(),
  atMs: atMs.orNull(),
  catchUp,
  nextAtMs: moment("the next due time, or 0"),
  lastAtMs: moment("the last due time that fired, or 0"),
  firings: count("due times that fired"),
  error: text("code of the error that holds up the next firing").orNull(),
};

/** A schedule without its payload. */
export type ScheduleInfo = ValuesOf<typeof info>;

const targetErrors = [
  "NOQUEUE",
  "PAYLOADTOOLARGE",
  "PRIORITYOUTOFRANGE",
  "NOKIND",
  "KINDCLOSED",
  "SESSIONTOOLONG",
  "NOWORKFLOW",
  "BADJSON",
] as const;

const group = { group: "schedules", since: "0.4.0" } as const;

export const scheduleVerbs = defineVerbs(group, {
  "schedule.create": {
    kind: "admin",
    help: "Creates or replaces a schedule. It needs QUEUE, KIND or WORKFLOW, and CRON or AT.",
    request: {
      ...named,
      cron: cron.option("CRON"),
      timeZone: timeZone.option("TIMEZONE"),
      atMs: atMs.option("AT"),
      catchUp: catchUp.option("CATCHUP"),
      payload: payload.option("PAYLOAD"),
      placeholder: placeholder.option("PLACEHOLDER"),
      priority: priority.option("PRIORITY"),
      group: taskGroup.option("GROUP"),
    },
    response: { created: flag("false if it replaced one") },
    errors: [...targetErrors, "TOOLARGE", "TOOMANY"],
  },
  "schedule.get": {
    kind: "read",
    help: "A schedule with its payload.",
    request: named,
    response: {
      ...info,
      priority,
      group: taskGroup.optional(),
      placeholder: placeholder.orNull(),
      payload,
    },
    errors: ["NOSCHEDULE"],
  },
  "schedule.list": {
    kind: "read",
    help: "Schedules by name, of one target or of all.",
    request: { ...target, ...page },
    response: { schedules: list(object(info)) },
  },
  "schedule.pause": {
    kind: "admin",
    help: "Stops firing until it is resumed.",
    request: named,
    response: { changed },
    errors: ["NOSCHEDULE"],
  },
  "schedule.resume": {
    kind: "admin",
    help: "Fires again. A pattern goes on from now.",
    request: named,
    response: { changed },
    errors: ["NOSCHEDULE"],
  },
  "schedule.run": {
    kind: "admin",
    help: "Fires once now, even if paused. The due times stay as they are.",
    request: named,
    response: {
      task: task.orNull(),
      session: name("session", "id of the session").orNull(),
      id: text("id of the run").optional(),
    },
    errors: ["NOSCHEDULE", "QUEUEFULL", ...targetErrors],
  },
  "schedule.delete": {
    kind: "admin",
    help: "Deletes a schedule. Its tasks, sessions and runs stay.",
    request: named,
    response: { deleted: flag("false if there was none") },
  },
});
