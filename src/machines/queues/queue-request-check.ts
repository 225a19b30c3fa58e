/** Checks of queue requests before the log. Each TrubaError names the field, value and limit. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { slotOf } from "../../placement/slots.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import type { Int64, Lease, QueuePolicies, QueueSettings } from "../../protocol/requests.ts";
import { verbs } from "../../protocol/verbs.ts";
import { checkedCount, checkedMilliseconds } from "../checked-count.ts";
import { checkField, checkedInt64, queueNamePattern } from "../request-check.ts";
import { type QueueRules, rulesOf } from "./queue-rules.ts";

const policyFields = verbs["queue.alter"].fields.filter(({ name }) => name !== "queue");

/** Throws BADVALUE. */
export function checkedLeases(leases: readonly Lease[]): readonly Lease[] {
  if (!Array.isArray(leases) || leases.length < 1 || leases.length > limits.takeMaxCount)
    throw new TrubaError(
      "BADVALUE",
      `leases are ${Array.isArray(leases) ? leases.length : "no list"}; there must be 1 to ${limits.takeMaxCount}`,
    );
  for (const { task, lease } of leases) {
    checkedCount("task", task, 1, Number.MAX_SAFE_INTEGER);
    checkedCount("lease", lease, 1, Number.MAX_SAFE_INTEGER);
  }
  return leases;
}

/** Throws BADVALUE. */
export function checkedDelay(field: string, value: number): number {
  return checkedMilliseconds(field, value, 0, limits.delayMaxMs);
}

/** Throws BADVALUE. */
export function checkedLeaseMs(value: number): number {
  return checkedMilliseconds("leaseMs", value, limits.leaseMinMs, limits.leaseMaxMs);
}

/** Throws PAYLOADTOOLARGE above the limit of all queues, BADVALUE unless it is bytes. */
export function checkedPayload(queue: string, payload: Uint8Array): Buffer {
  if (!(payload instanceof Uint8Array)) throw new TrubaError("BADVALUE", "payload is no bytes");
  if (payload.length > limits.valueMaxBytes)
    throw new TrubaError(
      "PAYLOADTOOLARGE",
      `payload is ${payload.length} bytes; queue "${queue}" cannot allow more than ${limits.valueMaxBytes}`,
    );
  return asBuffer(payload);
}

/** Throws BADVALUE, PAYLOADTOOLARGE or TOOLARGE. */
export function checkedPayloads(queue: string, payloads: readonly Uint8Array[]): Buffer[] {
  checkedCount("the number of payloads", payloads.length, 1, limits.pushMaxCount);
  const checked = payloads.map((payload) => checkedPayload(queue, payload));
  const bytes = checked.reduce((sum, payload) => sum + payload.length, 0);
  if (bytes <= limits.pushMaxBytes) return checked;
  throw new TrubaError(
    "TOOLARGE",
    `the payloads are ${bytes} bytes; one push takes ${limits.pushMaxBytes}`,
  );
}

/** Text as UTF-8. Throws BADVALUE. */
export function checkedText(field: string, text: string, maxBytes: number): Buffer {
  const bytes = Buffer.from(text, "utf8");
  if (bytes.length >= 1 && bytes.length <= maxBytes) return bytes;
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${bytes.length} bytes; it must be 1 to ${maxBytes}`,
  );
}

/** The moment of a push or a move; 0 = none. Throws BADVALUE. */
export function checkedAt({ atMs, delayMs }: { atMs?: number; delayMs?: number }): number {
  if (atMs === undefined) return 0;
  if (delayMs === undefined) return timeMsOf(String(atMs), "atMs");
  throw new TrubaError("BADVALUE", "a delay and a moment are given; a task takes one of them");
}

/** Throws BADVALUE. */
export function checkedTask(task: number): number {
  return checkedCount("task", task, 1, Number.MAX_SAFE_INTEGER);
}

/** The policies that are given. Throws BADMAXSIZE, BADMAXPAYLOAD, BADQUEUENAME, BADVALUE. */
export function checkedPolicies(queue: string, policies: QueuePolicies): QueuePolicies {
  for (const field of policyFields) {
    const value = policies[field.name as keyof QueuePolicies];
    checkField(field, value);
    if (field.name === "deadLetter" && typeof value === "string") checkDeadLetter(queue, value);
  }
  return policies;
}

/**
 * The rules of a new queue. Throws BADIMPLEMENTATION, BADPRIORITYRANGE, NOPRIORITYRANGE and as
 * {@link checkedPolicies}.
 */
export function checkedRules(queue: string, settings: QueueSettings): QueueRules {
  const { implementation = "fifo", order = "lowest" } = settings;
  const { facts } = verbs["queue.create"].request.implementation;
  checkField({ ...facts, name: "implementation" }, implementation);
  if (order !== "lowest" && order !== "highest")
    throw new TrubaError("BADVALUE", `order is ${shown(order)}; it must be lowest or highest`);
  const range = checkedRange(implementation, settings);
  return {
    ...rulesOf(checkedPolicies(queue, settings)),
    implementation,
    order,
    priorityMin: range?.min ?? null,
    priorityMax: range?.max ?? null,
  };
}

function checkedRange(
  implementation: string,
  settings: QueueSettings,
): { min: Int64; max: Int64 } | undefined {
  const { priorityMin, priorityMax } = settings;
  if (priorityMin === undefined && priorityMax === undefined) {
    if (implementation !== "range") return undefined;
    throw new TrubaError(
      "NOPRIORITYRANGE",
      "a queue of type range needs its lowest and highest priority",
    );
  }
  if (priorityMin === undefined || priorityMax === undefined)
    throw badRange(
      `the ${priorityMin === undefined ? "lowest" : "highest"} priority is missing; both must be given, or none`,
    );
  if (implementation === "fifo") throw badRange("a queue of type fifo takes no priority range");
  const min = checkedInt64("priorityMin", priorityMin);
  const max = checkedInt64("priorityMax", priorityMax);
  if (min > max) throw badRange(`the lowest priority, ${min}, is above the highest, ${max}`);
  const width = BigInt(max) - BigInt(min) + 1n;
  if (implementation === "range" && width > limits.priorityRangeMaxCount)
    throw badRange(
      `${min} to ${max} are ${width} priorities; a queue of type range has ${limits.priorityRangeMaxCount} at most`,
    );
  return { min, max };
}

function badRange(text: string): TrubaError {
  return new TrubaError("BADPRIORITYRANGE", text);
}

/** Dead tasks move in one operation, so both queues must share a slot, and thus a partition. */
function checkDeadLetter(queue: string, deadLetter: string): void {
  if (deadLetter === queue)
    throw new TrubaError("BADVALUE", `deadLetter is the queue "${queue}" itself`);
  if (slotOfName(deadLetter) === slotOfName(queue)) return;
  const suggestions = [`${queue}.dead`, `{${queue}}.dead`];
  const good = suggestions.find(
    (name) => queueNamePattern.test(name) && slotOfName(name) === slotOfName(queue),
  );
  const hint = good === undefined ? "" : `; ${good} would be`;
  throw new TrubaError(
    "BADVALUE",
    `deadLetter "${deadLetter}" is not bound to one partition with "${queue}" (they share no {tag})${hint}`,
  );
}

function slotOfName(name: string): number {
  return slotOf(Buffer.from(name, "latin1"));
}
