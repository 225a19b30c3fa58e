/** Converts a declaration to its operations. The body of each is a `declarationLayout`. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { parseJson } from "../../patch/json-text.ts";
import { parseInt64 } from "../../protocol/int64.ts";
import { withoutFields } from "../../protocol/verbs/field.ts";
import { policyDefaults } from "../../protocol/verbs/queue-policies.ts";
import { checkedRequest } from "../../protocol/verbs/request-check.ts";
import type { AnyRequest, RequestOf, VerbOf } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { workflowDefaults } from "../../protocol/verbs/workflow-fields.ts";
import { slotOfName } from "../../slots/slots.ts";
import { bytes, listToEnd, mapped, struct, u32 } from "../layout.ts";
import { type Operation, operationCodes } from "../operation.ts";
import { checkedRules } from "../queues/queue-settings-check.ts";
import { definitionOf, scheduleSlot } from "../schedules/schedule-operation.ts";
import {
  checksumOf,
  decodeSchedule,
  type Definition,
  encodeSchedule,
  type ScheduleName,
} from "../schedules/schedule-row.ts";
import { kindDefaults } from "../sessions/kinds.ts";
import { jsonLayout, type Parts, type Settings, type Target } from "./declaration-rows.ts";

export type DeclaringRequest = Extract<AnyRequest, { verb: VerbOf<"definition", "admin"> }>;

export interface Declaration {
  readonly head: {
    readonly target: Target;
    readonly mode: "start" | "alter" | "renew";
    readonly parts: Parts;
    /** The version of a workflow that does not exist yet. */
    readonly version?: number;
  };
  /** Those of `parts.schedules` that belong to the operation's partition. */
  readonly schedules: readonly Definition[];
}

export const declarationLayout = struct<Declaration>({
  head: jsonLayout(u32),
  schedules: listToEnd(mapped(bytes(u32), encodeSchedule, decodeSchedule)),
});

/**
 * Settings that make sense only together. If only a rate's count were applied, it would get the
 * period of an operator's emergency rate. Every other setting is a part of its own.
 */
const partNames: Readonly<Partial<Record<string, string>>> = {
  ratePeriodMs: "rate",
  keepDeadMs: "deadLetter",
  keepDeadCount: "deadLetter",
  keepFailedCount: "keepFailedMs",
};

/** Throws TrubaError for an invalid request, which must have passed the check of its fields. */
export function declarationOf(asked: DeclaringRequest): Declaration {
  const { request } = asked;
  const isAltered = "alter" in request && request.alter;
  const target = targetOf(request);
  if (asked.verb === "definition.queue") checkedRules(asked.request);
  const schedules = request.schedules === undefined ? [] : schedulesOf(target, request.schedules);
  const parts: Record<string, Parts[string]> = {};
  for (const [name, value] of Object.entries(settingsIn(asked, isAltered))) {
    const part = partNames[name] ?? name;
    parts[part] = { ...(parts[part] as Settings | undefined), [name]: value };
  }
  if (request.schedules !== undefined)
    parts["schedules"] = schedules.map((each) => [each.schedule, checksumOf(each)] as const);
  const mode = request.renew === true ? "renew" : isAltered ? "alter" : "start";
  if (!("workflow" in request)) return { head: { target, mode, parts }, schedules };
  const { workerVersion, version = workerVersion ?? workflowDefaults.version } = request;
  if (workerVersion !== undefined) parts["version"] = { version: workerVersion };
  return { head: { target, mode, parts, version }, schedules };
}

/** The operation for the partition that has the slots which `hasSlot` accepts. */
export function declarationOperation(
  { head, schedules }: Declaration,
  hasSlot: (slot: number) => boolean,
): Operation {
  const own = { head, schedules: schedules.filter((each) => hasSlot(scheduleSlot(each))) };
  return {
    code: operationCodes.definitionDeclare,
    slot: head.target.type === "queue" ? slotOfName(head.target.name) : 0,
    encode: (writer) => declarationLayout.write(writer, own),
  };
}

/** Throws TrubaError BADVALUE unless the request names exactly one target. */
export function targetOf(request: RequestOf<"definition.differences">): Target {
  const types = (["queue", "kind", "workflow"] as const).filter((type) => type in request);
  const [type] = types;
  if (type === undefined || types.length > 1)
    throw new TrubaError("BADVALUE", "specify exactly one of queue, kind and workflow");
  return { type, name: request[type] as string };
}

export function scheduleName({ type, name }: Target, schedule: string): ScheduleName {
  return { schedule, queue: null, kind: null, [type]: name };
}

const otherFields = new Set(["queue", "kind", "workflow", "version", "workerVersion", "schedules"]);

/** In the order of the verb's fields, so that equal declarations have equal JSON. */
function settingsIn({ verb, request }: DeclaringRequest, isAltered: boolean): Settings {
  const keepMs = "results" in request && request.results ? limits.keepDefaultMs : null;
  const defaults = verb === "definition.queue" ? { ...policyDefaults, keepMs } : kindDefaults;
  const given: Settings = { ...(isAltered && defaults), ...request, alter: false, renew: false };
  const settings = verbs[verb].fields
    .filter(({ name, type }) => (type === "flag" ? given[name] === true : !otherFields.has(name)))
    .flatMap(({ name }) => (given[name] === undefined ? [] : [[name, given[name]]]));
  return Object.fromEntries(settings) as Settings;
}

function schedulesOf(target: Target, text: string): Definition[] {
  const items = parseJson(text, "schedules");
  if (!Array.isArray(items))
    throw new TrubaError("BADVALUE", `schedules is ${shown(items)}; it must be a JSON array`);
  const byName = new Map<string, Definition>();
  for (const item of items) {
    const definition = scheduleOf(target, { ...(item as object) });
    if (byName.has(definition.schedule))
      throw new TrubaError("BADVALUE", `schedules has "${definition.schedule}" twice`);
    byName.set(definition.schedule, definition);
  }
  return [...byName.values()].sort((a, b) => (a.schedule < b.schedule ? -1 : 1));
}

const scheduleFields = withoutFields(
  verbs["schedule.create"].request,
  "queue",
  "kind",
  "workflow",
  "restart",
);

function scheduleOf(target: Target, item: Record<string, unknown>): Definition {
  const { schedule, payload, priority } = item;
  try {
    const unknown = Object.keys(item).find((name) => !Object.hasOwn(scheduleFields, name));
    if (unknown !== undefined)
      throw new TrubaError("BADVALUE", `${shown(unknown)} is not a field of a declared schedule`);
    const request = checkedRequest("schedule.create", {
      ...item,
      ...scheduleName(target, schedule as string),
      ...(typeof payload === "string" && { payload: bytesOf(payload) }),
      ...(typeof priority === "string" && { priority: parseInt64(priority) ?? priority }),
    });
    return definitionOf(request as RequestOf<"schedule.create">);
  } catch (cause) {
    if (!(cause instanceof TrubaError)) throw cause;
    const text = `schedule ${shown(schedule)} of ${target.type} "${target.name}": ${cause.message}`;
    throw new TrubaError(cause.code, text, { cause });
  }
}

function bytesOf(base64: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(base64);
  } catch {
    throw new TrubaError("BADVALUE", `payload is ${shown(base64)}; it must be base64`);
  }
}
