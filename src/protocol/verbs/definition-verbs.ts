/**
 * The verbs by which a program declares the settings and schedules that its definitions name.
 * `machines/definitions/definitions.ts` has the rules.
 */
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import { checkKindName } from "../text-formats.ts";
import { duration, flag, json, list, name, object, text } from "./field.ts";
import { queue } from "./queue-fields.ts";
import { policyOptions } from "./queue-policies.ts";
import { targetErrors } from "./schedule-verbs.ts";
import { kindSettings } from "./session-verbs.ts";
import { defineVerbs } from "./verb-facts.ts";
import { settings } from "./workflow-fields.ts";

const kind = name("kind", "name of the session kind", { format: checkKindName });
const workflow = name("workflow", "name of the workflow", { format: checkKindName });
const target = { queue: queue.optional(), kind: kind.optional(), workflow: workflow.optional() };

const declaring = {
  schedules: json(
    "all schedules of the definition, as an array of the fields of SCHEDULE.CREATE with base64 payloads; those that it had before are removed",
    { max: limits.declaredSchedulesMaxBytes },
  ).option("SCHEDULES"),
  renew: flag(
    "the process has declared this before, and still runs; it replaces another declaration only if that is no longer renewed",
  ).option("RENEW"),
};
const alter = flag(
  "declare the defaults of the omitted settings, and apply unchanged declarations too",
).option("ALTER");

const traits = { effect: "configures", waits: false, traced: false, level: maxLevel } as const;
const response = { changed: flag("false if every declared value was already known") };
const errors = [...targetErrors, "TOOLARGE", "TOOMANY", "NOTSUPPORTED"] as const;

const common = { group: "definitions", since: "0.9.0" } as const;

export const definitionVerbs = defineVerbs(common, {
  "definition.queue": {
    kind: "admin",
    traits: { partition: "queue", ...traits },
    help: "For libraries: apply those settings and schedules of a queue whose declared values have changed.",
    request: {
      queue,
      ...without(policyOptions, "onDead"),
      results: flag("the queue has results, so give it a KEEP time unless it has one").option(
        "RESULTS",
      ),
      ...declaring,
      alter,
    },
    response,
    errors,
  },
  "definition.kind": {
    kind: "admin",
    traits: { partition: "all", ...traits },
    help: "For libraries: apply those settings and schedules of a session kind whose declared values have changed.",
    request: {
      kind,
      delayMs: kindSettings.delayMs.option("DELAY"),
      spreadMs: kindSettings.spreadMs.option("SPREAD"),
      maxRepeats: kindSettings.maxRepeats.option("REPEATS"),
      maxBytes: kindSettings.maxBytes.option("MAXBYTES"),
      silenceMs: kindSettings.silenceMs.option("SILENCE"),
      ...declaring,
      alter,
    },
    response,
    errors,
  },
  "definition.workflow": {
    kind: "admin",
    traits: { partition: "all", ...traits },
    help: "For libraries: create a workflow unless it exists, and apply those settings and schedules whose declared values have changed.",
    request: {
      workflow,
      version: settings.version.option("VERSION", "version of a workflow that is created"),
      workerVersion: settings.version.option(
        "WORKER",
        "a worker of this version starts; it becomes the default version for new runs",
      ),
      keepMs: settings.keepMs.option("KEEP"),
      keepBytes: settings.keepBytes.option("KEEPBYTES"),
      maxBytes: settings.maxBytes.option("MAXBYTES"),
      silenceMs: settings.silenceMs.option("SILENCE"),
      eventsBytes: settings.eventsBytes.option("EVENTSBYTES"),
      keepFailedMs: settings.keepFailedMs.orNull().option("KEEPFAILED"),
      keepFailedCount: settings.keepFailedCount.orNull().option("KEEPFAILEDCOUNT"),
      ...declaring,
    },
    response,
    errors: ["EXISTS", ...errors],
  },
  "definition.contested": {
    kind: "read",
    traits: { partition: "all", ...traits, effect: "none" },
    help: "For libraries: list what processes have lately declared in different ways, so that they renew their declarations.",
    request: { withinMs: duration("how far to look back", { example: 40_000 }) },
    response: { targets: list(object(target)) },
    errors: ["NOTSUPPORTED"],
  },
  "definition.differences": {
    kind: "read",
    traits: { partition: "all", ...traits, effect: "none" },
    help: "List the settings and schedules of a queue, session kind or workflow that differ from their declarations.",
    request: {
      queue: queue.option("QUEUE"),
      kind: kind.option("KIND"),
      workflow: workflow.option("WORKFLOW"),
    },
    response: {
      settings: list(
        object({
          setting: text("name of the setting", { example: "rate" }),
          declared: json("the value that a definition has declared"),
          actual: json("the value that applies"),
        }),
      ),
      schedules: list(text("name of a declared schedule that has been edited")),
    },
    errors: ["NOQUEUE", "NOKIND", "NOWORKFLOW", "NOTSUPPORTED"],
  },
});
