/**
 * Requests for schedules as checked operations, and their outcomes as responses. Bodies:
 *
 *     create                       the definition (schedule-row.ts)
 *     pause, resume, run, delete   key
 *     step                         f64 version, f64 due time, f64 next due time,
 *                                  f64 retry time, key
 *
 * A schedule is on the partition of its queue, so that a firing is one operation. The schedule of
 * a kind or workflow is placed by its own name, which also gives its sessions or runs their tag.
 */
import { isUtf8 } from "node:buffer";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { parseJson } from "../../patch/json-text.ts";
import { slotOf } from "../../placement/slots.ts";
import type { AnyRequest, RequestOf, ResponseOf, VerbOf } from "../../protocol/requests.ts";
import { checkedWorkflowName } from "../../protocol/workflow-names.ts";
import { type Operation, operationCodes } from "../operation.ts";
import type { Outcome } from "../outcome.ts";
import { checkedText } from "../queues/queue-request-check.ts";
import { checkRequest } from "../request-check.ts";
import { isKindName } from "../sessions/kinds.ts";
import type { ScheduleStep } from "./due-times.ts";
import {
  type Definition,
  type Schedule,
  type ScheduleName,
  encodeSchedule,
  keyOf,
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

/** Throws TrubaError BADVALUE, BADQUEUENAME, BADJSON or TOOLARGE; NOTSUPPORTED for a read. */
export function scheduleOperation(asked: Extract<AnyRequest, { verb: ScheduleVerb }>): Operation {
  const { verb, request } = asked;
  if (verb === "schedule.get" || verb === "schedule.list")
    throw new TrubaError("NOTSUPPORTED", `${verb} reads; it is no operation`);
  checkRequest(asked);
  const name = checkedName(request);
  const body =
    verb === "schedule.create" ? encodeSchedule(definitionOf(name, request)) : keyOf(name);
  const hasGroup = verb === "schedule.create" && request.group !== undefined;
  return {
    code: codes[verb],
    slot: scheduleSlot(name),
    ...((hasGroup || name.workflow !== undefined) && { level: 2 }),
    encode: (writer) => writer.bytesOf(body, 0, body.length),
  };
}

/** It takes effect only while the schedule has the version that the step was worked out for. */
export function stepOperation(schedule: Schedule, step: ScheduleStep): Omit<Operation, "slot"> {
  const key = keyOf(schedule);
  return {
    code: operationCodes.scheduleStep,
    encode(writer) {
      writer.f64(schedule.version);
      writer.f64(step.dueAtMs);
      writer.f64(step.nextAtMs);
      writer.f64(step.retryAtMs);
      writer.bytesOf(key, 0, key.length);
    },
  };
}

/** `outcome` is that of an operation of the verb, and no error. */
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

/** Of a request that has passed `checkRequest`. Throws TrubaError BADVALUE. */
export function checkedName(request: RequestOf<"schedule.get">): ScheduleName {
  const { schedule, queue = null, kind = null, workflow } = request;
  const isPrintable = schedule.length <= limits.tagMaxBytes && /^[!-~]+$/.test(schedule);
  if (!isPrintable || /[{}]/.test(schedule.replace(/\{[^{}]+\}/, "")))
    refuse(
      `schedule is ${shown(schedule)}; it must be 1 to ${limits.tagMaxBytes} printable ASCII characters without blanks, with braces only around one {tag}`,
    );
  if (targetsCount(request) !== 1)
    refuse("a schedule needs exactly one of queue, kind and workflow");
  if (workflow !== undefined) checkedWorkflowName(workflow);
  if (kind !== null && !isKindName(kind))
    refuse(`kind is ${shown(kind)}; no kind can have this name`);
  return { schedule, queue, kind, ...present({ workflow }) };
}

export function targetsCount({ queue, kind, workflow }: RequestOf<"schedule.list">): number {
  return [queue, kind, workflow].filter((target) => typeof target === "string").length;
}

function definitionOf(name: ScheduleName, request: RequestOf<"schedule.create">): Definition {
  const {
    cron = null,
    timeZone = "UTC",
    atMs = null,
    catchUp = "one",
    placeholder = null,
    priority = 0,
    group,
  } = request;
  const payload = asBuffer(request.payload ?? new Uint8Array());
  if ((cron === null) === (atMs === null)) refuse("a schedule needs exactly one of cron and at");
  if (cron !== null) checkTimeZone(timeZone);
  else if (request.timeZone !== undefined)
    refuse("timeZone goes with cron; a moment has its own offset");
  if (name.queue === null && request.priority !== undefined)
    refuse("priority goes with a queue; sessions and runs have none");
  if (name.queue === null && group !== undefined)
    refuse("group goes with a queue; sessions and runs have none");
  if (group !== undefined) checkedText("group", group, limits.taskGroupMaxBytes);
  if (placeholder !== null && (placeholder === "" || !payload.includes(placeholder)))
    refuse(`placeholder is ${shown(placeholder)}; it must be a part of the payload`);
  if (name.workflow !== undefined && payload.length > 0) checkInput({ payload, placeholder });
  const pattern = cron === null ? null : checkedPattern(cron);
  const timing = { cron: pattern, timeZone: cron === null ? null : timeZone, atMs, catchUp };
  return { ...name, ...timing, priority: String(priority), group, placeholder, payload };
}

/** The payload itself must be JSON too, since `get` of the library parses it. */
function checkInput(input: Pick<Definition, "payload" | "placeholder">): void {
  if (!isUtf8(input.payload))
    throw new TrubaError("BADJSON", "payload is not UTF-8; the input of a run must be JSON");
  parseJson(input.payload.toString(), "payload, the input of the runs,");
  parseJson(payloadAt(input, 0).toString(), "payload with a time in place of the placeholder");
}

function refuse(text: string): never {
  throw new TrubaError("BADVALUE", text);
}
