/**
 * Converts schedule requests to operations, and their outcomes to responses. The bodies are:
 *
 *     create                       the definition (schedule-row.ts)
 *     pause, resume, run, delete   key
 *     step                         `stepLayout`
 *
 * A schedule is on the partition of its queue, so that a firing is one operation. The schedule of
 * a kind or workflow is placed by its own name, which also supplies the tag of its sessions or
 * runs.
 */
import { isUtf8 } from "node:buffer";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { parseJson, refuseInexact } from "../../patch/json-text.ts";
import { oneOfText } from "../../protocol/matched-texts.ts";
import { checkPush, profileIn } from "../../protocol/push-rules.ts";
import { checkTag } from "../../protocol/text-formats.ts";
import { slotOf } from "../../slots/slots.ts";
import { tagOfKey } from "../../slots/tags.ts";
import type { AnyRequest, RequestOf, ResponseOf, VerbOf } from "../../protocol/verbs/requests.ts";
import { bytes, f64, rest, struct } from "../layout.ts";
import { type Operation, operationCodes } from "../operation.ts";
import type { Outcome } from "../outcome.ts";
import type { ScheduleStep } from "./due-times.ts";
import {
  type Definition,
  type Schedule,
  type ScheduleName,
  encodeSchedule,
  keyOf,
  keyProblem,
  payloadAt,
} from "./schedule-row.ts";
import { checkTimeZone, checkedPattern } from "./timing-check.ts";

type ScheduleVerb = VerbOf<"schedule">;

const codes: Readonly<Record<VerbOf<"schedule", "admin">, number>> = {
  "schedule.create": operationCodes.scheduleCreate,
  "schedule.pause": operationCodes.schedulePause,
  "schedule.resume": operationCodes.scheduleResume,
  "schedule.run": operationCodes.scheduleRun,
  "schedule.delete": operationCodes.scheduleDelete,
};

/** Throws TrubaError BADVALUE or BADJSON; NOTSUPPORTED for a read. */
export function scheduleOperation(asked: Extract<AnyRequest, { verb: ScheduleVerb }>): Operation {
  const { verb, request } = asked;
  if (verb === "schedule.get" || verb === "schedule.list")
    throw new TrubaError("NOTSUPPORTED", `${verb} is a read and cannot be written to the log`);
  const name = checkedName(request);
  const definition = verb === "schedule.create" ? definitionOf(request) : undefined;
  const body = definition === undefined ? keyOf(name) : encodeSchedule(definition);
  return {
    code: codes[verb],
    slot: scheduleSlot(name),
    level: definition !== undefined && ownGroupOf(definition) !== undefined ? maxLevel : undefined,
    encode: (writer) => writer.bytesOf(body, 0, body.length),
  };
}

export const stepLayout = struct<ScheduleStep & { version: number; key: Buffer }>({
  version: f64,
  dueAtMs: f64,
  nextAtMs: f64,
  retryAtMs: f64,
  key: bytes(rest),
});

/** Builds a step, which takes effect only if the schedule still has the version it was made for. */
export function stepOperation(schedule: Schedule, step: ScheduleStep): Omit<Operation, "slot"> {
  const body = { ...step, version: schedule.version, key: keyOf(schedule) };
  return { code: operationCodes.scheduleStep, encode: (writer) => stepLayout.write(writer, body) };
}

/** `outcome` must come from an operation of this verb, and must not be an error. */
export function scheduleResponse(verb: ScheduleVerb, outcome: Outcome): ResponseOf<ScheduleVerb> {
  if (outcome.kind === "pushed") return { task: outcome.task, session: null };
  if (outcome.kind === "session") return { task: null, session: outcome.session };
  if (outcome.kind === "run") return { task: null, session: null, id: outcome.id };
  const changed = outcome.kind === "count" && outcome.count > 0;
  if (verb === "schedule.create") return { created: changed };
  return verb === "schedule.delete" ? { deleted: changed } : { changed };
}

export function scheduleSlot({ schedule, queue }: ScheduleName): number {
  return slotOf(Buffer.from(queue ?? schedule));
}

/** The group of a schedule's runs, unless that is their tag, which comes from the schedule's name. */
export function ownGroupOf({ schedule, workflow, group }: Definition): string | undefined {
  return workflow === undefined || group === tagOfKey(schedule) ? undefined : group;
}

/** Validates the schedule's target. Throws TrubaError BADVALUE. */
export function checkedName(request: RequestOf<"schedule.get">): ScheduleName {
  const { schedule, queue = null, kind = null, workflow } = request;
  if (targetsCount(request) !== 1)
    throwBadValue(oneOfText("schedule", "needs exactly", ["queue", "kind", "workflow"]));
  return { schedule, queue, kind, ...present({ workflow }) };
}

