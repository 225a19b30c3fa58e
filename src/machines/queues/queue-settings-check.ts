/** Checks of a queue's settings before the log: each by its row, and those that go together. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { slotOf } from "../../placement/slots.ts";
import type { Int64, QueuePolicies, QueueSettings } from "../../protocol/requests.ts";
import { verbs } from "../../protocol/verbs.ts";
import { checkField } from "../request-check.ts";
import { checkedInt64, queueNamePattern } from "./queue-request-check.ts";
import { type QueueRules, rulesOf } from "./queue-rules.ts";

const policyFields = verbs["queue.alter"].fields.filter(({ name }) => name !== "queue");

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
