/** Validates queue settings before they are logged, both individually and in combination. */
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

/** Validates the specified policies. Throws BADMAXSIZE, BADMAXPAYLOAD, BADQUEUENAME or BADVALUE. */
export function checkedPolicies(queue: string, policies: QueuePolicies): QueuePolicies {
  for (const field of policyFields) {
    const value = policies[field.name as keyof QueuePolicies];
    checkField(field, value);
    if (field.name === "deadLetter" && typeof value === "string") checkDeadLetter(queue, value);
  }
  return policies;
}

/**
 * Builds the rules of a new queue. Throws BADIMPLEMENTATION, BADPRIORITYRANGE, NOPRIORITYRANGE or
 * any error of {@link checkedPolicies}.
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
      "a queue of type range requires a lowest and a highest priority",
    );
  }
  if (priorityMin === undefined || priorityMax === undefined)
    throw badRange(
      `the ${priorityMin === undefined ? "lowest" : "highest"} priority is missing; specify both bounds or neither`,
    );
  if (implementation === "fifo")
    throw badRange("a queue of type fifo cannot have a priority range");
  const min = checkedInt64("priorityMin", priorityMin);
  const max = checkedInt64("priorityMax", priorityMax);
  if (min > max) throw badRange(`the lowest priority, ${min}, is above the highest, ${max}`);
  const width = BigInt(max) - BigInt(min) + 1n;
  if (implementation === "range" && width > limits.priorityRangeMaxCount)
    throw badRange(
      `the range ${min} to ${max} has ${width} priorities; a queue of type range allows at most ${limits.priorityRangeMaxCount}`,
    );
  return { min, max };
}

function badRange(text: string): TrubaError {
  return new TrubaError("BADPRIORITYRANGE", text);
}

/** Dead tasks move in one operation, so both queues must share a slot, and thus a partition. */
function checkDeadLetter(queue: string, deadLetter: string): void {
  if (deadLetter === queue)
    throw new TrubaError("BADVALUE", `queue "${queue}" cannot be its own deadLetter queue`);
  if (slotOfName(deadLetter) === slotOfName(queue)) return;
  const suggestions = [`${queue}.dead`, `{${queue}}.dead`];
  const good = suggestions.find(
    (name) => queueNamePattern.test(name) && slotOfName(name) === slotOfName(queue),
  );
  const hint = good === undefined ? "" : `; for example, use ${good}`;
  throw new TrubaError(
    "BADVALUE",
    `deadLetter "${deadLetter}" must have the same {tag} as queue "${queue}", so that both are in one partition${hint}`,
  );
}

function slotOfName(name: string): number {
  return slotOf(Buffer.from(name, "latin1"));
}
