/** Converts a queue's `priorities` and `order` from options to request fields. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { QueueSettings } from "../../protocol/results/queue-results.ts";
import { optionsOf } from "../options.ts";
import type { QueueChanges } from "./queue-settings.ts";

/** Throws TrubaError BADVALUE. */
export function priorityFields({ priorities, order }: QueueChanges, name: string): QueueSettings {
  const implementation = implementationOf(name, priorities);
  const range = typeof priorities === "object" ? priorities : undefined;
  return present({ implementation, order, priorityMin: range?.min, priorityMax: range?.max });
}

/** A small priority range uses an array of queues; other priorities use a heap. */
function implementationOf(
  name: string,
  priorities: QueueChanges["priorities"],
): "priority" | "range" | undefined {
  if (priorities === undefined) return undefined;
  if (priorities === "any") return "priority";
  const of = `priorities of queue "${name}"`;
  const { min, max } = optionsOf(priorities, { min: true, max: true }, of);
  if (min === undefined || max === undefined)
    throw new TrubaError("BADVALUE", `${of} need both min and max`);
  for (const bound of [min, max]) {
    if (typeof bound === "bigint" || Number.isSafeInteger(bound)) continue;
    throw new TrubaError(
      "BADVALUE",
      `a priority of queue "${name}" is ${bound}; it must be an integer (a bigint above 2^53 - 1)`,
    );
  }
  const width = BigInt(max) - BigInt(min) + 1n;
  return width <= BigInt(limits.priorityRangeMaxCount) ? "range" : "priority";
}
