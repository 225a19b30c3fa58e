/** Applies the back-off of a nack, so that it holds for consumers that know nothing of it. */
import { backoffDelayMs, defaultBackoff } from "../../../base/time/backoff-range.ts";
import { backoffOfPush } from "../../../protocol/push-rules.ts";
import { jitterOf } from "../../jitter.ts";
import type { Moment } from "../../machine.ts";
import { supports } from "../../rule-levels.ts";
import type { QueueTables } from "../queue-tables.ts";
import { profileOf } from "../rows/task-profile.ts";
import type { GiveBackOptions } from "./give-back.ts";

export interface Nack extends GiveBackOptions {
  /** Whether a delay of 0 was given, as opposed to none. */
  readonly isAtOnce: boolean;
}

/** Gives a delay to a counted nack that has none: by the task's own back-off, or the default. */
export function withBackoff(tables: QueueTables, moment: Moment, number: number, nack: Nack): Nack {
  if (nack.uncounted || nack.dead === true || nack.isAtOnce || nack.delayMs > 0) return nack;
  const overrides = tables.overridesOf(number);
  const own = overrides && backoffOfPush(profileOf(overrides));
  if (own === undefined && !supports(tables.context.level(), "defaultBackoff")) return nack;
  const attempts = tables.deliveries.deliveriesAt(tables.deliveries.find(number));
  const delayMs = backoffDelayMs(own ?? defaultBackoff, attempts, jitterOf(moment, number));
  return { ...nack, delayMs };
}