export function targetsCount({ queue, kind, workflow }: RequestOf<"schedule.list">): number {
  return [queue, kind, workflow].filter((target) => typeof target === "string").length;
}

/** Throws TrubaError BADVALUE, BADJSON or TOOLARGE. */
export function definitionOf(request: RequestOf<"schedule.create">): Definition {
  const name = checkedName(request);
  const tooLong = keyProblem(name);
  if (tooLong !== undefined) throw new TrubaError("TOOLARGE", tooLong);
  const { placeholder = null, priority = 0, group } = request;
  const payload = asBuffer(request.payload ?? new Uint8Array());
  const timing = timingOf(request);
  const profile = profileIn(request);
  const [ofTasks] = Object.keys(present({ priority: request.priority, ...profile }));
  if (name.queue === null && ofTasks !== undefined)
    throwBadValue(`${ofTasks} applies only to a schedule that targets a queue`);
  // A firing encodes its push while the log is applied, where nothing may throw.
  checkPush(profile);
  if (name.kind !== null && group !== undefined)
    throwBadValue("group applies only to a schedule that targets a queue or a workflow");
  if (name.workflow !== undefined && group !== undefined) checkTag("group", group);
  if (placeholder !== null && (placeholder === "" || !payload.includes(placeholder)))
    throwBadValue(`placeholder is ${shown(placeholder)}; it must occur in the payload`);
  if (name.workflow !== undefined && payload.length > 0) checkInput({ payload, placeholder });
  return {
    ...name,
    ...timing,
    ...flagsOf(request),
    ...profile,
    priority: String(priority),
    group,
    placeholder,
    payload,
  };
}

function timingOf(
  request: RequestOf<"schedule.create">,
): Pick<Definition, "cron" | "timeZone" | "everyMs" | "atMs" | "catchUp" | "overlap"> {
  const { cron, everyMs, atMs, timeZone = "UTC", catchUp = "one" } = request;
  if ([cron, everyMs, atMs].filter((given) => given !== undefined).length !== 1)
    throwBadValue(oneOfText("schedule", "needs exactly", ["cron", "every", "at"]));
  if (cron !== undefined) checkTimeZone(timeZone);
  else if (request.timeZone !== undefined)
    throwBadValue(
      `timeZone applies only to cron; ${atMs === undefined ? "every is the same interval in all zones" : "the time in at includes its own UTC offset"}`,
    );
  const overlap = request.overlap === "allow" ? undefined : request.overlap;
  if (overlap === "coalesce" && request.queue === undefined)
    throwBadValue('overlap "coalesce" applies only to a schedule that targets a queue; use "skip"');
  if (overlap !== undefined && atMs !== undefined)
    throwBadValue(
      `overlap "${overlap}" applies only to cron and every; a schedule with at fires once`,
    );
  if (overlap !== undefined && catchUp === "all")
    throwBadValue(
      `overlap "${overlap}" would skip the due times that catchUp "all" makes up for; choose one, or use group to run all firings one at a time`,
    );
  const pattern =
    cron === undefined ? { cron: null, timeZone: null } : { cron: checkedPattern(cron), timeZone };
  return { ...pattern, everyMs, atMs: atMs ?? null, catchUp, overlap };
}

function flagsOf(
  request: RequestOf<"schedule.create">,
): Pick<Definition, "fixedTimes" | "aligned" | "immediately" | "restart"> {
  const { fixedTimes = false, aligned = false, immediately = false, restart = false } = request;
  if (fixedTimes && request.cron === undefined) throwBadValue("fixedTimes applies only to cron");
  if (aligned && (request.everyMs === undefined || immediately))
    throwBadValue("aligned applies only to every, and not together with immediately");
  if ((immediately || restart) && request.atMs !== undefined)
    throwBadValue(
      `${immediately ? "immediately" : "restart"} applies only to cron and every; a schedule with at fires once`,
    );
  return {
    ...(fixedTimes && { fixedTimes }),
    ...(aligned && { aligned }),
    ...(immediately && { immediately }),
    ...(restart && { restart }),
  };
}

/** The payload must be JSON before substitution too, because the library's `get` parses it. */
function checkInput(input: Pick<Definition, "payload" | "placeholder">): void {
  if (!isUtf8(input.payload))
    throw new TrubaError("BADJSON", "payload is not UTF-8; the input of a run must be JSON");
  const [text, what] = [input.payload.toString(), "payload (the workflow's input)"];
  parseJson(text, what);
  refuseInexact(text, what, true);
  parseJson(payloadAt(input, 0).toString(), "payload with its placeholder replaced by a time");
}

function throwBadValue(text: string): never {
  throw new TrubaError("BADVALUE", text);
}
