/** Validates combinations of queue settings before they are logged. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import type { QueueSettings } from "../../protocol/results/queue-results.ts";
import type { Int64, RequestOf } from "../../protocol/verbs/requests.ts";
import { type QueueRules, rulesOf } from "./rows/queue-rules.ts";

/** Builds the rules of a create or alter. Throws BADPRIORITYRANGE, NOPRIORITYRANGE or BADVALUE. */
export function checkedRules(settings: RequestOf<"queue.create">): QueueRules {
  const { implementation = "fifo", order = "lowest" } = settings;
  const range = checkedRange(implementation, settings);
  if (settings.deadLetter === settings.queue)
    throw new TrubaError(
      "BADVALUE",
      `queue "${settings.queue}" cannot be its own deadLetter queue`,
    );
  return {
    ...rulesOf(settings),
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
  const min = canonicalInt64(priorityMin);
  const max = canonicalInt64(priorityMax);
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
