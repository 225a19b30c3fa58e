/** The option `dedupRule` of a push, and its conversion to fields of the request. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { readDuration } from "../../base/time/duration.ts";
import { temporalDurationMs } from "../../base/time/temporal.ts";
import type { PushFields } from "../../protocol/push-rules.ts";
import { counterparts, dedupCounterparts } from "../counterparts.ts";
import { type Duration, durationMs } from "../duration.ts";
import { type NamesOf, optionsOf } from "../options.ts";

/** The rule of a dedup id. Cancelling or purging its task frees the id. */
export type DedupRule = {
  /** How long the id stays taken, even after its task's end; `"pending"`: until it ends or dies. */
  readonly for: Duration | "pending";
  /** If the id is taken, its time `for` starts again. With `replace`, only if a task is replaced. */
  readonly extend?: boolean | undefined;
  /** If a delayed task has the id, it is cancelled, and this task is added. */
  readonly replace?: boolean | undefined;
};

const ruleNames: NamesOf<DedupRule> = {
  for: true,
  extend: true,
  replace: true,
  [counterparts]: dedupCounterparts,
};

/** Throws TrubaError BADVALUE. */
export function dedupRuleFields(rule: DedupRule, id: string | undefined): PushFields {
  const given = optionsOf(rule, ruleNames, "dedupRule");
  if (id === undefined)
    throw new TrubaError("BADVALUE", "dedupRule requires dedup, the id that it applies to");
  const flags = present({ dedupExtend: given.extend, dedupReplace: given.replace });
  if (given.for !== "pending") return { dedupForMs: forMsOf(given.for), ...flags };
  if (given.extend !== true) return { dedupUntilEnd: true, ...flags };
  const text = 'dedupRule.extend restarts a time, so its for must be a duration, not "pending"';
  throw new TrubaError("BADVALUE", text);
}

function forMsOf(given: Duration | undefined): number {
  const ms =
    typeof given === "string"
      ? readDuration(given)
      : (temporalDurationMs(given, "dedupRule.for") ?? given);
  if (typeof ms === "number" && ms >= 1) return durationMs(ms, "dedupRule.for");
  const text = `dedupRule.for is ${shown(given)}; it must be "pending", or a duration of at least 1 ms, such as "10m"`;
  throw new TrubaError("BADVALUE", text);
}
